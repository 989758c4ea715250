// Hands the primary role to a standby that is known to work, because this site's storage has failed
// (state-machine/workflows/storage-handover.ts).
import { isReadinessVerified } from "../../../core/api/agent.ts";
import { whenReplicaLostNow } from "../../state-machine/site-state.ts";
import { handoverCandidates, type ServiceRecord } from "../../state-machine/workflows/storage-handover.ts";
import { bestSwitchoverTarget, handoverRefusal } from "../../state-machine/workflows/switchover-target.ts";
import { waitForCatchUp } from "../lease/handover.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { servedEpoch } from "../member/commit-probe.ts";
import { type ClusterStateOptions, readClusterState } from "../operations/cluster-state.ts";
import { requestSiteCheck } from "../workflow/switchover-obstacles.ts";
import type { EngineOutage } from "./diagnose.ts";

export type HandOverOptions = AgentContext & Pick<ClusterStateOptions, "fullPlan">;

/** Does nothing if no site can take over. The status then shows the problem. */
export async function handOver(
  options: HandOverOptions,
  { cause, databases, isPartial }: EngineOutage,
  service: ServiceRecord,
): Promise<void> {
  const { plan, member, decisions, problems, clock, log, signal } = options;
  const epoch = servedEpoch(decisions.state());
  const { standbys, statuses } = await readClusterState(options);
  // If the new primary had to wait for this site, the databases that still work here would stop too.
  const needsStandbys = isPartial && whenReplicaLostNow(decisions.state()) === "block";
  const candidates = handoverCandidates(
    { problems: problems.all(), service, requiredStandbyCount: needsStandbys ? plan.acknowledgements : 0 },
    standbys.map((standby) => {
      const status = statuses.get(standby.name);
      const readiness = typeof status === "object" ? status.recovery?.readiness : undefined;
      const hasFailedAsPrimary = readiness?.hasFailedAsPrimary === true;
      return { ...standby, isVerified: isReadinessVerified(readiness), hasFailedAsPrimary };
    }),
  );
  // A standby's routine check of these databases may be older than a cause that all sites share.
  const checked = await Promise.all(
    candidates
      .filter((candidate) => handoverRefusal(candidate) === null)
      .map(async (candidate) => ({
        ...candidate,
        precheckFailure: await requestSiteCheck(options, candidate.name, { site: candidate.name, databases }),
      })),
  );
  const target = bestSwitchoverTarget(checked);
  if (typeof target !== "string") return;
  // The handover would otherwise end with this site promoted again, because no other has its whole log.
  if (!(await waitForCatchUp(member, target, clock, signal)).isCaughtUp) return;
  const state = decisions.state();
  if (servedEpoch(state) !== epoch || state.view?.control?.value.paused === true) return;
  log.error(`${cause}; switching over to ${target}`);
  options.reportCause("storage-failed", `new clients could not work at ${options.site}: ${cause}`);
  decisions.dispatch({ kind: "release", successor: target });
}
