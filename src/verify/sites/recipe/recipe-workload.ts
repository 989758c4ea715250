// The workload of a lab drill for a product that a recipe describes. Its clients are a measurement's. Nothing predicts
// its recovery, so the fault is held until it has recovered (hold.ts).
import { siteOf } from "../../../core/plan/plan.ts";
import { clientUrl } from "../../../engines/recipe/render.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { recipeScope, siteOfRegion } from "../../lab/recipe/setup.ts";
import { allAccounts, type BankPlan } from "../../load/bank/plan.ts";
import type { RecipeTask } from "../../load/recipe/jobs.ts";
import type { MeasurementClientKind } from "../external/measurement.ts";
import { clientKindsFor } from "../external/start-clients.ts";
import { areCountedClientsServed } from "../lab/client-progress.ts";
import type { FaultTarget } from "../lab/faults/fault.ts";
import { waitForRedundancy } from "../lab/redundant-at-fault.ts";
import { type AnyDrillRequest, firstRegionOf } from "../lab/request.ts";
import { waitWithNotice } from "../lab/watch.ts";
import type { OpenLabWorkload } from "../lab/workload.ts";
import { drilledRecipe, openBank, prepareRecipeRun, type ReadyRun, startRecipeJob } from "./clients.ts";
import { type MembersAfterHeal, recipeCriteria } from "./criteria.ts";
import { areClientsServed, awaitedBeforeHeal, earlyHealNotes, type HeldFault } from "./hold.ts";
import { outsideDataReasons } from "./outside-data.ts";
import { isMemberReady, leaderClaims, type RecipeView } from "./recipe-view.ts";
import { shardToHit } from "./shards.ts";
import { processToHit } from "./support.ts";
import { describeNotReady, hasMemberExited, type RecipeContext, watchRecipeLab } from "./watch.ts";

export interface RecipeDrillRequest extends Omit<AnyDrillRequest, "avoidLeader"> {
  /** The recipe's process that a fault of the member hits. If null, the first one that the site runs. */
  readonly process: string | null;
  readonly load: {
    readonly ratePerSecond: number;
    readonly deadlineMs: number;
    readonly profiles: readonly MeasurementClientKind[];
  };
  /** If `hold` is null, the fault is held until the product has recovered, for at most the plan's failover timeout. */
  readonly phasesMs: {
    readonly before: number;
    readonly hold: number | null;
    /** How long such a fault is still held for the clients in the site's own region, once all others are served. Default: no limit. */
    readonly ownRegion?: number;
    readonly after: number;
  };
  /** Called once the run's namespace exists, before the load starts. `url` is that of the first region's clients. */
  readonly onPrepared?: (prepared: { readonly run: string; readonly url: string }) => Promise<void>;
}

const READ_BACK_WITHIN_MS = 630_000;

export const recipeWorkload =
  (request: RecipeDrillRequest, context: RecipeContext): OpenLabWorkload =>
  (originNs, onEvent) => {
    const { lab, plan, topology, clock, signal } = context;
    const { fault, phasesMs, seed, controls = [] } = request;
    const regions = plan.regions.map(({ name }) => name);
    const longestMs = phasesMs.hold ?? plan.failoverTimeoutMs;
    const failingShard = fault.needs === "shards" ? shardToHit(plan, request.process) : null;
    const notes: string[] = [];
    let inconclusiveReasons: readonly string[] = [];
    let afterHeal: MembersAfterHeal = { notReady: [], leaders: [] };
    let { load } = request;
    let run: ReadyRun | null = null;
    let bank: BankPlan | null = null;
    // While they start, members are expected not to be ready.
    const watch = watchRecipeLab(context, originNs, (event) => {
      if (run !== null) onEvent(event);
    });
    const start = (task: RecipeTask, region: string) => startRecipeJob(task, region, context, originNs);
    const leader = () => leaderClaims(watch.currentView())[0]?.site ?? run?.leader ?? null;
    const bankCriteria = () =>
      bank === null
        ? undefined
        : {
            shards: bank.shards,
            accounts: allAccounts(bank).map(({ name }) => name),
            failedShard: failingShard?.shard ?? null,
          };
    const criteria = ({ site }: FaultTarget) =>
      recipeCriteria(
        plan,
        { fault, load, site, bank: bankCriteria() },
        { notes: [...(run?.facts.warnings ?? []), ...notes], inconclusiveReasons, afterHeal },
      );

    const notReadyIn = (view: RecipeView) =>
      plan.sites.map(({ name }) => name).filter((site) => !isMemberReady(view, site));
    function firstNotReady(view: RecipeView): string | null {
      const [site] = notReadyIn(view);
      return site === undefined ? null : `${site} is not ready: ${describeNotReady(view, plan, site)}`;
    }

    async function hold(held: HeldFault): Promise<void> {
      const awaited = (view: RecipeView) => awaitedBeforeHeal(view, held, clock.nowNs());
      if (phasesMs.hold === null) {
        const withOtherRegions = {
          ...held,
          regions: regions.filter((name) => name !== siteOf(plan, held.site).region),
        };
        const untilMs = clock.nowMs() + longestMs;
        await watch.until(
          (view) => awaitedBeforeHeal(view, withOtherRegions, clock.nowNs()) === null,
          longestMs,
        );
        const remainingMs = Math.max(0, untilMs - clock.nowMs());
        await watch.until(
          (view) => awaited(view) === null,
          Math.min(remainingMs, phasesMs.ownRegion ?? remainingMs),
        );
      } else await clock.sleep(phasesMs.hold, signal);
      throwIfInterrupted(signal);
      const heldMs = Math.min(longestMs, Number(clock.nowNs() - held.appliedNs) / 1e6);
      notes.push(...earlyHealNotes(awaited(watch.currentView()), heldMs, phasesMs.hold !== null));
    }

    /** Returns whether all members are ready again. A former leader may pass its probes until it learns of its successor. */
    async function membersReturn(): Promise<boolean> {
      const { currentView } = watch;
      const notReady = () => notReadyIn(currentView());
      const leaders = () => leaderClaims(currentView()).map(({ site }) => site);
      await waitWithNotice(
        watch.logs,
        context,
        () => notReady().every((site) => hasMemberExited(currentView(), site)) && leaders().length <= 1,
        plan.recipe.startTimeoutMs,
        () => (notReady().length === 0 ? "more than one leader" : `not ready: ${notReady().join(", ")}`),
      );
      throwIfInterrupted(signal);
      afterHeal = { notReady: notReady(), leaders: leaders() };
      for (const site of notReady())
        notes.push(
          `${site} did not become ready again after the heal: ${describeNotReady(currentView(), plan, site)}`,
        );
      if (leaders().length > 1)
        notes.push(`${leaders().join(" and ")} each still claimed to be the leader after the heal`);
      return notReady().length === 0 && leaders().length <= 1;
    }

    return {
      watch,
      recipeText: plan.recipeText,
      longestHoldMs: longestMs,
      recoversWithinMs: plan.recipe.startTimeoutMs + plan.failoverTimeoutMs,
      unservedAdvice: {
        where: `${plan.recipe.file}: client.url`,
        next: "if the product is only slow, increase --deadline; otherwise start 'outlast lab up' and test the URL from 'outlast lab exec clients/REGION'",
      },
      spec: (target) => ({
        load,
        recipe: drilledRecipe(context, originNs),
        ...(target !== null && fault.takesProcess === true ? { process: target.process } : {}),
        ...run?.spec,
      }),
      async waitUntilReady() {
        run = await prepareRecipeRun(watch, context);
        load = { ...load, profiles: clientKindsFor(run, load.profiles) };
        bank = await openBank(load, watch, context);
        const url = clientUrl(recipeScope(plan, siteOfRegion(plan, firstRegionOf(context))), "url");
        await request.onPrepared?.({ run: run.spec.recipe.run, url });
      },
      leader,
      targetAt: (site) => failingShard ?? { process: processToHit(plan, site, request.process) },
      startBenchmark: (region, { clients, phaseMs }) =>
        start({ kind: "benchmark", clients, phaseMs }, region),
      startLoadGenerators(timing) {
        const splitTransfers = controls.includes("split-transfers");
        const task = { kind: "load", ...load, seed, ...timing, bank, splitTransfers } as const;
        return Promise.all(regions.map((region) => start(task, region)));
      },
      async afterSteadyPhase(target) {
        const outside = await outsideDataReasons(fault.changes(target, topology), lab);
        const found = await waitForRedundancy(watch, firstNotReady, context);
        notes.push(...found.notes);
        inconclusiveReasons = [...outside, ...found.doubts];
      },
      hitsLeader: (target) =>
        target.site === leader() && target.process === processToHit(plan, target.site, null),
      predict: () => null,
      hold: ({ site }, hitsLeader, appliedNs) => hold({ fault, site, hitsLeader, appliedNs, regions }),
      waitUntilRedundant: membersReturn,
      // A returning member may cause another election. If the clients never recover, the result says so.
      waitUntilServedAgain({ target, healedNs }) {
        const { excludedFromRto } = criteria(target);
        return watch.until(
          (view) =>
            areClientsServed(view, regions, healedNs) &&
            areCountedClientsServed(view, regions, excludedFromRto, healedNs, load.ratePerSecond),
          plan.failoverTimeoutMs,
        );
      },
      async readBack(loads, omittedId) {
        const histories = loads.map(({ historyFile }) => historyFile);
        const reader = await start({ kind: "read-back", histories, omittedId, bank }, firstRegionOf(context));
        const { missing } = await reader.summary<{ missing: readonly string[] }>(
          "read-back",
          READ_BACK_WITHIN_MS,
        );
        await run?.leaderWatch?.stop();
        return { historyFiles: [reader.historyFile], failures: missing };
      },
      versions: () => (run === null ? {} : { target: run.facts.product }),
      criteria,
      [Symbol.dispose]: () => watch[Symbol.dispose](),
    };
  };
