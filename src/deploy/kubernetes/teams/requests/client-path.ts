// The last step of a request that moves the primary: waits until this cluster's clients reach the new one.
import * as z from "zod";
import { gatewayPodMemberName } from "../../../../core/plan/east-west.ts";
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import { type ConditionState, type KubernetesObject, OPERATOR_LABELS } from "../../kubernetes-object.ts";
import { storedConditions } from "../../plan-status.ts";
import { gatewayCount } from "../../site/gateways.ts";
import { runningPlan } from "../../site/observed-pod.ts";
import { progress, type RequestProgress, type RequestStatus, requestStatusOf } from "./request-status.ts";
import type { RequestTask } from "./request-task.ts";

const CLIENT_PATH_DEADLINE_MS = 300_000;
const USUAL_SWITCHOVER_MS = 60_000;
const namedTarget = z.object({ to: z.string() });

/** Whether a switchover is held up by an application that does not start. A switchover back must not wait for it. Pure. */
export const awaitsApplication = (request: KubernetesObject, plan: KubernetesObject, now: string): boolean =>
  Date.parse(now) - Date.parse(requestStatusOf(request)?.startTime ?? now) > USUAL_SWITCHOVER_MS &&
  storedConditions(plan).some(({ reason }) => reason === "ApplicationNotServing");

export const siteOfPod = (pod: KubernetesObject | null): string =>
  pod?.metadata.labels?.[OPERATOR_LABELS.site] ?? "";

/** Turns the success of the command into the start of this step. Pure. */
export function thenAwaitClientPath(next: RequestProgress, now: string): RequestProgress {
  if (next.phase !== "Succeeded") return next;
  const checking = progress("Running", "Recovering", "checking that clients reach the new primary");
  return { ...next, ...checking, promotionTime: now };
}

/** Pure. Returns why the clients of this cluster are not known to reach a primary, or null if they do. */
function clientPathProblem(
  workload: WorkloadStatus | ConditionState,
  pod: KubernetesObject | null,
  target: string | undefined,
): string | null {
  if (!("conditions" in workload)) return workload.message;
  const available = workload.conditions.find(({ type }) => type === "Available");
  if (available?.status !== "True") return available?.message ?? "no site can commit";
  if (target !== undefined && workload.primary !== target)
    return `${workload.primary} is now the primary instead of ${target}`;
  const plan = pod === null ? null : runningPlan(undefined, pod);
  if (plan === null) return "this cluster has no pod of the plan";
  const site = siteOfPod(pod);
  const gateways = Array.from({ length: gatewayCount(plan, site) }, (_, index) =>
    gatewayPodMemberName(site, index),
  );
  return gateways.length === 0 || gateways.some((name) => workload.clientPath?.reachedFrom.includes(name))
    ? null
    : `${workload.primary} can commit, but no gateway of this cluster has reached it`;
}

export async function awaitClientPath(
  task: RequestTask<unknown>,
  operation: "failover" | "switchover",
  pod: KubernetesObject | null,
  { promotionTime = task.now }: RequestStatus,
): Promise<RequestProgress> {
  const workload = await task.queryWorkload(task.plan, task.signal);
  const problem = clientPathProblem(workload, pod, namedTarget.safeParse(task.spec).data?.to);
  if (problem === null && "conditions" in workload)
    return progress(
      "Succeeded",
      "Succeeded",
      `${workload.primary} is the primary of epoch ${workload.epoch}, and is reachable from this cluster`,
    );
  return Date.parse(task.now) - Date.parse(promotionTime) > CLIENT_PATH_DEADLINE_MS
    ? progress("Unknown", "NotReached", `the ${operation} has finished, but ${problem}`)
    : progress("Running", "Recovering", `the ${operation} has finished; waiting because ${problem}`);
}
