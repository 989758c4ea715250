// Handles `outlast failover --lost`: it collects the facts and applies the decision. Its only change is one file, which tells
// the restarted agent to replace the store (replacement.ts).
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { currentHost } from "../../host.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { fetchPeerStatus, type PeerAgent } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { type RebuildDecision, STORE_DOWN_MS } from "./decision.ts";
import { readStoreCopy, storeCopyFile } from "./local-copy.ts";
import {
  decideForcedRecovery,
  type MajorityFacts,
  type SiteFacts,
  siteFactsOf,
} from "./majority-decision.ts";
import type { StoreRebuildContext } from "./monitor.ts";
import { writeStoreReplacement } from "./replacement.ts";
import { decideTwoSiteRebuild, type TwoSiteFacts } from "./two-site-decision.ts";

export interface StoreRebuildOptions
  extends StoreRebuildContext,
    Pick<AgentContext, "plan" | "storeClient" | "decisions" | "log"> {
  readonly workload: string;
  readonly ownStatus: () => AgentStatus;
  readonly isTrusted: () => boolean;
  readonly storeReadAtMs: () => number | null;
}

export type StoreRebuildHandler = NonNullable<WorkflowHandlers["rebuildStore"]>;

const READ_TIMEOUT_MS = 1_000;
const PEER_TIMEOUT_MS = 1_500;
const POLL_MS = 50;

export function storeRebuildHandler(options: StoreRebuildOptions): StoreRebuildHandler {
  const { site, plan, peerStores } = options;
  const [otherSite] = peerStores.peers;
  const startedAtMs = options.clock.nowMs();
  let begun: ForcedRecovery | null = null;

  return async (request) => {
    const { lost, workload, by, reason } = request;
    let decision: RebuildDecision;
    if (plan.isSingleVoter && otherSite !== undefined) {
      if (String(lost) !== otherSite.name)
        return { refused: `the other site is ${otherSite.name}, not ${String(lost)}` };
      decision = decideTwoSiteRebuild(request, await twoSiteFacts(options, otherSite));
    } else {
      if (typeof lost === "string")
        return { refused: "this plan has more than two sites: give the lost ones as a list" };
      if (workload !== undefined && workload !== options.workload)
        return { refused: `this agent runs the workload ${options.workload}, not ${workload}` };
      decision = decideForcedRecovery(request, await majorityFacts(options, lost, startedAtMs), begun);
    }
    if ("refused" in decision) return decision;
    const response = { site, ...decision.response };
    if (decision.rebuild === undefined) return { response, onResponseSent: () => {} };
    const { replacement, warning } = decision.rebuild;
    begun = replacement.recovery ?? null;
    await writeStoreReplacement(options.storeDirectory, replacement).catch((cause: unknown) => {
      begun = null;
      throw cause;
    });
    options.log.warning(
      `${by} declared ${replacement.recovery?.lost.join(", ") ?? String(lost)} lost (${reason}): ${warning}`,
    );
    if (replacement.recovery !== undefined)
      options.suspend(`${by} forced a recovery: this site is rebuilding the consensus store`);
    return { response, onResponseSent: options.restartRequested };
  };
}

async function twoSiteFacts(options: StoreRebuildOptions, otherSite: PeerAgent): Promise<TwoSiteFacts> {
  const { peerStores, storeClient, clock, signal } = options;
  const other = await peerStores.query(otherSite, signal);
  const { generation } = peerStores.own();
  const timeoutMs = linkTimeoutMs(READ_TIMEOUT_MS, "storeRequest", storeClient);
  const isAvailable =
    other?.isServing === true ||
    (options.isTrusted() && (await withTimeout(timeoutMs, signal, storeClient.read)).kind === "done");
  const { leaseSighting, view } = options.decisions.state();
  return {
    other,
    generation,
    copiedEntries: isAvailable
      ? "store available"
      : await readStoreCopy(storeCopyFile(options.storeDirectory), view, options.log),
    status: options.ownStatus(),
    lastSynchronousSet: view?.opened?.value ?? null,
    leaseAgeMs: leaseSighting && clock.nowMs() - leaseSighting.firstSeenAtMs,
    commitsWithoutStandby: options.plan.whenReplicaLost === "continue",
    hasStandbys: options.plan.hasStandbys,
    at: clock.wall(),
  };
}

async function majorityFacts(
  options: StoreRebuildOptions,
  lost: readonly string[],
  startedAtMs: number,
): Promise<MajorityFacts> {
  const { plan, peerStores, storeReadAtMs, clock, signal } = options;
  const lastReadAtMs = storeReadAtMs();
  const timeoutMs = Math.max(0, (lastReadAtMs ?? startedAtMs) + STORE_DOWN_MS + POLL_MS - clock.nowMs());
  const [others] = await Promise.all([
    Promise.all(peerStores.peers.map(async (peer) => [peer.name, await probeSite(peer, signal)] as const)),
    // The store either answers again, or is silent for long enough.
    waitUntil(() => storeReadAtMs() !== lastReadAtMs, { clock, intervalMs: POLL_MS, timeoutMs, signal }),
  ]);
  const { view, distrustReason } = options.decisions.state();
  const trustedView = distrustReason === null ? view : null;
  return {
    plan,
    others: new Map(others),
    copiedEntries:
      (await readStoreCopy(storeCopyFile(options.storeDirectory), trustedView, options.log)) ?? [],
    status: options.ownStatus(),
    hasRival: lost.some((name) => peerStores.lastRelation(name) === "conflicting"),
    promotionObstacle: promotionObstacle(options),
    at: clock.wall(),
  };
}

async function probeSite(peer: PeerAgent, signal: AbortSignal): Promise<SiteFacts | "silent" | "unreadable"> {
  const [status, ...openPorts] = await Promise.all([
    fetchPeerStatus(peer, signal, PEER_TIMEOUT_MS),
    ...[PORTS.agent, PORTS.storePeer].map((port) =>
      currentHost().acceptsConnections(peer.address, port, linkTimeoutMs(PEER_TIMEOUT_MS, "message", peer)),
    ),
  ]);
  if (typeof status !== "string") return siteFactsOf(status);
  return openPorts.includes(true) ? "unreadable" : "silent";
}

/** The same rules as for a seal (../../state-machine/publish-seal.ts). Otherwise the new store would never get a primary. */
function promotionObstacle({ site, decisions, problems }: StoreRebuildOptions): string | null {
  const { member, settings } = decisions.state();
  if (!settings.candidateSites.includes(site))
    return "the plan does not list it as a candidate; change the plan and restart its agent";
  if (member.isDelayed === true)
    return "it replays with a delay; remove the delay from the plan and restart its agent";
  if (member.hasDiverged === true) return "it has writes that did not come from the primary";
  const problem = problems.all().find(({ promotion }) => promotion === "never");
  return problem === undefined ? null : `${problem.what}; ${problem.next}`;
}
