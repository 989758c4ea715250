// `outlast drill run`, `outlast drill partition-table` and `outlast lab up` for a plan that names a recipe.
import { OutlastError, usageError } from "../../core/outcome.ts";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";
import type { RecipePlan } from "../../core/plan/recipe-plan.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { newSeed } from "../../platform/runtime/random.ts";
import { runDrill } from "../drills/run-drill.ts";
import type { DiskKind } from "../lab/disks/disks.ts";
import type { LinkDriverKind } from "../lab/link.ts";
import type { MeasurementClientKind } from "../sites/external/measurement.ts";
import type { LabFault } from "../sites/lab/faults/fault.ts";
import { partitionSites } from "../sites/lab/partitions/partition-drill.ts";
import { partitionedRecipe } from "../sites/recipe/partitioned-recipe.ts";
import { shardToHit } from "../sites/recipe/shards.ts";
import { checkRecipeScenario, processToHit, requireDocumentedPartitions } from "../sites/recipe/support.ts";
import { waitForMembers, watchRecipeLab } from "../sites/recipe/watch.ts";
import { type DrillSeriesOptions, refusePeer, repeatDrill } from "./drill-series.ts";
import { disksFor } from "./lab-drill.ts";
import { liveOutput } from "./live-output.ts";
import { drillRecipe, openRecipeLab, prepareRecipeSession, provisionRecipeLab } from "./recipe-lab.ts";
import { stopLab } from "./running-lab.ts";

export interface RecipeSeriesOptions extends DrillSeriesOptions {
  readonly clients: readonly MeasurementClientKind[];
  readonly process?: string;
  readonly unsafeSplitTransfers?: boolean;
}

const SPLIT_TRANSFERS = { kind: "--unsafe-split-transfers", needs: "shards" } as const;

/** Throws USAGE (exit 2), before anything is provisioned. */
function refuseProcess(plan: RecipePlan, fault: LabFault, { process, site }: RecipeSeriesOptions): void {
  if (process === undefined) return;
  if (fault.takesProcess !== true)
    throw usageError(`${fault.kind} takes no --process`, `--process ${process}`, "omit --process");
  if (fault.needs === "shards") return void shardToHit(plan, process);
  // Without --site, the site is known only once the lab has a leader.
  const isKnown = plan.recipe.processes.some(({ name }) => name === process);
  if (site !== undefined || !isKnown) processToHit(plan, site ?? plan.sites[0]?.name ?? "", process);
}

/** Runs a scenario one or more times, each time in a new lab. */
export async function runRecipeSeries(
  plan: RecipePlan,
  fault: LabFault,
  options: RecipeSeriesOptions,
  signal: AbortSignal,
): Promise<DrillResult[]> {
  const scenarioProblem =
    checkRecipeScenario(fault, plan, options.file) ??
    (options.unsafeSplitTransfers === true ? checkRecipeScenario(SPLIT_TRANSFERS, plan, options.file) : null);
  if (scenarioProblem !== null) throw new OutlastError(scenarioProblem, 2);
  rejectUnknownSites(plan, { "--site": options.site, "--peer": options.peer });
  refusePeer(fault, options);
  refuseProcess(plan, fault, options);
  const disks = disksFor(fault, options.disks);
  const session = await prepareRecipeSession(plan, options, signal);
  return await repeatDrill(options, session.evidenceRoot, async ({ seed, series }) => {
    await using lab = await openRecipeLab({ ...session, onProgress: liveOutput(options) }, { seed, disks });
    return await drillRecipe(lab, {
      fault,
      seed,
      series,
      site: options.site ?? null,
      peer: options.peer ?? null,
      process: options.process ?? null,
      load: { ratePerSecond: options.rate, deadlineMs: options.deadline, profiles: options.clients },
      phasesMs: {
        before: options.before * 1000,
        hold: options.extendsHold === true ? null : options.hold * 1000,
        after: options.after * 1000,
      },
      controls: [
        ...(options.unsafeDeleteAcknowledged === true ? (["delete-acknowledged"] as const) : []),
        ...(options.unsafeSplitTransfers === true ? (["split-transfers"] as const) : []),
      ],
    });
  });
}

export async function runRecipePartitionTable(
  plan: RecipePlan,
  options: Pick<
    DrillSeriesOptions,
    "before" | "hold" | "extendsHold" | "deadline" | "seed" | "evidence" | "links"
  >,
  signal: AbortSignal,
): Promise<DrillResult> {
  const level = requireDocumentedPartitions(plan);
  const { deadline: deadlineMs, seed = newSeed() } = options;
  await using lab = await openRecipeLab(await prepareRecipeSession(plan, options, signal), { seed });
  const holdMs = options.extendsHold === true ? null : options.hold * 1000;
  const sites = partitionSites(
    { levels: [level], baselineMs: options.before * 1000, deadlineMs, seed, controls: [] },
    lab.context,
    partitionedRecipe({ level, deadlineMs, holdMs }, lab.context),
  );
  return await runDrill(sites, { ...lab.context, series: null });
}

/** Starts a lab that outlives this process, and returns its clients' URL. A lab that does not become ready is stopped. */
export async function startRecipeLab(
  plan: RecipePlan,
  { name, disks, links }: { readonly name: string; readonly disks: DiskKind; readonly links: LinkDriverKind },
  signal: AbortSignal,
): Promise<string> {
  const { context, clientUrl } = await openRecipeLab(await provisionRecipeLab(plan, links, signal), {
    seed: newSeed(),
    disks,
    detachedAs: name,
  });
  printProgress("waiting for all sites to be ready");
  try {
    using watch = watchRecipeLab(context, 0n);
    await waitForMembers(watch, context);
  } catch (error) {
    await stopLab(context.lab, printProgress);
    throw error;
  }
  return clientUrl(plan.regions[0]?.name ?? "");
}
