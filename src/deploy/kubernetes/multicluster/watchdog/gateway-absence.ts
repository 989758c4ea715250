// Decides whether the status of a ClusterSet and its Services must say that the gateway is down, which it cannot report itself. Pure.
import { hasReadyCondition } from "../../reported-status.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  unknownCondition,
} from "../../kubernetes-object.ts";
import { type ApiChange, statusIfChanged } from "../api-changes.ts";
import {
  CLUSTER_SET_API_VERSION,
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAMESPACE,
  type ClusterSetObject,
  GATEWAY_HEARTBEAT_MS,
} from "../cluster-set.ts";
import { MCS_API_VERSION } from "../services/import-objects.ts";
import type { ExportObject, ImportObject } from "../services/summaries.ts";

/** The kubelet reports a pod as ready somewhat later than its gateway starts to work. */
const POD_GRACE_MS = 10_000;
const HEARTBEAT_TIMEOUT_MS = 3 * GATEWAY_HEARTBEAT_MS;
const GATEWAY_CONDITIONS = [
  "Accepted",
  "Synced",
  "Connected",
  "NodesConnected",
  "DNSForwarded",
  "PodsConnected",
  "ExportsAgree",
];
const DEPLOYMENT = `deployment/${CLUSTER_SET_COMPONENTS.gateway} --namespace ${CLUSTER_SET_NAMESPACE}`;

const GATEWAY_DOWN = falseCondition(
  "GatewayDown",
  `no gateway pod is ready, so this cluster is partitioned from the others. Find the cause with 'kubectl describe ${DEPLOYMENT}' and in the events and the log of its pod`,
);
const GATEWAY_SILENT = unknownCondition(
  "GatewaySilent",
  `the gateway has not renewed status.lastHeartbeatTime for ${HEARTBEAT_TIMEOUT_MS / 60_000} minutes, so it hangs or cannot write to the API server. Read its log with 'kubectl logs ${DEPLOYMENT}', and delete its pod if it hangs`,
);

/** The times are those of the observer's monotonic clock, so the nodes' clocks need not agree. */
export interface GatewaySigns {
  readonly heartbeat: string | undefined;
  readonly heartbeatSeenAtMs: number;
  /** Null while a pod is ready, or while the pods are unknown. */
  readonly withoutPodSinceMs: number | null;
}

export function isReadyPod(pod: KubernetesObject): boolean {
  const { conditions = [] } = (pod["status"] ?? {}) as {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
  return pod.metadata.deletionTimestamp === undefined && hasReadyCondition(conditions);
}

const readyReasonOf = (status: ClusterSetObject["status"]): string | undefined =>
  status?.conditions?.find(({ type }) => type === "Ready")?.reason;

/** `hasReadyPod` is null if the pods cannot be listed. `absence` is the Ready condition to write, if one is due. */
export function observeGateway(
  previous: GatewaySigns | null,
  { status }: ClusterSetObject,
  hasReadyPod: boolean | null,
  nowMs: number,
): { readonly signs: GatewaySigns | null; readonly absence: ConditionState | null } {
  const reason = readyReasonOf(status);
  // Only the gateway replaces this reason, so several observers never undo each other's writes.
  if (reason === GATEWAY_DOWN.reason) return { signs: null, absence: null };
  const heartbeat = status?.lastHeartbeatTime;
  const signs = {
    heartbeat,
    heartbeatSeenAtMs:
      previous !== null && previous.heartbeat === heartbeat ? previous.heartbeatSeenAtMs : nowMs,
    withoutPodSinceMs: hasReadyPod === false ? (previous?.withoutPodSinceMs ?? nowMs) : null,
  };
  if (nowMs - (signs.withoutPodSinceMs ?? nowMs) >= POD_GRACE_MS) return { signs, absence: GATEWAY_DOWN };
  const isSilent = nowMs - signs.heartbeatSeenAtMs >= HEARTBEAT_TIMEOUT_MS;
  return { signs, absence: isSilent && reason !== GATEWAY_SILENT.reason ? GATEWAY_SILENT : null };
}

/**
 * The write repeats the gateway's other fields, because server-side apply would remove them, and with them the nodes'
 * routes. The API server rejects it if the ClusterSet has changed meanwhile, so it never replaces a newer status.
 */
export function absenceChanges(
  resource: ClusterSetObject,
  absence: ConditionState,
  now: string,
): ApiChange[] {
  const { active, gateway, lastHeartbeatTime } = resource.status ?? {};
  const unverified = unknownCondition(absence.reason, "the gateway does not report; see the condition Ready");
  return statusIfChanged(resource, {
    apiVersion: CLUSTER_SET_API_VERSION,
    fields: { active, gateway, lastHeartbeatTime },
    conditions: {
      ...Object.fromEntries(GATEWAY_CONDITIONS.map((type) => [type, unverified])),
      Ready: absence,
    },
    now,
  }).map(unlessChanged(resource));
}

const unlessChanged =
  ({ metadata: { resourceVersion = "" } }: KubernetesObject) =>
  ({ kind, object }: ApiChange): ApiChange => ({
    kind,
    object: { ...object, metadata: { ...object.metadata, resourceVersion } },
  });

/** While the ClusterSet reports the gateway's absence, no export or import is known to be ready. The rest of each status stays. */
export function unverifiedServiceChanges(
  { status }: ClusterSetObject,
  services: readonly (ExportObject | ImportObject)[],
  now: string,
): ApiChange[] {
  const reason = readyReasonOf(status);
  if (reason !== GATEWAY_DOWN.reason && reason !== GATEWAY_SILENT.reason) return [];
  const unverified = unknownCondition(reason, "this cluster's gateway does not report; see the ClusterSet");
  return services.flatMap((service) => {
    const { conditions = [], ...fields } = service.status ?? {};
    if (!hasReadyCondition(conditions)) return [];
    const current = Object.fromEntries(conditions.map((each) => [each.type, each as ConditionState]));
    return statusIfChanged(service, {
      apiVersion: MCS_API_VERSION,
      fields,
      conditions: { ...current, Ready: unverified },
      now,
    }).map(unlessChanged(service));
  });
}
