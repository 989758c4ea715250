// Defines what each kind of request is given to take its next step.
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import { type KubernetesClient, resourcePath } from "../../api-client.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import type { ConditionState, KubernetesObject } from "../../kubernetes-object.ts";
import type { SiteStorage } from "../../site/claim.ts";
import { checkClaimOwner } from "../claim-owner.ts";
import type { PermissionCheck } from "../permission-check.ts";
import { type SitePlacement, usesPodNetwork } from "../placement.ts";
import { progress, type RequestProgress, type RequestStatus } from "./request-status.ts";

export interface RequestContext {
  readonly api: KubernetesClient;
  readonly image: string;
  readonly storage: SiteStorage;
  /** The operator's --site. */
  readonly site: string | null;
  readonly checkPermission: PermissionCheck;
  /** Queries the agents of a plan now. Returns why if that is impossible. */
  readonly queryWorkload: (
    plan: KubernetesObject,
    signal: AbortSignal,
  ) => Promise<WorkloadStatus | ConditionState>;
}

export interface RequestTask<Spec> extends RequestContext {
  readonly request: KubernetesObject;
  readonly spec: Spec;
  /** Null unless the request is Running. */
  readonly runningStatus: RequestStatus | null;
  /** Whether the deadline for starting has passed. */
  readonly isLate: boolean;
  readonly runningMs: number;
  /** RFC 3339. */
  readonly now: string;
  /** The RecoveryPlan. */
  readonly plan: KubernetesObject;
  readonly placement: SitePlacement;
  readonly signal: AbortSignal;
}

/** Reports an obstacle that may pass. The phase stays as it is, so the step is repeated. */
export const blocked = (
  { runningStatus }: Pick<RequestTask<unknown>, "runningStatus">,
  { reason, message }: Pick<ConditionState, "reason" | "message">,
): RequestProgress =>
  runningStatus === null
    ? progress("Pending", reason, message)
    : progress("Running", runningStatus.reason, message);

/** Returns the site's pod, null if there is none, or the request's progress if the pod is out of reach. */
export async function readSitePod(
  task: RequestTask<unknown>,
  hostNetworkCommand: string,
): Promise<{ readonly pod: KubernetesObject | null } | RequestProgress> {
  const { api, plan, placement, signal } = task;
  const name = `${placement.name}-0`;
  if (!usesPodNetwork(plan))
    return progress(
      task.runningStatus === null ? "Failed" : "Unknown",
      "HostNetwork",
      `plan ${plan.metadata.name} is on the host network, so its pod is in your namespace, where the operator may not act on it. Run: ${hostNetworkCommand}`,
    );
  const owner = await checkClaimOwner(api, placement, signal);
  if ("reason" in owner) return blocked(task, owner);
  const response = await api.get(resourcePath("Pod", placement.namespace, name), signal);
  if (response.status === 404) return { pod: null };
  if (response.status !== 200) return blocked(task, apiErrorCondition(`Pod ${name}`, response));
  return { pod: response.body as KubernetesObject };
}
