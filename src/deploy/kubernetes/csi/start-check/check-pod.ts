// Builds the pods that show whether a standby's waiting pod could start, and reads their result. Such a pod is
// scheduled, has its images pulled and its configuration resolved, and then fails to execute a directory. None of the
// application's code runs (docs/adr/0082). Pure.
import * as z from "zod";
import type { KubernetesObject, ObjectMetadata } from "../../kubernetes-object.ts";

export const CHECK_POD_PREFIX = "outlast-start-check-";
export const CHECK_COMMAND = "/";

/** A container's other fields could run a program. */
export const COPIED_CONTAINER_FIELDS = [
  "name",
  "image",
  "imagePullPolicy",
  "env",
  "envFrom",
  "ports",
  "resources",
  "securityContext",
  "volumeMounts",
];
/** Other volumes could hold data, and become empty directories. */
export const COPIED_VOLUME_KINDS = ["configMap", "secret", "projected", "image", "emptyDir"];
/** Without the pod's priority, a check preempts no other pod. */
const COPIED_POD_FIELDS = [
  "automountServiceAccountToken",
  "hostUsers",
  "imagePullSecrets",
  "nodeSelector",
  "resourceClaims",
  "schedulerName",
  "securityContext",
  "serviceAccountName",
  "tolerations",
  "topologySpreadConstraints",
];
const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

const fields = z.looseObject({});
const terms = z.array(z.looseObject({ matchFields: z.array(z.unknown()).default([]) }));
const specSchema = z.looseObject({
  containers: z.array(fields),
  initContainers: z.array(fields).default([]),
  volumes: z.array(fields).default([]),
  affinity: z
    .looseObject({
      nodeAffinity: z.object({ [REQUIRED]: z.object({ nodeSelectorTerms: terms }).optional() }).optional(),
    })
    .default({}),
});

const pick = (object: object, keys: readonly string[]): object =>
  Object.fromEntries(Object.entries(object).filter(([key]) => keys.includes(key)));

const isSidecar = (initContainer: Record<string, unknown>): boolean =>
  initContainer["restartPolicy"] === "Always";

const variables = z.array(z.looseObject({ valueFrom: fields.optional() }));

/** Leaves out the variables that come from a file, because no init container writes it. */
const checkContainer = (container: object): object => ({
  ...pick(container, COPIED_CONTAINER_FIELDS),
  ...("env" in container && {
    env: variables.parse(container.env).filter(({ valueFrom }) => valueFrom?.["fileKeyRef"] === undefined),
  }),
  command: [CHECK_COMMAND],
});

/** Returns containers like `model` that request the room in which these pods run. */
const placeholdersFor = (pods: readonly KubernetesObject[], model: object): object[] =>
  pods
    .map((pod) => specSchema.parse(pod["spec"]))
    .flatMap((spec) =>
      spec["resources"] === undefined
        ? [...spec.initContainers.filter(isSidecar), ...spec.containers]
        : [spec],
    )
    .map((each, index) => ({
      ...pick(model, ["image", "imagePullPolicy", "securityContext"]),
      name: `outlast-placeholder-${index}`,
      resources: pick(fields.parse(each["resources"] ?? {}), ["requests", "limits"]),
    }));

/**
 * The labels matter to other pods' anti-affinity and to topology constraints. The pod's controller must not adopt the
 * copy: a Deployment's ReplicaSet requires its hash, and a StatefulSet its name. Any other is kept off by a controlling
 * owner, which is avoided where possible because it makes a disruption budget report an error.
 */
function checkMetadata({ name, namespace = "", uid, labels = {} }: ObjectMetadata): ObjectMetadata {
  const { "pod-template-hash": hash, ...copied } = labels;
  const controller = hash === undefined && labels["statefulset.kubernetes.io/pod-name"] === undefined;
  return {
    name: `${CHECK_POD_PREFIX}${uid}`,
    namespace,
    labels: { ...copied, "sidecar.istio.io/inject": "false" },
    annotations: { "linkerd.io/inject": "disabled" },
    ownerReferences: [{ apiVersion: "v1", kind: "Pod", name, uid, controller }],
  };
}

/** The API server has merged these keys into their selectors, and refuses to do so twice. */
const withoutLabelKeys = (spec: unknown): unknown =>
  JSON.parse(JSON.stringify(spec), (key, value) =>
    /^(?:mis)?matchLabelKeys$/.test(key) ? undefined : value,
  );

/**
 * Returns one pod for each group of containers that run together. They have the same name, so they run in turn.
 * `others` are the plan's other waiting pods, which must fit on the node at the same time.
 */
export function buildCheckPods(
  pod: KubernetesObject,
  node: string,
  others: readonly KubernetesObject[],
): KubernetesObject[] {
  const { containers, initContainers, volumes, affinity, ...spec } = specSchema.parse(
    withoutLabelKeys(pod["spec"]),
  );
  const sidecars = initContainers.filter(isSidecar);
  const groups = [
    ...initContainers.filter((each) => !sidecars.includes(each)).map((each) => [each]),
    [...sidecars, ...containers],
  ];
  const nodeSelectorTerms = (
    affinity.nodeAffinity?.[REQUIRED]?.nodeSelectorTerms ?? [{ matchFields: [] }]
  ).map((term) => ({
    ...term,
    matchFields: [...term.matchFields, { key: "metadata.name", operator: "In", values: [node] }],
  }));
  const isReplaced = (volume: object) => !COPIED_VOLUME_KINDS.some((kind) => kind in volume);
  // A pod's own `resources` override the sum of its containers, which would hide the placeholders.
  const hidesOthers = spec["resources"] !== undefined && others.length > 0;
  const reserved = hidesOthers ? [pod, ...others] : others;
  return groups.map((group) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: checkMetadata(pod.metadata),
    spec: {
      ...pick(spec, hidesOthers ? COPIED_POD_FIELDS : [...COPIED_POD_FIELDS, "resources"]),
      restartPolicy: "Never",
      terminationGracePeriodSeconds: 0,
      affinity: { ...affinity, nodeAffinity: { [REQUIRED]: { nodeSelectorTerms } } },
      volumes: volumes.map((each) => (isReplaced(each) ? { name: each["name"], emptyDir: {} } : each)),
      containers: [...group, ...placeholdersFor(reserved, group[0] ?? {})].map(checkContainer),
    },
  }));
}

const explained = z.object({ reason: z.string().default(""), message: z.string().default("") });
const statusSchema = z.object({
  status: explained.extend({
    phase: z.string(),
    conditions: z.array(explained).default([]),
    containerStatuses: z
      .array(
        z.object({
          name: z.string(),
          state: z.object({ waiting: explained.optional(), terminated: explained.optional() }),
        }),
      )
      .default([]),
  }),
});

export type CheckResult = "passed" | "running" | { readonly failure: string };

/** How runc and crun refuse CHECK_COMMAND. */
const NOT_EXECUTABLE = /exec: "\/"|`\/` is not a regular file/;

/** Returns which of the two has yet to report on the pod, or null if both have. */
export function awaitedComponent(pod: unknown): "scheduler" | "kubelet" | null {
  const { conditions, containerStatuses } = statusSchema.parse(pod).status;
  if (containerStatuses.length > 0) return null;
  return conditions.length === 0 ? "scheduler" : "kubelet";
}

export function checkResultOf(pod: unknown): CheckResult {
  const { phase, message, conditions, containerStatuses } = statusSchema.parse(pod).status;
  const unschedulable = conditions.find(({ reason }) => reason === "Unschedulable");
  if (unschedulable !== undefined)
    return { failure: unschedulable.message.replace(/ (?:no new claims|preemption:).*/, "") };
  if (phase === "Failed" && message !== "") return { failure: message };
  const unfinished = containerStatuses
    .map(({ name, state }) => ({
      name,
      reason: "ContainerCreating",
      message: "",
      ...(state.terminated ?? state.waiting),
    }))
    .filter((each) => !NOT_EXECUTABLE.test(each.message));
  const failed = unfinished.find(({ reason }) => reason !== "ContainerCreating");
  if (failed !== undefined)
    return { failure: `container ${failed.name}: ${failed.reason}: ${failed.message}` };
  return containerStatuses.length > 0 && unfinished.length === 0 ? "passed" : "running";
}
