// Reconciles one plan: applies this cluster's objects if necessary, queries the agents, and writes the plan's status.
import type { LocatedProblem } from "../../core/problem.ts";
import { siteKubernetes } from "../../core/plan/kubernetes.ts";
import type { Plan, RoutingPlan } from "../../core/plan/plan.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { OutlastError } from "../../core/outcome.ts";
import { withConnector } from "../../platform/protocols/http/client.ts";
import type { WorkloadStatus } from "../../failover/status/workload-status.ts";
import { type KubernetesResponse, resourcePath } from "./api-client.ts";
import { isBalancerOnlyResource } from "./balancer-only/detect.ts";
import { reconcileBalancer } from "./balancer-only/reconcile-balancer.ts";
import { beginTurn, type TurnStart } from "./begin-turn.ts";
import { withIdentityMemory } from "./operator-identity.ts";
import { invalidPlanCondition } from "./site/admission.ts";
import { applyLocalSite, type LocalSiteResult } from "./site/apply-site.ts";
import { checkSitePod } from "./site/checks/pod-checks.ts";
import { protectSite } from "./site/drains/protect-site.ts";
import type { DeployedSite } from "./site/objects.ts";
import { runningPlan } from "./site/observed-pod.ts";
import {
  checkDnsService,
  checkEndpoint,
  type Conditions,
  serveTunnelSite,
  siteConnector,
} from "./site/serve-site.ts";
import { objectKey } from "./informer.ts";
import {
  type KubernetesObject,
  type ConditionState,
  unknownCondition,
  OPERATOR_LABELS,
  reasonFromCode,
} from "./kubernetes-object.ts";
import { isSuccess, objectWriter } from "./object-writer.ts";
import {
  buildPlanResourceStatus,
  type PlanResourceStatus,
  storedConditions,
  withStoredTimes,
} from "./plan-status.ts";
import { parsePlanResource } from "./plan-cache.ts";
import type { PlanMemory, PlanTurn, ReconcileContext } from "./plan-turn.ts";
import { failingConnector } from "./relay/client.ts";
import { ENABLE_TLS_GUIDE, safeDefaultsCondition } from "./safe-defaults-condition.ts";
import { checkClaimOwner } from "./teams/claim-owner.ts";
import { certificatePermission } from "./teams/permissions.ts";
import { otherNetworkPlacement, placementKey, sitePlacement } from "./teams/placement.ts";
import { aggregateStatus } from "../../strategies/status.ts";
import { withExternalProblems } from "../../failover/status/external-problems.ts";

const NOT_DEPLOYED = failingConnector("this cluster runs no site of the plan");

export const newPlanMemory = (): PlanMemory => ({
  writes: new Map(),
  isSecured: null,
  connector: NOT_DEPLOYED,
  podChecks: null,
  enforcedPolicy: null,
  backupScrape: null,
  joinToken: null,
  mayUseOwnCertificate: false,
  issued: null,
});

/** Runs `action` so that its requests reach the plan's sites with its certificate, through the tunnel if the plan has one. */
export const reachSites = <T>(
  plan: RoutingPlan,
  memory: PlanMemory | undefined,
  action: () => Promise<T>,
): Promise<T> =>
  withIdentityMemory(memory, () =>
    plan.eastWest === undefined ? action() : withConnector(memory?.connector ?? NOT_DEPLOYED, action),
  );

/** Returns a response of the API server that calls for a backoff, or null. */
export async function reconcilePlan(
  cluster: ReconcileContext,
  resource: KubernetesObject,
  memory: PlanMemory,
  signal: AbortSignal,
): Promise<KubernetesResponse | null> {
  const turn = { cluster, resource, memory, writer: objectWriter(cluster, memory.writes, signal), signal };
  const start = await beginTurn(turn);
  const status = await withIdentityMemory(memory, () =>
    isBalancerOnlyResource(resource) ? reconcileBalancer(start) : reconcileWorkload(start),
  );
  if (canonicalJson(resource["status"]) === canonicalJson(status)) return turn.writer.overload();
  const response = await writeStatus(turn, status);
  return turn.writer.overload() ?? (isSuccess(response) || response.status === 404 ? null : response);
}

/** A status is evidence of a permission (teams/prior-use.ts), so it must not land on a later plan of the same name. */
async function writeStatus(
  { cluster: { api, clock }, resource, signal }: PlanTurn,
  built: PlanResourceStatus,
): Promise<KubernetesResponse> {
  const {
    apiVersion,
    kind,
    metadata: { name, namespace = "default", uid },
  } = resource;
  const applyTo = ({ metadata: { resourceVersion = "" } }: KubernetesObject, status: PlanResourceStatus) =>
    api.apply({ apiVersion, kind, metadata: { name, namespace, resourceVersion }, status }, signal, {
      subresource: "status",
      force: true,
    });
  const response = await applyTo(resource, built);
  if (response.status !== 409) return response;
  const current = await api.get(resourcePath("RecoveryPlan", namespace, name), signal);
  const stored = current.body as KubernetesObject;
  return current.status === 200 && stored.metadata.uid === uid
    ? await applyTo(stored, withStoredTimes(built, stored, clock.wall()))
    : current;
}

async function reconcileWorkload(start: TurnStart): Promise<PlanResourceStatus> {
  const { turn, Permitted, credentials } = start;
  const { cluster, resource } = turn;
  const parsed = parsePlanResource(resource);
  // The operator does not even query the sites of a plan that is not permitted, because it would present its certificate.
  const plan = "plan" in parsed && Permitted.status === "True" ? parsed.plan : null;
  const localSite =
    plan === null
      ? {
          site: null,
          condition: "plan" in parsed ? Permitted : invalidPlanCondition(parsed.errors),
          isApplied: false,
        }
      : await applyLocalSite(start, plan);
  const { workload, conditions } = await observeSite(turn, plan, localSite);
  const { site } = localSite;
  const SafeDefaults =
    plan !== null && site !== null && localSite.isApplied
      ? safeDefaultsCondition(plan, { site, credentials, isSecured: turn.memory.isSecured })
      : null;
  return buildPlanResourceStatus({
    generation: resource.metadata.generation ?? 0,
    site,
    version: cluster.version,
    applied: localSite.condition,
    localConditions: {
      Permitted,
      ...conditions,
      ...(SafeDefaults === null ? {} : { SafeDefaults }),
    },
    limitsClients: plan !== null && siteKubernetes(plan, site ?? "").clientNamespaces !== undefined,
    workload,
    previousConditions: storedConditions(resource),
    now: cluster.clock.wall(),
  });
}

interface SiteObservation {
  /** The workload's status, or the reason why the agents cannot be queried. */
  readonly workload: WorkloadStatus | ConditionState;
  readonly conditions: Conditions;
}

function withBalancerFindings(
  workload: SiteObservation["workload"],
  findings: readonly LocatedProblem[] | string | null,
): SiteObservation["workload"] {
  if (findings === null || !("conditions" in workload)) return workload;
  return typeof findings === "string"
    ? { status: "Unknown", reason: "CheckFailed", message: `cannot query the DNS servers: ${findings}` }
    : withExternalProblems(workload, findings);
}

/** `plan` is null if the resource is invalid or not permitted. */
async function observeSite(
  turn: PlanTurn,
  plan: Plan | null,
  localSite: LocalSiteResult,
): Promise<SiteObservation> {
  const { cluster, resource, memory } = turn;
  const { version } = cluster;
  const placement = sitePlacement(resource, cluster.siteNamespace);
  const desired =
    plan === null || localSite.site === null
      ? null
      : { plan, resource, site: localSite.site, placement, version };
  const deployed = localSite.isApplied ? desired : await earlierSite(turn);
  const mayWrite = localSite.condition.reason !== "NewerOperator";
  const hasTunnel = deployed?.plan.eastWest !== undefined;
  memory.connector = deployed !== null && hasTunnel ? await siteConnector(turn, deployed) : NOT_DEPLOYED;
  const queriedPlan = deployed?.plan ?? plan;
  const queriedAt = cluster.clock.wall();
  const [agentStatus, links, checks, dnsService, balancerFindings, traffic] = await Promise.all([
    queriedPlan === null
      ? { ...localSite.condition, status: "Unknown" as const }
      : queryWorkloadStatus(turn, queriedPlan),
    deployed !== null && hasTunnel && mayWrite
      ? serveTunnelSite(turn, deployed)
      : desired !== null && localSite.condition.reason === "EndpointMissing"
        ? checkEndpoint(turn, desired, "")
        : {},
    deployed !== null && mayWrite ? checkSitePod(turn, deployed) : {},
    deployed !== null && mayWrite ? checkDnsService(turn, deployed) : {},
    queriedPlan === null
      ? null
      : reachSites(queriedPlan, memory, () => cluster.queryBalancers(queriedPlan, turn.signal)),
    cluster.trafficConditions(objectKey(resource), turn.signal),
  ]);
  const workload = withBalancerFindings(agentStatus, balancerFindings);
  if (deployed === null || !mayWrite) return { workload, conditions: { ...links, ...traffic } };
  const Evictable = await protectSite(turn, deployed, {
    status: "conditions" in agentStatus ? agentStatus : null,
    queriedAt,
    queryClocks: () =>
      reachSites(deployed.plan, memory, () => cluster.queryClocks(deployed.plan, turn.signal)),
  });
  return { workload, conditions: { ...links, ...checks, ...dnsService, Evictable, ...traffic } };
}

/** Returns the site that an earlier version of the plan deployed, which a refused version leaves unchanged. */
async function earlierSite(turn: PlanTurn): Promise<DeployedSite | null> {
  const { cluster, resource } = turn;
  for (const placement of [
    sitePlacement(resource, cluster.siteNamespace),
    otherNetworkPlacement(resource, cluster.siteNamespace),
  ]) {
    const { workloads, pods } = cluster.objectsIn(placement.namespace);
    const workload = workloads.get(placementKey(placement));
    const site = workload?.metadata.labels?.[OPERATOR_LABELS.site];
    if (site === undefined) continue;
    const plan = runningPlan(workload, pods.get(`${placementKey(placement)}-0`));
    if (plan?.sites.some(({ name }) => name === site) !== true) continue;
    // A team can create such a StatefulSet in its own namespace, so the plan in it needs permissions of its own.
    if (placement.namespace !== cluster.siteNamespace) {
      const usesFiles = plan.certificates === "required" && turn.memory.joinToken === null;
      const certificate = usesFiles ? [certificatePermission(plan.name)] : [];
      const permitted = await cluster.checkPermission({ ...resource, spec: {} }, turn.signal, certificate);
      if (permitted.status !== "True") continue;
    }
    if ("reason" in (await checkClaimOwner(cluster.api, placement, turn.signal))) continue;
    return { plan, resource, site, placement, version: cluster.version };
  }
  return null;
}

export async function queryWorkloadStatus(
  {
    cluster: { queryAgents, queryLosses, clock },
    memory,
    signal,
  }: Pick<PlanTurn, "cluster" | "memory" | "signal">,
  plan: Plan,
): Promise<WorkloadStatus | ConditionState> {
  try {
    const responses = await reachSites(plan, memory, () => queryAgents(plan, signal));
    // An agent of release 0.1.0 reports no stage.
    const stages = responses.flatMap(({ status }) =>
      status.kind === "known" ? [status.value.tlsStage] : [],
    );
    // A silent site may be at any stage, so the last result stands until all sites respond.
    if (stages.some((stage) => stage !== "secured")) memory.isSecured = false;
    else if (stages.length === responses.length) memory.isSecured = true;
    // Without a status, neither a restart nor a drain replaces a pod with one that the other sites could not reach.
    if (plan.certificates === "required" && stages.some((stage) => (stage ?? "secured") !== "secured"))
      return unknownCondition(
        "TlsMissing",
        `the plan requires TLS, but the running sites do not use it yet: remove spec.certificates, and follow ${ENABLE_TLS_GUIDE}`,
      );
    const status = aggregateStatus(plan, responses, { wall: clock.wall() });
    return withExternalProblems(status, await queryLosses(plan, status, signal));
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    const { code, what, next } = cause.failure;
    return {
      status: "Unknown",
      reason: reasonFromCode(code),
      message: `cannot query the agents: ${what}. ${next}`,
    };
  }
}
