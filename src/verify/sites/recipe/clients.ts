// Starts the client processes of a recipe's drill on lab hosts (src/verify/load/recipe/), and collects their results.
import type { DrilledRecipe, DrillLoad, DrillSpec } from "../../../core/results/drill-result.ts";
import { sha256Digest } from "../../evidence/write-evidence.ts";
import { applicationDigestOf } from "../../../plan/recipe/last-drill.ts";
import { pollIntervalMs } from "../../lab/recipe/member-reports.ts";
import { type BankPlan, planBank } from "../../load/bank/plan.ts";
import type { PreparedRun, RecipeJob, RecipeTask } from "../../load/recipe/jobs.ts";
import { PREPARE_RUN_MAX_MS } from "../../load/recipe/prepare-run.ts";
import { runTag } from "../../load/schedule.ts";
import { type DrillProcess, type LoadProcess, startLoadProcess } from "../lab/drill-process.ts";
import { firstRegionOf } from "../lab/request.ts";
import { shardsOf } from "./shards.ts";
import { type RecipeContext, type RecipeWatcher, waitForLeader, waitForMembers } from "./watch.ts";

/** One interval, and time for the probe itself. */
const POLLS_AWAITED = 1.5;

/** The time that a client process needs to start and to exit. */
const PROCESS_SPARE_MS = 30_000;
const PREPARED_WITHIN_MS = PREPARE_RUN_MAX_MS + PROCESS_SPARE_MS;

/** The job runs among the clients of `region`, unless it belongs to a site. */
export function startRecipeJob(
  task: RecipeTask,
  region: string,
  context: RecipeContext,
  originNs: bigint,
): Promise<LoadProcess> {
  const host = "site" in task ? task.site : `clients/${region}`;
  const name = `${task.kind}-${runTag(originNs)}`;
  const argvOf = (history: string) => {
    const job: RecipeJob = { ...task, region, originNs: originNs.toString(), history };
    return context.outlast("recipe-load", JSON.stringify(job));
  };
  return startLoadProcess({ host, name, region }, argvOf, context);
}

export interface ReadyRun extends PreparedRun {
  /** Null if the product has none. */
  readonly leader: string | null;
  /** The process that asks the target for the leader, if the recipe has no probe for it. Stop it when the drill ends. */
  readonly leaderWatch: DrillProcess | null;
  /** What the run adds to the drill's specification. */
  readonly spec: Pick<DrillSpec, "durability"> & { readonly recipe: DrilledRecipe };
}

export const drilledRecipe = ({ plan }: Pick<RecipeContext, "plan">, originNs: bigint): DrilledRecipe => ({
  name: plan.recipe.name,
  digest: sha256Digest(plan.recipeText),
  applicationDigest: applicationDigestOf(plan),
  preset: plan.preset,
  settings: plan.settings,
  run: runTag(originNs),
});

/** Waits for the members, creates the run's namespace in the product, and finds the leader. */
export async function prepareRecipeRun(watch: RecipeWatcher, context: RecipeContext): Promise<ReadyRun> {
  const { originNs } = watch;
  const { plan, onProgress } = context;
  const region = firstRegionOf(context);
  await waitForMembers(watch, context);
  const preparing = await startRecipeJob({ kind: "prepare" }, region, context, originNs);
  const prepared = await preparing.summary<PreparedRun>("prepared", PREPARED_WITHIN_MS);
  const { product, durability, warnings = [] } = prepared.facts;
  onProgress({
    kind: "phase",
    phase: durability === undefined ? product : `${product}; durability: ${durability}`,
  });
  for (const warning of warnings) onProgress({ kind: "phase", phase: `note: ${warning}` });
  // The leader of a partition, a queue or a shard exists only once the run's namespace does.
  const leaderWatch =
    plan.recipe.leader === "target"
      ? await startRecipeJob({ kind: "watch-leader" }, region, context, originNs)
      : null;
  // Members report only changes, so the claim to lead an earlier run's namespace stands until their next poll.
  const { leader } = plan.recipe;
  if (watch.currentView().hadFault && leader !== null && leader !== "target")
    await context.clock.sleep(pollIntervalMs([leader]) * POLLS_AWAITED, context.signal);
  return {
    ...prepared,
    leader: await waitForLeader(watch, plan),
    leaderWatch,
    spec: { recipe: drilledRecipe(context, originNs), ...(durability === undefined ? {} : { durability }) },
  };
}

/** Creates the bank's accounts. Returns null unless the recipe has shards and its target has transactions across them. */
export async function openBank(
  load: DrillLoad,
  watch: RecipeWatcher,
  context: RecipeContext,
): Promise<BankPlan | null> {
  const { recipe, regions } = context.plan;
  const shards = shardsOf(recipe);
  if (shards.length === 0) return null;
  const bank = planBank(
    shards,
    regions.map(({ name }) => name),
    load,
  );
  const job = await startRecipeJob(
    { kind: "open-bank", bank },
    firstRegionOf(context),
    context,
    watch.originNs,
  );
  const { opened } = await job.summary<{ opened: boolean }>("bank", PREPARED_WITHIN_MS);
  return opened ? bank : null;
}
