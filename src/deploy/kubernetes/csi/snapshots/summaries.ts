// Reduces the objects of the Kubernetes snapshot API to the fields that the CSI driver reads. Pure.
import * as z from "zod";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { CSI_DRIVER } from "../names.ts";

const contentSchema = z.object({
  metadata: z.object({
    name: z.string(),
    uid: z.string(),
    resourceVersion: z.string(),
    deletionTimestamp: z.string().optional(),
    finalizers: z.array(z.string()).default([]),
    annotations: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({
    driver: z.string(),
    deletionPolicy: z.string(),
    source: z.object({ volumeHandle: z.string().optional(), snapshotHandle: z.string().optional() }),
    volumeSnapshotRef: z.object({
      namespace: z.string().default(""),
      name: z.string().default(""),
      uid: z.string().default(""),
    }),
  }),
  status: z
    .object({
      snapshotHandle: z.string().optional(),
      readyToUse: z.boolean().default(false),
      error: z.object({ message: z.string().optional() }).optional(),
    })
    .prefault({}),
});
export type SnapshotContent = z.output<typeof contentSchema>;

/** Returns null for another driver's. */
export function summariseContent(object: KubernetesObject): SnapshotContent | null {
  const content = contentSchema.parse(object);
  return content.spec.driver === CSI_DRIVER ? content : null;
}

export interface SnapshotSummary {
  readonly name: string;
  readonly uid: string;
  readonly isReady: boolean;
}

const readySnapshot = z.object({ status: z.object({ readyToUse: z.literal(true) }) });

export const summariseSnapshot = (object: KubernetesObject): SnapshotSummary => ({
  name: object.metadata.name,
  uid: object.metadata.uid ?? "",
  isReady: readySnapshot.safeParse(object).success,
});
