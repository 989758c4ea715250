// Lists the data that this site has saved from rewinds and reseeds, and removes what an operator's review has named, once its
// grace period has ended. Nothing else is ever removed.
import { basename, join } from "node:path";
import type { Engine } from "../../../engines/contracts/engine.ts";
import { listKeptDirectories } from "../../../engines/shared/clone-space.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { currentHost } from "../../host.ts";
import type { LossReviewRecord } from "../../state-machine/workflows/history-records.ts";
import { isRemovalDue } from "../../state-machine/workflows/loss-review.ts";
import type { AgentContext } from "../loop/site-resources.ts";

export interface SavedDataOptions extends Pick<AgentContext, "site" | "clock" | "log" | "signal"> {
  readonly dataDirectory: string;
  readonly spec: Pick<AgentContext["spec"], "memberDirectory">;
  readonly engine: Pick<Engine, "externalLocations">;
  readonly metadataFile: Pick<AgentContext["metadataFile"], "current">;
  readonly problems: Pick<AgentContext["problems"], "all">;
  /** Returns null if the store does not respond. */
  readonly readReviews: () => Promise<readonly LossReviewRecord[] | null>;
}

export interface SavedData {
  /** What a review would cover, as of the last poll. The paths are relative to the agent's directory. */
  paths(): readonly string[];
  poll(): Promise<void>;
  run(): Promise<void>;
}

export const DIVERGENT_DIRECTORY = "divergent";

const PATHS_MAX = 64;
const POLL_MS = 5_000;
/** The first read waits as long, so that the site's checks have reported their problems. */
const REVIEWS_EVERY_MS = 600_000;

export function startSavedData(options: SavedDataOptions): SavedData {
  const { site, dataDirectory, spec, engine, metadataFile, problems, clock, log, signal } = options;
  let paths: readonly string[] = [];
  let selfContained: ReadonlyMap<string, boolean> = new Map();
  let reviewsReadAtMs = clock.nowMs();
  let lastFailure = "";

  /** A rewind may still be saving its files, and a notice asks for a step at this site. */
  function isHeldBack(): boolean {
    const { mayHaveDivergentData, mayHaveDiscardedWrites } = metadataFile.current();
    const hasNotice = problems.all().some(({ code }) => code === "DIVERGENT_WRITES_UNREVIEWED");
    return mayHaveDivergentData || mayHaveDiscardedWrites || hasNotice;
  }

  /** Data at other locations, such as a tablespace, is left to the operator, because the live database may use them again. */
  const isSelfContained = async (directory: string): Promise<boolean> =>
    !(await currentHost().hasSymbolicLinks(directory)) &&
    ((await engine.externalLocations?.(directory)) ?? []).length === 0;

  async function list(): Promise<string[]> {
    if (isHeldBack()) return [];
    const { listDirectory } = currentHost();
    const checked = new Map<string, boolean>();
    for (const directory of await listKeptDirectories(spec.memberDirectory, listDirectory))
      checked.set(directory, selfContained.get(directory) ?? (await isSelfContained(directory)));
    selfContained = checked;
    const reports = await listDirectory(join(dataDirectory, DIVERGENT_DIRECTORY));
    const found = [
      ...[...checked].flatMap(([directory, isRemovable]) => (isRemovable ? basename(directory) : [])),
      ...reports.toSorted().map((name) => join(DIVERGENT_DIRECTORY, name)),
    ];
    return isHeldBack() ? [] : found.slice(0, PATHS_MAX);
  }

  async function prune(): Promise<void> {
    reviewsReadAtMs = clock.nowMs();
    const reviews = (await options.readReviews()) ?? [];
    // The review only selects among this site's own paths.
    for (const path of paths) {
      const changedAtMs = await currentHost().changedAtMs(join(dataDirectory, path));
      if (isHeldBack() || signal.aborted) return;
      if (!isRemovalDue(reviews, { site, path, changedAtMs }, clock.wall())) continue;
      await currentHost().removeTree(join(dataDirectory, path));
      paths = paths.filter((each) => each !== path);
      log.info(`removed ${join(dataDirectory, path)}, which an operator has reviewed`);
    }
  }

  async function poll(): Promise<void> {
    try {
      paths = await list();
      if (paths.length > 0 && clock.nowMs() - reviewsReadAtMs >= REVIEWS_EVERY_MS) await prune();
    } catch (cause) {
      // A directory that cannot be read or removed must not stop the agent.
      const failure = `cannot prune the saved data in ${dataDirectory}: ${errorMessage(cause)}`;
      if (failure !== lastFailure) log.warning(failure);
      lastFailure = failure;
    }
  }

  async function pollUntilAborted(): Promise<void> {
    while (!signal.aborted) {
      await coalescedSleep(clock, POLL_MS, signal);
      if (!signal.aborted) await poll();
    }
  }

  return {
    paths: () => paths,
    poll,
    // A removal cannot be aborted, and the agent's successor must not wait for it.
    run: () => Promise.race([pollUntilAborted(), whenAborted(signal)]),
  };
}
