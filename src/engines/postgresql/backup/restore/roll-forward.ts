// Replays the WAL to a resolved target, verifies that replay ended exactly there, runs the validation queries and stops the server.
import { lstat, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { TimelineHistory } from "../../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../../core/outcome.ts";
import { type Problem, unverified } from "../../../../core/problem.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import {
  listDirectory,
  makeOwnedDirectory,
  readText,
  fileSize,
} from "../../../../platform/runtime/files/files.ts";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { canUseSyncfs, syncFileSystem } from "../../../../platform/runtime/files/syncfs.ts";
import {
  branchAt,
  branchFromHistoryFile,
  lastTimeline,
  parseLsnText,
  formatLsn,
} from "../../../backup/timeline-branch.ts";
import type { RestoreResult, RestoreTask } from "../../../backup/contract.ts";
import { countRows } from "../../../backup/count-rows.ts";
import { microsToTimestamp, timestampToMicros } from "../../../backup/timestamp.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import {
  type IsolatedPostgresql,
  postgresqlStartError,
  type IsolatedPostgresqlSpec,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { restoredDatabaseProblems } from "./host-problems.ts";
import { checkRelationFiles } from "./missing-relations.ts";
import type { ResolvedWalTarget } from "./recovery-target.ts";
import { repairSequences } from "./unlogged-sequences.ts";
import { checkTablespaceFiles, listTablespaceFiles, type TablespaceFiles } from "./tablespace-files.ts";
import type { WalDirectory } from "../wal/records.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";

type RollTask = RestoreTask & IsolatedPostgresqlSpec;
type Recovered = Pick<RestoreResult, "lastWriteAt" | "recoveredTo">;

export interface WalReplay {
  readonly branch: TimelineHistory;
  readonly target: ResolvedWalTarget;
  readonly wal: WalDirectory;
}

const SIGNAL = "recovery.signal";
const TABLESPACES = "tablespaces";
const POLL_MS = 20;
/** One record, such as the copy of a template database, can take long to replay. */
const STALLED_MS = 1_800_000;

/**
 * Whether an interrupted replay to `previousTarget` can continue to `to`. PostgreSQL removes the signal file before its new timeline is on disk:
 * started in between, it would replay past the target.
 */
export async function canResumeReplay(
  dataDirectory: string,
  previousTarget: string | null,
  to: string | null,
): Promise<boolean> {
  const isAhead =
    previousTarget === null || to === null
      ? previousTarget === to
      : timestampToMicros(to) >= timestampToMicros(previousTarget);
  return isAhead && (await fileSize(join(dataDirectory, SIGNAL))) !== null;
}

/** The settings with which a server follows the branch. */
export const replaySettings = ({ branch, target }: WalReplay): Record<string, string> => ({
  ...Object.fromEntries(Object.entries(target.limits).map(([setting, value]) => [setting, String(value)])),
  allow_in_place_tablespaces: "on",
  // Replay is one process. With these, another one computes the checksums of its pages and writes them.
  bgwriter_delay: "10ms",
  bgwriter_lru_maxpages: "100000",
  bgwriter_lru_multiplier: "10",
  bgwriter_flush_after: "0",
  recovery_target_timeline: branch.length === 1 ? "current" : String(lastTimeline(branch).timeline),
});

/** `replay` is null if an interrupted attempt had finished recovery. */
export async function rollForward(
  task: RollTask,
  replay: WalReplay | null,
): Promise<Omit<RestoreResult, "copiedMs" | "replayedMs" | "start">> {
  const { directory: dataDirectory, delivery, resumableSteps = UNRECORDED_STEPS } = task;
  const isStandby = delivery?.role === "standby";
  const backedUp = await unverifiedTablespaceFiles(task);
  const wasReplayed = ["replaying", "whole"].includes(resumableSteps.inPlaceState()?.stage ?? "");
  if (replay !== null) {
    await writeFile(join(dataDirectory, SIGNAL), "");
    await resumableSteps.recordStage("replaying");
  }
  const settings =
    replay === null
      ? { allow_in_place_tablespaces: "on" }
      : {
          ...replaySettings(replay),
          // Without hot standby, the first connection that succeeds finds the target and nothing before it.
          hot_standby: isStandby ? "on" : "off",
          recovery_target_action: isStandby ? "pause" : "promote",
          ...(replay.target.last === null
            ? { recovery_target: "immediate" }
            : { recovery_target_lsn: formatLsn(replay.target.last.lsn), recovery_target_inclusive: "on" }),
          ...(canUseSyncfs() ? { recovery_init_sync_method: "syncfs" } : {}),
        };
  return await withServerDirectory(dataDirectory, async (serverDirectory) => {
    // With archive_mode on and no archive_command, nothing is archived, but the new timeline's segments are kept and marked for later.
    const keepsWal = delivery?.role === "replacement" ? { archive_mode: "on" } : {};
    const server = await startIsolatedPostgresql(task, serverDirectory, { ...settings, ...keepsWal });
    if ("serverLog" in server) throw postgresqlStartError(server.serverLog, dataDirectory);
    await using running = server;
    const recovered =
      replay === null
        ? (JSON.parse(resumableSteps.inPlaceState()?.found ?? "{}") as Recovered)
        : verifyReplayEnd(
            replay,
            isStandby ? await pausedAt(running, replay, task) : await promotedAt(running, dataDirectory),
            dataDirectory,
          );
    if (replay !== null && !isStandby)
      await repairSequences(dataDirectory, () => running.client.query("checkpoint"));
    const doubt =
      backedUp === null ? null : await tablespaceDoubt(running, task, wasReplayed ? null : replay, backedUp);
    // A standby stays in recovery, so there is no finished state to resume from.
    if (!isStandby) await resumableSteps.recordStage("whole", JSON.stringify(recovered));
    const contents = await inspectContents(running, task, doubt);
    await running.stop();
    await rm(join(dataDirectory, SIGNAL), { force: true });
    await linkTablespaces(dataDirectory);
    if (canUseSyncfs()) await syncFileSystem(dataDirectory, task.signal);
    return { ...contents, ...recovered };
  });
}

/** Lists the files of the tablespaces before replay. Null if the backup has a list of its files, and so needs no such check. */
export const unverifiedTablespaceFiles = async ({
  repository,
  directory,
}: Pick<RestoreTask, "repository" | "directory">): Promise<TablespaceFiles | null> =>
  repository.postgresql?.confirmComplete === undefined ? null : await listTablespaceFiles(directory);

/** Why the backup's tablespaces may be incomplete, or null. `replay` is null if `backedUp` was listed after an earlier attempt's replay. */
export async function tablespaceDoubt(
  { client }: IsolatedPostgresql,
  { choice: { backup }, directory, signal }: Pick<RestoreTask, "choice" | "directory" | "signal">,
  replay: WalReplay | null,
  backedUp: TablespaceFiles,
  untilLsn = replay?.target.last?.end ?? backup.to,
): Promise<string | null> {
  if (replay === null)
    return backedUp.size === 0 ? null : "an interrupted attempt had changed the files of its tablespaces";
  const { rows } = await client.query<{ block: string; file: string }>(
    "select current_setting('block_size') as block, pg_size_bytes(current_setting('segment_size')) as file",
  );
  return await checkTablespaceFiles({
    backupId: backup.id,
    directory,
    backedUp,
    wal: replay.wal,
    scan: { from: backup.from, untilLsn, signal },
    server: {
      majorVersion: Number.parseInt(backup.version, 10),
      blockBytes: Number(rows[0]?.block),
      fileBytesMax: Number(rows[0]?.file),
    },
  });
}

export const completenessProblems = (backupId: string, doubt: string | null): Problem[] =>
  (doubt === null ? [] : [doubt]).map((reason) =>
    unverified(
      "BACKUP_COMPLETENESS_UNKNOWN",
      `backup ${backupId} may lack the last part of a tablespace: ${reason}`,
      "run pg_amcheck on a restored copy, or take a new backup and restore that",
    ),
  );

interface ReplayEnd {
  readonly timeline: number;
  readonly lsn: number;
}

/** The history file of the new timeline records where replay ended. */
async function promotedAt({ client }: IsolatedPostgresql, dataDirectory: string): Promise<ReplayEnd> {
  const { rows } = await client.query<{ file: string }>(
    "select pg_walfile_name(pg_current_wal_insert_lsn()) as file",
  );
  const timeline = Number.parseInt(rows[0]?.file.slice(0, 8) ?? "", 16);
  const branch = branchFromHistoryFile(
    timeline,
    (await readText(join(dataDirectory, "pg_wal", timelineHistoryFile(timeline)))) ?? "",
  );
  return { timeline: branch?.at(-2)?.timeline ?? 0, lsn: branch?.at(-1)?.from ?? 0 };
}

async function pausedAt(
  { client, readLog }: IsolatedPostgresql,
  { branch }: WalReplay,
  { directory: dataDirectory, signal }: RollTask,
): Promise<ReplayEnd> {
  let [lsn, lastProgressMs] = [0, clock.nowMs()];
  while (clock.nowMs() - lastProgressMs < STALLED_MS) {
    signal.throwIfAborted();
    const { rows } = await client
      .query<{ lsn: string; paused: boolean }>(
        "select pg_is_wal_replay_paused() as paused, pg_last_wal_replay_lsn()::text as lsn",
      )
      // oxlint-disable-next-line outlast/no-discarded-error -- The server's log says more than the lost connection.
      .catch(async () => {
        throw postgresqlStartError(await readLog(), dataDirectory); // Recovery has failed, and the server's log has the reason.
      });
    const replayLsn = parseLsnText(rows[0]?.lsn ?? "") ?? 0;
    if (replayLsn > lsn) [lsn, lastProgressMs] = [replayLsn, clock.nowMs()];
    if (rows[0]?.paused === true) break;
    await clock.sleep(POLL_MS, signal);
  }
  return { timeline: lastTimeline(branchAt(branch, Math.max(0, lsn - 1))).timeline, lsn };
}

function verifyReplayEnd({ branch, target }: WalReplay, end: ReplayEnd, dataDirectory: string): Recovered {
  const { last, next, lastWriteUs } = target;
  const isExact = last === null ? end.lsn > 0 && end.lsn <= (next?.lsn ?? end.lsn) : end.lsn === last.end;
  if (!isExact || !branch.some(({ timeline }) => timeline === end.timeline))
    throw new OutlastError({
      code: "RESTORED_WRONG_POINT",
      definite: true,
      what: `replay ended at ${formatLsn(end.lsn)} on timeline ${end.timeline}, but the target is ${last === null ? "the end of the backup" : formatLsn(last.end)} on the way to timeline ${lastTimeline(branch).timeline}`,
      where: dataDirectory,
      next: "do not use this directory; run 'outlast backup verify', and restore from another base backup with --backup",
    });
  const timeline = lastTimeline(branchAt(branch, last?.lsn ?? end.lsn)).timeline;
  return {
    lastWriteAt:
      lastWriteUs === null ? null : microsToTimestamp(lastWriteUs).replace("T", " ").replace("Z", "+00"),
    recoveredTo: { timeline: String(timeline), lsn: formatLsn(last?.lsn ?? end.lsn) },
  };
}

/** Tablespaces are recovered in place, as directories in pg_tblspc. An ordinary server expects links there. */
export async function linkTablespaces(dataDirectory: string): Promise<void> {
  const links = join(dataDirectory, "pg_tblspc");
  const tablespaceDirectory = join(dataDirectory, TABLESPACES);
  for (const oid of await listDirectory(links)) {
    if (!(await lstat(join(links, oid))).isDirectory()) continue;
    await makeOwnedDirectory(await foreignOwner(dataDirectory), tablespaceDirectory);
    await rename(join(links, oid), join(tablespaceDirectory, oid));
    await symlink(join(tablespaceDirectory, oid), join(links, oid));
  }
}

/** Lists the tables that PostgreSQL can read without extensions, because no extension library is loaded here. */
const READABLE_TABLES = `select json_agg(format('only %I.%I', nspname, relname))
  from pg_class join pg_namespace space on space.oid = relnamespace join pg_am am on am.oid = relam
  where relkind = 'r' and relpersistence = 'p' and amname = 'heap' and nspname not in ('pg_catalog', 'information_schema')
  and not exists (select from pg_index join pg_class i on i.oid = indexrelid where indrelid = pg_class.oid and i.relam >= 16384)`;

/** A connection limit of -2 marks a database whose DROP was interrupted. */
export const USABLE_DATABASES =
  "select datname as name, pg_database_size(oid)::text as bytes from pg_database where datallowconn and datconnlimit <> -2 order by 1";

async function inspectContents(
  server: IsolatedPostgresql,
  { queries, isRestoreTest, choice, repository, signal }: RollTask,
  doubt: string | null,
) {
  const doubts = completenessProblems(choice.backup.id, doubt);
  const { rows } = await server.client.query<{ name: string; bytes: string }>(USABLE_DATABASES);
  const confirmComplete = repository.postgresql?.confirmComplete;
  if (confirmComplete !== undefined) {
    const files = await checkRelationFiles(
      server,
      rows.map(({ name }) => name),
      choice.backup.id,
    );
    if (files === "complete" && doubt === null) await confirmComplete(choice.backup, signal);
  }
  // A restore test reports no problems, and must not pass with this one.
  for (const { code, what, next } of isRestoreTest === true ? doubts : [])
    throw definiteError(code, 5, what, `backup ${choice.backup.id}`, next);
  const answers: (string | null)[] = [];
  for (const query of queries) answers.push(await server.query(query));
  const contents = { databases: rows.map(({ name, bytes }) => ({ name, bytes: Number(bytes) })), answers };
  const names = rows.map(({ name }) => name).filter((name) => name !== "outlast");
  // A restore test shows that the backup is intact, on a host that need not be able to serve it.
  if (isRestoreTest !== true)
    return {
      ...contents,
      problems: [
        ...doubts,
        ...(await restoredDatabaseProblems(server, names, Number.parseInt(choice.backup.version, 10))),
      ],
    };
  const tablesOf = async (database: string) =>
    JSON.parse((await server.query({ database, text: READABLE_TABLES })) ?? "[]") as string[];
  return { ...contents, counted: await countRows(names, tablesOf, server.query, signal) };
}
