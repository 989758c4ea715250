// Caches the claims, StatefulSets and pods that the operator has created in some namespaces, or in all.
// The rights to list them are optional. A plan that needs them reports a refusal in its conditions.
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { KubernetesClient, ResourceKind } from "../api-client.ts";
import { startInformer, type WatchScope } from "../informer.ts";
import {
  type ConditionState,
  FIELD_MANAGER,
  type KubernetesObject,
  OPERATOR_LABELS,
} from "../kubernetes-object.ts";

/** The maps are keyed by "namespace/name". */
export interface SiteObjectCache {
  readonly claims: ReadonlyMap<string, KubernetesObject>;
  readonly workloads: ReadonlyMap<string, KubernetesObject>;
  readonly pods: ReadonlyMap<string, KubernetesObject>;
  /** Explains why the objects have not been listed yet, or returns null if they have. */
  unsyncedReason(): ConditionState | null;
}

export interface SiteObjectCacheOptions {
  readonly api: KubernetesClient;
  readonly namespace: WatchScope;
  readonly clock: Clock;
  readonly log: Log;
  readonly onChange: (object: KubernetesObject) => void;
}

/** `firstListSettled` resolves once every first list has succeeded or failed. */
export function startSiteObjectCache(
  options: SiteObjectCacheOptions,
): SiteObjectCache & AsyncDisposable & { readonly firstListSettled: Promise<unknown> } {
  const selector = `${OPERATOR_LABELS.manager}=${FIELD_MANAGER}`;
  const watch = (kind: ResourceKind) => startInformer({ ...options, kind, selector, mayBeForbidden: true });
  const informers = [watch("PersistentVolumeClaim"), watch("StatefulSet"), watch("Pod")] as const;
  const [claims, workloads, pods] = informers;
  return {
    claims: claims.objects,
    workloads: workloads.objects,
    pods: pods.objects,
    firstListSettled: Promise.all(informers.map(({ firstListSettled }) => firstListSettled)),
    unsyncedReason: () => claims.unsyncedReason() ?? workloads.unsyncedReason() ?? pods.unsyncedReason(),
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all(informers.map((each) => each[Symbol.asyncDispose]()))),
  };
}
