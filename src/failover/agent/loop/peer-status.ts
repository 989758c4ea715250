// Queries another site's agent for its status, or for the data state of its engine or store member, and notifies it of a
// restart.
import { type AgentStatus, agentStatusSchema } from "../../../core/api/agent.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { componentUrl } from "../../../platform/certificates/tls-identity.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { DataState } from "../member/consensus-decision.ts";
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

const TIMEOUT_MS = 1_000;
/** The timeout for the members of a distributed workload, whose queries no failover waits for. */
export const PEER_LONG_TIMEOUT_MS = 2_000;

export interface PeerAgent extends LinkDelay {
  readonly name: string;
  readonly address: string;
}

/** Includes the engine version that the peer runs or will run. */
export type PeerDataState = Reading<DataState> & { readonly version?: string };

export const peerUrl = (address: string, route: keyof typeof AGENT_ROUTES): string =>
  componentUrl(address, PORTS.agent) + AGENT_ROUTES[route].path;

/** Returns an error message if the status cannot be obtained. */
export async function fetchPeerStatus(
  peer: PeerAgent,
  signal: AbortSignal,
  timeoutMs = TIMEOUT_MS,
): Promise<AgentStatus | string> {
  try {
    const url = peerUrl(peer.address, "status");
    const { body } = await withTimeout(linkTimeoutMs(timeoutMs, "request", peer), signal, (timeoutSignal) =>
      currentHost().requestJson(url, timeoutSignal),
    );
    const status = agentStatusSchema.parse(body);
    return status.site === peer.name ? status : `the agent at that address belongs to site ${status.site}`;
  } catch (cause) {
    return errorMessage(cause);
  }
}

/** Whether the peer's agent accepts a connection. */
export const probePeerAgent = (peer: PeerAgent, signal: AbortSignal) =>
  withTimeout(linkTimeoutMs(TIMEOUT_MS, "request", peer), signal, (timeoutSignal) =>
    currentHost().probeConnection(peer.address, PORTS.agent, timeoutSignal),
  );

export async function fetchPeerData(
  peer: PeerAgent,
  component: "member" | "store",
  signal: AbortSignal,
  clock: Clock,
  timeoutMs = TIMEOUT_MS,
): Promise<PeerDataState> {
  const sinceMs = clock.nowMs();
  const status = await fetchPeerStatus(peer, signal, timeoutMs);
  if (typeof status === "string") return { kind: "unknown", reason: status, sinceMs };
  const data = component === "member" ? status.member.data : status.recovery?.store.data;
  const version = component === "member" ? status.engine.version : status.recovery?.store.version;
  return data === undefined
    ? { kind: "unknown", reason: `the agent of ${peer.name} runs no member of the consensus store`, sinceMs }
    : { kind: "known", value: data, atMs: clock.nowMs(), ...(version === undefined ? {} : { version }) };
}

/** Notifies every reachable peer that this site has restarted. */
export async function announceRestart(
  site: string,
  peers: readonly PeerAgent[],
  signal: AbortSignal,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  await Promise.allSettled(
    peers.map((peer) =>
      withTimeout(linkTimeoutMs(timeoutMs, "request", peer), signal, (timeoutSignal) =>
        currentHost().requestJson(peerUrl(peer.address, "peerRestarted"), timeoutSignal, {
          site,
        }),
      ),
    ),
  );
}
