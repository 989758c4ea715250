// Bootstraps or reseeds a stopped member's data. New data is built in a staging directory, and the old data is removed
// only when the new is complete. A reseed uses a logical dump, because MariaDB's protocol has no physical backup.
import { mkdir, readlink, realpath, rename } from "node:fs/promises";
import { join } from "node:path";
import { serverIdOf } from "../config/server-id.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  makeDirectory,
  readText,
  removeTree,
  fileSize,
  syncDirectory,
} from "../../../platform/runtime/files/files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import { newId } from "../../../platform/runtime/random.ts";
import type { TransferProgress, MemberSpec, ActionProof, MemberAddress } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { listKeptDirectories } from "../../shared/clone-space.ts";
import { pollUntilObserved } from "../../shared/running-member.ts";
import { refuseIfRunning, runEngineTool, describeMemberData } from "../../shared/stopped-member.ts";
import { withMaintenanceServer } from "./maintenance-server.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { findChangedColumns, recordChangedColumns } from "./changed-columns.ts";
import { cloneDumpFile, dumpForClone } from "./clone-dump.ts";
import {
  installSettings,
  loadSettings,
  refuseSharedInnodbFiles,
  requireSameEngines,
} from "./clone-server.ts";
import { settingsAsArguments } from "../backup/server-settings.ts";
import { writeViewFiles } from "./invalid-views.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { gtidSequenceOf } from "../replication/gtid.ts";
import { type ClusterIdentity, writeClusterIdentity } from "./identity.ts";
import { mariadbBinary } from "../launch.ts";
import { mariadbLayout } from "../layout.ts";
import { requireCredentials, writeReplicationSource, writeUserConfig } from "../config/managed-files.ts";
import { clusterStatements } from "../schema.ts";
import { mariadbLiteral } from "../config/settings.ts";
import { userOptionFile } from "../config/user-config.ts";
import { checkLoadedClone, keepUniqueValues } from "./unique-values.ts";
import { inheritedColumnsOf, recordSeenColumns } from "../generated-columns/seen-columns.ts";
import { readPeerTexts, readStoredTexts } from "../replication/stored-texts.ts";
import { storedUserSettings, storeSettingsStatements } from "../replication/user-database-maintenance.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";
import { treeBytes } from "../../../platform/runtime/files/tree-bytes.ts";

export const MARIADB_TOOL_ENV = { LC_ALL: "C", MARIADB_HOME: "/nonexistent" };

/**
 * Returns the PID of the server running on this data, or null. The server's working directory is its data directory.
 */
export async function mariadbPid(member: Pick<MemberSpec, "memberDirectory">): Promise<number | null> {
  const { datadir } = mariadbLayout(member.memberDirectory);
  const pid = Number.parseInt((await readText(join(datadir, "mariadbd.pid"))) ?? "", 10);
  if (!(pid > 0)) return null;
  try {
    return (await readlink(`/proc/${pid}/cwd`)) === (await realpath(datadir)) ? pid : null;
  } catch (cause) {
    if (["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** Data left by an interrupted rewind does not count, because it can only be reseeded. */
export async function hasMariadbData(memberDirectory: string): Promise<boolean> {
  const { identityFile, rewindMarker } = mariadbLayout(memberDirectory);
  return (await readText(rewindMarker)) === null && (await readText(identityFile)) !== null;
}

/** The version file was renamed in 11.0. */
export async function readMariadbDataVersion(memberDirectory: string): Promise<string | null> {
  const { datadir } = mariadbLayout(memberDirectory);
  const upgradeInfo =
    (await readText(join(datadir, "mariadb_upgrade_info"))) ??
    (await readText(join(datadir, "mysql_upgrade_info")));
  return /^\d+\.\d+/.exec(upgradeInfo ?? "")?.[0] ?? null;
}

/** `keepOldData` may move the old data away just before the swap. Returns what it says. */
async function installStagedData(
  member: Pick<MemberSpec, "memberDirectory" | "unsafeNoFsync">,
  stagingDirectory: string,
  keepOldData = async () => "",
): Promise<string> {
  const { datadir, rewindMarker } = mariadbLayout(member.memberDirectory);
  // Even a clean shutdown syncs neither MyISAM and CSV tables nor the files of ../status/definition-files.ts.
  if (member.unsafeNoFsync !== true) await syncFileSystem(stagingDirectory);
  const keptNote = await keepOldData();
  // A directory that is half removed must never look like the member's data.
  const oldDirectory = `${datadir}.old`;
  // If only `oldDirectory` exists, an earlier swap was interrupted, and it stays until the new data is in place.
  if ((await fileSize(datadir)) !== null) {
    await removeTree(oldDirectory);
    await rename(datadir, oldDirectory);
  }
  await rename(stagingDirectory, datadir);
  await syncDirectory(member.memberDirectory);
  await removeTree(oldDirectory);
  await removeTree(rewindMarker);
  return keptNote;
}

/**
 * Creates MariaDB's system tables in a new directory. The default accounts are replaced later, under `withMaintenanceServer`.
 */
async function createDataDirectory(
  context: ActionContext,
  stagingDirectory: string,
  plugins: readonly string[] = [],
): Promise<Outcome> {
  const { installed, member, signal } = context;
  await makeDirectory(member.memberDirectory);
  await removeTree(stagingDirectory);
  const argv = [
    mariadbBinary(installed, "mariadb-install-db"),
    member.hasUserDatabases === true
      ? `--defaults-file=${mariadbLayout(member.memberDirectory).optionFile}`
      : "--no-defaults",
    `--datadir=${stagingDirectory}`,
    `--tmpdir=${stagingDirectory}`,
    "--auth-root-authentication-method=normal",
    "--skip-test-db",
    "--skip-name-resolve",
    "--skip-log-bin",
    ...settingsAsArguments(installSettings(plugins)),
    "--user=", // the user's settings may name an OS user of another machine
  ];
  const initialised = await runEngineTool(argv, member, MARIADB_TOOL_ENV, signal);
  return initialised.kind === "done" ? done(undefined) : initialised;
}

export async function bootstrapMariadb(context: ActionContext): Promise<Outcome<ActionProof>> {
  const { installed, member, clock, signal } = context;
  const where = describeMemberData(member);
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  if ((await readText(mariadbLayout(member.memberDirectory).identityFile)) !== null)
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains a cluster",
      where,
      "start the member on its existing data instead",
    );
  const { datadir, seedDirectory } = mariadbLayout(member.memberDirectory);
  const isSeeded = (await fileSize(seedDirectory)) !== null;
  const stagingDirectory = isSeeded ? seedDirectory : `${datadir}.new`;
  const credentials = await pollUntilObserved(
    "the replication password",
    () => requireCredentials(member),
    () => true,
    member.name,
    clock,
    signal,
  );
  if (credentials.kind !== "done") return credentials;
  const written = await writeReplicationSource(member, null);
  if (written.kind !== "done") return written;
  const initialised = isSeeded ? done(undefined) : await createDataDirectory(context, stagingDirectory);
  if (initialised.kind !== "done") return initialised;
  const identity: ClusterIdentity = {
    system: newId(),
    timelines: [{ timeline: 1, began: 1, server: serverIdOf(member.address) }],
  };
  const settings =
    member.hasUserDatabases === true ? await readText(userOptionFile(member.memberDirectory)) : null;
  const filled = await withMaintenanceServer(
    { installed, member, datadir: stagingDirectory, user: "root", settings: installSettings(), clock },
    signal,
    (connections, _socket, serverSignal) =>
      runStatements(
        connections,
        [
          ...clusterStatements(identity, member, credentials.value, isSeeded),
          ...(settings === null ? [] : storeSettingsStatements(settings)),
        ],
        serverSignal,
      ),
  );
  if (filled.kind !== "done") return filled;
  await writeClusterIdentity(stagingDirectory, identity);
  await installStagedData(member, stagingDirectory);
  return done({ what: `initialised cluster ${identity.system}`, timeline: 1, position: 0 });
}

const SOURCE_QUERY_MAX_MS = 60_000;
const POLL_MS = 1_000;

/** The pause after measuring a clone, as a multiple of the time that it took. */
const PAUSE_FACTOR = 20;

/** Reports progress from the size of the dump and of the data that is loaded from it. Their total is not known. */
function reportGrowth(
  directories: readonly string[],
  onProgress: TransferProgress,
  clock: Clock,
): AsyncDisposable {
  const stop = new AbortController();
  const polling = (async () => {
    let previousBytes = 0;
    while (!stop.signal.aborted) {
      const startedMs = clock.nowMs();
      const bytes = (await Promise.all(directories.map(treeBytes))).reduce((sum, each) => sum + each);
      if (bytes !== previousBytes) onProgress(bytes, null);
      previousBytes = bytes;
      await clock.sleep(Math.max(POLL_MS, (clock.nowMs() - startedMs) * PAUSE_FACTOR), stop.signal);
    }
  })();
  polling.catch(reportedElsewhere); // rethrown on disposal
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await polling;
    },
  };
}

export const reseedMariadb = (
  context: ActionContext,
  request: { readonly source: MemberAddress; readonly onProgress?: TransferProgress | undefined },
): Promise<Outcome<ActionProof>> =>
  context.unlessStalled(request.onProgress, context.signal, (onProgress, signal, expectSilence) =>
    clone({ ...context, signal }, request.source, onProgress, expectSilence),
  );

async function clone(
  context: ActionContext,
  source: MemberAddress,
  onProgress: TransferProgress,
  expectSilence: () => void,
): Promise<Outcome<ActionProof>> {
  const { installed, member, clock, signal } = context;
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  const stagingDirectory = `${mariadbLayout(member.memberDirectory).datadir}.new`;
  const dumpDirectory = join(member.memberDirectory, "clone");
  const dump = cloneDumpFile(dumpDirectory);
  const hasOldData =
    (await readMariadbDataVersion(member.memberDirectory)) !== null ||
    (await listKeptDirectories(member.memberDirectory)).length > 0;
  try {
    if (member.hasUserDatabases === true) {
      const sourceTexts = await readPeerTexts(member, source, SOURCE_QUERY_MAX_MS, signal);
      if (sourceTexts.kind !== "done") return sourceTexts;
      await writeUserConfig(member, storedUserSettings(sourceTexts.value));
      const innodbCheck = await refuseSharedInnodbFiles(context);
      if (innodbCheck.kind !== "done") return innodbCheck;
    }
    await makeDirectory(member.memberDirectory);
    await removeTree(stagingDirectory);
    await removeTree(dumpDirectory);
    await mkdir(dumpDirectory, 0o700);
    await using _progress = reportGrowth([dumpDirectory, stagingDirectory], onProgress, clock);
    const dumped = await dumpForClone(context, source, dumpDirectory, hasOldData, expectSilence);
    if (dumped.kind !== "done") return dumped;
    const initialised = await createDataDirectory(context, stagingDirectory, dumped.value.plugins);
    if (initialised.kind !== "done") return initialised;
    const loaded = await withMaintenanceServer(
      {
        installed,
        member,
        datadir: stagingDirectory,
        user: "root",
        settings: loadSettings(dumped.value),
        clock,
      },
      signal,
      async (connections, socketFile, serverSignal) => {
        const loadCommand = [
          "sh",
          "-c",
          'from=$1; shift; exec "$@" <"$from"',
          "sh",
          dump,
          mariadbBinary(installed, "mariadb"),
          "--no-defaults",
          `--socket=${socketFile}`,
          "--user=root",
          "--init-command=SET SESSION sql_log_bin=0",
          "--default-character-set=utf8mb4",
          "--max-allowed-packet=1G",
          // Without these two, the client strips comments and carriage returns from routine bodies.
          "--comments",
          "--binary-mode",
        ];
        const filled = await runEngineTool(loadCommand, member, MARIADB_TOOL_ENV, serverSignal);
        if (filled.kind !== "done") return filled;
        const engineCheck = await requireSameEngines(context, connections, dumped.value.tables);
        if (engineCheck.kind !== "done") return engineCheck;
        const changedColumns = await findChangedColumns(connections, dumped.value.checksums, serverSignal);
        const storedTexts = await readStoredTexts(connections, serverSignal);
        if (storedTexts.kind !== "done") return storedTexts;
        // Losing the source now must not fail the clone.
        const current =
          member.hasUserDatabases === true
            ? await readPeerTexts(member, source, SOURCE_QUERY_MAX_MS, serverSignal)
            : null;
        const currentTexts = current?.kind === "done" ? current.value : null;
        await recordSeenColumns(stagingDirectory, inheritedColumnsOf(storedTexts.value, currentTexts));
        const text = `SET GLOBAL gtid_slave_pos = ${mariadbLiteral(dumped.value.position)}`;
        const positioned = await connections.query({ text }, serverSignal);
        if (positioned.kind !== "done") return positioned;
        const started = await startBinlogAt(connections, serverSignal);
        if (started.kind !== "done") return started;
        return mapOutcome(
          await checkLoadedClone(member, stagingDirectory, connections, currentTexts, serverSignal),
          (uniqueTables) => ({ ...started.value, changedColumns, uniqueTables }),
        );
      },
    );
    if (loaded.kind !== "done") return loaded;
    await removeTree(dumpDirectory); // so that the dump is not synced with the data
    await writeViewFiles(stagingDirectory, dumped.value.invalidViews);
    await writeClusterIdentity(stagingDirectory, loaded.value.identity);
    await recordChangedColumns(stagingDirectory, loaded.value.changedColumns);
    const inexactData = [
      ...dumped.value.inexactData,
      ...loaded.value.changedColumns.map((name) => `the generated values of ${name}`),
    ];
    const exceptions = inexactData.length === 0 ? "" : ` (exactly, except for ${inexactData.join(", ")})`;
    const origin = `cloned from ${source.name}${exceptions}`;
    const keep = () => keepUniqueValues(member.memberDirectory, loaded.value.uniqueTables, clock);
    return await installLoadedData(member, stagingDirectory, source, origin, loaded.value, keep);
  } finally {
    await removeTree(dumpDirectory);
    await removeTree(stagingDirectory);
  }
}

interface LoadedClone {
  readonly identity: ClusterIdentity;
  readonly position: string;
}

/** Makes a staged clone or restored backup the member's data. */
export async function installLoadedData(
  member: MemberSpec,
  stagingDirectory: string,
  source: MemberAddress | null,
  origin: string,
  { identity, position }: LoadedClone,
  keepOldData?: () => Promise<string>,
): Promise<Outcome<ActionProof>> {
  const written = await writeReplicationSource(member, source);
  if (written.kind !== "done") return written;
  const keptNote = await installStagedData(member, stagingDirectory, keepOldData);
  return done({
    what: `${origin}, cluster ${identity.system}, at position ${position}${keptNote}`,
    timeline: identity.timelines.at(-1)?.timeline ?? 0,
    position: gtidSequenceOf(position),
  });
}

/** Starts the binlog at the clone's position, so that a replica that later requests older events gets an error. */
export async function startBinlogAt(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<LoadedClone>> {
  const text = `SELECT (SELECT \`system\` FROM outlast.cluster) AS \`system\`, @@global.gtid_slave_pos AS position,
(SELECT JSON_ARRAYAGG(JSON_OBJECT('timeline', timeline, 'began', began, 'server', server) ORDER BY timeline)
  FROM outlast.timelines) AS timelines`;
  const result = await connections.query({ text, values: [], readOnly: true }, signal);
  if (result.kind !== "done") return result;
  const [row] = result.value;
  const position = String(row?.["position"]);
  if (position !== "") {
    const reset = ["RESET MASTER", `SET GLOBAL gtid_binlog_state = ${mariadbLiteral(position)}`];
    const resetResult = await runStatements(connections, reset, signal);
    if (resetResult.kind !== "done") return resetResult;
  }
  const timelines = JSON.parse(String(row?.["timelines"])) as ClusterIdentity["timelines"];
  return done({ identity: { system: String(row?.["system"]), timelines }, position });
}
