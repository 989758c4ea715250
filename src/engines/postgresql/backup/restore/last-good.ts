// Finds the last point in time at which the user's query returned true. A restored server replays the WAL in steps of
// time, and the query runs after each step.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ValidationQuery } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { clearDirectory } from "../../../../platform/runtime/files/files.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import type { Problem } from "../../../../core/problem.ts";
import type { LastGoodResult, LastGoodSearchTask } from "../../../backup/contract.ts";
import { laterTimestamp } from "../../../backup/coverage.ts";
import { parseLsnText } from "../../../backup/timeline-branch.ts";
import { isTruthyAnswer } from "../../../backup/validation-query.ts";
import { microsToTimestamp, timestampToMicros } from "../../../backup/timestamp.ts";
import { startSteppedReplay, setApplyDelay } from "./stepped-replay.ts";
import {
  type IsolatedPostgresql,
  postgresqlStartError,
  type IsolatedPostgresqlSpec,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { prepareRecovery } from "./restore.ts";
import {
  completenessProblems,
  replaySettings,
  rollForward,
  tablespaceDoubt,
  unverifiedTablespaceFiles,
  type WalReplay,
} from "./roll-forward.ts";
import type { TablespaceFiles } from "./tablespace-files.ts";

/** Steps per replay. */
const STEPS = 200;
/** The precision at which the search stops. Each replay narrows the interval by a factor of `STEPS`. */
const NEAR_MS = 1_000;
const REPLAYS_MAX = 3;
/** A paused replay never releases the locks that it has taken. */
const LOCK_TIMEOUT = "100ms";

export async function findLastGoodInWal(task: LastGoodSearchTask): Promise<LastGoodResult> {
  const { backup, to } = task.choice;
  const first = await replayAndQuery(task, Date.parse(backup.since), Date.parse(to ?? backup.since), true);
  let outcome = first;
  for (let replay = 2; replay <= REPLAYS_MAX && outcome.outcome === "good-until"; replay += 1) {
    const [goodMs, badMs] = [Date.parse(outcome.at), Date.parse(outcome.badAt)];
    if (badMs - goodMs <= NEAR_MS) break;
    task.progress(`the query is true at ${outcome.at} and false at ${outcome.badAt}: narrowing the search`);
    const narrower = await replayAndQuery(task, goodMs, badMs, false);
    if (narrower.outcome !== "good-until") break; // Its steps missed the point at which the query is known to be true.
    outcome = narrower;
  }
  const { inconclusiveAt = null } = outcome;
  const exact = inconclusiveAt === null ? null : await queryAtCommit(task, inconclusiveAt);
  const isSettled = inconclusiveAt !== null && inconclusiveAt === first.inconclusiveAt;
  return { ...(exact ?? outcome), uncheckedPoints: Math.max(0, first.uncheckedPoints - (isSettled ? 1 : 0)) };
}

/**
 * A delayed replay waits at the next commit, after the records that precede it: a dropped database is gone by then, and a dropped table
 * is locked. `inconclusiveAt` is the last commit at which that prevented an answer.
 */
type SearchOutcome = { readonly inconclusiveAt?: string | null } & (
  | { readonly outcome: "good-until"; readonly at: string; readonly badAt: string }
  | { readonly outcome: "never-good" | "good-to-the-end" }
);

/** Recovers to exactly that commit. Returns null if the query is false there too. */
async function queryAtCommit(task: LastGoodSearchTask, at: string): Promise<SearchOutcome | null> {
  const { lsn: _end, ...choice } = task.choice;
  const exact = {
    ...task,
    choice: { ...choice, to: laterTimestamp(at, choice.backup.since), isTimelineNamed: true },
    queries: [task.query],
  };
  try {
    const { serverSpec: spec, replay } = await prepareRecovery(exact);
    const { answers } = await rollForward({ ...exact, ...spec }, replay);
    if (!isTruthyAnswer(answers[0] ?? null)) return null;
    const next = replay?.target.next ?? null;
    return next === null
      ? { outcome: "good-to-the-end" }
      : { outcome: "good-until", at: exact.choice.to, badAt: microsToTimestamp(next.atUs) };
  } catch (cause) {
    if (answerOfError(cause) === "bad") return null;
    throw cause;
  } finally {
    await clearDirectory(task.directory);
  }
}

/** `uncheckedPoints` is meaningful only for the first replay, which covers the whole period. */
async function replayAndQuery(
  task: LastGoodSearchTask,
  fromMs: number,
  untilMs: number,
  isFirst: boolean,
): Promise<SearchOutcome & { readonly uncheckedPoints: number }> {
  try {
    const { serverSpec: spec, replay } = await prepareRecovery(
      task,
      false,
      task.isExhaustive === true ? Number.POSITIVE_INFINITY : undefined,
    );
    const settings = replay === null ? {} : replaySettings(replay);
    const { sampledCommitsUs = [], laterCommits = 0, next = null } = replay?.target ?? {};
    // A step runs a few milliseconds too far. The one to time 0 does not, and shows the backup itself.
    const stopsMs = [...(isFirst ? [0] : []), ...stopTimes(fromMs, untilMs, sampledCommitsUs)];
    const backedUp = isFirst ? await unverifiedTablespaceFiles(task) : null;
    const afterReplay = async (server: IsolatedPostgresql) => {
      if (backedUp !== null) task.onProblems(await tablespaceProblems(server, task, replay, backedUp));
    };
    const { answeredAt, ...outcome } = await withServerDirectory(spec.directory, (serverDirectory) =>
      queryEachStep(task, spec, serverDirectory, settings, stopsMs, afterReplay),
    );
    const checked = answeredAt.filter((at) => next === null || timestampToMicros(at) < next.atUs).length;
    return { ...outcome, uncheckedPoints: Math.max(0, laterCommits + 1 - checked) };
  } finally {
    await clearDirectory(task.directory);
  }
}

/** An incomplete backup does not stop the search, because the last good point may lie in another one. */
async function tablespaceProblems(
  server: IsolatedPostgresql,
  task: LastGoodSearchTask,
  replay: WalReplay | null,
  backedUp: TablespaceFiles,
): Promise<Problem[]> {
  // A stepped replay continues after the last commit, and may create files there.
  const { rows } = await server.client.query<{ lsn: string }>("select pg_last_wal_replay_lsn()::text as lsn");
  try {
    const replayedLsn = parseLsnText(rows[0]?.lsn ?? "") ?? undefined;
    const doubt = await tablespaceDoubt(server, task, replay, backedUp, replayedLsn);
    return completenessProblems(task.choice.backup.id, doubt);
  } catch (cause) {
    if (!(cause instanceof OutlastError) || cause.failure.code !== "BACKUP_DATA_MISSING") throw cause;
    return [cause.failure];
  }
}

/** Even steps of time would pass over a short burst of work on a server that is otherwise idle, so replay stops at commits too. */
function stopTimes(fromMs: number, untilMs: number, commitsUs: readonly number[]): number[] {
  // PostgreSQL's timestamps have microseconds, so one millisecond is added to include the last commit.
  const steps = Array.from(
    { length: STEPS + 1 },
    (_, step) => fromMs + ((untilMs + 1 - fromMs) * step) / STEPS,
  );
  const commits = commitsUs.map((us) => Math.ceil(us / 1_000)).filter((ms) => ms > fromMs && ms < untilMs);
  return [...steps, ...commits].sort((a, b) => a - b);
}

async function queryEachStep(
  task: LastGoodSearchTask,
  spec: IsolatedPostgresqlSpec,
  serverDirectory: string,
  settings: Readonly<Record<string, string>>,
  stopsMs: readonly number[],
  afterReplay: (server: IsolatedPostgresql) => Promise<void>,
): Promise<SearchOutcome & { readonly answeredAt: readonly string[] }> {
  await writeFile(join(spec.directory, "standby.signal"), ""); // wait at the end of the WAL instead of promoting
  await setApplyDelay(serverDirectory);
  const server = await startIsolatedPostgresql(spec, serverDirectory, {
    hot_standby: "on",
    fsync: "off",
    lock_timeout: LOCK_TIMEOUT,
    ...settings,
  });
  if ("serverLog" in server) throw postgresqlStartError(server.serverLog, spec.directory);
  await using running = server;
  const replayTo = await startSteppedReplay({ ...spec, client: running.client, serverDirectory, clock });
  /** The last time at which the query was true, and the first later time at which it was not. */
  let lastGoodAt: string | null = null;
  let firstBadAt: string | null = null;
  let inconclusiveAt: string | null = null;
  let lastCommitAt: string | null = null;
  const answeredAt: string[] = [];
  for (const stopMs of stopsMs) {
    if (lastCommitAt !== null && stopMs < Date.parse(lastCommitAt)) continue; // an earlier step has passed it
    const at = (await replayTo(stopMs)) ?? task.choice.backup.at;
    if (at === lastCommitAt) continue; // no commit since the last step
    lastCommitAt = at;
    const answer = await answerOf(running, task.query);
    if (answer === "good") [lastGoodAt, firstBadAt, inconclusiveAt] = [at, null, null];
    else firstBadAt ??= at;
    if (answer === "in-flight") inconclusiveAt = at;
    else answeredAt.push(at);
  }
  await afterReplay(running);
  if (lastGoodAt === null) return { outcome: "never-good", inconclusiveAt, answeredAt };
  return firstBadAt === null
    ? { outcome: "good-to-the-end", answeredAt }
    : { outcome: "good-until", at: lastGoodAt, badAt: firstBadAt, inconclusiveAt, answeredAt };
}

type Answer = "good" | "bad" | "in-flight";

async function answerOf(server: IsolatedPostgresql, query: ValidationQuery): Promise<Answer> {
  try {
    return isTruthyAnswer(await server.query(query)) ? "good" : "bad";
  } catch (cause) {
    return answerOfError(cause);
  }
}

/**
 * A missing table or database (42, 3D) counts as false. One that is half dropped (55000) or locked (55P03) is
 * inconclusive. Throws other errors.
 */
function answerOfError(cause: unknown): Answer {
  const error = cause instanceof OutlastError ? cause.cause : cause;
  const { code = "", detail = "" } = (error ?? {}) as { readonly code?: string; readonly detail?: string };
  if (code === "55000" || code === "55P03" || /subdirectory .* is missing/.test(detail)) return "in-flight";
  if (/^(?:42|3D)/.test(code)) return "bad";
  throw cause;
}
