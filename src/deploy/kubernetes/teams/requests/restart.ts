// Replaces the site's pod for a team, which cannot delete pods in the site namespace. If the site is the primary, its
// agent switches over when it is told to stop.
import * as z from "zod";
import { RPO_UNKNOWN } from "../../../../failover/status/conditions.ts";
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import { resourcePath } from "../../api-client.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { type ConditionState, type KubernetesObject, OPERATOR_LABELS } from "../../kubernetes-object.ts";
import { conditionOf, reportedStatusOf } from "../../reported-status.ts";
import { whyPrimaryLosesRows } from "../../site/drains/eviction.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { expired, progress, type RequestProgress, requestStatusOf } from "./request-status.ts";
import { blocked, readSitePod, type RequestTask } from "./request-task.ts";

type RestartTask = RequestTask<RequestSpec<"RestartRequest">>;

const RECOVERY_DEADLINE_MS = 1_800_000;

/** The reasons of the Applied condition that are about the pod, and so imply that its StatefulSet is current. */
const APPLIED_REASONS = [
  "Runs",
  "RunsAsBefore",
  "PodBegins",
  "PodNotReady",
  "PodWaits",
  "PodStopping",
  "ProgramEnds",
  "ImageNotHad",
  "NotScheduled",
  "ClaimNotBound",
  "ClaimElsewhere",
];

/** Pure. Returns why the workload is not known to be healthy, or null if it is. */
function healthProblem(workload: WorkloadStatus | ConditionState): string | null {
  if (!("conditions" in workload)) return workload.message;
  // Only restarts give the pods the same plan, so they cannot wait for that.
  const isChangingPlans = workload.conditions.some(({ reason }) => reason === "PlansDiffer");
  // Waiting does not end an unknown RPO either, and the restart may bring the plan that does.
  const expectedReasons = [RPO_UNKNOWN, ...(isChangingPlans ? ["PlansDiffer", "RegionAtRisk"] : [])];
  const first = workload.conditions.find(
    ({ status, reason }) => status !== "True" && !expectedReasons.includes(reason),
  );
  return first === undefined ? null : `${first.type}: ${first.message}`;
}

/** In these states no agent runs in the pod, so replacing it takes nothing from the workload. */
const agentState = z.object({
  phase: z.string().default("Pending"),
  containerStatuses: z
    .array(z.object({ name: z.string(), state: z.object({ waiting: z.object({}).optional() }).prefault({}) }))
    .default([]),
});
function isAgentDown(pod: KubernetesObject): boolean {
  const { phase, containerStatuses } = agentState.parse(pod["status"] ?? {});
  const agent = containerStatuses.find(({ name }) => name === "agent");
  return agent === undefined ? phase === "Pending" : agent.state.waiting !== undefined;
}

async function begin(task: RestartTask, pod: KubernetesObject | null): Promise<RequestProgress> {
  const { plan, spec, signal } = task;
  if (pod === null)
    return progress(
      "Pending",
      "PodNotRunning",
      "the plan has no pod in this cluster. See the plan's Applied condition",
    );
  // Otherwise the new pod could be created from the StatefulSet's previous template.
  if (reportedStatusOf(plan).observedGeneration !== plan.metadata.generation)
    return progress("Pending", "PlanChanged", "waiting for the operator to apply the changed plan");
  const applied = conditionOf(plan, "Applied");
  if (spec.force !== true && !APPLIED_REASONS.includes(applied?.reason ?? ""))
    return progress(
      "Pending",
      "PlanNotApplied",
      `a new pod would not have the current plan: ${applied?.message}`,
    );
  const workload = spec.force === true || isAgentDown(pod) ? null : await task.queryWorkload(plan, signal);
  const problem = workload && healthProblem(workload);
  if (problem !== null)
    return progress(
      "Pending",
      "NotHealthy",
      `waiting until the workload is healthy, because a restart could otherwise stop it: ${problem}. To restart anyway, delete this request and create one with force`,
    );
  const isPrimary =
    workload !== null &&
    "primary" in workload &&
    workload.primary === pod.metadata.labels?.[OPERATOR_LABELS.site];
  const loss = isPrimary ? whyPrimaryLosesRows(workload) : null;
  if (loss !== null)
    return progress("Failed", loss.reason, `${loss.message}. To lose the rows, restart with force`);
  return {
    ...progress("Running", "Stopping", `stopping pod ${pod.metadata.name}`),
    podUid: pod.metadata.uid ?? "",
  };
}

/** Returns what the restart is still waiting for, or null if it is complete. */
async function remainingWork(task: RestartTask, pod: KubernetesObject | null): Promise<string | null> {
  const applied = conditionOf(task.plan, "Applied");
  if (pod === null || conditionOf(pod, "Ready")?.status !== "True" || applied?.status !== "True")
    return applied?.status === "False" ? applied.message : "the new pod is not ready yet";
  // A forced restart may be one step in repairing the workload.
  if (task.spec.force === true) return null;
  const routed = conditionOf(task.plan, "Routed");
  if (routed !== undefined && routed.status !== "True") return `Routed: ${routed.message}`;
  return healthProblem(await task.queryWorkload(task.plan, task.signal));
}

/**
 * Once the old pod is gone, a restart only watches, and the next may begin: it may be the repair of a new pod that cannot
 * start. That one makes its own check that the workload can spare the site.
 */
export const isOnlyWatching = (request: KubernetesObject): boolean =>
  request.kind === "RestartRequest" && requestStatusOf(request)?.reason === "Recovering";

export async function stepRestart(task: RestartTask): Promise<RequestProgress> {
  const { api, runningStatus, placement, signal } = task;
  const lookup = await readSitePod(task, `kubectl delete pod ${placement.name}-0`);
  if ("phase" in lookup) return lookup;
  const { pod } = lookup;
  if (runningStatus === null) return await begin(task, pod);
  const isOld = pod !== null && pod.metadata.uid === runningStatus.podUid;
  if (isOld && pod.metadata.deletionTimestamp === undefined) {
    if (task.isLate) return expired(runningStatus.message);
    const { name, uid = "" } = pod.metadata;
    const response = await api.delete(resourcePath("Pod", placement.namespace, name), signal, { uid });
    if (response.status >= 300) return blocked(task, apiErrorCondition(`deleting pod ${name}`, response));
  }
  const remaining = isOld ? "the old pod is stopping" : await remainingWork(task, pod);
  if (remaining === null)
    return progress("Succeeded", "Succeeded", "the new pod is ready and runs the current plan");
  return task.runningMs > RECOVERY_DEADLINE_MS
    ? progress(
        "Failed",
        "NotRecovered",
        `the pod was deleted, but the site has not recovered after ${RECOVERY_DEADLINE_MS / 60_000} minutes: ${remaining}`,
      )
    : progress("Running", isOld ? "Stopping" : "Recovering", remaining);
}
