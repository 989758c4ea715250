// Bootstraps or reseeds a stopped member's data. New data is built in a staging directory, and the old data is removed
// only when the new is complete. A reseed uses a logical dump, because MariaDB's protocol has no physical backup.
import { mkdir, readdir, readlink, realpath, rename } from "node:fs/promises";
import { join } from "node:path";
import { serverIdOf } from "../config/server-id.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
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
import { pollUntilObserved } from "../../shared/running-member.ts";
import { refuseIfRunning, runEngineTool, describeMemberData } from "../../shared/stopped-member.ts";
import { startMariadbAgentPool, mariadbPeerOptions } from "../connection/agent-pool.ts";
import { withMaintenanceServer } from "./maintenance-server.ts";
import type { MariadbPool } from "../connection/pool.ts";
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
import { readStoredTexts } from "../replication/stored-texts.ts";
import { storedUserSettings, storeSettingsStatements } from "../replication/user-database-maintenance.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";

export const MARIADB_TOOL_ENV = { LC_ALL: "C", MARIADB_HOME: "/nonexistent" };

/**
 * Returns the PID of the server running on this data, or null. The server's working directory is its data directory.
 */
export async function mariadbPid(member: Pick<MemberSpec, "dataFolder">): Promise<number | null> {
  const { data } = mariadbLayout(member.dataFolder);
  const pid = Number.parseInt((await readText(join(data, "mariadbd.pid"))) ?? "", 10);
  if (!(pid > 0)) return null;
  try {
    return (await readlink(`/proc/${pid}/cwd`)) === (await realpath(data)) ? pid : null;
  } catch (cause) {
    if (["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** Data left by an interrupted rewind does not count, because it can only be reseeded. */
export async function hasMariadbData(dataFolder: string): Promise<boolean> {
  const { identity, rewinding } = mariadbLayout(dataFolder);
  return (await readText(rewinding)) === null && (await readText(identity)) !== null;
}

/** The version file was renamed in 11.0. */
export async function readMariadbDataVersion(dataFolder: string): Promise<string | null> {
  const { data } = mariadbLayout(dataFolder);
  const told =
    (await readText(join(data, "mariadb_upgrade_info"))) ??
    (await readText(join(data, "mysql_upgrade_info")));
  return /^\d+\.\d+/.exec(told ?? "")?.[0] ?? null;
}

async function installStagedData(
  member: Pick<MemberSpec, "dataFolder" | "unsafeNoFsync">,
  made: string,
): Promise<void> {
  const { data, rewinding } = mariadbLayout(member.dataFolder);
  // Even a clean shutdown syncs neither MyISAM and CSV tables nor the files of ../status/definition-files.ts.
  if (member.unsafeNoFsync !== true) await syncFileSystem(made);
  // A directory that is half removed must never look like the member's data.
  const old = `${data}.old`;
  // If only `old` exists, an earlier swap was interrupted, and it stays until the new data is in place.
  if ((await fileSize(data)) !== null) {
    await removeTree(old);
    await rename(data, old);
  }
  await rename(made, data);
  await syncDirectory(member.dataFolder);
  await removeTree(old);
  await removeTree(rewinding);
}

/**
 * Creates MariaDB's system tables in a new directory. The default accounts are replaced later, under `withMaintenanceServer`.
 */
async function createDataDirectory(
  context: ActionContext,
  made: string,
  plugins: readonly string[] = [],
): Promise<Outcome> {
  const { installed, member, signal } = context;
  await makeDirectory(member.dataFolder);
  await removeTree(made);
  const argv = [
    mariadbBinary(installed, "mariadb-install-db"),
    member.yours === true ? `--defaults-file=${mariadbLayout(member.dataFolder).settings}` : "--no-defaults",
    `--datadir=${made}`,
    `--tmpdir=${made}`,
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
  if ((await readText(mariadbLayout(member.dataFolder).identity)) !== null)
    return definiteFailure(
      "DATA_PRESENT",
      "the data directory already contains a cluster",
      where,
      "start the member on its existing data instead",
    );
  const made = `${mariadbLayout(member.dataFolder).data}.new`;
  const guard = await pollUntilObserved(
    "the replication password",
    () => requireCredentials(member),
    () => true,
    member.name,
    clock,
    signal,
  );
  if (guard.kind !== "done") return guard;
  const written = await writeReplicationSource(member, null);
  if (written.kind !== "done") return written;
  const initialised = await createDataDirectory(context, made);
  if (initialised.kind !== "done") return initialised;
  const identity: ClusterIdentity = {
    system: newId(),
    timelines: [{ timeline: 1, began: 1, server: serverIdOf(member.address) }],
  };
  const settings = member.yours === true ? await readText(userOptionFile(member.dataFolder)) : null;
  const filled = await withMaintenanceServer(
    { installed, member, data: made, user: "root", settings: installSettings(), clock },
    signal,
    (connections, _socket, bounded) =>
      runStatements(
        connections,
        [
          ...clusterStatements(identity, member, guard.value),
          ...(settings === null ? [] : storeSettingsStatements(settings)),
        ],
        bounded,
      ),
  );
  if (filled.kind !== "done") return filled;
  await writeClusterIdentity(made, identity);
  await installStagedData(member, made);
  return done({ what: `initialised cluster ${identity.system}`, timeline: 1, position: 0 });
}

const POLL_MS = 1_000;

/** The pause after measuring a clone, as a multiple of the time that it took. */
const PAUSE_FACTOR = 20;

/** Files may appear and vanish meanwhile. */
async function treeBytes(directory: string): Promise<number> {
  const entries = await readdir(directory, { withFileTypes: true }).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === "ENOENT") return [];
    throw cause;
  });
  let bytes = 0;
  for (const entry of entries) {
    const path = join(directory, entry.name);
    bytes += entry.isDirectory() ? await treeBytes(path) : ((await fileSize(path)) ?? 0);
  }
  return bytes;
}

/** Reports progress from the size of the dump and of the data that is loaded from it. Their total is not known. */
function reportGrowth(
  directories: readonly string[],
  arrives: TransferProgress,
  clock: Clock,
): AsyncDisposable {
  const over = new AbortController();
  const looking = (async () => {
    let before = 0;
    while (!over.signal.aborted) {
      const fromMs = clock.nowMs();
      const bytes = (await Promise.all(directories.map(treeBytes))).reduce((sum, each) => sum + each);
      if (bytes !== before) arrives(bytes, null);
      before = bytes;
      await clock.sleep(Math.max(POLL_MS, (clock.nowMs() - fromMs) * PAUSE_FACTOR), over.signal);
    }
  })();
  looking.catch(reportedElsewhere); // rethrown on disposal
  return {
    async [Symbol.asyncDispose]() {
      over.abort();
      await looking;
    },
  };
}

export const reseedMariadb = (
  context: ActionContext,
  request: { readonly source: MemberAddress; readonly arrives?: TransferProgress | undefined },
): Promise<Outcome<ActionProof>> =>
  context.unlessStalled(request.arrives, context.signal, (arrives, signal) =>
    clone({ ...context, signal }, request.source, arrives),
  );

async function clone(
  context: ActionContext,
  source: MemberAddress,
  arrives: TransferProgress,
): Promise<Outcome<ActionProof>> {
  const { installed, member, clock, signal } = context;
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  const made = `${mariadbLayout(member.dataFolder).data}.new`;
  const scratch = join(member.dataFolder, "clone");
  const dump = cloneDumpFile(scratch);
  const hasOldData = (await readMariadbDataVersion(member.dataFolder)) !== null;
  try {
    if (member.yours === true) {
      const theirs = await readSourceSettings(member, source, signal);
      if (theirs.kind !== "done") return theirs;
      await writeUserConfig(member, theirs.value);
      const separate = await refuseSharedInnodbFiles(context);
      if (separate.kind !== "done") return separate;
    }
    await makeDirectory(member.dataFolder);
    await removeTree(made);
    await removeTree(scratch);
    await mkdir(scratch, 0o700);
    await using _told = reportGrowth([scratch, made], arrives, clock);
    const dumped = await dumpForClone(context, source, scratch, hasOldData);
    if (dumped.kind !== "done") return dumped;
    const initialised = await createDataDirectory(context, made, dumped.value.plugins);
    if (initialised.kind !== "done") return initialised;
    const loaded = await withMaintenanceServer(
      { installed, member, data: made, user: "root", settings: loadSettings(dumped.value.plugins), clock },
      signal,
      async (connections, socketFile, bounded) => {
        const load = [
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
        const filled = await runEngineTool(load, member, MARIADB_TOOL_ENV, bounded);
        if (filled.kind !== "done") return filled;
        const same = await requireSameEngines(context, connections, dumped.value.tables);
        if (same.kind !== "done") return same;
        const text = `SET GLOBAL gtid_slave_pos = ${mariadbLiteral(dumped.value.position)}`;
        const positioned = await connections.query({ text }, bounded);
        return positioned.kind === "done" ? await startBinlogAt(connections, bounded) : positioned;
      },
    );
    if (loaded.kind !== "done") return loaded;
    await removeTree(scratch); // so that the dump is not synced with the data
    await writeViewFiles(made, dumped.value.invalidViews);
    await writeClusterIdentity(made, loaded.value.identity);
    const { inexact } = dumped.value;
    const except = inexact.length === 0 ? "" : ` (exactly, except for ${inexact.join(", ")})`;
    return await installCopy(member, made, source, `cloned from ${source.name}${except}`, loaded.value);
  } finally {
    await removeTree(scratch);
    await removeTree(made);
  }
}

interface LoadedCopy {
  readonly identity: ClusterIdentity;
  readonly position: string;
}

/** Makes a staged clone or restored backup the member's data. */
export async function installCopy(
  member: MemberSpec,
  made: string,
  source: MemberAddress | null,
  origin: string,
  { identity, position }: LoadedCopy,
): Promise<Outcome<ActionProof>> {
  const written = await writeReplicationSource(member, source);
  if (written.kind !== "done") return written;
  await installStagedData(member, made);
  return done({
    what: `${origin}, cluster ${identity.system}, at position ${position}`,
    timeline: identity.timelines.at(-1)?.timeline ?? 0,
    position: gtidSequenceOf(position),
  });
}

/** Fetches the source's user settings, for a site that has none yet. */
async function readSourceSettings(
  member: MemberSpec,
  source: MemberAddress,
  signal: AbortSignal,
): Promise<Outcome<string | undefined>> {
  await using connections = startMariadbAgentPool(mariadbPeerOptions(member, source), 1);
  const kept = await readStoredTexts(connections, signal);
  return kept.kind === "done" ? done(storedUserSettings(kept.value)) : kept;
}

/** Starts the binlog at the clone's position, so that a replica that later requests older events gets an error. */
export async function startBinlogAt(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<LoadedCopy>> {
  const text = `SELECT (SELECT \`system\` FROM outlast.cluster) AS \`system\`, @@global.gtid_slave_pos AS position,
(SELECT JSON_ARRAYAGG(JSON_OBJECT('timeline', timeline, 'began', began, 'server', server) ORDER BY timeline)
  FROM outlast.timelines) AS timelines`;
  const asked = await connections.query({ text, values: [], readOnly: true }, signal);
  if (asked.kind !== "done") return asked;
  const [row] = asked.value;
  const position = String(row?.["position"]);
  if (position !== "") {
    const reset = ["RESET MASTER", `SET GLOBAL gtid_binlog_state = ${mariadbLiteral(position)}`];
    const begun = await runStatements(connections, reset, signal);
    if (begun.kind !== "done") return begun;
  }
  const timelines = JSON.parse(String(row?.["timelines"])) as ClusterIdentity["timelines"];
  return done({ identity: { system: String(row?.["system"]), timelines }, position });
}
