// Derives a plan for each variant of the four strategies from one plan's sites, links, engine and objectives. Pure.
//
// A derived plan runs the sample ledger and has no addresses, so that a lab can drill it. Whatever else differs from the
// base plan is listed in `changes`.
import {
  type BalancerSpec,
  dataSites,
  type EngineKind,
  longestRoundTripMs,
  type Objective,
  type Plan,
  PORTS,
  type Workload,
} from "../../core/plan/plan.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import type { StrategyVariant, VariantLayout } from "../../strategies/shared/variant.ts";
import { VARIANTS, type VariantId } from "../../strategies/variants.ts";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";
import { healthTimingFor } from "../../core/failover/link-timings.ts";

export { VARIANT_IDS, type VariantId } from "../../strategies/variants.ts";

/** The time that an operator is assumed to need to start a failover that is not automatic. */
export const DEFAULT_DECISION_MS = 900_000;

interface VariantIdentity {
  readonly id: VariantId;
  readonly title: string;
  readonly engine: EngineKind;
  /** The base plan's engine has no such mode, so `engine` stands in for it. */
  readonly isReferenceEngine: boolean;
}

export interface VariantPlan extends VariantIdentity {
  readonly kind: "plan";
  readonly plan: Plan;
  /** Valid YAML that parses to `plan`. */
  readonly text: string;
  /** How the engine, sites, objectives and tolerance differ from the base plan's, as sentences without a full stop. */
  readonly changes: readonly string[];
}

export interface UnavailableVariant extends VariantIdentity {
  readonly kind: "unavailable";
  readonly reason: string;
}

export type DerivedVariant = VariantPlan | UnavailableVariant;

/**
 * With "kept", a variant that contradicts the objectives is unavailable. With "relaxed", the objectives are raised to
 * what the variant usually meets, so that a drill can measure it even if it will miss the base plan's objectives,
 * and storage is sized for a lab instead of for the plan's data.
 */
export type ObjectiveHandling = "kept" | "relaxed";

export function variantById(id: VariantId): StrategyVariant<VariantId> {
  const variant = VARIANTS.find((each) => each.id === id);
  if (variant === undefined) throw new RangeError(`no variant ${id}`);
  return variant;
}

/** The variant that a plan uses. */
export function variantOf(plan: Plan): VariantId {
  const variant = VARIANTS.find((each) => each.matches(plan));
  if (variant === undefined) throw new RangeError(`plan ${plan.name} matches no variant`);
  return variant.id;
}

const relax = (objective: Objective, { usualObjective }: StrategyVariant): Objective => ({
  survive: objective.survive,
  recoveryTimeMs: Math.max(objective.recoveryTimeMs, usualObjective.recoveryTimeMs),
  recoveryPointMs: Math.max(objective.recoveryPointMs, usualObjective.recoveryPointMs),
});

function workloadFor({ workload }: Plan, engine: EngineKind, isOwnVariant: boolean): Workload {
  const { databases: _databases, program, ...rest } = workload;
  const timings = isOwnVariant ? {} : { heartbeatMs: null, electionTimeoutMs: null };
  if (engine !== workload.engine) return { ...rest, ...timings, engine, version: null };
  return { ...rest, ...timings, ...(program === undefined ? {} : { program }) };
}

function balancerFor(base: Plan, { sites, strategy }: VariantLayout): BalancerSpec {
  const { hostname, dnsTtlSeconds, dnsZone, timing, virtualAddress } = base.balancer;
  const { candidates } = strategy;
  const links = base.links.filter(({ between }) =>
    between.every((name) => sites.some((site) => site.name === name)),
  );
  const isReachable = timing.timeoutMs > base.clientRoundTripMs + longestRoundTripMs({ links });
  return {
    hostname,
    policy: candidates === undefined ? { kind: "latency" } : { kind: "primary-secondary", order: candidates },
    dnsTtlSeconds,
    ...(dnsZone === undefined ? {} : { dnsZone }),
    check: { kind: "http", path: "/health/ready" },
    timing: isReachable ? timing : healthTimingFor({ ...base, links }, timing),
    virtualAddress,
    port: base.workload.program?.port ?? PORTS.frontend,
  };
}

function applyLayout(base: Plan, layout: VariantLayout): Plan {
  const {
    backup: _b,
    certificates,
    drills: _d,
    healthPort: _h,
    roleChangeHook: _r,
    notify: _n,
    ...rest
  } = base;
  const dataSiteList = dataSites(layout);
  const isUsed = (name: string): boolean => layout.sites.some((site) => site.name === name);
  return {
    ...rest,
    ...(certificates === "none" ? { certificates } : {}),
    ...layout,
    sites: layout.sites.map((site) => ({ ...site, address: null })),
    regions: [...new Set(dataSiteList.map(({ region }) => region))].map((name) => ({
      name,
      gateway: null,
      prefixes: [],
    })),
    links: base.links.filter(({ between }) => between.every(isUsed)),
    workload: { ...base.workload, replicas: dataSiteList.length },
    balancer: balancerFor(base, layout),
  };
}

function changesBetween(base: Plan, plan: Plan): string[] {
  const engines =
    plan.workload.engine === base.workload.engine
      ? []
      : [`${base.workload.engine} has no such mode, so ${plan.workload.engine} is the reference engine`];
  const sites = base.sites.flatMap(({ name, witness }) => {
    const site = plan.sites.find((each) => each.name === name);
    if (site === undefined) return [`${name} is not used`];
    return site.witness === witness ? [] : [`${name} is a ${site.witness ? "witness" : "data site"}`];
  });
  const objectives = base.objectives.flatMap((before, index) =>
    (["recoveryTimeMs", "recoveryPointMs"] as const).flatMap((key) => {
      const afterMs = plan.objectives[index]?.[key] ?? before[key];
      const name = key === "recoveryTimeMs" ? "RTO" : "RPO";
      return afterMs === before[key]
        ? []
        : [
            `the ${name} objective is ${formatDurationMs(afterMs)} instead of ${formatDurationMs(before[key])}`,
          ];
    }),
  );
  const { toleranceMs } = base.strategy;
  const detection =
    toleranceMs === undefined || plan.strategy.toleranceMs === toleranceMs
      ? []
      : [`the plan's tolerance of ${formatDurationMs(toleranceMs)} does not apply`];
  return [...engines, ...sites, ...new Set(objectives), ...detection];
}

/** With "relaxed", the variant that `base` already uses keeps the plan's own sites and settings. */
export function deriveVariant(
  base: Plan,
  id: VariantId,
  handling: ObjectiveHandling = "relaxed",
): DerivedVariant {
  const variant = variantById(id);
  const engine = variant.engineFor(base.workload.engine);
  const isReferenceEngine = engine !== base.workload.engine;
  const identity: VariantIdentity = { id, title: variant.title, engine, isReferenceEngine };
  const isOwn = handling === "relaxed" && variant.matches(base) && !isReferenceEngine;
  const adapted: Plan = {
    ...base,
    workload: workloadFor(base, engine, isOwn),
    objectives: handling === "kept" ? base.objectives : base.objectives.map((each) => relax(each, variant)),
  };
  const { dataBytes: _unknownInLab, ...unsized } = adapted.workload;
  const derivedLayout = variant.layOut(handling === "kept" ? adapted : { ...adapted, workload: unsized });
  if (typeof derivedLayout === "string") return { kind: "unavailable", ...identity, reason: derivedLayout };
  const backup = derivedLayout.backup === undefined ? {} : { backup: base.backup ?? derivedLayout.backup };
  const layout = isOwn ? { sites: base.sites, strategy: base.strategy, ...backup } : derivedLayout;
  const text = formatPlan(applyLayout(adapted, layout));
  const parsed = parsePlan(text, id);
  if ("errors" in parsed)
    return {
      kind: "unavailable",
      ...identity,
      reason: [...new Set(parsed.errors.map(({ message }) => message))].join("; "),
    };
  return { kind: "plan", ...identity, plan: parsed.plan, text, changes: changesBetween(base, parsed.plan) };
}

/** All seven variants, in the order of the paper's table. */
export const deriveVariants = (base: Plan, handling: ObjectiveHandling = "relaxed"): DerivedVariant[] =>
  VARIANTS.map(({ id }) => deriveVariant(base, id, handling));
