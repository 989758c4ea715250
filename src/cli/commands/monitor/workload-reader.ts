// Gathers a workload's status from its agents, balancers and tunnel, for `outlast status` and a site's notifier.
import { linkTimeoutMs, planDelay } from "../../../core/failover/link-timings.ts";
import type { Plan, RoutingPlan } from "../../../core/plan/plan.ts";
import type { pastFailoversReader } from "../../../failover/client/last-failover.ts";
import { querySites, type SiteQueryOptions } from "../../../failover/client/query-sites.ts";
import { clearTextProblems } from "../../../failover/status/clear-text.ts";
import { withExternalProblems } from "../../../failover/status/external-problems.ts";
import type { WorkloadStatus } from "../../../failover/status/workload-status.ts";
import { queryBalancerFindings } from "../../../network/balancer/status/workload-findings.ts";
import { queryTunnelProblems } from "../../../network/east-west/plan/query.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import type { ProofStatus } from "../../../storage/proof/assess.ts";
import { type ProofReading, proofStatusOf } from "../../../storage/proof/status.ts";
import { aggregateStatus } from "../../../strategies/status.ts";

const TIMEOUT_MS = 1_000;

export const statusTimeoutMs = (plan: RoutingPlan): number =>
  linkTimeoutMs(TIMEOUT_MS, "request", planDelay(plan));

export async function queryWorkloadStatus(
  plan: Plan,
  bounds: SiteQueryOptions,
  readPastFailovers: ReturnType<typeof pastFailoversReader>,
  lastDrill: Required<Parameters<typeof aggregateStatus>[2]>["lastDrill"],
): Promise<WorkloadStatus> {
  const [answers, dns, tunnel] = await Promise.all([
    querySites(plan, bounds),
    queryBalancerFindings(plan, bounds),
    queryTunnelProblems(plan, bounds),
  ]);
  const status = aggregateStatus(plan, answers, { wall: clock.wall(), lastDrill });
  return withExternalProblems(status, [
    ...dns,
    ...tunnel,
    ...clearTextProblems(plan, answers),
    ...(await readPastFailovers(status)).problems,
  ]);
}

export function planProofStatus(
  { workload }: Plan,
  { sites }: WorkloadStatus,
  reading: ProofReading | null,
): ProofStatus | null {
  const running = sites.flatMap(({ version }) => version ?? []);
  const versions = workload.version === null ? running : [...running, workload.version];
  return reading && proofStatusOf(reading, { engine: workload.engine, versions }, clock);
}
