// Parses a plan that consists of a balancer alone, or reports all of its errors with their positions. Pure.
import type { HealthCheck, RoutingPlan, SiteLayout, SiteLink } from "../../core/plan/plan.ts";
import type { PlanRemark } from "../../core/plan/violation.ts";
import type { YamlFinding } from "../../platform/yaml/finding.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import { findPlan } from "../find-plan.ts";
import type { PlanSource } from "../parse.ts";
import { unusedEndpointRules } from "../rules/east-west.ts";
import { kubernetesRules } from "../rules/kubernetes.ts";
import { nameRules } from "../rules/names.ts";
import { balancerRules } from "../rules/numbers.ts";
import { toBalancer, toSiteLayout } from "../to-plan.ts";
import { toCommitCheck } from "./commit-check.ts";
import { balancerOnlyRules } from "./rules.ts";
import { type BalancerOnlyDocument, balancerOnlySchema } from "./schema.ts";

export interface BalancerOnlySource extends Pick<PlanSource, "locate"> {
  /** Null if there are errors. */
  readonly plan: RoutingPlan | null;
  readonly errors: readonly YamlFinding[];
  readonly remarks: readonly PlanRemark[];
}

type WrittenHealth = BalancerOnlyDocument["spec"]["balancer"]["health"];

/** A plan with no check, or with several, is refused by the rules. */
function toCheck({ http, https }: WrittenHealth): HealthCheck {
  const request = https ?? http;
  if (request === undefined) return { kind: "tcp" };
  const { path, host, status, contains } = request;
  return {
    kind: "http",
    path,
    ...(host === undefined ? {} : { host }),
    ...(status === undefined ? {} : { statuses: status }),
    ...(contains === undefined ? {} : { contains }),
    ...(https === undefined ? {} : { tls: { verify: https.verify, caFile: https.caFile ?? null } }),
  };
}

/** A policy that ignores distance needs no links. All sites then count as equally near. */
const equalLinks = ({ sites }: SiteLayout): SiteLink[] =>
  sites.flatMap((one, index) =>
    sites.slice(index + 1).map((other) => ({
      between: [one.name, other.name] as const,
      roundTripMs: 0,
      jitterMs: 0,
      lossRatio: 0,
      bandwidthBitsPerSecond: null,
    })),
  );

function toRoutingPlan({ metadata, spec }: BalancerOnlyDocument): RoutingPlan {
  const { balancer, certificates, kubernetes } = spec;
  const { commit } = balancer.health;
  const layout = toSiteLayout(metadata.name, spec);
  return {
    ...layout,
    links: layout.links.length === 0 ? equalLinks(layout) : layout.links,
    balancer: {
      ...toBalancer(balancer, layout),
      check: toCheck(balancer.health),
      ...(commit === undefined ? {} : { commitCheck: toCommitCheck(commit) }),
      port: balancer.port ?? (balancer.health.https === undefined ? 80 : 443),
    },
    ...(certificates === undefined ? {} : { certificates }),
    ...(kubernetes === undefined ? {} : { kubernetes }),
  };
}

export function parseBalancerOnlyPlan(text: string, file: string): BalancerOnlySource {
  const yaml = readYaml(text, file, "a plan", balancerOnlySchema, { find: findPlan });
  const { raw, value: document, locate } = yaml;
  const plan = document === null ? null : toRoutingPlan(document);
  const violations = [
    ...nameRules(raw, { needsLinks: plan?.balancer.policy.kind === "latency" }),
    ...(plan === null || document === null
      ? []
      : [
          ...balancerRules(plan, document.spec.balancer),
          ...balancerOnlyRules(plan, document, raw),
          ...unusedEndpointRules(plan),
          ...kubernetesRules(plan),
        ]),
  ];
  for (const { level, path, message } of violations) yaml.add(level, path, message);
  const errors = yaml.findings().filter(({ level }) => level === "error");
  return {
    plan: errors.length === 0 ? plan : null,
    errors,
    remarks: violations.filter((violation) => violation.level === "warning"),
    locate,
  };
}
