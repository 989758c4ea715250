// Reconciles a plan without a workload: applies this cluster's DNS server, queries all of them, and returns the plan's status.
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { BalancerOnlyStatus } from "../../../network/balancer/status/assess.ts";
import type { TurnStart } from "../begin-turn.ts";
import { objectKey } from "../informer.ts";
import {
  type ConditionState,
  falseCondition,
  firstUnmet,
  type KubernetesObject,
  unknownCondition,
} from "../kubernetes-object.ts";
import { parseBalancerPlanResource } from "../plan-cache.ts";
import { commonStatus, type PlanResourceStatus, storedConditions } from "../plan-status.ts";
import type { PlanTurn } from "../plan-turn.ts";
import { safeDefaultsCondition } from "../safe-defaults-condition.ts";
import { findDeclaredSite, ownershipConflict } from "../site/admission.ts";
import { dnsExposedCondition } from "../site/dns-exposed-condition.ts";
import { isOutdated, podProblem } from "../site/running-condition.ts";
import { explainWithEvents, withLatestWarning } from "../site/warning-events.ts";
import { BALANCER_SUFFIX, placementKey, sitePlacement } from "../teams/placement.ts";
import { balancerConditions, sitesUp } from "./conditions.ts";
import { type BalancerSite, buildBalancerObjects } from "./objects.ts";
import type { BalancerPlan } from "./parse-resource.ts";

type Conditions = Readonly<Record<string, ConditionState>>;

interface Observation {
  readonly site: string | null;
  /** In the order in which Ready considers them. */
  readonly conditions: Conditions;
  readonly serving?: string;
}

async function checkPod(
  { cluster, signal }: PlanTurn,
  { planText, image }: BalancerSite,
  { metadata }: KubernetesObject,
): Promise<ConditionState> {
  const cache = cluster.objectsIn(metadata.namespace ?? "default");
  const key = `${metadata.namespace}/${metadata.name}`;
  const observed = { workload: cache.workloads.get(key) ?? null, pod: cache.pods.get(`${key}-0`) ?? null };
  const name = `${metadata.name}-0`;
  const problem = cache.unsyncedReason() ?? podProblem(name, observed.pod, image);
  if (problem?.reason === "ClaimNotBound")
    return falseCondition(
      problem.reason,
      `PersistentVolumeClaim state-${name} is not bound yet. Its storage class or an administrator must provision a volume`,
    );
  const isOld = observed.pod !== null && isOutdated(observed.pod, { ...observed, planText });
  if (problem !== null) {
    const explained = await explainWithEvents(cluster.api, problem, observed, signal);
    // Some releases of Kubernetes do not replace a pod that is not ready (kubernetes/kubernetes#137409).
    const remedy = isOld ? `. The pod has the previous configuration: if this lasts, delete it` : "";
    return { ...explained, message: explained.message + remedy };
  }
  return isOld
    ? falseCondition("PodStopping", `pod ${name} runs the previous configuration, and is being replaced`)
    : { status: "True", reason: "Runs", message: `pod ${name} runs the current plan` };
}

async function checkService(
  { cluster, writer, signal }: PlanTurn,
  { plan, site }: BalancerSite,
  service: KubernetesObject,
): Promise<ConditionState> {
  const lookup = await writer.read(service);
  if ("reason" in lookup) return lookup;
  if (lookup.stored === null) writer.markMissing(service);
  const condition = dnsExposedCondition(plan, site, lookup.stored ?? service);
  return condition.reason === "LoadBalancerPending" && lookup.stored !== null
    ? await withLatestWarning(cluster.api, condition, lookup.stored, signal)
    : condition;
}

/** Returns the conditions Applied and, once the objects exist, DnsExposed. */
async function applyBalancer(turn: PlanTurn, options: BalancerSite): Promise<Conditions> {
  const { cluster, writer } = turn;
  const { plan, placement } = options;
  const cache = cluster.objectsIn(placement.namespace);
  const unsyncedReason = cache.unsyncedReason();
  if (unsyncedReason !== null) return { Applied: unsyncedReason };
  const existing = cache.workloads.get(placementKey(placement) + BALANCER_SUFFIX) ?? null;
  const { service, workload } = buildBalancerObjects(options, existing);
  if (existing === null) writer.markMissing(workload);
  const refusal =
    ownershipConflict(
      { claim: null, workload: existing, workloads: [] },
      { ...options, plan: plan.name, node: null },
    ) ?? (await writer.apply(service, workload));
  if (refusal !== null) return { Applied: refusal };
  const [Applied, DnsExposed] = await Promise.all([
    checkPod(turn, options, workload),
    checkService(turn, options, service),
  ]);
  return { Applied, DnsExposed };
}

async function queryDnsServers(
  { cluster, signal }: PlanTurn,
  plan: RoutingPlan,
): Promise<BalancerOnlyStatus | ConditionState> {
  const status = await cluster.queryBalancerOnly(plan, signal);
  return typeof status === "string"
    ? unknownCondition("CheckFailed", `cannot query the DNS servers: ${status}`)
    : status;
}

/** A refused plan leaves the running DNS server unchanged. */
const refused = (Applied: ConditionState): Observation => ({ site: null, conditions: { Applied } });

async function serveBalancer(turn: PlanTurn, parsed: BalancerPlan): Promise<Observation> {
  const { cluster, resource } = turn;
  const localSite = findDeclaredSite(parsed.plan, resource, cluster.site);
  if ("reason" in localSite) return refused(localSite);
  const { site } = localSite;
  const { image, storage, version } = cluster;
  const placement = sitePlacement(resource, cluster.siteNamespace);
  const [local, status] = await Promise.all([
    applyBalancer(turn, { ...parsed, resource, site, placement, image, storage, version }),
    queryDnsServers(turn, parsed.plan),
  ]);
  return {
    site,
    conditions: { ...local, ...balancerConditions(parsed.plan, placement, status) },
    ...("reason" in status ? {} : { serving: sitesUp(status).join(", ") }),
  };
}

/** Repeats the first failure or, if there is none, the first unknown. */
function readyCondition(conditions: Conditions): ConditionState {
  const required = Object.entries(conditions)
    // DnsExposed stays unknown behind some load balancers that work, and Healthy has queried the site's address.
    .filter(([type, { status }]) => type !== "DnsExposed" || status === "False")
    .map(([type, condition]) => ({ ...condition, message: `${type}: ${condition.message}` }));
  return (
    firstUnmet(required) ?? {
      status: "True",
      reason: "AsPromised",
      message: "this cluster's DNS server runs the current plan, and all sites are healthy",
    }
  );
}

export async function reconcileBalancer({
  turn,
  Permitted,
  refusal,
}: TurnStart): Promise<PlanResourceStatus> {
  const { cluster, resource, signal } = turn;
  const parsed = parseBalancerPlanResource(resource);
  const [{ site, conditions, serving }, traffic] = await Promise.all([
    "reason" in parsed
      ? refused(parsed)
      : Permitted.status !== "True"
        ? refused(Permitted)
        : refusal === null
          ? serveBalancer(turn, parsed)
          : refused(refusal),
    cluster.trafficConditions(objectKey(resource), signal),
  ]);
  const status = commonStatus(
    {
      ...conditions,
      Permitted,
      ...("plan" in parsed && site !== null
        ? { SafeDefaults: safeDefaultsCondition(parsed.plan, { site, credentials: null, isSecured: null }) }
        : {}),
      ...traffic,
      Ready: readyCondition(conditions),
    },
    {
      generation: resource.metadata.generation ?? 0,
      site,
      version: cluster.version,
      previousConditions: storedConditions(resource),
      now: cluster.clock.wall(),
    },
  );
  return serving === undefined ? status : { ...status, serving };
}
