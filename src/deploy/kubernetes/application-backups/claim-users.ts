// Finds and describes the pods that use an application's claims. Pure.
import * as z from "zod";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { conditionOf } from "../reported-status.ts";
import { ConditionError } from "./condition-error.ts";
import { BACKUP_KEYS } from "./resources.ts";

export const podSpecSchema = z.object({
  nodeName: z.string().optional(),
  volumes: z
    .array(
      z.object({
        name: z.string().optional(),
        persistentVolumeClaim: z.object({ claimName: z.string() }).optional(),
      }),
    )
    .default([]),
});
const secured = z.object({
  securityContext: z
    .object({ seLinuxOptions: z.object({ level: z.string().optional() }).optional() })
    .optional(),
});
const initContainer = z.object({
  name: z.string(),
  restartPolicy: z.string().optional(),
  volumeMounts: z.array(z.object({ name: z.string() })).default([]),
});
const containerStatus = z.object({
  name: z.string(),
  ready: z.boolean(),
  state: z.object({ terminated: z.object({ exitCode: z.number() }).optional() }).optional(),
});
export const podSchema = z.object({
  spec: podSpecSchema.extend({
    ...secured.shape,
    containers: z.array(secured).default([]),
    initContainers: z.array(initContainer).default([]),
  }),
  status: z
    .object({
      phase: z.string().optional(),
      containerStatuses: z.array(containerStatus).default([]),
      initContainerStatuses: z.array(containerStatus).default([]),
    })
    .prefault({}),
});
type Pod = z.output<typeof podSchema>;

export const claimNamesOf = ({ volumes }: z.output<typeof podSpecSchema>): string[] =>
  volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);

/** Returns the statuses of the containers, and of the sidecars that mount a claim. The exit of a proxy does not affect the data. */
export function writerStatuses({ spec, status }: Pod): z.output<typeof containerStatus>[] {
  const isClaim = ({ name }: { readonly name: string }): boolean =>
    spec.volumes.some((volume) => volume.name === name && volume.persistentVolumeClaim !== undefined);
  const sidecars = spec.initContainers
    .filter(({ restartPolicy, volumeMounts }) => restartPolicy === "Always" && volumeMounts.some(isClaim))
    .map(({ name }) => name);
  return [
    ...status.containerStatuses,
    ...status.initContainerStatuses.filter(({ name }) => sidecars.includes(name)),
  ];
}

const hasFinished = ({ status }: Pod): boolean => status.phase === "Succeeded" || status.phase === "Failed";
const isJobPod = ({ metadata }: KubernetesObject): boolean =>
  metadata.labels?.[BACKUP_KEYS.job] !== undefined;

/** Also true of a pod that has ended, but not of one that belongs to Outlast's Jobs. */
export const mountsClaim = (pod: KubernetesObject, claims: readonly string[]): boolean =>
  !isJobPod(pod) && claimNamesOf(podSchema.parse(pod).spec).some((name) => claims.includes(name));

export interface ClaimUser {
  readonly name: string;
  readonly node: string | undefined;
  readonly claims: readonly string[];
  /** Of each container, or "" if the runtime chooses it. */
  readonly seLinuxLevels: readonly string[];
  readonly isBackupJob: boolean;
  readonly isReady: boolean;
  readonly isTerminating: boolean;
  /** Its Deployment or StatefulSet, such as "Deployment web". */
  readonly workload: string | null;
}

const ownersSchema = z.array(z.object({ kind: z.string(), name: z.string() })).default([]);

/** A Deployment's ReplicaSet has its name, followed by a hash. */
function workloadOf({ metadata }: KubernetesObject): string | null {
  for (const { kind, name } of ownersSchema.parse(metadata.ownerReferences)) {
    if (kind === "StatefulSet") return `StatefulSet ${name}`;
    if (kind === "ReplicaSet") return `Deployment ${name.replace(/-[^-]+$/, "")}`;
  }
  return null;
}

/** Returns the pods that use one of the claims, or may still come to. */
export const claimUsers = (pods: readonly KubernetesObject[], claims: readonly string[]): ClaimUser[] =>
  pods.flatMap((pod) => {
    const parsed = podSchema.parse(pod);
    const { spec, status } = parsed;
    const used = claimNamesOf(spec).filter((name) => claims.includes(name));
    if (used.length === 0 || hasFinished(parsed)) return [];
    return {
      name: pod.metadata.name,
      node: spec.nodeName,
      claims: used,
      isReady: status.phase === "Running" && writerStatuses(parsed).every(({ ready }) => ready),
      isTerminating: pod.metadata.deletionTimestamp !== undefined,
      workload: workloadOf(pod),
      seLinuxLevels: spec.containers.map(
        ({ securityContext }) =>
          (securityContext?.seLinuxOptions ?? spec.securityContext?.seLinuxOptions)?.level ?? "",
      ),
      isBackupJob: isJobPod(pod),
    };
  });

/** The kernel sorts a level's categories. */
const normalisedLevel = (level: string): string => level.split(/[:,]/).sort().join();

/** Mounting a volume relabels its files with the pod's SELinux level, which locks out running pods of any other level. */
export function relabelRefusal(
  users: readonly ClaimUser[],
  jobLevel: string | undefined,
): ConditionError | null {
  if (jobLevel === undefined) return null;
  const other = users.find(
    ({ isBackupJob, seLinuxLevels }) =>
      !isBackupJob && seLinuxLevels.some((level) => normalisedLevel(level) !== normalisedLevel(jobLevel)),
  );
  return other === undefined
    ? null
    : new ConditionError(
        "SeLinuxLevel",
        `the nodes use SELinux, so a Job would lock pod ${other.name} out of its files: give the pod and spec.job the same seLinuxOptions.level, or use scaleDown or snapshots`,
      );
}

/**
 * Returns the pods to delete from StatefulSets that have been scaled to 0. With the policy OrderedReady, Kubernetes stops no pod
 * that is unready while another with a lower ordinal is too, so a StatefulSet with two crashing pods never scales down.
 */
export const stuckStatefulPods = (
  pods: readonly KubernetesObject[],
  stoppedWorkloads: readonly string[],
): KubernetesObject[] =>
  stoppedWorkloads
    .filter((title) => title.startsWith("StatefulSet "))
    .flatMap((title) => {
      const owned = pods.filter((pod) => workloadOf(pod) === title);
      const unready = owned.filter((pod) => conditionOf(pod, "Ready")?.status !== "True");
      return unready.length < 2 || owned.some(({ metadata }) => metadata.deletionTimestamp !== undefined)
        ? []
        : unready;
    });
