// Checks `spec.kubernetes` for settings that would have no effect, or that would leave a site unreachable.
import type { ServiceSettings, SiteKubernetesSettings } from "../../core/plan/kubernetes.ts";
import { defaultDnsServiceType } from "../../core/plan/name-servers.ts";
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import { type PlanPath, type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import { podMetadataRules } from "./pod-metadata.ts";

const BASE = ["spec", "kubernetes"];
const AFFINITY_KEYS = ["nodeAffinity", "podAffinity", "podAntiAffinity"];
const LOAD_BALANCER_KEYS = ["loadBalancerClass", "loadBalancerIP", "loadBalancerSourceRanges"] as const;

function serviceRules(
  service: ServiceSettings | undefined,
  defaultType: ServiceSettings["type"],
  path: PlanPath,
): RuleViolation[] {
  if (service === undefined || (service.type ?? defaultType) === "LoadBalancer") return [];
  return LOAD_BALANCER_KEYS.filter((key) => service[key] !== undefined).map((key) =>
    ruleError(
      [...path, key],
      `${key} applies only to a load balancer: set "type: LoadBalancer", or remove it`,
    ),
  );
}

/** A plan without a workload has one DNS server in each cluster, behind a load balancer that has the site's address. */
function balancerOnlyRules(settings: SiteKubernetesSettings, path: PlanPath): RuleViolation[] {
  const { resources = {}, disruptionBudget, geographyClaim, dnsService } = settings;
  const unusedKeys = [
    ...Object.keys(resources).flatMap((role) => (role === "dns" ? [] : [["resources", role]])),
    ...(disruptionBudget === undefined ? [] : [["disruptionBudget"]]),
    ...(geographyClaim === undefined ? [] : [["geographyClaim"]]),
    ...(["serviceAccountName", "clientNamespaces"] as const).flatMap((key) =>
      settings[key] === undefined ? [] : [[key]],
    ),
  ];
  return [
    ...unusedKeys.map((keys) => ruleError([...path, ...keys], "this key needs a workload: remove it")),
    ...((dnsService?.type ?? "LoadBalancer") === "LoadBalancer"
      ? []
      : [
          ruleError(
            [...path, "dnsService", "type"],
            "without a workload, the other clusters reach the DNS server through a load balancer: remove this key",
          ),
        ]),
  ];
}

function settingRules(plan: RoutingPlan, settings: SiteKubernetesSettings, path: PlanPath): RuleViolation[] {
  const { affinity = {}, endpointService, dnsService, geographyClaim } = settings;
  const dnsServiceType = defaultDnsServiceType(plan);
  const errorIf = (isWrong: boolean, key: string, message: string) =>
    isWrong ? [ruleError([...path, key], message)] : [];
  return [
    ...Object.keys(affinity)
      .filter((key) => !AFFINITY_KEYS.includes(key))
      .map((key) => ruleError([...path, "affinity", key], `unknown key: use ${AFFINITY_KEYS.join(", ")}`)),
    ...errorIf(
      settings.clientNamespaces !== undefined && plan.eastWest === undefined,
      "clientNamespaces",
      "only a plan with spec.eastWest has gateway pods, so no connection would be refused: remove this key",
    ),
    ...errorIf(
      endpointService !== undefined && plan.eastWest === undefined,
      "endpointService",
      "this Service belongs to the tunnel, but the plan has no spec.eastWest: remove this key",
    ),
    ...errorIf(
      geographyClaim !== undefined && plan.balancer.geography === undefined,
      "geographyClaim",
      "the plan has no spec.balancer.geography: remove this key",
    ),
    ...(hasWorkload(plan) ? [] : balancerOnlyRules(settings, path)),
    ...podMetadataRules(settings, path),
    ...serviceRules(endpointService, "LoadBalancer", [...path, "endpointService"]),
    ...serviceRules(dnsService, dnsServiceType, [...path, "dnsService"]),
    ...(dnsService?.externalTrafficPolicy !== undefined && (dnsService.type ?? dnsServiceType) === "ClusterIP"
      ? [
          ruleError(
            [...path, "dnsService", "externalTrafficPolicy"],
            'a ClusterIP Service has no external traffic: set "type: LoadBalancer", or remove this key',
          ),
        ]
      : []),
  ];
}

export function kubernetesRules(plan: RoutingPlan): RuleViolation[] {
  const { sites = {}, ...common } = plan.kubernetes ?? {};
  const names = plan.sites.map(({ name }) => name);
  return [
    ...settingRules(plan, common, BASE),
    ...(common.dnsService?.address === undefined
      ? []
      : [
          ruleError(
            [...BASE, "dnsService", "address"],
            "each site's DNS server has its own address: move this key to spec.kubernetes.sites.SITE.dnsService",
          ),
        ]),
    ...Object.entries(sites).flatMap(([site, settings]) =>
      names.includes(site)
        ? settingRules(plan, settings, [...BASE, "sites", site])
        : [ruleError([...BASE, "sites", site], `unknown site "${site}": use one of ${names.join(", ")}`)],
    ),
  ];
}
