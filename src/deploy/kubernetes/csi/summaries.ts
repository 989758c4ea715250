// Reduces claims and pods to the fields that the CSI driver reads. Pure.
import * as z from "zod";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { EventSubject } from "../traffic/event-recorder.ts";
import { SKIP_START_CHECK } from "./names.ts";
import { COPIED_VOLUME_KINDS } from "./start-check/check-pod.ts";

interface Summary extends EventSubject {
  readonly isDeleted: boolean;
}

const summaryOf = (kind: string, { metadata }: KubernetesObject): Summary => ({
  apiVersion: "v1",
  kind,
  namespace: metadata.namespace ?? "",
  name: metadata.name,
  uid: metadata.uid ?? "",
  isDeleted: metadata.deletionTimestamp !== undefined,
});

const claimSchema = z.object({
  spec: z.object({
    storageClassName: z.string().optional(),
    volumeName: z.string().optional(),
    volumeMode: z.string().default("Filesystem"),
    accessModes: z.array(z.string()),
    resources: z.object({ requests: z.object({ storage: z.string() }) }),
    dataSourceRef: z
      .object({
        apiGroup: z.string().nullish(),
        kind: z.string().optional(),
        name: z.string(),
        namespace: z.string().optional(),
      })
      .nullish(),
  }),
  status: z.object({ phase: z.string().default("Pending") }).prefault({}),
});

export interface ClaimSummary extends Summary, Readonly<z.output<typeof claimSchema>["spec"]> {
  readonly phase: string;
  readonly createdAt: string;
}

export function summariseClaim(object: KubernetesObject): ClaimSummary {
  const { spec, status } = claimSchema.parse(object);
  return {
    ...summaryOf("PersistentVolumeClaim", object),
    ...spec,
    ...status,
    createdAt: object.metadata.creationTimestamp ?? "",
  };
}

const podSchema = z.object({
  spec: z.object({
    nodeName: z.string().optional(),
    schedulingGates: z.array(z.unknown()).default([]),
    terminationGracePeriodSeconds: z.number().default(30),
    hostNetwork: z.boolean().optional(),
    runtimeClassName: z.string().optional(),
    volumes: z
      .array(z.looseObject({ persistentVolumeClaim: z.object({ claimName: z.string() }).optional() }))
      .default([]),
  }),
  status: z
    .object({
      phase: z.string().default("Pending"),
      podIP: z.string().optional(),
      conditions: z
        .array(z.object({ type: z.string(), status: z.string(), lastTransitionTime: z.string().nullish() }))
        .default([]),
    })
    .prefault({}),
});

export interface PodSummary extends Summary {
  readonly claims: readonly string[];
  readonly node: string | null;
  readonly scheduledAt: string | null;
  readonly skipsStartCheck: boolean;
  readonly skipsVolumeCheck: boolean;
  /** The names of the volumes, other than claims, that depend on storage outside the pod. */
  readonly externalVolumes: readonly string[];
  /** Set by a StatefulSet. */
  readonly revision: string | undefined;
  readonly gracePeriodS: number;
  readonly hasOwner: boolean;
  readonly hasSchedulingGates: boolean;
  /** Null unless the containers are ready. The condition Ready would also end with a kubelet, while they keep serving. */
  readonly address: string | null;
  /** The field because of which the pod's traffic may not pass the rules of a network namespace of its own. */
  readonly unfenceableBy: "hostNetwork" | "runtimeClassName" | null;
}

const isExternal = (volume: object): boolean =>
  ![...COPIED_VOLUME_KINDS, "downwardAPI", "persistentVolumeClaim"].some((kind) => kind in volume);

/** Returns null for a pod that has ended or has no claim. */
export function summarisePod(object: KubernetesObject): PodSummary | null {
  const { spec, status } = podSchema.parse(object);
  const claims = spec.volumes.flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []);
  if (claims.length === 0 || ["Succeeded", "Failed"].includes(status.phase)) return null;
  const met = (type: string) =>
    status.conditions.find((each) => each.type === type && each.status === "True");
  return {
    ...summaryOf("Pod", object),
    claims,
    node: spec.nodeName ?? null,
    skipsStartCheck: object.metadata.annotations?.[SKIP_START_CHECK] === "true",
    skipsVolumeCheck: object.metadata.annotations?.[SKIP_START_CHECK] === "volumes",
    externalVolumes: spec.volumes.filter(isExternal).map((volume) => String(volume["name"])),
    revision: object.metadata.labels?.["controller-revision-hash"],
    gracePeriodS: spec.terminationGracePeriodSeconds,
    hasOwner: (object.metadata.ownerReferences ?? []).length > 0,
    hasSchedulingGates: spec.schedulingGates.length > 0,
    scheduledAt: met("PodScheduled")?.lastTransitionTime ?? null,
    address: met("ContainersReady") === undefined ? null : (status.podIP ?? null),
    unfenceableBy:
      spec.hostNetwork === true
        ? "hostNetwork"
        : spec.runtimeClassName === undefined
          ? null
          : "runtimeClassName",
  };
}

const statefulSetSchema = z.object({
  spec: z.object({
    updateStrategy: z.object({
      rollingUpdate: z.object({ partition: z.number().default(0) }).optional(),
    }),
  }),
  status: z.object({ updateRevision: z.string().optional() }).prefault({}),
});

export interface StatefulSetSummary {
  readonly name: string;
  readonly revision: string;
  /** Pods with a lower ordinal keep their revision on purpose. */
  readonly partition: number;
  /** With the type RollingUpdate but no `rollingUpdate` field, a deleted pending pod comes back with its old template. */
  readonly isRolling: boolean;
}

export function summariseStatefulSet(object: KubernetesObject): StatefulSetSummary | null {
  const { spec, status } = statefulSetSchema.parse(object);
  const { rollingUpdate } = spec.updateStrategy;
  return status.updateRevision === undefined
    ? null
    : {
        name: object.metadata.name,
        revision: status.updateRevision,
        partition: rollingUpdate?.partition ?? 0,
        isRolling: rollingUpdate !== undefined,
      };
}
