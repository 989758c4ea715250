// Explains a plan that consists of a balancer alone, and applies the rules of `outlast check` to it. Pure.
import { dnsProviderName } from "../../core/plan/dns-provider.ts";
import { publishedNameServers } from "../../core/plan/name-servers.ts";
import { dataSites, type HealthCheck, PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import { REMARK_RULES } from "../../core/plan/remarks.ts";
import { siteTargets } from "../../core/plan/site-address.ts";
import { dnsServerName, dnsZoneOf } from "../../core/routing/application-offer.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
import { parseTargetUrl, redactedUrl } from "../../engines/connection-string/target-url.ts";
import { eligibleSites } from "../../network/balancer/routing/policy.ts";
import { compareFindings, invalidPlanFinding, unusableHosts } from "../analysis/analyse.ts";
import { UNNAMED_ZONE_RULE } from "../analysis/dns-zone-rule.ts";
import { PRIVATE_NAME_SERVER_RULE } from "../analysis/name-server-rule.ts";
import { NO_CERTIFICATES } from "../analysis/plan-rules.ts";
import type { Finding, RuleDescription, RuleMatch } from "../analysis/rule.ts";
import { UNUSABLE_HOST_NAME } from "../analysis/rules.ts";
import type { ResolvedHost } from "../hosts/host-names.ts";
import type { BalancerOnlySource } from "./parse.ts";

export interface BalancerExplanation {
  readonly hostname: string;
  readonly zone: string;
  readonly dnsServers: readonly { readonly name: string; readonly address: string }[];
  /** The DNS services that are kept up to date. If there are none, the zone must be delegated. */
  readonly providers: readonly string[];
  readonly targets: readonly { readonly site: string; readonly targets: readonly string[] }[];
  readonly check: HealthCheck & { readonly port: number };
  /** Present if the plan has a commit check. */
  readonly databases?: readonly { readonly site: string; readonly url: string }[];
  /** The longest time from a failure until an observer marks the site as down. */
  readonly detectionMs: number;
  /** Detection plus the TTL. It is computed from the plan, and assumes that resolvers and clients obey the TTL. */
  readonly estimatedFailoverMs: number;
}

export interface BalancerOnlyAnalysis {
  readonly file: string;
  readonly plan: RoutingPlan | null;
  readonly explanation: BalancerExplanation | null;
  readonly findings: readonly Finding[];
}

export function analyseBalancerOnlyPlan(
  { plan, errors, remarks, locate }: BalancerOnlySource,
  file: string,
  hosts: readonly ResolvedHost[] = [],
): BalancerOnlyAnalysis {
  if (plan === null) return { file, plan, explanation: null, findings: errors.map(invalidPlanFinding) };
  const located = (
    { id, severity }: Pick<RuleDescription, "id" | "severity">,
    matches: readonly RuleMatch[],
  ): Finding[] =>
    matches.map(({ path, reason, remedy }) => ({ rule: id, severity, ...locate(path), reason, remedy }));
  const findings = [
    ...located(UNUSABLE_HOST_NAME, unusableHosts(plan, hosts)),
    ...[UNNAMED_ZONE_RULE, PRIVATE_NAME_SERVER_RULE].flatMap((rule) => located(rule, rule.check({ plan }))),
    ...located(NO_CERTIFICATES, plan.certificates === "none" ? [OPEN_CONTROL_PORT] : []),
    ...remarks.flatMap(({ rule, path, message }) => {
      const { severity, remedy } = REMARK_RULES[rule];
      return located({ id: rule, severity }, [{ path, reason: message, remedy }]);
    }),
  ];
  return { file, plan, explanation: explain(plan), findings: findings.toSorted(compareFindings) };
}

const OPEN_CONTROL_PORT: RuleMatch = {
  path: ["spec", "certificates"],
  reason: `with certificates: none, anyone who can connect to port ${PORTS.balancer} of a DNS server can redirect clients to another site`,
  remedy: NO_CERTIFICATES.remedy,
};

function explain(plan: RoutingPlan): BalancerExplanation {
  const { hostname, check, commitCheck, port, timing, dnsTtlSeconds } = plan.balancer;
  const databases = Object.entries(commitCheck?.urls ?? {}).map(([site, url]) => ({
    site,
    url: redactedUrl(parseTargetUrl(url)),
  }));
  const zone = dnsZoneOf(plan.balancer);
  const detectionMs = timing.fall * timing.intervalMs + timing.timeoutMs;
  return {
    hostname,
    zone,
    dnsServers: publishedNameServers(plan).flatMap(({ site, addresses }) =>
      addresses.map((address) => ({ name: dnsServerName(site, zone), address })),
    ),
    providers: (plan.balancer.dnsProviders ?? []).map(dnsProviderName),
    targets: dataSites(plan).map(({ name }) => ({ site: name, targets: siteTargets(plan, name) })),
    check: { ...check, port },
    ...(commitCheck === undefined ? {} : { databases }),
    detectionMs,
    estimatedFailoverMs: detectionMs + dnsTtlSeconds * 1_000,
  };
}

function describeCheck({ check, hostname }: BalancerExplanation): string {
  if (check.kind === "tcp") return `a TCP connection to port ${check.port}`;
  const { tls, host = hostname, port, path, statuses, contains } = check;
  return [
    `GET ${tls === undefined ? "http" : "https"}://${host}:${port}${path}`,
    `expects ${statuses?.join(" or ") ?? "2xx"}`,
    ...(contains === undefined ? [] : [`and ${JSON.stringify(contains)} in the body`]),
  ].join(" ");
}

export function balancerExplanationLines(plan: RoutingPlan, explanation: BalancerExplanation): string[] {
  const { hostname, zone, dnsServers, providers, targets, detectionMs, estimatedFailoverMs } = explanation;
  const { timing, dnsTtlSeconds } = plan.balancer;
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.map((line, index) => (index === 0 ? title : "").padEnd(12) + line);
  const sites = eligibleSites(plan);
  const failover =
    sites.length === 1
      ? [`none: clients can only be sent to ${sites[0]}`]
      : [
          `estimated ${show(estimatedFailoverMs)}${providers.length > 0 ? ", and the provider's delay" : ""}: fall × interval + timeout = ${show(detectionMs)}, plus a TTL of ${show(dnsTtlSeconds * 1_000)}`,
          "Outlast only moves clients. It neither replicates nor fences the application, so two sites may serve at once",
        ];
  return [
    "",
    ...section("Name", [hostname]),
    ...section(
      "Targets",
      targets.map((each) => `${each.site}: ${each.targets.join(", ")}`),
    ),
    ...(providers.length > 0
      ? section("Providers", providers)
      : section("Delegation", [
          `the parent zone needs NS and glue records for ${zone}:`,
          ...dnsServers.map(({ name, address }) => `${name} at ${address}`),
        ])),
    ...section("Check", [
      `${describeCheck(explanation)}, every ${show(timing.intervalMs)}`,
      ...(explanation.databases ?? []).map(({ site, url }) => `${site} must also commit a write at ${url}`),
    ]),
    ...section("Failover", failover),
  ];
}
