// Combines the agents' responses, collected at about the same time, into the workload's status. A site that does not
// respond is unknown, disagreements are reported, and the newest epoch read from the store is authoritative.
import { type AgentStatus, reportedEpochOf, reportedProblemOf } from "../../core/api/agent.ts";
import type { FailureDomain, Plan } from "../../core/plan/plan.ts";
import { siteDifferenceAdvice } from "./advice/site-differences.ts";
import { inDoubtTransactionAdvice } from "./advice/in-doubt-transactions.ts";
import {
  blockedPortProblemsOf,
  applicationDoubt,
  clientPathDoubt,
  clientPathStatus,
  unroutedSiteProblemsOf,
} from "./client-path.ts";
import { type CurrentEpoch, epochDisagreements, staleOpenFences } from "./current-epoch.ts";
import {
  availableCondition,
  protectedCondition,
  objectiveTolerances,
  type StatusAssessment,
} from "./conditions.ts";
import { activeActiveAdvice, oldestBacklog } from "./active-active.ts";
import { nextSteps } from "./advice/next-steps.ts";
import {
  describeCatchUp,
  describeReadsWithoutPrimary,
  describeReplay,
  describeTransfer,
} from "./progress.ts";
import { isFailing } from "../../core/problem.ts";
import { newClientDoubt } from "./new-clients.ts";
import { withStorageRemedies } from "./remedies.ts";
import { canTakeOver, siteProblemsOf } from "./readiness.ts";
import {
  siteReportOf,
  type SiteResponse,
  agentStatusOf,
  bestLossEstimate,
  newestTerm,
} from "./site-response.ts";
import { faultToleranceOf } from "./fault-tolerance.ts";
import type {
  StatusCondition,
  ReplicationLag,
  SiteStatus,
  FaultTolerance,
  WorkloadStatus,
} from "./workload-status.ts";
import type { WorkflowResponse } from "../../core/api/agent-workflows.ts";
import { planProblemsOf } from "./plan-differences.ts";

export interface AggregateOptions {
  /** When the responses arrived (RFC 3339). */
  readonly wall: string;
  /** From the last drill's evidence, or null if there is none. */
  readonly lastDrill?: { readonly summary: string; readonly failed: boolean } | null;
}

export function buildWorkloadStatus(
  plan: Plan,
  responses: readonly SiteResponse[],
  assessment: StatusAssessment,
  { wall, lastDrill = null }: AggregateOptions,
): WorkloadStatus {
  const { currentEpoch, phase, redundancy, quorumRule } = assessment;
  const tolerances = domainsOf(plan).map((domain) =>
    faultToleranceOf(
      domain,
      Number(plan.objectives.some(({ survive }) => survive === domain)),
      redundancy,
      quorumRule,
    ),
  );
  const requiredTolerances = objectiveTolerances(plan, tolerances);
  const isServing = phase === "serving";
  const doubt = applicationDoubt(plan, responses, currentEpoch?.record.primary ?? null);
  const available =
    (isServing
      ? (doubt ??
        clientPathDoubt(responses) ??
        newClientDoubt(responses, currentEpoch?.record.primary ?? null))
      : null) ?? availableCondition(plan, responses, assessment);
  const conditions: StatusCondition[] = [
    { type: "Available", ...available, lastTransitionTime: null },
    {
      type: "Protected",
      ...protectedCondition(requiredTolerances, responses, assessment),
      lastTransitionTime: null,
    },
    { type: "PeerReady", ...assessment.peerReady, lastTransitionTime: null },
  ].map((each) => ({ ...each, lastTransitionTime: timeBefore(wall, each.ageMs) }) as StatusCondition);
  const recoveryPointsMs = plan.objectives.map(({ recoveryPointMs }) => recoveryPointMs);
  const workflows = agentStatusOf(responses, currentEpoch?.reportedBy ?? null)?.recovery?.workflows;
  const failedDrill = lastDrill?.failed === true ? lastDrill.summary : null;
  const sites = withStorageRemedies(
    plan.sites.map(({ name }) => siteStatus(plan, name, responses, assessment)),
    currentEpoch?.record ?? null,
    assessment.standbysNeeded ?? 0,
  );
  return assessment.amend({
    name: plan.name,
    phase,
    primary: currentEpoch?.record.primary ?? null,
    epoch: currentEpoch?.record.epoch ?? newestTerm(responses),
    asPromised:
      staleOpenFences(responses, currentEpoch).length > 0
        ? false
        : meetsObjectives(sites, requiredTolerances, conditions),
    conditions,
    clientPath: isServing ? clientPathStatus(plan, responses) : null,
    survives: tolerances,
    rpo: {
      ...assessment.rpo,
      objectiveMs: recoveryPointsMs.length === 0 ? null : Math.min(...recoveryPointsMs),
    },
    lag: lagOf(responses, currentEpoch, wall),
    ...(plan.workload.engine === "mariadb" ? { lagUnit: "transactions" } : {}),
    cancelledCommits: cancelledCommits(responses, currentEpoch),
    sites,
    disagreements: [...epochDisagreements(responses, currentEpoch), ...assessment.disagreements],
    paused: currentEpoch?.record.paused ?? null,
    running: runningOf(workflows?.running ?? null),
    operations: operationsOf(agentStatusOf(responses, currentEpoch?.reportedBy ?? null)),
    failoverLoss: failoverLoss(responses),
    next: [
      ...activeActiveAdvice(responses),
      ...nextSteps(responses, wall),
      ...siteDifferenceAdvice(responses),
      ...inDoubtTransactionAdvice(responses),
    ],
    lastProof:
      failedDrill ??
      (doubt === null ? lastProof(workflows?.last ?? null, currentEpoch) : null) ??
      lastDrill?.summary ??
      null,
    failedDrill,
  });
}

const runningOf = (workflow: WorkflowResponse | null): WorkloadStatus["running"] =>
  workflow === null
    ? null
    : {
        workflow: workflow.kind,
        step: workflow.step,
        by: workflow.by ?? null,
        ...(workflow.stepSite === undefined ? {} : { site: workflow.stepSite }),
      };

const operationsOf = (status: AgentStatus | null): WorkloadStatus["operations"] =>
  (["running", "scheduled"] as const).flatMap((state) => {
    const operation = status?.operations?.[state];
    return operation == null ? [] : [{ state, summary: operation.summary, by: operation.by }];
  });

const timeBefore = (wall: string, ageMs: number | null): string | null =>
  ageMs === null ? null : new Date(Date.parse(wall) - ageMs).toISOString();

/** Returns the failure domains that the plan's topology distinguishes or that its objectives name. */
function domainsOf({ sites, objectives }: Plan): readonly FailureDomain[] {
  const zones = sites.flatMap((site) => site.zones);
  const isDistinguished: Readonly<Record<FailureDomain, boolean>> = {
    node: zones.some(({ nodes }) => nodes.length > 0),
    zone: zones.length > 0,
    site: true,
    region: new Set(sites.map(({ region }) => region)).size < sites.length,
  };
  return (["node", "zone", "site", "region"] as const).filter(
    (domain) => isDistinguished[domain] || objectives.some(({ survive }) => survive === domain),
  );
}

/** Blocking problems first. */
const allProblemsOf = (
  plan: Plan,
  responses: readonly SiteResponse[],
  site: string,
  currentEpoch: CurrentEpoch | null,
): SiteStatus["problems"] =>
  [
    ...siteProblemsOf(responses, site),
    ...blockedPortProblemsOf(responses, site),
    ...planProblemsOf(responses, site, currentEpoch?.record.primary ?? null),
    ...(currentEpoch === null ? [] : unroutedSiteProblemsOf(plan, site, currentEpoch.record.primary)),
  ].toSorted((a, b) => Number(isFailing(b)) - Number(isFailing(a)));

/** Returns false if any check certainly fails, true if all certainly pass, and otherwise null. */
function meetsObjectives(
  sites: readonly SiteStatus[],
  tolerances: readonly FaultTolerance[],
  conditions: readonly StatusCondition[],
): boolean | null {
  if (conditions.some(({ status }) => status === "False")) return false;
  const problems = sites.flatMap((site) => site.problems);
  if (problems.some(isFailing)) return false;
  if (tolerances.some(({ promised: count, atMost }) => atMost < count)) return false;
  const isCertain =
    !problems.some(({ severity }) => severity === "unknown") &&
    conditions.every(({ status }) => status === "True") &&
    tolerances.every(({ promised: count, now: certain }) => certain >= count);
  return isCertain ? true : null;
}

export const meetsFaultTolerance = ({
  promised: required,
  now: certain,
  atMost,
}: FaultTolerance): boolean | null => (certain >= required ? true : atMost < required ? false : null);

function lagOf(
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
  wall: string,
): ReplicationLag | null {
  const backlog = oldestBacklog(responses);
  if (backlog !== null)
    return backlog.bytes === null
      ? null
      : {
          standby: backlog.site,
          bytes: backlog.bytes,
          ms: backlog.ageMs,
          lastSyncTime: timeBefore(wall, backlog.ageMs),
        };
  const lags = agentStatusOf(responses, currentEpoch?.record.primary ?? null)?.recovery?.lags ?? [];
  const smallest = lags.toSorted((a, b) => a.lagBytes - b.lagBytes)[0];
  return smallest === undefined
    ? null
    : {
        standby: smallest.site,
        bytes: smallest.lagBytes,
        ms: smallest.lagMs,
        lastSyncTime: timeBefore(wall, smallest.caughtUpAgeMs),
      };
}

/** Returns null with asynchronous replication, where no commit waits, unless some were cancelled earlier. */
function cancelledCommits(
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
): WorkloadStatus["cancelledCommits"] {
  const observed = agentStatusOf(responses, currentEpoch?.record.primary ?? null)?.member.observed;
  const cancelled = observed?.kind === "known" ? observed.value.cancelledCommits : undefined;
  if (cancelled === undefined) return null;
  return currentEpoch?.record.acknowledgements === 0 && (cancelled.count ?? 0) === 0 ? null : cancelled;
}

function failoverLoss(responses: readonly SiteResponse[]): string | null {
  const estimate = bestLossEstimate(responses);
  if (estimate === undefined) return null;
  return estimate.within
    ? estimate.words
    : `${estimate.words}; to accept the data loss, run 'outlast failover --allow-data-loss --reason TEXT'`;
}

function siteStatus(
  plan: Plan,
  site: string,
  responses: readonly SiteResponse[],
  assessment: StatusAssessment,
): SiteStatus {
  const { currentEpoch, redundancy } = assessment;
  const response = responses.find((each) => each.site === site);
  const status = agentStatusOf(responses, site);
  const report = siteReportOf(responses, site);
  const siteRedundancy = redundancy.find((each) => each.site === site);
  const primaryRecovery = agentStatusOf(responses, currentEpoch?.record.primary ?? null)?.recovery;
  const lag = primaryRecovery?.lags?.find((each) => each.site === site);
  const catchUpMs = primaryRecovery?.standbys.find((each) => each.site === site)?.catchUpMs;
  const backlog = oldestBacklog(responses, site);
  const observed = status?.member.observed;
  const memberRole = observed?.kind === "known" ? observed.value.role : "down";
  // A standby under write load is often in the middle of its replay, which the agent's decisions treat as "down".
  const isReplaying = status?.recovery?.role === "down" && memberRole === "follower";
  const role = isReplaying ? "standby" : (status?.recovery?.role ?? memberRole);
  const because =
    response?.status.kind === "unknown" ? response.status.reason : (report?.because ?? "no report");
  return {
    site,
    answers: status !== null,
    because,
    role: status === null ? "unknown" : role,
    ableToCommit: report?.ableToCommit ?? null,
    epoch: reportedEpochOf(status)?.epoch ?? report?.epoch ?? null,
    data: siteRedundancy?.data ?? "unknown",
    vote: siteRedundancy?.vote ?? "unknown",
    lagBytes: lag?.lagBytes ?? backlog?.bytes ?? null,
    lagMs: lag?.lagMs ?? backlog?.ageMs ?? null,
    remark:
      status === null ? null : (remarkOf(status) ?? describeCatchUp(catchUpMs) ?? assessment.remark(site)),
    canTakeOver: canTakeOver(responses, site, siteRedundancy?.data ?? "unknown"),
    problems: allProblemsOf(plan, responses, site, currentEpoch),
    version: status === null || status.recovery?.role === "witness" ? null : status.engine.version,
    applyDelayMs: status?.recovery?.applyDelayMs ?? null,
    pendingRestart: status?.recovery?.pendingRestart ?? [],
  };
}

function remarkOf(status: AgentStatus): string | null {
  const { member, recovery, drill } = status;
  if (drill !== undefined) return `reserved by ${drill.by} for a drill: ${drill.scenario}`;
  if (recovery?.copy != null) return describeTransfer(recovery.copy);
  if (recovery?.readsWithoutPrimary !== undefined)
    return describeReadsWithoutPrimary(recovery.readsWithoutPrimary);
  if (member.pid === null && member.data !== "empty") return member.because;
  const reportedProblem = reportedProblemOf(recovery);
  if (reportedProblem !== null) return reportedProblem;
  const unreplicated = recovery?.leavesBehind ?? [];
  const { unwaiting: asynchronous = [] } = member.observed.kind === "known" ? member.observed.value : {};
  const replay = describeReplay(status);
  const remarks = [
    ...(replay === null ? [] : [replay]),
    ...(unreplicated.length === 0
      ? []
      : [`not replicated, and lost in a failover: ${unreplicated.join(", ")}`]),
    ...(asynchronous.length === 0
      ? []
      : [
          `commits of ${asynchronous.join(", ")} are asynchronous, because synchronous_commit is overridden for them`,
        ]),
  ];
  return remarks.length === 0 ? null : remarks.join("; ");
}

/** These move no data and no role, so they show nothing about recovery. */
const UNVERIFYING_WORKFLOWS: readonly string[] = ["pause", "resume", "fence", "unfence"];

function lastProof(lastWorkflow: WorkflowResponse | null, currentEpoch: CurrentEpoch | null): string | null {
  // A switchover says nothing about the current epoch if its old primary is serving again.
  const isUndone = currentEpoch !== null && lastWorkflow?.from === currentEpoch.record.primary;
  if (lastWorkflow?.ended === "done" && !isUndone && !UNVERIFYING_WORKFLOWS.includes(lastWorkflow.kind)) {
    const proof = lastWorkflow.proofs.at(-1);
    const by = lastWorkflow.by === undefined ? "" : `, requested by ${lastWorkflow.by}`;
    return `${lastWorkflow.kind} ${lastWorkflow.ended}${by}${proof === undefined ? "" : `: ${proof.what} (${proof.by})`}`;
  }
  if (currentEpoch === null || currentEpoch.record.epoch <= 1 || currentEpoch.record.phase !== "opened")
    return null;
  return `failover or switchover: ${currentEpoch.record.primary} became the primary of epoch ${currentEpoch.record.epoch}`;
}
