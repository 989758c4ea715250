// Defines the configuration of the process that stands in for a managed cluster's cloud provider
// (src/deploy/kubernetes/lab/cloud-controller.ts).
import type { CgroupLayout } from "../../../../platform/linux/cgroups.ts";
import type { LabCluster } from "../cluster.ts";
import type { ContainerImage } from "../images/image.ts";

/** In the cluster's configuration directory. */
export const CLOUD_FILE = "cloud.json";

export interface CloudSetup {
  readonly cluster: LabCluster;
  readonly hierarchies: CgroupLayout;
  /** The directory of the provisioned binaries. */
  readonly bin: string;
  /** Every node imports these before it joins. */
  readonly images: readonly ContainerImage[];
  readonly imageArchives?: readonly string[];
  /** The number of nodes of a new cluster. */
  readonly initialNodes: number;
}

export const STORAGE_CLASS = {
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: { name: "standard", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
  provisioner: "outlast.dev/lab",
  reclaimPolicy: "Retain",
} as const;

/** The faults of node-faults.ts. Each has ended or failed after this time. */
export const NODE_FAULTS = ["replace-node", "force-delete-pod"] as const;
export type NodeFaultKind = (typeof NODE_FAULTS)[number];
export const NODE_FAULT_WITHIN_MS = 300_000;
