// Judges each variant against the requirements, and chooses one. The judgement is that of `outlast check --strict`,
// applied to the text that would be written, together with the strategy's worst-case estimate.
import { hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import { formatShortDuration } from "../../core/text/quantities.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import type { RecoveryEstimate } from "../../strategies/estimate.ts";
import { strategyOf } from "../../strategies/table.ts";
import { VARIANT_PREFERENCE } from "../../strategies/variants.ts";
import { analysePlan } from "../analysis/analyse.ts";
import { parsePlanSource } from "../parse.ts";
import { planDocumentSchema } from "../schema/document.ts";
import { toPlan } from "../to-plan.ts";
import { commentedPlan, withUserDatabasesAndTls } from "./commented-plan.ts";
import type { Requirements } from "./requirements.ts";
import { deriveVariant, VARIANT_IDS, type VariantId, variantById } from "./variants.ts";
import { defaultToleranceMs, planToleranceMs } from "../../core/failover/lease-timings.ts";
import { healthTimingFor } from "../../core/failover/link-timings.ts";

const TOO_FEW_STANDBYS =
  "after one failure no synchronous standby is left, so writes either block, which misses the RTO, or have no second copy, which risks the RPO; --allow-unprotected-writes accepts the latter";

export interface VariantFigures {
  /** For clients that use DNS, including the operator's decision if one is needed. */
  readonly worstRtoMs: number | null;
  readonly decision: RecoveryEstimate["decision"];
  readonly expectedRpoMs: number | null;
  readonly worstRpoMs: number | null;
  readonly addedCommitLatencyMs: number;
  /** What the time of a restore assumes or omits. Empty if the variant restores nothing. */
  readonly restoreAssumptions: readonly string[];
}

export interface VariantVerdict {
  readonly id: VariantId;
  /** "unknown": the requirements lack a fact on which the answer depends. */
  readonly verdict: "meets" | "misses" | "unsupported" | "unknown";
  /** Empty if the variant meets the objectives. */
  readonly reasons: readonly string[];
  /** With the default failure detection. Null if the variant has no valid plan. */
  readonly estimate: VariantFigures | null;
  /** False if Outlast runs only the sample ledger with this engine and variant. Null unless the verdict is "meets". */
  readonly userDatabases: boolean | null;
}

export interface ChosenPlan {
  readonly id: VariantId;
  readonly plan: Plan;
  /** Null if an operator decides, or if a distributed engine keeps its own failure detection. */
  readonly toleranceMs: number | null;
  readonly estimate: VariantFigures;
}

export interface PlanChoice {
  readonly variants: readonly VariantVerdict[];
  /** Null if no variant meets the objectives, or if the one that was asked for does not. */
  readonly chosen: ChosenPlan | null;
}

/** Holds the requirements for `deriveVariant`, which replaces the strategy. It need not be a valid plan. */
function basePlan(requirements: Requirements): Plan {
  const { name, sites, distances, engine, version, objective, dataBytes, changeBytesPerSecond } =
    requirements;
  const plan = toPlan(
    planDocumentSchema.parse({
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RecoveryPlan",
      metadata: { name },
      spec: {
        sites: sites.map((site) => ({ name: site.name, region: site.region, witness: site.isWitness })),
        links: distances.map(({ between, roundTripMs }) => ({
          between,
          roundTrip: formatDurationMs(roundTripMs),
        })),
        workload: { engine, ...(version === null ? {} : { version }) },
        strategy: { kind: "backup-restore" },
        objectives: [{ survive: "site", rto: "1s", rpo: "0s" }],
        balancer: {
          hostname: `${name}.example.test`,
          dns: { ttl: objective.recoveryTimeMs < 60_000 ? "1s" : "5s" },
        },
      },
    }),
  );
  return {
    ...plan,
    // Agents enforce the RPO of the objective for a site, so that objective is always written.
    objectives: [...new Set(["site", objective.survive] as const)].map((survive) => ({
      ...objective,
      survive,
    })),
    workload: {
      ...plan.workload,
      ...(dataBytes === null ? {} : { dataBytes }),
      ...(changeBytesPerSecond === null ? {} : { changeBytesPerSecond }),
    },
    balancer: { ...plan.balancer, timing: healthTimingFor(plan, plan.balancer.timing) },
  };
}

function figuresOf(
  { rto, rpo, decision, commitLatency, restore, assumptions }: RecoveryEstimate,
  { decisionMs }: Requirements,
): VariantFigures {
  const { worstMs } = rto.dns;
  return {
    worstRtoMs: worstMs === null ? null : worstMs + (decision === "human" ? decisionMs : 0),
    decision,
    expectedRpoMs: rpo.expectedMs,
    worstRpoMs: rpo.worstMs,
    addedCommitLatencyMs: commitLatency.addedMs,
    restoreAssumptions: restore === null ? [] : assumptions,
  };
}

/** An RPO without a bound misses the objective if its expected value does. `evaluate` never says that it meets it. */
function missedObjectives(estimate: RecoveryEstimate, requirements: Requirements): string[] {
  const { recoveryTimeMs, recoveryPointMs } = requirements.objective;
  const { worstRtoMs, worstRpoMs, expectedRpoMs, decision } = figuresOf(estimate, requirements);
  const rpoMs = worstRpoMs ?? expectedRpoMs;
  const operator =
    decision === "human"
      ? `, including ${formatDurationMs(requirements.decisionMs)} for an operator to decide (--decision-time)${estimate.restore === null ? "; automatic failover needs a third site" : ""}`
      : "";
  return [
    ...(worstRtoMs === null ? ["it does not recover from the loss of a site"] : []),
    ...(worstRtoMs !== null && worstRtoMs > recoveryTimeMs
      ? [`recovery can take ${formatShortDuration(worstRtoMs)}${operator}`]
      : []),
    ...(rpoMs === null || rpoMs > recoveryPointMs
      ? [`the RPO is ${formatShortDuration(rpoMs)}: ${estimate.rpo.because}`]
      : []),
  ];
}

/** The reasons for which `outlast check --strict` would fail. */
async function strictProblems(plan: Plan): Promise<string[]> {
  const { findings } = await analysePlan(parsePlanSource(commentedPlan(plan), "plan.yaml"), "plan.yaml");
  return [...new Set(findings.filter(({ severity }) => severity !== "note").map(({ reason }) => reason))];
}

/** Asynchronous replication meets an RPO only if it blocks writers before the lag exceeds it, which not every plan can. */
async function withBoundedLag(plan: Plan): Promise<Plan> {
  if ((await strategyOf(plan).loadEstimate()).rpo.worstMs !== null) return plan;
  const { parsed } = parsePlanSource(
    commentedPlan({ ...plan, strategy: { ...plan.strategy, whenBehind: "block" } } as Plan),
    "plan.yaml",
  );
  const isBounded = "plan" in parsed && (await strategyOf(parsed.plan).loadEstimate()).rpo.worstMs !== null;
  return isBounded ? parsed.plan : plan;
}

async function evaluate(
  base: Plan,
  id: VariantId,
  requirements: Requirements,
): Promise<VariantVerdict & { plan?: Plan }> {
  const refused = (verdict: "misses" | "unsupported", reason: string) => ({
    id,
    verdict,
    reasons: [reason],
    estimate: null,
    userDatabases: null,
  });
  const variant = deriveVariant(base, id, "kept");
  if (variant.isReferenceEngine)
    return refused("unsupported", `${requirements.engine} has no such mode; ${variant.engine} has`);
  if (requirements.objective.recoveryPointMs === 0 && variantById(id).usualObjective.recoveryPointMs > 0)
    return refused(
      "misses",
      "it acknowledges a write before another site has it, so it cannot meet an RPO of 0s",
    );
  if (variant.kind === "unavailable") return refused("misses", variant.reason);
  const plan = await withBoundedLag(withUserDatabasesAndTls(variant.plan));
  const witness = requirements.sites.find(({ isWitness }) => isWitness)?.name;
  if (plan.sites.some((site) => site.name === witness && site.witness !== true))
    return refused("misses", `${witness} would have to hold data, but it is a witness`);
  const estimate = await strategyOf(plan).loadEstimate();
  const evaluated = { id, estimate: figuresOf(estimate, requirements), userDatabases: null };
  const missed = missedObjectives(estimate, requirements);
  // If there is no recovery at all, a finding says why.
  const isExplained = missed.length > 0 && evaluated.estimate.worstRtoMs !== null;
  const reasons = isExplained ? missed : [...missed, ...(await strictProblems(plan))];
  if (reasons.length > 0) return { ...evaluated, verdict: "misses", reasons };
  if (plan.strategy.whenReplicaLost === "continue" && !requirements.allowsUnprotectedWrites)
    return { ...evaluated, verdict: "misses", reasons: [TOO_FEW_STANDBYS] };
  if (estimate.restore?.dataBytes === null)
    return {
      ...evaluated,
      verdict: "unknown",
      reasons: ["the time to restore depends on the data size: give --data-size"],
    };
  const usable = { ...evaluated, userDatabases: hasUserDatabases(plan), plan };
  if (evaluated.estimate.worstRpoMs !== null) return { ...usable, verdict: "meets", reasons: [] };
  const reason =
    "its replication lag usually meets the RPO, but has no bound; --strategy selects it nevertheless";
  return { ...usable, verdict: "unknown", reasons: [reason] };
}

/** A distributed plan has no default tolerance, so its timings are written, if they are longer and still meet the objectives. */
async function withDefaultTolerance(
  chosen: Omit<ChosenPlan, "toleranceMs">,
  requirements: Requirements,
): Promise<ChosenPlan> {
  const { withTolerance } = variantById(chosen.id);
  if (withTolerance === undefined) {
    const isAutomatic = chosen.estimate.decision !== "human";
    return { ...chosen, toleranceMs: isAutomatic ? (planToleranceMs(chosen.plan) ?? null) : null };
  }
  const toleranceMs = defaultToleranceMs(chosen.plan);
  const plan = withTolerance(chosen.plan, toleranceMs);
  const estimate = await strategyOf(plan).loadEstimate();
  const figures = figuresOf(estimate, requirements);
  const isUsable =
    (figures.worstRtoMs ?? 0) > (chosen.estimate.worstRtoMs ?? 0) &&
    missedObjectives(estimate, requirements).length === 0 &&
    (await strictProblems(plan)).length === 0;
  return isUsable
    ? { id: chosen.id, plan, toleranceMs, estimate: figures }
    : { ...chosen, toleranceMs: null };
}

/** Without `requestedId`, the first variant in VARIANT_PREFERENCE that meets the objectives is chosen. */
export async function choosePlan(requirements: Requirements, requestedId?: VariantId): Promise<PlanChoice> {
  const base = basePlan(requirements);
  const evaluated = await Promise.all(VARIANT_IDS.map((id) => evaluate(base, id, requirements)));
  const variants = evaluated.map(({ plan: _plan, ...verdict }) => verdict);
  for (const id of requestedId === undefined ? VARIANT_PREFERENCE : [requestedId]) {
    const { plan, verdict, estimate = null } = evaluated.find((each) => each.id === id) ?? {};
    if (plan === undefined || estimate === null || (verdict !== "meets" && requestedId === undefined))
      continue;
    return { variants, chosen: await withDefaultTolerance({ id, plan, estimate }, requirements) };
  }
  return { variants, chosen: null };
}
