// Collects the reports of all data sites, reduced to the facts that decide a restart or a switchover.
import { problemFromSiteJson } from "../../../core/api/site-problem.ts";
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import type { SynchronousStandbys } from "../../state-machine/operations/restart-rules.ts";
import type { ServerLimits } from "../../state-machine/operations/server-limits.ts";
import { sharesRegion } from "../../state-machine/regions.ts";
import type { SwitchoverCandidate } from "../../state-machine/workflows/switchover-target.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";

export interface ClusterState {
  /** Null if no epoch is open. */
  readonly primary: string | null;
  /** A string explains why the site's status is unknown. */
  readonly statuses: ReadonlyMap<string, AgentStatus | string>;
  /** In the plan's order of preference. */
  readonly standbys: readonly SwitchoverCandidate[];
  /** Null if the primary does not report its streaming standbys. */
  readonly synchronousStandbys: SynchronousStandbys | null;
  /** The connection, worker and lock limits of every other site. */
  readonly peerLimits: readonly (ServerLimits | null)[];
}

export interface ClusterStateOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly fullPlan: Pick<Plan, "sites">;
  readonly decisions: Pick<DecisionLoop, "state">;
  readonly signal: AbortSignal;
}

export function servingPrimary(decisions: Pick<DecisionLoop, "state">): string | null {
  const epochRecord = decisions.state().view?.epoch?.value;
  return epochRecord?.phase === "opened" ? epochRecord.primary : null;
}

export async function readClusterState(options: ClusterStateOptions): Promise<ClusterState> {
  const statuses = await Promise.all(
    options.plan.members.map(
      async (each) => [each.name, await fetchPeerStatus(each, options.signal)] as const,
    ),
  );
  return clusterStateFrom(options, new Map(statuses));
}

/** `statuses` may include those of witnesses. */
export function clusterStateFrom(
  { site, plan, fullPlan, decisions }: ClusterStateOptions,
  statuses: ClusterState["statuses"],
): ClusterState {
  const statusOf = (name: string | null) => {
    const status = statuses.get(name ?? "");
    return typeof status === "object" ? status : undefined;
  };
  const primary = servingPrimary(decisions);
  const synchronousSet = decisions.state().view?.opened?.value;
  const streaming = statusOf(primary)?.recovery?.standbys.filter(({ state }) => state === "streaming");
  const names = [...new Set([...plan.candidates, ...plan.members.map(({ name }) => name)])];
  const isSynchronous = (name: string) =>
    synchronousSet?.acknowledgements === 0 || synchronousSet?.standbys.includes(name) === true;
  // A neighbour that is promoted needs the present voters too.
  const isEligibleNeighbour = (name: string) =>
    sharesRegion(plan.regions, name, primary ?? "") &&
    streaming?.some((each) => isSynchronous(each.site)) === true;
  const standbys = names
    .filter((name) => name !== primary)
    .map((name): SwitchoverCandidate => {
      const plannedSite = fullPlan.sites.find((each) => each.name === name);
      const recovery = statusOf(name)?.recovery;
      return {
        name,
        promote: plannedSite?.promote,
        applyDelayMs: plannedSite?.applyDelayMs ?? recovery?.applyDelayMs,
        problems:
          recovery === undefined ? null : (recovery.readiness?.problems.map(problemFromSiteJson) ?? []),
        isFenced: recovery?.distrust != null,
        lagBytes: streaming?.find((each) => each.site === name)?.lagBytes ?? null,
        meetsSyncRequirement: isSynchronous(name) || isEligibleNeighbour(name),
      };
    });
  const streamingStandbys = standbys
    .filter((each) => isSynchronous(each.name) && each.lagBytes !== null)
    .map(({ name }) => name);
  // With `whenBehind`, an asynchronous primary holds its writers while no standby keeps up.
  const acknowledgements = Math.max(synchronousSet?.acknowledgements ?? 0, plan.whenBehind === null ? 0 : 1);
  return {
    primary,
    statuses,
    standbys,
    synchronousStandbys:
      streaming === undefined || statusOf(primary)?.member.observed.kind !== "known"
        ? null
        : { streamingStandbys, acknowledgements },
    peerLimits: names
      .filter((name) => name !== site)
      .map((name) => {
        const observed = statusOf(name)?.member.observed;
        return observed?.kind === "known" ? (observed.value.settings?.room ?? null) : null;
      }),
  };
}
