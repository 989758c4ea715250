// Asks the other data sites for grants while the store does not answer the primary's renewals (src/failover/state-machine/grants.ts).
import { type GrantRequestBody, grantResponseSchema } from "../../../core/api/agent-routes.ts";
import { linkTimeoutMs, renewalPeriodMs } from "../../../core/failover/link-timings.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import { requestErrorMessage } from "../../../platform/protocols/http/client.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { currentHost } from "../../host.ts";
import { STORE_DOWN_MS } from "../store-rebuild/decision.ts";
import { type PeerAgent, peerUrl } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { type AgentObservations, openFenceEpoch } from "../loop/status.ts";

export interface GrantRequestOptions
  extends Pick<AgentContext, "site" | "plan" | "decisions" | "clock" | "signal"> {
  readonly lastConfirmation: () => AgentObservations["lastConfirmation"];
  /** Why writes must not be acknowledged without the store, or null if they may. */
  readonly obstacle: () => string | null;
}

export interface GrantRequests {
  /** Call it for each renewal that is sent with a ticket in the kernel. It does not wait. */
  onRenewalSent(nonce: number, epoch: number): void;
  /** The store has accepted the renewal that was sent at this time. */
  onRenewed(sentAtMs: number): void;
  problems(): Problem[];
}

/** Requests begin when this share of the fence's spare time has passed, which leaves the rest for a new connection. */
const OVERDUE_SHARE = 1 / 4;

/** Returns why the peer gave no grant, or null if it did. */
async function requestGrant(
  peer: PeerAgent,
  request: GrantRequestBody,
  signal: AbortSignal,
): Promise<string | null> {
  const url = peerUrl(peer.address, "grant");
  try {
    const { body } = await currentHost().requestJson(url, signal, request);
    const { site, isGranted } = grantResponseSchema.safeParse(body).data ?? {};
    return site === peer.name && isGranted === true
      ? null
      : `${peer.name} does not confirm it as the primary`;
  } catch (cause) {
    return `${peer.name} does not answer (${requestErrorMessage(cause)})`;
  }
}

export function startGrantRequests(options: GrantRequestOptions): GrantRequests {
  const { site, plan, decisions, clock, signal } = options;
  const { timings } = plan;
  const peers = plan.members.filter(({ name }) => name !== site);
  const periodMs = renewalPeriodMs(timings);
  const overdueMs = periodMs + OVERDUE_SHARE * (timings.fenceMs - periodMs);
  let renewedAtMs = clock.nowMs();
  /** `refusal` is null if all sites have granted. */
  let last: { readonly askedAtMs: number; readonly refusal: string | null } | null = null;
  let nextRequestAtMs = 0;

  async function ask(request: GrantRequestBody, askedAtMs: number): Promise<void> {
    const obstacle = options.obstacle();
    // A response after the ticket has expired still leaves an open connection for the next request.
    const refusals =
      obstacle === null
        ? await withTimeout(linkTimeoutMs(timings.ticketMs, "request", timings), signal, (deadline) =>
            Promise.all(peers.map((peer) => requestGrant(peer, request, deadline))),
          )
        : [obstacle];
    const refusal = refusals.find((each) => each !== null) ?? null;
    if (refusal === null) decisions.dispatch({ kind: "granted", nonce: request.nonce });
    if (askedAtMs > (last?.askedAtMs ?? -Infinity)) last = { askedAtMs, refusal };
  }

  return {
    onRenewalSent(nonce, epoch) {
      const [nowMs, confirmation, { view }] = [clock.nowMs(), options.lastConfirmation(), decisions.state()];
      // The first confirmation of an epoch follows a renewal, so the store has this agent's lease lengths.
      if (confirmation?.epoch !== epoch || view === null) return;
      if (nowMs - renewedAtMs < overdueMs || nowMs < nextRequestAtMs) return;
      nextRequestAtMs = nowMs + timings.renewalMs / 2;
      const isServing =
        openFenceEpoch({ lastConfirmation: confirmation, fenceMs: timings.fenceMs, nowMs }) !== null;
      void ask({ storeId: view.storeId, epoch, nonce, isServing }, nowMs);
    },
    onRenewed(sentAtMs) {
      if (clock.nowMs() - sentAtMs < timings.ticketMs) renewedAtMs = clock.nowMs();
    },
    problems() {
      if (
        last === null ||
        options.lastConfirmation() === null ||
        last.askedAtMs - renewedAtMs < STORE_DOWN_MS
      )
        return [];
      const consequence =
        last.refusal === null
          ? "it keeps serving while every other data site confirms it directly, but failover is unavailable"
          : `it cannot serve, because ${last.refusal}`;
      return [
        warning(
          "LEASE_NOT_RENEWED",
          `the primary cannot renew its lease in the consensus store in time; ${consequence}`,
          "repair the store's members or their disks, and restart no agent until then",
        ),
      ];
    },
  };
}
