// Builds a data directory from a base backup and places the archived binlog files in it. A dump is loaded into new
// system tables.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { OutlastError, orThrow } from "../../../../core/outcome.ts";
import type { Problem } from "../../../../core/problem.ts";
import { provisionMariadb } from "../../provision.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { listDirectory, readText } from "../../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { type IsolatedMariadb, type IsolatedMariadbSpec, startIsolatedMariadb } from "../isolated-server.ts";
import {
  ARCHIVED_BINLOG_BASENAME,
  archivedBinlogName,
  BINLOG_BATCH_DIRECTORY,
  type BinlogCoordinates,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../binlog/position.ts";
import { withExactEvents } from "./event-time-zones.ts";
import { MARIADB_SYSTEM_DATABASES, skipLoadedTables, dumpTableKey } from "./resume-dump.ts";
import type { BinlogObservation } from "../binlog/stop-points.ts";
import { DUMP_FILE } from "../base/dump.ts";
import { changedChecksumProblems, checksumCommentsIn } from "../base/column-checksums.ts";
import { OBSERVATIONS_FILE, parseBinlogObservations } from "../binlog/observer.ts";
import { loadPhysicalBackup, isPhysicalBackup } from "../base/physical.ts";
import type { LoadedBinlog } from "../binlog/scan.ts";
import {
  settingsAsArguments,
  dataFormatSettings,
  STORED_SETTINGS_FILE,
  storedSettingsSchema,
} from "../server-settings.ts";
import { readStoredFile } from "../../../backup/stored-file.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { withFetchProgress } from "../../../backup/fetch-progress.ts";

export interface LoadedMariadbBackup extends IsolatedMariadbSpec {
  /** The range of the available binlog; null if there is only the base backup. */
  readonly log: LoadedBinlog | null;
  /** How the loaded data differs from the source's. */
  readonly problems: readonly Problem[];
}

interface LoadedBase extends Pick<LoadedMariadbBackup, "problems"> {
  /** The binlog position of the base backup, as text; null if the server had no binlog. */
  readonly position: string | null;
}

/** The binlog position is at the start of a dump. The GTID position is there too, or at the end in dumps of earlier releases. */
const EDGE_BYTES = 65_536;
const UNPACK = `umask 077 && exec tar --extract --no-same-owner --strip-components=1 --directory "$1"`;
const INDEX = `umask 077 && exec cat >"$1"`;

/** Parses the binlog position from the start of a dump. Returns null if the server had no binlog. Pure. */
export function parseDumpCoordinates(head: string): BinlogCoordinates | null {
  const [, name = "", offset] =
    /^-- CHANGE MASTER TO MASTER_LOG_FILE='([^']+)', MASTER_LOG_POS=(\d+);/m.exec(head) ?? [];
  const file = binlogFileNumber(name);
  return file === null ? null : { file, offset: Number(offset) };
}

/** Pure. The GTID position of a dump; null if the text has none. */
const parseDumpGtid = (head: string): string | null =>
  /^-- SET GLOBAL gtid_slave_pos='([\d,-]*)';/m.exec(head)?.[1] ?? null;

const TABLES = `SELECT TABLE_SCHEMA AS owner, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE ENGINE = 'InnoDB' AND TABLE_TYPE <> 'SEQUENCE' AND TABLE_SCHEMA NOT IN ('${MARIADB_SYSTEM_DATABASES.join("', '")}')`;

/** By default, root has no password, because the backup brings its own accounts. */
export async function makeSystemTables(
  { programs, directory, settings, signal }: IsolatedMariadbSpec,
  options: readonly string[] = [],
): Promise<void> {
  const argv = [
    programs["mariadb-install-db"] ?? "mariadb-install-db",
    "--no-defaults",
    `--datadir=${directory}`,
    "--auth-root-authentication-method=normal",
    "--skip-test-db",
    "--skip-name-resolve",
    "--tmpdir=.",
    ...settingsAsArguments(dataFormatSettings(settings)).filter((option) =>
      /^--(?:lower_case|innodb_(?:page|data|undo))/.test(option),
    ),
    ...options,
  ];
  await runCommandOk(asUnprivilegedUser(argv, directory), { signal });
}

/** Returns a filter that removes from the dump the tables that an interrupted load has already completed. */
async function withoutTablesOf(server: IsolatedMariadb, progress: (line: string) => void) {
  const tables = await server.query(TABLES);
  if (tables.length < 2) return (dump: AsyncIterable<Buffer>) => dump;
  progress(`${tables.length - 1} tables are already loaded`);
  const loadedTables = new Set(tables.map(({ owner, name }) => dumpTableKey(String(owner), String(name))));
  return (dump: AsyncIterable<Buffer>) => skipLoadedTables(dump, loadedTables);
}

/** Without the last two options the client changes routine bodies: it strips comments and carriage returns. */
export const dumpClientCommand = (client: string, server: IsolatedMariadb): string[] => [
  client,
  ...server.connectionArguments,
  "--max-allowed-packet=1G",
  "--comments",
  "--binary-mode",
];

async function loadDump(spec: IsolatedMariadbSpec, task: Omit<RestoreTask, "queries">): Promise<LoadedBase> {
  const { choice, directory, repository, signal, progress } = task;
  const { backup } = choice;
  await using server = await startIsolatedMariadb(spec);
  // Otherwise the dump's DROP PROCEDURE revokes the grants on each routine, and its CREATE adds others.
  await server.query("SET GLOBAL automatic_sp_privileges = OFF");
  const argv = asUnprivilegedUser(
    dumpClientCommand(spec.programs["mariadb"] ?? "mariadb", server),
    directory,
  );
  let [head, tail] = ["", ""];
  const checksums = new Set<string>();
  async function* recordMetadata(dump: AsyncIterable<Buffer>) {
    for await (const chunk of dump) {
      if (head.length < EDGE_BYTES) head += chunk.toString("latin1");
      const text = tail + chunk.toString("latin1");
      for (const comment of checksumCommentsIn(text)) checksums.add(comment);
      tail = text.slice(-EDGE_BYTES);
      yield chunk;
    }
  }
  const skipLoaded = await withoutTablesOf(server, progress);
  const transform = (dump: AsyncIterable<Buffer>) => withExactEvents(skipLoaded(recordMetadata(dump)));
  await repository
    .stream(backup.snapshot, `/${DUMP_FILE}`, { argv }, { signal, transform })
    .catch((cause: unknown) => {
      throw loadError(cause, backup.id);
    });
  // The dump contains the source's own replication position, which is not the position of the backup.
  const gtidPosition = parseDumpGtid(head) ?? parseDumpGtid(tail);
  if (gtidPosition !== null) await server.query(`SET GLOBAL gtid_slave_pos = '${gtidPosition}'`);
  const problems = await changedChecksumProblems(checksums, server.query);
  await server.stop();
  const startCoordinates = parseDumpCoordinates(head);
  return {
    position: startCoordinates === null ? null : String(encodeBinlogPosition(startCoordinates)),
    problems,
  };
}

async function loadBase(spec: IsolatedMariadbSpec, task: Omit<RestoreTask, "queries">): Promise<LoadedBase> {
  const { choice, resumableSteps = UNRECORDED_STEPS } = task;
  const isStarted = resumableSteps.inPlaceState() !== null;
  if (isPhysicalBackup(choice.backup)) {
    if (isStarted) await resumableSteps.startOver("a partly extracted physical backup cannot be continued");
    await resumableSteps.recordStage("arriving");
    await loadPhysicalBackup(spec, task);
    return { position: choice.backup.to === 0 ? null : String(choice.backup.to), problems: [] };
  }
  if (!isStarted) {
    await makeSystemTables(spec);
    await resumableSteps.recordStage("arriving");
  }
  return await loadDump(spec, task);
}

export async function loadMariadbBackup(request: Omit<RestoreTask, "queries">): Promise<LoadedMariadbBackup> {
  const task = withFetchProgress(request, [request.choice.backup, ...request.choice.logs]);
  const { choice, directory, repository, signal, resumableSteps = UNRECORDED_STEPS } = task;
  const { backup, logs } = choice;
  const series = backup.version.split(".").slice(0, 2).join(".");
  const { programs } = orThrow(await provisionMariadb(series, signal, task));
  const settings =
    backup.config == null
      ? {}
      : storedSettingsSchema.parse(
          JSON.parse(
            (await readStoredFile(repository, backup.config, `/${STORED_SETTINGS_FILE}`, signal)).toString(),
          ),
        );
  const spec = { directory, signal, programs, settings };
  const previousAttempt = resumableSteps.inPlaceState();
  if (previousAttempt?.stage === "whole") return { ...spec, log: null, problems: [] };
  const { position, problems } =
    previousAttempt?.stage === "arrived"
      ? { position: previousAttempt.found, problems: [] }
      : await loadBase(spec, task);
  // A restore that resumed from this stage would not know of the problems.
  if (problems.length === 0) await resumableSteps.recordStage("arrived", position);
  for (const name of await listDirectory(directory))
    if (name.startsWith(`${ARCHIVED_BINLOG_BASENAME}.`)) await rm(join(directory, name));
  const lastBatch = logs.at(-1);
  if (lastBatch === undefined || position === null) return { ...spec, log: null, problems };
  const from = Number(position);
  const startCoordinates = decodeBinlogPosition(from);
  let observations: readonly BinlogObservation[] = [];
  for (const { snapshot } of logs) {
    await repository.stream(
      snapshot,
      `/${BINLOG_BATCH_DIRECTORY}`,
      { argv: asUnprivilegedUser(["sh", "-c", UNPACK, "sh", directory], directory) },
      { signal },
    );
    const observationsFile = join(directory, OBSERVATIONS_FILE);
    observations = observations.concat(parseBinlogObservations((await readText(observationsFile)) ?? ""));
    await rm(observationsFile, { force: true });
  }
  const log = { from, to: lastBatch.to, observations };
  // The server finds its relay logs through an index file, and fails if a listed file is missing.
  const names: string[] = [];
  for (let { file } = startCoordinates; file <= decodeBinlogPosition(log.to).file; file += 1)
    names.push(`./${archivedBinlogName(file)}\n`);
  await runCommandOk(
    asUnprivilegedUser(
      ["sh", "-c", INDEX, "sh", join(directory, `${ARCHIVED_BINLOG_BASENAME}.index`)],
      directory,
    ),
    {
      input: names.join(""),
      signal,
    },
  );
  // The first batch may contain files from before the backup's position.
  for (let { file } = decodeBinlogPosition(backup.from); file < startCoordinates.file; file += 1)
    await rm(join(directory, archivedBinlogName(file)), { force: true });
  return { ...spec, log, problems };
}

function loadError(cause: unknown, id: string): unknown {
  if (!(cause instanceof OutlastError)) return cause;
  const serverError = /ERROR \d+.*|(?<=is incomplete: ).*/.exec(cause.failure.what)?.[0];
  if (serverError === undefined) return cause;
  return new OutlastError({
    ...cause.failure,
    code: "BACKUP_NOT_LOADED",
    what: `MariaDB failed to load the dump: ${serverError}`,
    where: `backup ${id}`,
    next: "restore another backup; 'outlast backup list' shows them",
  });
}
