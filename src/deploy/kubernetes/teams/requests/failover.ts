// Carries out a failover through the agent of this cluster's site, and needs no other cluster (docs/adr/0079).
//
//    Pending: Estimating ─► AwaitsConfirmation ─► Running: Starting ─► Running ─► Recovering ─► Succeeded
//
// The estimate changes nothing. The failover runs only if the workload is still in the state that the estimate assumed.
import { type FailoverEstimate, failoverEstimateSchema } from "../../../../core/api/failover-estimate.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { runningPlan } from "../../site/observed-pod.ts";
import { awaitClientPath, siteOfPod, thenAwaitClientPath } from "./client-path.ts";
import { CONFIRMATION_ANNOTATIONS, confirmationOf, confirmingUser } from "./confirmation.ts";
import {
  advancePodCommand,
  choosePod,
  exitMessage,
  flag,
  outlastAsUser,
  type PodCommand,
  runDetached,
} from "./pod-command.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { progress, type RequestProgress, type RequestStatus, requestStatusOf } from "./request-status.ts";
import { readSitePod, type RequestTask } from "./request-task.ts";

type FailoverSpec = RequestSpec<"FailoverRequest">;
type FailoverTask = RequestTask<FailoverSpec>;

const ESTIMATE_TIMEOUT_S = 120;
/** With `kind: backup-restore`, the failover includes a restore. */
const FAILOVER_TIMEOUT_S = 72 * 3_600;

/** The pod's token is valid only at its own agent. `--to` is left out, because a more advanced standby may rightly win. */
function failoverCommand(
  { lost, reason }: FailoverSpec,
  pod: KubernetesObject | null,
  options: readonly string[],
  timeoutS: number,
): PodCommand {
  return {
    container: "agent",
    verb: "failover",
    argv: outlastAsUser(
      "failover",
      ...flag("via", siteOfPod(pod)),
      ...flag("lost", lost?.join(",")),
      ...flag("reason", reason),
      ...options,
    ),
    timeoutS,
    // Codes 1 and 3 also occur after the agent has accepted the request.
    failureCodes: [2, 4],
    checkAdvice: "The agents may complete the failover by themselves: check which site is the primary",
  };
}

/** Pure. */
function siteRefusal({ to, lost = [] }: FailoverSpec, pod: KubernetesObject): RequestProgress | null {
  const site = siteOfPod(pod);
  const refuse = (cause: string) =>
    progress(
      "Failed",
      "WrongSite",
      `this cluster is site ${site}, ${cause}. Create the request in the cluster that is to take over`,
    );
  if (to !== undefined && to !== site) return refuse(`not ${to}`);
  if (lost.includes(site)) return refuse("which the request declares lost");
  const isWitness = runningPlan(undefined, pod)?.sites.find(({ name }) => name === site)?.witness === true;
  return isWitness ? refuse("a witness without data") : null;
}

const awaitsConfirmation = ({ metadata }: KubernetesObject): RequestProgress =>
  progress(
    "Pending",
    "AwaitsConfirmation",
    `nothing has changed yet. To accept status.expectedLoss and fail over, run: kubectl annotate --namespace ${metadata.namespace} failoverrequest ${metadata.name} ${CONFIRMATION_ANNOTATIONS.uid}=${metadata.uid} ${CONFIRMATION_ANNOTATIONS.user}=YOUR_USER_NAME`,
  );

/** Pure. */
function judgeEstimate({ spec, request }: FailoverTask, estimate: FailoverEstimate): RequestProgress {
  const missing = [
    ...(estimate.needsLossAccepted && spec.allowDataLoss !== true ? ["--allow-data-loss"] : []),
    ...(estimate.needsDeposePrimary === true && spec.deposePrimary !== true ? ["--depose-primary"] : []),
    ...(estimate.needsReason && spec.reason === undefined ? ["--reason"] : []),
  ];
  const message = `nothing was changed${missing.length === 0 ? "" : `; the failover requires ${missing.join(" and ")}`}`;
  const next =
    spec.dryRun === true
      ? progress("Succeeded", "Estimated", `this was a dry run, so ${message}`)
      : missing.length > 0
        ? progress("Failed", "NotAcknowledged", message)
        : awaitsConfirmation(request);
  return { ...next, expectedLoss: estimate.expectedLoss, estimatedState: estimate.state };
}

async function estimateLoss(task: FailoverTask, pod: KubernetesObject): Promise<RequestProgress> {
  const command = failoverCommand(task.spec, pod, ["--dry-run", "--output=json"], ESTIMATE_TIMEOUT_S);
  const id = `${task.request.metadata.uid}-estimate`;
  const state = await runDetached(task, pod, command, { id, mayStart: true });
  if ("phase" in state) return state;
  const failed = (cause: string) => progress("Failed", "CommandFailed", `nothing was changed: ${cause}`);
  if (state.kind === "killed") return failed("the agent container restarted during the estimate");
  if (state.kind !== "exited") return progress("Pending", "Estimating", "estimating the data loss");
  const { code, output } = state;
  if (code !== 0) return { ...failed(exitMessage(state, command)), output };
  // Warnings may precede the result.
  const [json = "null"] = /^\{$.*^\}$/ms.exec(output) ?? [];
  const estimate = failoverEstimateSchema.safeParse(JSON.parse(json)).data;
  return estimate === undefined
    ? { ...failed("outlast failover printed no estimate"), output }
    : judgeEstimate(task, estimate);
}

async function prepare(task: FailoverTask, pod: KubernetesObject | null): Promise<RequestProgress> {
  const { api, request, spec, plan, signal } = task;
  const chosen = choosePod(pod, "agent", plan);
  if (pod === null || chosen.phase !== "Running") return chosen;
  const refusal = siteRefusal(spec, pod);
  if (refusal !== null) return refusal;
  if (requestStatusOf(request)?.estimatedState === undefined) return await estimateLoss(task, pod);
  if (confirmationOf(request) !== "confirmed") return awaitsConfirmation(request);
  return { ...chosen, confirmedBy: await confirmingUser(api, request, signal) };
}

/** Pure. The user's name comes last, so that it cannot imitate the rest. */
function requesterOf({ metadata }: KubernetesObject, { confirmedBy }: RequestStatus): string {
  const request = `FailoverRequest ${metadata.namespace}/${metadata.name}`;
  if (confirmedBy === undefined || confirmedBy.name === "") return request;
  return `${request}, ${confirmedBy.verified ? "confirmed by" : "unverified user"} ${confirmedBy.name}`;
}

async function failOver(
  task: FailoverTask,
  pod: KubernetesObject | null,
  status: RequestStatus,
): Promise<RequestProgress> {
  const { request, spec } = task;
  const options = [
    ...flag("if-state", status.estimatedState ?? ""),
    ...flag("by", requesterOf(request, status)),
    ...flag("workload", spec.plan),
    ...(spec.allowDataLoss === true ? ["--allow-data-loss"] : []),
    ...(spec.deposePrimary === true ? ["--depose-primary"] : []),
  ];
  // A backup tool may restore the status too, so Starting alone does not show that this very object was confirmed.
  const isLate = task.isLate || confirmationOf(request) !== "confirmed";
  const command = failoverCommand(spec, pod, options, FAILOVER_TIMEOUT_S);
  const next = await advancePodCommand({ ...task, isLate }, pod, command);
  return thenAwaitClientPath(next, task.now);
}

export async function stepFailover(task: FailoverTask): Promise<RequestProgress> {
  const { request, runningStatus, placement } = task;
  if (runningStatus === null && confirmationOf(request) === "foreign")
    return progress(
      "Failed",
      "Restored",
      `the annotation ${CONFIRMATION_ANNOTATIONS.uid} is not this request's UID, as in a copy of an earlier request, so nothing was changed. Create another if you need a failover`,
    );
  const lookup = await readSitePod(task, `kubectl exec -it ${placement.name}-0 -c agent -- outlast failover`);
  if ("phase" in lookup) return lookup;
  if (runningStatus === null) return await prepare(task, lookup.pod);
  return runningStatus.reason === "Recovering"
    ? await awaitClientPath(task, "failover", lookup.pod, runningStatus)
    : await failOver(task, lookup.pod, runningStatus);
}
