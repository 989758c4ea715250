// Maintains the permit that opens a site's disruption budget for one turn (docs/adr/0081).
//
// In a turn, the budget requires one ready pod of two: the site's and the permit. The permit is the pod of a Job, and never
// runs. The Job controller deletes it at the end of the turn, so the budget closes even if the operator has been killed.
import { apiErrorCondition } from "../../api-errors.ts";
import { RESTRICTED_POD } from "../../container/restricted-pod.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../../kubernetes-object.ts";
import { isSuccess } from "../../object-writer.ts";
import type { PlanTurn } from "../../plan-turn.ts";
import { type DeployedSite, siteMetadata } from "../objects.ts";

/** No scheduler has this name, so the pod gets no node, and no autoscaler adds one for it. */
const NO_SCHEDULER = "outlast-never-scheduled";
/** A namespace with a quota admits no pod without these. */
const RESOURCES = { cpu: "10m", memory: "16Mi" };

/** Pure. The times are in ms since 1970. */
export function buildTurnPermit(
  deployed: Pick<DeployedSite, "placement" | "site" | "version">,
  { image, nowMs, untilMs }: { readonly image: string; readonly nowMs: number; readonly untilMs: number },
): KubernetesObject {
  const metadata = siteMetadata(deployed, "permit", `-turn-${Math.floor(untilMs / 1_000)}`);
  const container = {
    name: "permit",
    image,
    args: ["--version"],
    resources: { requests: RESOURCES, limits: RESOURCES },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
  };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata,
    spec: {
      activeDeadlineSeconds: Math.max(1, Math.ceil((untilMs - nowMs) / 1_000)),
      ttlSecondsAfterFinished: 0,
      backoffLimit: 0,
      template: {
        metadata: { labels: metadata.labels },
        spec: {
          ...RESTRICTED_POD,
          schedulerName: NO_SCHEDULER,
          restartPolicy: "Never",
          containers: [container],
        },
      },
    },
  };
}

/** Returns null once the permit is ready. The creation of its pod triggers the reconciliation that makes it so. */
export async function issueTurnPermit(
  { cluster: { api, clock, image, objectsIn }, signal }: PlanTurn,
  deployed: DeployedSite,
  untilMs: number,
): Promise<ConditionState | null> {
  const job = buildTurnPermit(deployed, { image, nowMs: Date.parse(clock.wall()), untilMs });
  const { name } = job.metadata;
  const { namespace } = deployed.placement;
  const pending = falseCondition(
    "PermitPending",
    `it is the turn of ${deployed.site}, but the Job that opens its budget has no pod yet. If this lasts, look for the events of Job ${name} in namespace ${namespace}. Deleting the site's pod overrides this`,
  );
  const pod = [...objectsIn(namespace).pods.values()].find(
    ({ metadata }) => metadata.namespace === namespace && metadata.labels?.["job-name"] === name,
  );
  if (pod === undefined) {
    const created = await api.create(job, signal);
    return isSuccess(created) || created.status === 409 ? pending : apiErrorCondition(`Job ${name}`, created);
  }
  const metadata = { name: pod.metadata.name, namespace };
  const status = { conditions: [{ type: "Ready", status: "True" }] };
  const marked = await api.apply({ apiVersion: "v1", kind: "Pod", metadata, status }, signal, {
    subresource: "status",
  });
  if (isSuccess(marked)) return null;
  return marked.status === 404 ? pending : apiErrorCondition(`Pod ${metadata.name}`, marked);
}
