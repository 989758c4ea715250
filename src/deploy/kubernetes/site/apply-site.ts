// Applies the objects of this cluster's site of a valid plan, and determines the condition Applied.
import type { Plan } from "../../../core/plan/plan.ts";
import { missingProgramUser } from "../../../engines/program/program-user.ts";
import { missingBackup } from "../../../plan/missing-backup.ts";
import type { TurnStart } from "../begin-turn.ts";
import { objectKey } from "../informer.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
  reasonFromCode,
} from "../kubernetes-object.ts";
import {
  defaultsAnnotations,
  EARLIER_WORKLOAD_REMEDY,
  existingSiteObject,
  usesCurrentDefaults,
} from "../plan-defaults.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { checkClaimOwner } from "../teams/claim-owner.ts";
import { applyGatewaySecret } from "../teams/gateway-secret.ts";
import { keylessFilePermissions } from "../teams/node-identity.ts";
import {
  otherNetworkPlacement,
  placementKey,
  type SitePlacement,
  sitePlacement,
} from "../teams/placement.ts";
import { copySecrets } from "../teams/secret-copies.ts";
import { findDeclaredSite, findLocalSite, networkChangedCondition, ownershipConflict } from "./admission.ts";
import { applyClientPolicy } from "./client-policy.ts";
import { buildEndpointService, clusterAddressOf, lacksEndpoints } from "./endpoint-service.ts";
import { buildGateways, gatewayCount } from "./gateways.ts";
import { buildSiteObjects, podPlanText, type SiteObjects, type SiteObjectsOptions } from "./objects.ts";
import { podPlan, runningPlan } from "./observed-pod.ts";
import { checkOpenShift } from "./openshift.ts";
import { hasOverlayAnnotations, overlayAnnotations, overlayChangedCondition } from "./overlay-binding.ts";
import { runningCondition } from "./running-condition.ts";
import { checkServiceAccount } from "./service-account.ts";
import { explainWithEvents } from "./warning-events.ts";

export interface LocalSiteResult {
  readonly site: string | null;
  readonly condition: ConditionState;
  /** Whether the site's StatefulSet has this plan. If not, it has an earlier one or does not exist. */
  readonly isApplied: boolean;
}

/** A site that was removed from the plan keeps running, because stopping a database is the user's decision. */
const keepsRunningCondition = (
  condition: ConditionState,
  { name, namespace }: SitePlacement,
): ConditionState => ({
  ...condition,
  message: `${condition.message}. The pod of an earlier version of the plan keeps running until you remove it: kubectl delete statefulset ${name} --namespace ${namespace}`,
});

/** A team can label a StatefulSet of its own as a site, so only namespaces that may use the host network count. */
async function workloadsOnNode(
  { cluster, signal }: PlanTurn,
  { placement, node }: SiteObjectsOptions,
): Promise<readonly KubernetesObject[]> {
  const workloads: KubernetesObject[] = [];
  for (const workload of cluster.objectsIn(placement.namespace).workloads.values()) {
    if (workload.metadata.annotations?.[OPERATOR_ANNOTATIONS.node] !== node) continue;
    const { reason } = await cluster.checkPermission({ ...workload, spec: {}, status: {} }, signal);
    if (reason !== "NotPermitted") workloads.push(workload);
  }
  return workloads;
}

function findOverlayChange(
  { cluster }: PlanTurn,
  options: SiteObjectsOptions,
  claim: KubernetesObject | null,
): ConditionState | null {
  if (options.plan.eastWest === undefined) return null;
  if (claim !== null && hasOverlayAnnotations(claim)) return overlayChangedCondition(options, claim, null);
  const cache = cluster.objectsIn(options.placement.namespace);
  const key = placementKey(options.placement);
  // With an empty cache, a changed address would be recorded on an earlier release's claim as that of its data.
  const unsyncedReason = claim === null ? null : cache.unsyncedReason();
  return (
    unsyncedReason ??
    overlayChangedCondition(options, claim, runningPlan(cache.workloads.get(key), cache.pods.get(`${key}-0`)))
  );
}

/** Returns null if nothing that exists in the cluster forbids applying the site's objects. */
async function findConflict(
  turn: PlanTurn,
  options: SiteObjectsOptions,
  { claim, workload }: SiteObjects,
): Promise<ConditionState | null> {
  const { cluster, writer } = turn;
  const { workloads } = cluster.objectsIn(options.placement.namespace);
  // Fetch the claim by name, because one that we did not create lacks our labels and is not in the cache.
  const lookup = await writer.read(claim);
  if ("reason" in lookup) return lookup;
  if (lookup.stored === null) {
    writer.markMissing(claim);
    const { name, namespace } = otherNetworkPlacement(turn.resource, cluster.siteNamespace);
    const other = await writer.read({ ...claim, metadata: { name, namespace } });
    // An operator that may not read the site namespace has never run a site there.
    if ("reason" in other && (options.node === null || other.reason !== "Forbidden")) return other;
    const changed = "stored" in other ? networkChangedCondition(other.stored, options.plan) : null;
    const refusal = changed ?? (await checkOpenShift(cluster.api, turn.resource, turn.signal));
    if (refusal !== null) return refusal;
  }
  const conflict = ownershipConflict(
    {
      claim: lookup.stored,
      workload: workloads.get(objectKey(workload)) ?? null,
      workloads: await workloadsOnNode(turn, options),
    },
    { ...options, plan: options.plan.name },
    options.resource.metadata.namespace,
  );
  return conflict ?? findOverlayChange(turn, options, lookup.stored);
}

/**
 * Replacing a gateway ends its connections, and a gateway needs a plan that the sites know. The gateways therefore
 * change only together with the site's pod.
 */
async function applyGateways(
  { turn, credentials }: TurnStart,
  options: SiteObjectsOptions,
  endpoint: KubernetesObject,
  templateDigest: string,
): Promise<ConditionState | null> {
  const { cluster, writer } = turn;
  if (credentials !== null && gatewayCount(options.plan, options.site) > 0) {
    const refusal = await applyGatewaySecret(turn, options, credentials);
    if (refusal !== null) return refusal;
  }
  const lookup = await writer.read(endpoint);
  if ("reason" in lookup) return lookup;
  const endpointAddress = lookup.stored === null ? null : clusterAddressOf(lookup.stored);
  if (endpointAddress === null) {
    writer.markMissing(endpoint);
    return await writer.apply(endpoint); // The next turn has its address.
  }
  const gateways = buildGateways({ ...options, endpointAddress });
  const cache = cluster.objectsIn(options.placement.namespace);
  if (cache.unsyncedReason() !== null) return null;
  const pod = cache.pods.get(`${placementKey(options.placement)}-0`);
  const isCurrent = pod?.metadata.annotations?.[OPERATOR_ANNOTATIONS.template] === templateDigest;
  if (!cache.workloads.has(objectKey(gateways))) writer.markMissing(gateways);
  else if (!isCurrent) return null;
  return await writer.apply(gateways);
}

/** Returns null if the site's StatefulSet was applied. */
async function applySiteObjects(
  turn: PlanTurn,
  options: SiteObjectsOptions,
  objects: SiteObjects,
  endpoint: readonly KubernetesObject[],
): Promise<ConditionState | null> {
  const { cluster, writer } = turn;
  const { claim, services, workload } = objects;
  const cache = cluster.objectsIn(options.placement.namespace);
  const allObjects = [claim, ...endpoint, ...services, workload];
  if (!cache.workloads.has(objectKey(workload))) for (const each of allObjects) writer.markMissing(each);
  if (!cache.claims.has(objectKey(claim))) writer.markMissing(claim);
  const conflict = allObjects.some(writer.isDue) ? await findConflict(turn, options, objects) : null;
  if (conflict !== null) return conflict;
  if (options.node !== null || !lacksEndpoints(options.plan)) return await writer.apply(...allObjects);
  return (
    (await writer.apply(...endpoint)) ??
    falseCondition(
      "EndpointMissing",
      "no site has an endpoint: set spec.sites[].endpoint. The condition Exposed in each cluster shows its address",
    )
  );
}

/** Only the creation of a site is refused. The status of an existing one reports what it lacks. */
function creationRefusal({ cluster, resource }: PlanTurn, plan: Plan): ConditionState | null {
  const isNew = usesCurrentDefaults(resource) && existingSiteObject(cluster, resource) === undefined;
  const failure = isNew ? (missingProgramUser(plan) ?? missingBackup(plan)) : null;
  return (
    failure &&
    falseCondition(
      reasonFromCode(failure.code),
      `${failure.what}: ${failure.next}. ${EARLIER_WORKLOAD_REMEDY}`,
    )
  );
}

export async function applyLocalSite(start: TurnStart, plan: Plan): Promise<LocalSiteResult> {
  const { turn } = start;
  const joinToken = start.credentials?.joinToken ?? null;
  const { cluster, resource, signal } = turn;
  const { api, image, storage, version } = cluster;
  const placement = sitePlacement(resource, cluster.siteNamespace);
  const cache = cluster.objectsIn(placement.namespace);
  const key = placementKey(placement);
  const nodes = plan.eastWest === undefined ? await cluster.nodes(signal) : null;
  const localSite =
    nodes === null
      ? findDeclaredSite(plan, resource, cluster.site)
      : "reason" in nodes
        ? nodes
        : findLocalSite(plan, nodes, cluster.site);
  if ("reason" in localSite) {
    const condition = cache.workloads.has(key) ? keepsRunningCondition(localSite, placement) : localSite;
    return { site: cluster.site, condition, isApplied: false };
  }
  const { site, node } = localSite;
  const owner = await checkClaimOwner(api, placement, signal);
  if ("reason" in owner) return { site, condition: owner, isApplied: false };
  const unmet = start.refusal ?? creationRefusal(turn, plan);
  if (unmet !== null) return { site, condition: unmet, isApplied: false };
  const options = {
    plan,
    resource,
    site,
    placement,
    image,
    storage,
    version,
    node,
    hasJoinToken: joinToken !== null,
  };
  const built = buildSiteObjects(options, cache.claims.get(key));
  const { metadata } = built.claim;
  const annotations = {
    ...metadata.annotations,
    ...owner.annotations,
    ...overlayAnnotations(plan, site),
    ...defaultsAnnotations(resource),
    ...(joinToken === null ? {} : { [OPERATOR_ANNOTATIONS.joinToken]: joinToken.id }),
  };
  const objects = { ...built, claim: { ...built.claim, metadata: { ...metadata, annotations } } };
  const startedPlan = podPlan(options, cache.pods.get(`${key}-0`));
  const endpoint = node === null ? buildEndpointService(options, startedPlan) : null;
  async function checkBackupSecret(data: Readonly<Record<string, string>>): Promise<ConditionState | null> {
    // The running pod gets the new content too.
    const required = [...new Set([plan, startedPlan])].flatMap((each) =>
      keylessFilePermissions(each, site, data),
    );
    const permitted = await turn.cluster.checkPermission(resource, signal, required);
    return permitted.status === "True" ? null : permitted;
  }
  const refusal =
    (node === null
      ? await copySecrets(
          api,
          { resource, placement, workload: objects.workload, checkBackupSecret, ...owner },
          signal,
        )
      : null) ??
    (await checkServiceAccount(turn.writer, options)) ??
    (await applySiteObjects(turn, options, objects, endpoint === null ? [] : [endpoint]));
  if (refusal !== null) return { site, condition: refusal, isApplied: false };
  const gateways =
    endpoint === null
      ? null
      : ((await applyClientPolicy(turn.writer, options)) ??
        (await applyGateways(start, options, endpoint, objects.templateDigest)));
  const observed = { workload: cache.workloads.get(key) ?? null, pod: cache.pods.get(`${key}-0`) ?? null };
  const claim = cache.claims.get(key) ?? null;
  const condition =
    gateways ??
    cache.unsyncedReason() ??
    (await explainWithEvents(
      api,
      runningCondition({ ...observed, claim, planText: podPlanText(options), image, node }),
      observed,
      signal,
    ));
  return { site, condition, isApplied: true };
}
