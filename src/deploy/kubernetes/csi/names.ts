// Defines the names by which the kubelet, the scheduler and a site's pod refer to a replicated claim. Pure.
import { siteNamespaceName } from "../teams/placement.ts";

export const CSI_DRIVER = "volumes.outlast.dev";
export const REPLICATED_CLASS = "outlast-replicated";
export const SNAPSHOT_GROUP = "snapshot.storage.k8s.io";
/** An annotation of a pod. */
export const SKIP_START_CHECK = "outlast.dev/skip-start-check";

export interface PlanName {
  readonly namespace: string;
  readonly plan: string;
}

/** Neither name can contain an underscore. */
export const siteDirectoryName = ({ namespace, plan }: PlanName): string => `${namespace}_${plan}`;

export function parseSiteDirectoryName(name: string): PlanName | null {
  const [, namespace, plan] = /^([a-z0-9-]+)_([a-z0-9-]+)$/.exec(name) ?? [];
  return namespace === undefined || plan === undefined ? null : { namespace, plan };
}

export const volumeHandle = (name: PlanName, claim: string): string => `${siteDirectoryName(name)}/${claim}`;

export function parseVolumeHandle(handle: string): (PlanName & { readonly claim: string }) | null {
  const [, directory = "", claim = ""] = /^([^/]+)\/([a-z0-9_][a-z0-9_.-]*)$/.exec(handle) ?? [];
  const name = parseSiteDirectoryName(directory);
  return name === null ? null : { ...name, claim };
}

/** A node has this label while the plan's volume is mounted on it. */
export const primaryLabel = ({ namespace, plan }: PlanName): string =>
  `${CSI_DRIVER}/${siteNamespaceName(namespace, plan)}`;

/** A claim's `volumeName` thus shows which plan it is bound to. */
export const persistentVolumeName = ({ plan }: PlanName, claimUid: string): string =>
  `outlast-${plan}-${claimUid}`;
