// Finds the last point in time at which the user's query returned true, by rolling a backup forward in steps and
// running the query at each stop.
import { clearDirectory } from "../../../../platform/runtime/files/files.ts";
import type { LastGoodResult, LastGoodSearchTask } from "../../../backup/contract.ts";
import { isTruthyAnswer } from "../../../backup/validation-query.ts";
import { type IsolatedMariadb, refusalNumberOf, startIsolatedMariadb } from "../isolated-server.ts";
import { checkedReplay } from "./checked-replay.ts";
import { loadMariadbBackup } from "./load.ts";
import { readStopPoints } from "../binlog/scan.ts";
import { setReplayStart } from "./replay.ts";
import { sampleEvenly, type SearchStop, searchStops } from "./search-stops.ts";

/** Stops per replay. Each replay narrows the interval by this factor. */
const STOPS = 200;
const REPLAYS_MAX = 3;

export async function findLastGoodInBinlog(task: LastGoodSearchTask): Promise<LastGoodResult> {
  let interval: readonly [SearchStop, SearchStop] | null = null;
  let uncheckedPoints = 0;
  for (let replay = 1; ; replay += 1) {
    const outcome: SearchOutcome = await replayAndQuery(task, interval);
    if ("outcome" in outcome && outcome.outcome === "good-to-the-end") return outcome;
    uncheckedPoints += outcome.uncheckedPoints;
    if ("outcome" in outcome) return { ...outcome, uncheckedPoints };
    const { good, bad, areAdjacent }: Narrowed = outcome;
    if (areAdjacent || replay === REPLAYS_MAX)
      return { outcome: "good-until", at: good.until, badAt: bad.from, uncheckedPoints };
    task.progress(`the query is true at ${good.until} and false at ${bad.from}: narrowing the search`);
    interval = [good, bad];
  }
}

interface Narrowed {
  readonly good: SearchStop;
  readonly bad: SearchStop;
  /** There is no other stop between `good` and `bad`. */
  readonly areAdjacent: boolean;
  /** The stops after `bad` at which the query did not run. */
  readonly uncheckedPoints: number;
}

type SearchOutcome = Exclude<LastGoodResult, { readonly outcome: "good-until" }> | Narrowed;

async function replayAndQuery(
  task: LastGoodSearchTask,
  interval: readonly [SearchStop, SearchStop] | null,
): Promise<SearchOutcome> {
  try {
    return await queryEachStop(task, interval);
  } finally {
    await clearDirectory(task.directory);
  }
}

async function queryEachStop(
  task: LastGoodSearchTask,
  interval: readonly [SearchStop, SearchStop] | null,
): Promise<SearchOutcome> {
  const { choice, directory, query } = task;
  const loaded = await loadMariadbBackup(task);
  const { log } = loaded;
  const stopPoints = log === null ? [] : (await readStopPoints(directory, log, choice)).stopPoints;
  const allStops = searchStops(choice.backup, stopPoints);
  const [first, last] = interval ?? [allStops[0], allStops.at(-1)];
  const candidates = allStops.filter(
    ({ position }) => position >= (first?.position ?? 0) && position <= (last?.position ?? 0),
  );
  await using server = await startIsolatedMariadb(loaded);
  if (log !== null) await setReplayStart(server, log.from);
  const replay = log === null ? null : checkedReplay(server, loaded, log.from, task);
  let good: SearchStop | null = null;
  let bad: SearchStop | null = null;
  const sample = task.isExhaustive === true ? candidates : sampleEvenly(candidates, STOPS);
  for (const stop of sample) {
    if (stop.position > 0) await replay?.replayUntil(stop.position);
    if (await isQueryTrue(server, query)) [good, bad] = [stop, null];
    else bad ??= stop;
  }
  // Later replays repeat a part of the first one.
  if (interval === null) task.onProblems([...loaded.problems, ...((await replay?.problems()) ?? [])]);
  if (good === null) return { outcome: "never-good", uncheckedPoints: candidates.length - sample.length };
  if (bad === null) return { outcome: "good-to-the-end" };
  const uncheckedPoints = candidates.length - candidates.indexOf(bad) - (sample.length - sample.indexOf(bad));
  return { good, bad, areAdjacent: candidates.indexOf(bad) - candidates.indexOf(good) <= 1, uncheckedPoints };
}

/** A query that refers to a missing table or column counts as false. */
async function isQueryTrue(server: IsolatedMariadb, query: LastGoodSearchTask["query"]): Promise<boolean> {
  try {
    return isTruthyAnswer(await server.queryScalar(query));
  } catch (cause) {
    if (MISSING_OBJECT_ERRORS.has(refusalNumberOf(cause))) return false;
    throw cause;
  }
}

/** The error numbers for an unknown database, column, table and routine. */
const MISSING_OBJECT_ERRORS = new Set([1049, 1054, 1146, 1305]);
