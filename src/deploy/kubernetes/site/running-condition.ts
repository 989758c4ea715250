// Determines from the claim and the pod whether this cluster runs the applied plan. Pure. The operator restarts a pod
// only on request, so the message says what the user must do.
import * as z from "zod";
import {
  OPERATOR_ANNOTATIONS,
  OPERATOR_LABELS,
  type KubernetesObject,
  type ConditionState,
  falseCondition,
} from "../kubernetes-object.ts";

const cause = { reason: z.string().default(""), message: z.string().default("") };
const terminated = z.object({ ...cause, exitCode: z.number().default(0) });
const container = z.object({
  name: z.string(),
  image: z.string().default(""),
  ready: z.boolean().default(false),
  state: z
    .object({
      waiting: z.object(cause).optional(),
      running: z.object({}).optional(),
      terminated: terminated.optional(),
    })
    .prefault({}),
  lastState: z.object({ terminated: terminated.optional() }).prefault({}),
});
type ContainerStatus = z.infer<typeof container>;

const podStatus = z.object({
  ...cause,
  phase: z.string().default("Pending"),
  conditions: z.array(z.object({ type: z.string(), status: z.string(), ...cause })).default([]),
  initContainerStatuses: z.array(container).default([]),
  containerStatuses: z.array(container).default([]),
});
type PodStatus = z.infer<typeof podStatus>;

const claimStatus = z.object({ phase: z.string().default("Pending") });
const workloadStatus = z.object({ updateRevision: z.string().default("") });

export interface ObservedSiteObjects {
  readonly claim: KubernetesObject | null;
  readonly workload: KubernetesObject | null;
  readonly pod: KubernetesObject | null;
  /** The plan as it was applied. */
  readonly planText: string;
  readonly image: string;
  /** The node that has the site's address, or null in pod networking. */
  readonly node: string | null;
}

const NO_IMAGE = ["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"];
const STARTING = ["ContainerCreating", "PodInitializing"];

function claimCondition(claim: KubernetesObject): ConditionState | null {
  const { phase } = claimStatus.parse(claim["status"] ?? {});
  const { name, namespace = "default" } = claim.metadata;
  if (claim.metadata.deletionTimestamp !== undefined)
    return falseCondition(
      "ClaimLost",
      `PersistentVolumeClaim ${name} in namespace ${namespace} is being deleted, so the site loses its data when its pod stops, and is then reseeded. If that is not intended, have an administrator set the volume's reclaim policy to Retain now`,
    );
  if (phase !== "Lost") return null;
  return falseCondition(
    "ClaimLost",
    `the volume of PersistentVolumeClaim ${name} in namespace ${namespace} no longer exists. The other sites have the data: delete the claim to reseed this site as a replica`,
  );
}

function unscheduledCondition(
  name: string,
  detail: string,
  { claim, node }: ObservedSiteObjects,
): ConditionState {
  if (/unbound/i.test(detail))
    return falseCondition(
      "ClaimNotBound",
      `the site's PersistentVolumeClaim is not bound yet: ${detail}. Its storage class or an administrator must provision a volume: kubectl describe pvc ${claim?.metadata.name ?? ""} --namespace ${claim?.metadata.namespace ?? "default"}`,
    );
  const volume = (claim?.["spec"] as { volumeName?: string } | undefined)?.volumeName;
  const isElsewhere = /volume.*affinity|didn't find available persistent volumes/i.test(detail);
  if (node === null)
    return isElsewhere
      ? falseCondition(
          "ClaimElsewhere",
          `no node that may run pod ${name} can access ${volume === undefined ? "a volume" : `its volume ${volume}`}: ${detail}. Add or uncordon such a node; if the volume is lost for good, an administrator must delete the claim to reseed this site`,
        )
      : falseCondition(
          "NotScheduled",
          `pod ${name} cannot be scheduled: ${detail}. Add a suitable node, or relax spec.kubernetes`,
        );
  return isElsewhere
    ? falseCondition(
        "ClaimElsewhere",
        `pod ${name} must run on node ${node}, which has the site's address, but ${volume === undefined ? "no volume is available on that node" : `its data is bound to volume ${volume}, which that node cannot access`}: ${detail}. Set the site's address to that of the volume's node, or bind the claim to a volume on this node`,
      )
    : falseCondition(
        "NotScheduled",
        `pod ${name} cannot be scheduled: ${detail}. It must run on ${node}, which has the site's address, and a node can host only one site`,
      );
}

/** For example "code 3: the end of the log", or "code 137 (OOMKilled)". */
function describeExit({ exitCode, reason, message }: z.infer<typeof terminated>): string {
  const detail = ["", "Error", "Completed"].includes(reason) ? "" : ` (${reason})`;
  return `code ${exitCode}${detail}${message.trim() === "" ? "" : `: ${message.trim()}`}`;
}

function containerCondition(
  pod: string,
  { name, image, state, lastState, ready }: ContainerStatus,
  operatorImage: string,
): ConditionState | null {
  const { waiting } = state;
  if (waiting !== undefined && NO_IMAGE.includes(waiting.reason))
    return falseCondition(
      "ImageNotHad",
      `the node cannot pull image ${image || operatorImage}: ${waiting.message || waiting.reason}. Make the image available to the node, or start the operator with another --image`,
    );
  // A crashing container alternates between these states. Each gives the same condition, which therefore does not flap.
  const isFailed = state.terminated !== undefined && state.terminated.exitCode !== 0;
  const isRetrying = state.running !== undefined && !ready && (lastState.terminated?.exitCode ?? 0) !== 0;
  if (isFailed || isRetrying || waiting?.reason === "CrashLoopBackOff") {
    const exit = state.terminated ?? lastState.terminated;
    return falseCondition(
      "ProgramEnds",
      `container ${name} of pod ${pod} exited with ${exit === undefined ? `an error: ${waiting?.message}` : describeExit(exit)}`,
    );
  }
  if (waiting === undefined || STARTING.includes(waiting.reason)) return null;
  return falseCondition(
    "PodWaits",
    `container ${name} of pod ${pod} cannot start: ${waiting.reason} ${waiting.message}`,
  );
}

function readinessCondition(name: string, status: PodStatus): ConditionState | null {
  const { phase, conditions, initContainerStatuses, containerStatuses } = status;
  const ready = conditions.find(({ type }) => type === "Ready");
  if (phase === "Running" && ready?.status === "True") return null;
  const waitedFor = [...initContainerStatuses, ...containerStatuses]
    .filter((each) => !each.ready && each.state.running !== undefined)
    .map((each) => each.name);
  const detail = waitedFor.length === 0 ? "" : `; waiting for container ${waitedFor.join(", ")}`;
  if (phase !== "Running")
    return falseCondition("PodBegins", `pod ${name} is ${phase.toLowerCase()}${detail}`);
  // The node controller marks the pods of a silent node as not ready, and leaves their containers' states as they were.
  const isNodeSilent = containerStatuses.length > 0 && containerStatuses.every((each) => each.ready);
  const nodeDetail = `: ${ready?.message || "its node has stopped reporting"}; if the machine is off for good, delete its Node so that the pod can move`;
  return falseCondition("PodNotReady", `pod ${name} is not ready${isNodeSilent ? nodeDetail : detail}`);
}

function podCondition(pod: KubernetesObject, observed: ObservedSiteObjects): ConditionState | null {
  const status = podStatus.parse(pod["status"] ?? {});
  const { name, deletionTimestamp } = pod.metadata;
  if (deletionTimestamp !== undefined)
    return falseCondition(
      "PodStopping",
      `pod ${name} is terminating, and will be replaced when it has stopped`,
    );
  if (status.phase === "Failed")
    return falseCondition("PodStopping", `pod ${name} has failed: ${status.reason} ${status.message}`.trim());
  const scheduled = status.conditions.find(({ type }) => type === "PodScheduled");
  if (scheduled?.status === "False") return unscheduledCondition(name, scheduled.message, observed);
  for (const each of [...status.initContainerStatuses, ...status.containerStatuses]) {
    const problem = containerCondition(name, each, observed.image);
    if (problem !== null) return problem;
  }
  return readinessCondition(name, status);
}

/** For a pod without a volume. Returns null if it is ready. */
export const podProblem = (
  name: string,
  pod: KubernetesObject | null,
  image: string,
): ConditionState | null =>
  pod === null
    ? falseCondition("NoPodYet", `pod ${name} has not been created yet`)
    : podCondition(pod, { pod, image, claim: null, workload: null, planText: "", node: null });

/**
 * Whether the pod was created before the last change. The pod's images are not compared, because admission webhooks
 * rewrite them. A new image changes the StatefulSet's revision.
 */
export function isOutdated(
  pod: KubernetesObject,
  { planText, workload }: Pick<ObservedSiteObjects, "planText" | "workload">,
): boolean {
  const { updateRevision } = workloadStatus.parse(workload?.["status"] ?? {});
  const revision = pod.metadata.labels?.["controller-revision-hash"] ?? "";
  return (
    pod.metadata.annotations?.[OPERATOR_ANNOTATIONS.plan] !== planText ||
    (revision !== "" && updateRevision !== "" && revision !== updateRevision)
  );
}

export function runningCondition(observed: ObservedSiteObjects): ConditionState {
  const { claim, pod, node } = observed;
  const lost = claim === null ? null : claimCondition(claim);
  if (lost !== null) return lost;
  if (pod === null) return falseCondition("NoPodYet", "the pod has not been created yet");
  const { name, labels = {} } = pod.metadata;
  const problem = podCondition(pod, observed);
  if (!isOutdated(pod, observed) || problem?.reason === "PodStopping")
    return problem ?? { status: "True", reason: "Runs", message: `pod ${name} runs the current plan` };
  const restart =
    node === null ? `kubectl outlast restart ${labels[OPERATOR_LABELS.plan]}` : `kubectl delete pod ${name}`;
  if (problem !== null)
    return {
      ...problem,
      message: `${problem.message}. The pod has the previous configuration; to replace it, run: ${restart}`,
    };
  return falseCondition(
    "RunsAsBefore",
    `pod ${name} still runs the previous configuration. Once ${node === null ? "" : "another site is the primary and "}the workload is healthy, run: ${restart}`,
  );
}
