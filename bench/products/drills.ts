// Drills one recipe with one preset. The runs share a lab, which is replaced after a run that may have damaged it.
import { siteOf } from "../../src/core/plan/plan.ts";
import type { RecipePlan } from "../../src/core/plan/recipe-plan.ts";
import type { ClientImpact } from "../../src/core/results/client-impact.ts";
import type { DrillResult } from "../../src/core/results/drill-result.ts";
import { loadRecipePlan } from "../../src/plan/recipe/load.ts";
import { errorMessage } from "../../src/platform/runtime/error-message.ts";
import { runFigures, whyImprecise } from "../../src/verify/evidence/run-figures.ts";
import { worstOf } from "../../src/verify/evidence/summary.ts";
import type { MeasuredScenario, ProductRun } from "../../src/verify/products/measurement.ts";
import { drillRecipe, openRecipeLab, prepareRecipeSession } from "../../src/verify/sessions/recipe-lab.ts";
import { loseSite } from "../../src/verify/sites/lab/faults/lose-site.ts";
import { isolateSite } from "../../src/verify/sites/lab/faults/partitions.ts";

const FAULTS = { "lose-site": loseSite, "isolate-site": isolateSite } as const;
/** Pools do not count towards the write gap, and one that stays on an isolated member would prolong every fault. */
const LOAD = { profiles: ["new-connection"] } as const;
/** Clients beside a partitioned member may never leave it, so the fault is not held for them until the plan's limit. */
const PHASES_MS = { before: 2_000, ownRegion: 15_000, after: 2_000 } as const;
/** Commit latency does not depend on the fault, so only the runs of one scenario measure it. */
const COMMIT_LATENCY_SCENARIO: MeasuredScenario = "lose-site";
const COMMIT_BENCHMARK = { clients: 1, phaseMs: 1_000, trafficMs: 1 } as const;

type Figures = Omit<ProductRun, "preset" | "scenario">;

export const planFileOf = (recipe: string): string => `examples/recipes/${recipe}.yaml`;

const writeGapBeforeHeal = ({ state, outages, writeGapMs }: ClientImpact): number | null =>
  state === "served" && !outages.some(({ untilHealed }) => untilHealed) ? writeGapMs : null;

function figuresOf(plan: RecipePlan, { spec, status }: DrillResult): Figures {
  const { clients, rtoMs, writeGapMs, longestCountedOutage } = runFigures(status);
  const others = clients.filter(
    ({ counted, region }) => counted && region !== siteOf(plan, spec.site ?? "").region,
  );
  const untilHealed = longestCountedOutage?.untilHealed === true;
  return {
    writeGapMs: rtoMs === null || untilHealed ? null : writeGapMs,
    untilHealed,
    otherRegionsWriteGapMs: worstOf(others.map(writeGapBeforeHeal)),
    lostWrites: status.lostAcknowledgedWrites,
    commitLatencyMs: status.steadyState?.latency.latencyMs?.p50 ?? null,
    inconclusive: whyImprecise(status),
  };
}

const missedLeader = ({ recipe }: RecipePlan, { status }: DrillResult): boolean =>
  recipe.leader !== null && !status.marks.some(({ hitsLeader }) => hitsLeader === true);

const abortedBy = (cause: unknown): Figures => ({
  writeGapMs: null,
  untilHealed: false,
  otherRegionsWriteGapMs: null,
  lostWrites: null,
  commitLatencyMs: null,
  inconclusive: `aborted: ${errorMessage(cause)}`,
});

export interface PresetDrills {
  readonly recipe: string;
  readonly preset: ProductRun["preset"];
  readonly scenarios: readonly MeasuredScenario[];
  readonly evidence: string;
}

/** Yields one run for each scenario, and repeats a run whose fault missed the leader. Throws if the software cannot be provided or a lab does not start. */
export async function* drillPreset(
  { recipe, preset, scenarios, evidence }: PresetDrills,
  signal: AbortSignal,
): AsyncGenerator<ProductRun> {
  if (scenarios.length === 0) return;
  const plan = await loadRecipePlan(planFileOf(recipe), { preset, settings: {} });
  const session = await prepareRecipeSession(plan, { evidence }, signal);
  const waiting = [...scenarios];
  let missed = 0;
  while (waiting.length > 0) {
    await using lab = await openRecipeLab(session, { seed: waiting.length });
    for (let scenario = waiting.shift(); scenario !== undefined; scenario = waiting.shift()) {
      const request = {
        fault: FAULTS[scenario],
        seed: waiting.length + 1,
        load: LOAD,
        phasesMs: PHASES_MS,
        ...(scenario === COMMIT_LATENCY_SCENARIO ? { benchmark: COMMIT_BENCHMARK } : {}),
      };
      const result = await drillRecipe(lab, request).catch(abortedBy);
      signal.throwIfAborted();
      if ("status" in result && missedLeader(plan, result)) {
        missed += 1;
        if (missed > scenarios.length) throw new Error(`the leader had moved before ${missed} faults`);
        waiting.unshift(scenario);
        break;
      }
      const figures = "status" in result ? figuresOf(plan, result) : result;
      yield { preset, scenario, ...figures };
      if ((figures.writeGapMs === null && !figures.untilHealed) || figures.lostWrites === null) break;
    }
  }
}
