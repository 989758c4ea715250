// Restores a MariaDB database: loads the base backup, replays the binlog to the recovery target on an isolated server,
// checks the contents and shuts down cleanly.
import { join } from "node:path";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { listDirectory, fileSize } from "../../../../platform/runtime/files/files.ts";
import type { RestoreResult, RestoreTask } from "../../../backup/contract.ts";
import { countRows } from "../../../backup/count-rows.ts";
import { withSeverityForUse } from "../../../backup/host-problems.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { type BinlogStopPoint, stopPointAt, ambiguousIntervalAt } from "../binlog/stop-points.ts";
import { checkedReplay } from "./checked-replay.ts";
import { deliverMariadbRestore, refuseUnsupportedDelivery, requireOwnDirectory } from "./deliver.ts";
import { readEventStatuses, restoreEventStatuses } from "./event-status.ts";
import { type IsolatedMariadb, startIsolatedMariadb } from "../isolated-server.ts";
import { type LoadedMariadbBackup, loadMariadbBackup } from "./load.ts";
import { isBacklogPart, readStopPoints } from "../binlog/scan.ts";
import { setReplayStart, endBinlogReplay, requireBinlogUpTo } from "./replay.ts";
import { displayTableName, quoteTableName } from "../rows/statements.ts";

export async function restoreMariadb(task: RestoreTask): Promise<RestoreResult> {
  const { choice, directory, progress, resumableSteps = UNRECORDED_STEPS } = task;
  refuseUnsupportedDelivery(task.delivery, directory);
  await requireOwnDirectory(directory);
  const startedMs = clock.nowMs();
  // After a crash, a replica cannot determine whether it applied the last DDL statement.
  if (resumableSteps.inPlaceState()?.stage === "replaying")
    await resumableSteps.startOver("MariaDB cannot resume an interrupted binlog replay");
  const previousAttempt = resumableSteps.inPlaceState();
  const loaded = await loadMariadbBackup(task);
  const copiedMs = clock.nowMs() - startedMs;
  progress(
    choice.to === null || loaded.log === null
      ? "starting the restored server"
      : `replaying the binlog to ${choice.to}`,
  );
  const stopPoint = await targetStopPoint(loaded, task);
  const endsAt = stopPoint === null ? null : new Date(stopPoint.ms).toISOString();
  const lastWriteAt = previousAttempt?.stage === "whole" ? previousAttempt.found : endsAt;
  const dataProblems = [...loaded.problems];
  if (loaded.log !== null) await resumableSteps.recordStage("replaying");
  const range =
    loaded.log === null || stopPoint === null ? null : { from: loaded.log.from, to: stopPoint.position };
  await using server = await startIsolatedMariadb(loaded);
  if (loaded.log !== null) {
    await setReplayStart(server, loaded.log.from);
    if (range !== null) {
      const eventStatuses = await readEventStatuses(server);
      const replay = checkedReplay(server, loaded, range.from, task);
      await replay.replayUntil(range.to);
      dataProblems.push(...(await replay.problems()));
      await restoreEventStatuses(server, eventStatuses, directory, range);
    }
    await endBinlogReplay(server);
  }
  await server.query("FLUSH LOCAL ENGINE LOGS");
  // A restore that resumed from this stage would not know of the problems.
  if (dataProblems.length === 0) await resumableSteps.recordStage("whole", lastWriteAt);
  const contents = await inspectContents(server, task);
  const delivered = await deliverMariadbRestore(server, loaded, task.delivery?.role ?? "copy");
  await server.stop();
  return {
    ...contents,
    ...delivered,
    problems: [...withSeverityForUse(delivered.problems ?? [], task), ...dataProblems],
    lastWriteAt,
    copiedMs,
    replayedMs: clock.nowMs() - startedMs - copiedMs,
  };
}

async function targetStopPoint(
  { log, directory }: LoadedMariadbBackup,
  { choice }: RestoreTask,
): Promise<BinlogStopPoint | null> {
  if (log === null || choice.to === null) return null;
  const { stopPoints, ambiguousIntervals } = await readStopPoints(directory, log, choice);
  // The end of the archive is an exact position that does not depend on timestamps.
  const lastBatch = choice.logs.at(-1);
  const isAtEnd =
    lastBatch !== undefined &&
    Date.parse(choice.to) >= Date.parse(lastBatch.at) &&
    !isBacklogPart(lastBatch, log);
  const isToEnd = choice.lsn === log.to || isAtEnd;
  // The last stop point is at `log.to`, so a replay notices a short file. Without a stop point, nothing is replayed.
  if (isToEnd || stopPoints.length === 0) await requireBinlogUpTo(log.to, directory);
  if (isToEnd) return stopPoints.at(-1) ?? null;
  const ambiguous = ambiguousIntervalAt(ambiguousIntervals, Date.parse(choice.to));
  if (ambiguous === null) return stopPointAt(stopPoints, Date.parse(choice.to));
  const [before, after] = [ambiguous.fromMs, ambiguous.toMs].map((ms) => new Date(ms).toISOString());
  throw new OutlastError({
    code: "BINLOG_TIME_AMBIGUOUS",
    definite: true,
    what: `it is unknown which transactions had been committed at ${choice.to}: no archiver was running, and their timestamps are out of order (SET timestamp, or a long statement)`,
    where: `backup ${choice.backup.id}`,
    next: `restore to ${before} or to ${after}`,
  });
}

/**
 * Lists each database with its directory name. Sizes are read from disk, because the server's are estimates and stale
 * after a restore.
 */
const DATABASES = `SELECT SCHEMA_NAME AS name, CAST(CONVERT(SCHEMA_NAME USING filename) AS BINARY) AS folder
  FROM information_schema.SCHEMATA
  WHERE SCHEMA_NAME NOT IN ('information_schema', 'performance_schema', 'sys') ORDER BY 1`;
const TABLES = `SELECT TABLE_SCHEMA AS owner, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE ENGINE = 'InnoDB' AND TABLE_TYPE <> 'SEQUENCE' AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'outlast')`;

async function bytesIn(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await listDirectory(directory)) bytes += (await fileSize(join(directory, name))) ?? 0;
  return bytes;
}

async function inspectContents(
  server: IsolatedMariadb,
  { queries, directory, isRestoreTest, signal }: RestoreTask,
) {
  const databases: { readonly name: string; readonly bytes: number }[] = [];
  for (const row of await server.query(DATABASES))
    databases.push({
      name: String(row["name"]),
      bytes: await bytesIn(join(directory, String(row["folder"]))),
    });
  const answers: (string | null)[] = [];
  for (const query of queries) answers.push(await server.queryScalar(query));
  if (isRestoreTest !== true) return { databases, answers };
  const tables = Map.groupBy(await server.query(TABLES), ({ owner }) => String(owner));
  const tablesOf = async (database: string) =>
    (tables.get(database) ?? []).map(({ name }) => quoteTableName(displayTableName(database, String(name))));
  return {
    databases,
    answers,
    counted: await countRows([...tables.keys()], tablesOf, server.queryScalar, signal),
  };
}
