// Connects the health endpoints to a running agent.
import { requireAddress } from "../../../core/plan/site-address.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import type { FailoverAgent } from "../failover-agent.ts";
import { healthResponse } from "./checks.ts";
import { startHealthServer } from "./server.ts";
import { type AgentStatus, runsAsStandby, reportedEpochOf } from "../../../core/api/agent.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";

export interface HealthEndpointsOptions {
  /** The sites can change while the endpoints run. */
  readonly plan: () => Plan;
  readonly site: string;
  readonly port: number;
  readonly agent: Pick<FailoverAgent, "status" | "report" | "observed"> & {
    readonly problems: Pick<ProblemBoard, "report">;
  };
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export function startHealthEndpoints(options: HealthEndpointsOptions): Promise<AsyncDisposable> {
  const { plan, site, port, agent, clock, log, signal } = options;
  const addressOfSite = (name: string) =>
    requireAddress(plan().sites.find((each) => each.name === name)?.address ?? null, `site ${name}`);
  const measureLag = replayLagMeter({
    status: agent.status,
    observed: agent.observed,
    async fetchSiteStatus(name) {
      const status = await fetchPeerStatus({ name, address: addressOfSite(name) }, signal);
      return typeof status === "string" ? null : status;
    },
    clock,
  });
  const primaryTakesReaders = plan().balancer.readers?.otherwise !== "nobody";
  return startHealthServer({
    address: addressOfSite(site),
    port,
    async answer(path, query) {
      const lagBytes = query.has("lag") ? await measureLag() : null;
      // The state is read after the wait, so that an answer is never older than the request.
      const health = { status: agent.status(), report: agent.report(), primaryTakesReaders, lagBytes };
      return healthResponse(path, query, health);
    },
    problems: agent.problems,
    clock,
    log,
  });
}

// Measures how many bytes of WAL a standby has yet to replay. The end of the WAL comes from the primary's agent: a standby whose
// replication connection has stalled would take itself to be up to date.

interface ReplayLagOptions {
  readonly status: () => AgentStatus;
  readonly observed: () => Reading<MemberObservation>;
  /** Returns the status of another site's agent, or null if it does not respond. */
  readonly fetchSiteStatus: (site: string) => Promise<AgentStatus | null>;
  readonly clock: Clock;
}

/** However many checks arrive, the primary's agent gets at most one request in this time. */
const REUSE_MS = 1_000;

/** The returned function resolves to null if the lag is unknown or this site is not a standby. */
export function replayLagMeter(options: ReplayLagOptions): () => Promise<number | null> {
  const { observed, fetchSiteStatus, clock } = options;
  let cached: { readonly atMs: number; readonly response: Promise<AgentStatus | null> } | null = null;
  return async () => {
    const status = options.status();
    const { engine } = status;
    const epochStatus = reportedEpochOf(status);
    // Other engines count positions in transactions or snapshots, not in bytes.
    if (engine.kind !== "postgresql" || !runsAsStandby(status) || epochStatus?.primary == null) return null;
    if (cached === null || clock.nowMs() - cached.atMs >= REUSE_MS)
      cached = { atMs: clock.nowMs(), response: fetchSiteStatus(epochStatus.primary) };
    const primary = (await cached.response)?.recovery;
    if (primary?.fenceOpenFor !== epochStatus.epoch || primary.position === null) return null;
    const reading = observed();
    const replication = reading.kind === "known" ? reading.value.replication : undefined;
    if (replication === undefined) return null;
    const walEnd = Math.max(primary.position, replication.heard?.position ?? 0, replication.flushed);
    return Math.max(0, walEnd - replication.replayed);
  };
}
