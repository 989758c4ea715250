// Computes from the annotated objects which applications this cluster advertises for each plan, and why the others are
// rejected. Pure.
import {
  OFFER_ADDRESSES_MAX,
  OFFER_APPLICATIONS_MAX,
  type HostnameRejection,
  type OfferedApplication,
  applicationHostnameValidator,
  dnsZoneOf,
} from "../../../core/routing/application-offer.ts";
import { areValidTargets, isIpAddress, parseTargetName } from "../../../core/routing/dns-records.ts";
import { canonicalAddress } from "../../../platform/protocols/ip-address.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { OPERATOR_ANNOTATIONS, type ConditionState, falseCondition } from "../kubernetes-object.ts";
import { type AnnotatedObject, type GatewaySummary, type EndpointSliceSummary } from "./object-summaries.ts";
import { assessBackends, type ClusterServices, dataEpochOf } from "./backend-readiness.ts";
import type { Reachability } from "./reachability.ts";
import { assessRoute, combineProblems } from "./route-acceptance.ts";

/** A plan and this cluster's site in it. `site` is null if the cluster is not a site, or if that is unknown. */
export interface LocalPlan {
  readonly plan: RoutingPlan;
  readonly site: string | null;
}

export interface ClusterTrafficState {
  readonly objects: readonly AnnotatedObject[];
  readonly gateways: ReadonlyMap<string, GatewaySummary>;
  readonly slices: readonly EndpointSliceSummary[];
  readonly services: ClusterServices["services"];
  /** Keyed by "namespace/name". Null marks a plan that exists but is invalid. */
  readonly plans: ReadonlyMap<string, LocalPlan | null>;
  /** The addresses from the previous `ClusterOffers`. */
  readonly addresses: ClusterOffers["addresses"];
  readonly reachability: (plan: string, hostname: string) => Reachability;
}

export interface ObjectCondition {
  readonly object: AnnotatedObject;
  /** The plan's "namespace/name", or null if none was found. */
  readonly plan: string | null;
  readonly condition: ConditionState;
}

export interface ClusterOffers {
  /** The offer for each plan that some object depends on. */
  readonly offers: ReadonlyMap<string, readonly OfferedApplication[]>;
  /** One verdict for each object, in input order. */
  readonly conditions: readonly ObjectCondition[];
  /** The current or last known addresses of each object, keyed by UID. */
  readonly addresses: ReadonlyMap<string, readonly string[]>;
}

/** The reasons for which an address may be missing only briefly. */
const TRANSIENT_REASONS = new Set(["NoAddressYet", "GatewayMissing"]);

export function computeOffers(cluster: ClusterTrafficState): ClusterOffers {
  const { objects, gateways, slices, services, plans, addresses: lastAddresses } = cluster;
  const clusterServices = { services, slices: Map.groupBy(slices, ({ service }) => service) };
  const plansIn = Map.groupBy(plans.keys(), (key) => key.slice(0, key.indexOf("/")));
  /** Keyed by "namespace/hostname", so that no namespace can take a name away from another. */
  const holders = new Map<string, AnnotatedObject>();
  const offers = new Map<string, OfferedApplication[]>();
  const byAge = objects.toSorted(
    (a, b) =>
      compare(a.createdAt, b.createdAt) ||
      compare(a.namespace, b.namespace) ||
      compare(a.name, b.name) ||
      compare(a.kind, b.kind),
  );
  const rules = new Map<string, ReturnType<typeof applicationHostnameValidator>>();
  const conditions = new Map<AnnotatedObject, ObjectCondition>();
  const addressesNow = new Map<string, readonly string[]>();
  for (const object of byAge) {
    const localPlan = findPlan(object, plans, plansIn.get(object.namespace) ?? []);
    if ("reason" in localPlan) {
      conditions.set(object, { object, plan: null, condition: localPlan });
      continue;
    }
    const { key, plan } = localPlan;
    const applications = offers.get(key) ?? [];
    offers.set(key, applications);
    const rule = rules.get(key) ?? applicationHostnameValidator(plan);
    rules.set(key, rule);
    const problems: ConditionState[] = [];
    const route = assessRoute(object, gateways);
    const currentAddresses = route.refusal ?? addressesOf(object, route.gateways, gateways);
    // Controllers remove addresses from a status while they are being replaced, and one mistake in a route can reach
    // every cluster. Keep the last addresses, but treat the application as not ready.
    const isGone =
      "reason" in currentAddresses &&
      (route.refusal !== null || TRANSIENT_REASONS.has(currentAddresses.reason)) &&
      lastAddresses.has(object.uid);
    const addresses = isGone ? (lastAddresses.get(object.uid) ?? currentAddresses) : currentAddresses;
    if (!("reason" in addresses)) addressesNow.set(object.uid, addresses);
    if (object.hostnames.length === 0)
      problems.push(
        falseCondition(
          "NameMissing",
          `the application has no host name: set the annotation ${OPERATOR_ANNOTATIONS.hostname}`,
        ),
      );
    if ("reason" in currentAddresses) problems.push(currentAddresses);
    const probePort = parseProbePort(object.probePort);
    if (typeof probePort === "object") problems.push(probePort);
    const byHostname = object.hostnames.map((hostname) => ({
      hostname,
      ...assessBackends(hostname, object.backends, clusterServices),
    }));
    problems.push(...byHostname.flatMap(({ problem }) => problem ?? []), ...route.problems);
    for (const { hostname, ready: readyBackends } of byHostname) {
      const nameKey = `${object.namespace}/${hostname}`;
      const nameProblem = hostnameProblem(object, plan, hostname, rule(hostname), holders.get(nameKey));
      if (nameProblem !== null) problems.push(nameProblem);
      // An object that is still waiting for an address reserves its name.
      else holders.set(nameKey, object);
      if (nameProblem !== null || "reason" in addresses) continue;
      if (applications.length >= OFFER_APPLICATIONS_MAX) {
        problems.push(
          falseCondition(
            "TooMany",
            `a plan can have at most ${OFFER_APPLICATIONS_MAX} application host names per cluster`,
          ),
        );
        break;
      }
      const isProbed = typeof probePort === "number";
      // A load balancer without pods refuses connections, which is no fault in an idle standby cluster.
      const { problem: unreached = null, isPartial = false } =
        isProbed && readyBackends !== "none" ? cluster.reachability(key, hostname) : {};
      if (unreached !== null) problems.push(unreached);
      const isServing = !isGone && route.isServing && (isPartial || unreached?.status !== "False");
      const dataEpoch = dataEpochOf(hostname, object.backends, clusterServices);
      applications.push({
        hostname,
        addresses,
        ready: isServing && readyBackends === "all" && !isPartial,
        ...(isServing && (readyBackends === "some" || isPartial) && { partlyReady: true }),
        ...(isProbed && { probePort }),
        ...(dataEpoch !== undefined && { dataEpoch }),
      });
    }
    const condition: ConditionState = combineProblems(problems) ?? {
      status: "True",
      reason: "Offered",
      message: `${object.hostnames.join(", ")}: ${"reason" in addresses ? "" : addresses.join(", ")}`,
    };
    conditions.set(object, { object, plan: key, condition });
  }
  return {
    offers,
    conditions: objects.flatMap((object) => conditions.get(object) ?? []),
    addresses: addressesNow,
  };
}

function parseProbePort(text: string | null): number | undefined | ConditionState {
  if (text === null) return undefined;
  return /^[1-9]\d*$/.test(text) && Number(text) <= 65_535
    ? Number(text)
    : falseCondition(
        "ProbePortRefused",
        `${OPERATOR_ANNOTATIONS.probePort} must be a TCP port from 1 to 65535`,
      );
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
export const describeAnnotatedObject = ({ kind, namespace, name }: AnnotatedObject): string =>
  `${kind} ${namespace}/${name}`;

function findPlan(
  { namespace, dependsOn }: AnnotatedObject,
  plans: ClusterTrafficState["plans"],
  inNamespace: readonly string[],
): { readonly key: string; readonly plan: RoutingPlan } | ConditionState {
  const [only] = inNamespace;
  if (dependsOn === null && inNamespace.length > 1)
    return falseCondition(
      "PlanNotNamed",
      `namespace ${namespace} has several plans: name the one that the application depends on in the annotation ${OPERATOR_ANNOTATIONS.dependsOn}`,
    );
  const key = dependsOn === null ? only : `${namespace}/${dependsOn}`;
  const localPlan = key === undefined ? undefined : plans.get(key);
  if (key === undefined || localPlan === undefined)
    return falseCondition(
      "PlanMissing",
      `there is no RecoveryPlan ${dependsOn ?? ""} in namespace ${namespace}: apply it there, or correct the annotation ${OPERATOR_ANNOTATIONS.dependsOn}`,
    );
  if (localPlan === null)
    return falseCondition(
      "PlanRefused",
      `plan ${key} is invalid or not permitted: 'kubectl describe recoveryplan' shows why`,
    );
  if (localPlan.site === null)
    return falseCondition(
      "NotASite",
      `this cluster is not a site of plan ${key}, so its applications are not advertised in that plan's DNS zone`,
    );
  return { key, plan: localPlan.plan };
}

function hostnameProblem(
  object: AnnotatedObject,
  plan: RoutingPlan,
  hostname: string,
  rejection: HostnameRejection | null,
  holder: AnnotatedObject | undefined,
): ConditionState | null {
  if (rejection !== null)
    return falseCondition(
      rejection.reason,
      `${rejection.message}. Use a name such as app.${dnsZoneOf(plan.balancer)}`,
    );
  return holder === undefined || holder === object
    ? null
    : falseCondition(
        "NameTaken",
        `${hostname} is already used by ${describeAnnotatedObject(holder)}, which is older: remove it from one of them`,
      );
}

function addressesOf(
  { kind, annotatedAddresses, addresses, hostnames }: AnnotatedObject,
  names: readonly string[],
  gateways: ClusterTrafficState["gateways"],
): readonly string[] | ConditionState {
  const missing = names.filter((name) => !gateways.has(name));
  const currentAddresses =
    annotatedAddresses ??
    (kind === "HTTPRoute" ? names.flatMap((name) => gateways.get(name)?.addresses ?? []) : addresses);
  const ips = [...new Set(currentAddresses.filter(isIpAddress).map(canonicalAddress))].toSorted();
  const others = currentAddresses.filter((each) => !isIpAddress(each));
  const hosts = [...new Set(others.map((each) => parseTargetName(each) ?? ""))];
  // A status can have both. Addresses are preferred, because they save clients a second lookup.
  const targets = ips.length > 0 ? ips : hosts;
  const remedy = `set the annotation ${OPERATOR_ANNOTATIONS.addresses} to the IP addresses or the host name that clients connect to`;
  if (annotatedAddresses !== null && (targets.length === 0 || !areValidTargets([...ips, ...hosts])))
    return falseCondition(
      "AddressRefused",
      `${OPERATOR_ANNOTATIONS.addresses} must be a comma-separated list of IP addresses, or one host name`,
    );
  if (ips.length > OFFER_ADDRESSES_MAX)
    return falseCondition("AddressRefused", `more than ${OFFER_ADDRESSES_MAX} addresses: ${remedy}`);
  if (!areValidTargets(targets))
    return falseCondition(
      "AddressRefused",
      `the application's address is ${currentAddresses.join(", ")}, but a CNAME record needs exactly one valid host name: ${remedy}`,
    );
  if (targets.some((target) => hostnames.includes(target)))
    return falseCondition(
      "AddressRefused",
      `${targets.join(", ")} is the application's own name, which would be a CNAME loop: ${remedy}`,
    );
  if (targets.length > 0) return targets;
  return missing.length > 0
    ? falseCondition(
        "GatewayMissing",
        `Gateway ${missing.join(", ")} does not exist, or the operator does not watch its namespace`,
      )
    : falseCondition(
        "NoAddressYet",
        `the application has no address yet: its ${kind === "Service" ? "type must be LoadBalancer, and a load balancer controller must assign one" : "controller must assign one"}. Alternatively, ${remedy}`,
      );
}
