// The workload of a partition table for a recipe: the client at each site uses every member's own URL.
import { finalWindowMs, isAvailabilityClaimed } from "../../../checkers/availability/partitions.ts";
import {
  type LevelClaims,
  type NetworkPartition,
  PARTITION_REQUEST_KINDS,
} from "../../../core/results/partition-table.ts";
import type { OpenPartitionedWorkload } from "../lab/partitions/partition-drill.ts";
import { prepareRecipeRun, startRecipeJob } from "./clients.ts";
import { SERVED_FOR_MS, SERVED_SHARE } from "./hold.ts";
import { recentSuccess } from "../lab/client-progress.ts";
import { isMemberReady, leaderClaims, type RecipeView } from "./recipe-view.ts";
import { type RecipeContext, watchRecipeLab } from "./watch.ts";

/** A side that behaves as documented from the start may still change when the product detects the partition. */
const HOLD_MIN_MS = 10_000;
/** Reads may follow a change of leader a little later than the writes that are watched. */
const SETTLE_MS = 2_000;

export interface RecipePartitionOptions {
  readonly level: LevelClaims;
  readonly deadlineMs: number;
  /** If null, a partition is held until the writes on every side behave as documented, for at most the failover timeout. */
  readonly holdMs: number | null;
}

/** A recipe's `leader: true` means the leader from before the partition. */
const hasWritablePrimary = (side: readonly string[], leader: string): boolean => side.includes(leader);

export const partitionedRecipe =
  ({ level, deadlineMs, holdMs }: RecipePartitionOptions, context: RecipeContext): OpenPartitionedWorkload =>
  (originNs, intervalMs) => {
    const { plan, clock, signal } = context;
    const members = plan.sites.map(({ name }) => name);
    const watch = watchRecipeLab(context, originNs);
    const observedWindowMs = finalWindowMs({ intervalMs }) + deadlineMs + SETTLE_MS;
    const recoversWithinMs = plan.recipe.startTimeoutMs + plan.failoverTimeoutMs;
    let hasRegisters = true;

    /** The share of a site's writes that its best member accepted, or null if it is too early to tell. */
    const writeShare = (view: RecipeView, site: string, sinceNs: bigint, forMs: number): number | null => {
      const shares = recentSuccess(view, site, sinceNs, forMs);
      return shares === null ? null : Math.max(0, ...shares.values());
    };
    const writesAsClaimed = (view: RecipeView, partition: NetworkPartition, sinceNs: bigint): boolean =>
      partition.sides.every((side) => {
        const claimed = isAvailabilityClaimed(
          level.claims.write,
          side,
          { siteCount: members.length, members, hasWritablePrimary },
          partition,
        );
        return side.every((site) => {
          const share = writeShare(view, site, sinceNs, observedWindowMs);
          return share !== null && (claimed ? share >= SERVED_SHARE : share === 0);
        });
      });
    const isHealthy = (view: RecipeView, sinceNs: bigint): boolean =>
      (plan.recipe.leader === null || leaderClaims(view).length === 1) &&
      members.every(
        (site) =>
          isMemberReady(view, site) && (writeShare(view, site, sinceNs, SERVED_FOR_MS) ?? 0) >= SERVED_SHARE,
      );

    return {
      recipeText: plan.recipeText,
      async ready() {
        const run = await prepareRecipeRun(watch, context);
        ({ registers: hasRegisters } = run);
        return run.spec;
      },
      startClient: ({ name: site, region }) =>
        startRecipeJob(
          { kind: "ask-members", site, level: level.name, everyMs: Math.round(intervalMs), deadlineMs },
          region,
          context,
          originNs,
        ),
      requestKinds: () => (hasRegisters ? PARTITION_REQUEST_KINDS : ["write"]),
      pivotSite: () => leaderClaims(watch.currentView())[0]?.site ?? null,
      hasWritablePrimary,
      async hold(partition, sinceNs) {
        await Promise.all([
          clock.sleep(holdMs ?? Math.min(HOLD_MIN_MS, plan.failoverTimeoutMs), signal),
          holdMs === null &&
            watch.until((view) => writesAsClaimed(view, partition, sinceNs), plan.failoverTimeoutMs),
        ]);
      },
      longestHoldMs: holdMs ?? plan.failoverTimeoutMs,
      waitUntilRecovered: (sinceNs) => watch.until((view) => isHealthy(view, sinceNs), recoversWithinMs),
      recoversWithinMs,
      [Symbol.dispose]: () => watch[Symbol.dispose](),
    };
  };
