// Builds the status that the operator writes to a plan: what `outlast status` reports, and whether this cluster runs
// its site. Pure.
import { isHealthy } from "../../core/problem.ts";
import { workloadProblems } from "../../failover/status/problems.ts";
import { describeReplication } from "../../failover/status/status-lines.ts";
import type { WorkloadStatus } from "../../failover/status/workload-status.ts";
import {
  type ConditionState,
  firstUnmet,
  type KubernetesObject,
  VERIFICATION_WAIVED,
} from "./kubernetes-object.ts";
import { hasNoTests, withUnstoredFailovers } from "./site/checks/proof-check.ts";

export interface PlanCondition extends ConditionState {
  readonly type: string;
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
}

export interface PlanResourceStatus {
  readonly observedGeneration: number;
  readonly site?: string;
  readonly operator: { readonly version: string };
  readonly phase?: string;
  readonly serving?: string;
  readonly epoch?: number;
  readonly asPromised?: boolean;
  readonly lastProof?: string;
  readonly next?: readonly string[];
  readonly conditions: readonly PlanCondition[];
}

export interface PlanResourceStatusOptions {
  readonly generation: number;
  /** Null if this cluster is not a site, or if that is unknown. */
  readonly site: string | null;
  readonly version: string;
  readonly applied: ConditionState;
  /** Additional conditions, by type, about this cluster's site and the applications that depend on the workload. */
  readonly localConditions: Readonly<Record<string, ConditionState>>;
  /** The plan has `clientNamespaces`, so Ready requires Isolated unless an administrator waives it. */
  readonly limitsClients?: boolean;
  /** The workload's status, or the reason why the agents cannot be queried. */
  readonly workload: WorkloadStatus | ConditionState;
  readonly previousConditions: readonly Partial<PlanCondition>[];
  /** RFC 3339. */
  readonly now: string;
}

type StatusContext = Omit<PlanResourceStatusOptions, "applied" | "localConditions" | "workload">;

const READY_STATUS = { true: "True", false: "False", null: "Unknown" } as const;
const MIRRORED = ["Available", "Protected", "PeerReady"] as const;
/** The maximum length of a condition's message in Kubernetes. */
const MESSAGE_MAX = 32_768;

/** The conditions of this cluster that Ready requires besides a healthy workload and Applied, if the plan has them. */
export const REQUIRED_FOR_READY = ["Connected", "Routed", "RolesCreated", "BackedUp", "Tested"] as const;

function workloadHealth(workload: WorkloadStatus): ConditionState {
  const { name, conditions, next } = workload;
  const problems = workloadProblems(workload);
  const first = conditions.find(({ status }) => status !== "True");
  const status = READY_STATUS[`${isHealthy(problems)}`];
  if (status === "True")
    return { status, reason: "AsPromised", message: "the workload is healthy and meets its objectives" };
  const awaitsReview = problems.some(({ code }) => code === "DATA_LOSS_UNREVIEWED");
  const message = [
    first === undefined ? "the workload does not meet its objectives" : `${first.type}: ${first.message}`,
    ...problems
      .filter(({ severity }) => severity !== "warning")
      .map(({ code, where, what }) => (where === undefined ? code : `${where}: ${what} (${code})`)),
    ...next,
    ...(awaitsReview
      ? [`recover the writes that you need, then run: kubectl outlast review ${name} --reason TEXT`]
      : []),
  ];
  return {
    status,
    reason:
      awaitsReview && first?.status !== "False" ? "DataLossUnreviewed" : (first?.reason ?? "NotAsPromised"),
    message: message.join("; "),
  };
}

/**
 * A summary condition for GitOps tools and `kubectl wait --for=condition=Ready`. It repeats the first failure or, if
 * there is none, the first unknown.
 */
function readyCondition({
  workload,
  applied,
  localConditions,
  limitsClients,
}: PlanResourceStatusOptions): ConditionState {
  const health = "conditions" in workload ? workloadHealth(workload) : workload;
  // Users restart a site once the plan is ready, so a change that only waits for that restart must leave it ready.
  const awaitsRestart = applied.reason === "RunsAsBefore";
  const tested = localConditions["Tested"];
  const ignoresTested = hasNoTests(tested) || (awaitsRestart && tested?.reason === "RunsAsBefore");
  const labelled = (type: string, condition: ConditionState | undefined): ConditionState[] =>
    condition === undefined ? [] : [{ ...condition, message: `${type}: ${condition.message}` }];
  const isolated = limitsClients === true ? localConditions["Isolated"] : undefined;
  const isWaived = isolated?.reason === VERIFICATION_WAIVED;
  const required = [
    health,
    ...(awaitsRestart ? [] : labelled("Applied", applied)),
    ...REQUIRED_FOR_READY.filter((type) => !(type === "Tested" && ignoresTested)).flatMap((type) =>
      labelled(type, localConditions[type]),
    ),
    ...(isWaived ? [] : labelled("Isolated", isolated)),
    // It stays unknown behind some load balancers that work, so only a failure counts.
    ...labelled("DnsExposed", localConditions["DnsExposed"]).filter(({ status }) => status === "False"),
  ];
  const caveats = [...(awaitsRestart ? [applied.message] : []), ...(isWaived ? [isolated.message] : [])];
  return (
    firstUnmet(required) ??
    (caveats.length > 0 ? { ...health, message: `${health.message}, but ${caveats.join("; ")}` } : health)
  );
}

export const HEARTBEAT_MS = 120_000;

/** Without this condition, a reader could not tell an unchanged status from that of an operator that has stopped. */
function heartbeat({
  previousConditions,
  generation,
  now,
}: Pick<StatusContext, "previousConditions" | "generation" | "now">): PlanCondition {
  const last = previousConditions.find(({ type }) => type === "Observed")?.lastTransitionTime;
  const isRecent = last !== undefined && Math.abs(Date.parse(now) - Date.parse(last)) < HEARTBEAT_MS;
  return {
    type: "Observed",
    status: "True",
    reason: "Heartbeat",
    message: `the operator renews this condition's time every ${HEARTBEAT_MS / 60_000} minutes`,
    observedGeneration: generation,
    lastTransitionTime: isRecent ? last : `${now.slice(0, 19)}Z`,
  };
}

export const storedConditions = ({ status }: KubernetesObject): readonly Partial<PlanCondition>[] =>
  (status as Partial<PlanResourceStatus> | undefined)?.conditions ?? [];

function transitionTime(
  type: string,
  status: ConditionState["status"],
  previousConditions: readonly Partial<PlanCondition>[],
  now: string,
): string {
  const last = previousConditions.find((each) => each.type === type && each.status === status);
  return last?.lastTransitionTime ?? `${now.slice(0, 19)}Z`;
}

/** Corrects the transition times of a status that was built from an outdated copy of the plan. */
export function withStoredTimes(
  status: PlanResourceStatus,
  stored: KubernetesObject,
  now: string,
): PlanResourceStatus {
  const previousConditions = storedConditions(stored);
  const conditions = status.conditions.map((condition) => {
    if (condition.type === "Observed")
      return heartbeat({ previousConditions, generation: status.observedGeneration, now });
    return {
      ...condition,
      lastTransitionTime: transitionTime(condition.type, condition.status, previousConditions, now),
    };
  });
  return { ...status, conditions };
}

/** Returns the part of the status that plans with and without a workload have. */
export function commonStatus(
  byType: Readonly<Record<string, ConditionState>>,
  options: StatusContext,
): PlanResourceStatus {
  const { previousConditions, generation, now } = options;
  const conditions = Object.entries(byType).map(
    ([type, { status, reason, message }]): PlanCondition => ({
      type,
      status,
      reason,
      message: message.slice(0, MESSAGE_MAX),
      observedGeneration: generation,
      lastTransitionTime: transitionTime(type, status, previousConditions, now),
    }),
  );
  conditions.push(heartbeat(options));
  return {
    observedGeneration: generation,
    ...(options.site === null ? {} : { site: options.site }),
    operator: { version: options.version },
    conditions,
  };
}

/** Every change of the status is a write to the API server, so the figures are renewed only this often. */
const LAG_REFRESH_MS = 30_000;

function withVolumeLag(
  message: string,
  workload: WorkloadStatus,
  { previousConditions, now }: StatusContext,
): string {
  if (workload.lagUnit !== "volume-positions") return message;
  const previous = previousConditions.find(({ type }) => type === "Protected")?.message ?? "";
  const [, earlierMessage, at = ""] = /^(.*)\. At (\S+Z): /.exec(previous) ?? [];
  return earlierMessage === message && Math.abs(Date.parse(now) - Date.parse(at)) < LAG_REFRESH_MS
    ? previous
    : `${message}. At ${now.slice(0, 19)}Z: ${describeReplication(workload)}`;
}

export function buildPlanResourceStatus(options: PlanResourceStatusOptions): PlanResourceStatus {
  const { workload } = options;
  const localConditions = { ...options.localConditions };
  const tested = localConditions["Tested"];
  if (tested !== undefined) localConditions["Tested"] = withUnstoredFailovers(tested, workload);
  const byType: Record<string, ConditionState> = { Applied: options.applied, ...localConditions };
  byType["Ready"] = readyCondition({ ...options, localConditions });
  if ("conditions" in workload) {
    for (const { type, status, reason, message } of workload.conditions)
      byType[type] = {
        status,
        reason,
        message: type === "Protected" ? withVolumeLag(message, workload, options) : message,
      };
  } else for (const type of MIRRORED) byType[type] = workload;
  const common = commonStatus(byType, options);
  if (!("conditions" in workload)) return common;
  const { phase, primary, epoch, asPromised, lastProof, next, sites } = workload;
  const writableSites = sites.filter(({ ableToCommit }) => ableToCommit === true).map(({ site }) => site);
  const serving = phase !== "serving" ? phase : (primary ?? writableSites.join(", "));
  return {
    ...common,
    phase,
    serving,
    ...(epoch === null ? {} : { epoch }),
    ...(asPromised === null ? {} : { asPromised }),
    ...(lastProof === null ? {} : { lastProof }),
    next,
  };
}

/** The resource's controller has written its status within the last two heartbeats. */
export function isObservedRecently(resource: KubernetesObject, now: string): boolean {
  const observed = storedConditions(resource).find(({ type }) => type === "Observed");
  return Date.parse(now) - Date.parse(observed?.lastTransitionTime ?? "") <= 2 * HEARTBEAT_MS;
}
