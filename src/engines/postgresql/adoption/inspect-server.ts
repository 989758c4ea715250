// Inspects an existing server, running or stopped, without changing anything.
import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { isInitialUserNamespace } from "../../../platform/linux/real-root.ts";
import { listDirectory, readText, fileSize } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { EngineInstallation } from "../../contracts/engine.ts";
import { parseControlData } from "../data/control-data.ts";
import { AUTO_CONF, readRestoreNote, withoutOverrides } from "../config/restore-overrides.ts";
import { postgresqlBinary } from "../launch.ts";
import { configuredWalDirectory } from "../wal/wal-directory.ts";
import { type DebianCluster, findDebianCluster } from "./debian.ts";
import { isUnmovableDirectory } from "./data-subdirectory.ts";
import {
  isBaseBackupRunning,
  parsePostmasterOpts,
  optionsOfProcess,
  runsInDataDirectory,
  findRestartingService,
  supervisorOf,
} from "./running-server.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";

/** What the data directory shows, regardless of who runs the server. */
export interface InspectedData {
  /** The path with symbolic links resolved. */
  readonly path: string;
  /** Null if this is not a data directory. */
  readonly series: string | null;
  readonly uid: number;
  /** The directory cannot be renamed or replaced (data-subdirectory.ts). */
  readonly isUnmovable: boolean;
  /** The directory belongs to root. PostgreSQL refuses to run as root, so it has never run on it. */
  readonly isOwnedByRoot: boolean;
  readonly hasBackupLabel: boolean;
  readonly isStandby: boolean;
  /** The server is in point-in-time recovery and is not a standby. */
  readonly isInArchiveRecovery: boolean;
  /** The PID in postmaster.pid; null if the file does not exist. */
  readonly pid: number | null;
  /** That process runs on this machine and uses this data directory. */
  readonly isRunning: boolean;
  /** A systemd service that would restart the server. */
  readonly service: string | null;
  /** Another supervisor that would restart the server. */
  readonly supervisor: string | null;
  readonly isBackupRunning: boolean;
  readonly debian: DebianCluster | null;
  /** The WAL directory if it is outside the data directory; otherwise null. */
  readonly walDirectory: string | null;
  /** The smaller of the free space for the data and for the WAL. */
  readonly freeBytes: number;
  readonly autoConf: string;
  /** `outlast restore` isolated this copy with override settings, which `autoConf` omits. */
  readonly isRestoredCopy?: boolean;
  /** Physical replication slots. */
  readonly slots: readonly string[];
}

/** What only the server's binaries can report. */
export interface InspectedServer {
  readonly systemIdentifier: string;
  readonly configFile: string;
  readonly hbaFile: string;
  readonly port: string;
  /** primary_conninfo; empty if it is not set. */
  readonly primaryConninfo: string;
  /** primary_slot_name; empty if it is not set. */
  readonly primarySlotName: string;
  /** restore_command; empty if it is not set. */
  readonly restoreCommand: string;
  /** The command-line options that the server was started with. */
  readonly options: readonly string[];
}

/** A slot's state file has a 16-byte header and a 64-byte name, followed by the database OID of a logical slot. */
const SLOT_DATABASE_OFFSET = 80;

async function physicalSlots(dataPath: string): Promise<string[]> {
  const names = await listDirectory(join(dataPath, "pg_replslot"));
  const slots = await Promise.all(
    names.map(async (name) => {
      const state = await readFile(join(dataPath, "pg_replslot", name, "state")).catch(ifMissing(null));
      return state !== null &&
        state.length > SLOT_DATABASE_OFFSET + 4 &&
        state.readUInt32LE(SLOT_DATABASE_OFFSET) === 0
        ? [name]
        : [];
    }),
  );
  return slots.flat();
}

/** Returns null if the directory does not exist. */
export async function inspectDataDirectory(givenPath: string): Promise<InspectedData | null> {
  const dataPath = await realpath(givenPath).catch(ifMissing(null));
  if (dataPath === null || !(await stat(dataPath)).isDirectory()) return null;
  const has = async (name: string) => (await fileSize(join(dataPath, name))) !== null;
  const isData = (await has("global/pg_control")) && (await readdir(dataPath)).includes("base");
  const pid = Number.parseInt((await readText(join(dataPath, "postmaster.pid"))) ?? "", 10);
  const isRunning = pid > 0 && (await runsInDataDirectory(pid, dataPath));
  const debian = await findDebianCluster(dataPath);
  const { uid } = await stat(dataPath);
  const recovering = await has("recovery.signal");
  const overrides = (await readRestoreNote(dataPath))?.overrides ?? {};
  return {
    path: dataPath,
    series: isData ? ((await readText(join(dataPath, "PG_VERSION")))?.trim() ?? null) : null,
    uid,
    isUnmovable: isData && (await isUnmovableDirectory(dataPath)),
    isOwnedByRoot: uid === 0 && isInitialUserNamespace(),
    hasBackupLabel: await has("backup_label"),
    isStandby: await has("standby.signal"),
    isInArchiveRecovery: recovering && !(await has("standby.signal")),
    pid: pid > 0 ? pid : null,
    isRunning,
    service: isRunning ? await findRestartingService(pid) : null,
    supervisor: isRunning ? await supervisorOf(pid) : null,
    isBackupRunning: isRunning && (await isBaseBackupRunning(pid)),
    debian,
    walDirectory: isData ? await configuredWalDirectory(dataPath) : null,
    freeBytes: Math.min(
      (await diskSpace(dataPath)).freeBytes,
      isData ? (await diskSpace(join(dataPath, "pg_wal"))).freeBytes : Infinity,
    ),
    slots: await physicalSlots(dataPath),
    autoConf: withoutOverrides((await readText(join(dataPath, AUTO_CONF))) ?? "", overrides),
    isRestoredCopy: Object.keys(overrides).length > 0,
  };
}

/** Returns the options that the server was started with, or that Debian or PostgreSQL would start it with. */
async function currentOptions(
  { path: dataPath, isRunning, pid, debian }: InspectedData,
  recordedConfigFile: string | null,
): Promise<readonly string[]> {
  if (isRunning && pid !== null) {
    const opts = await readText(join(dataPath, "postmaster.opts"));
    return opts === null ? await optionsOfProcess(pid) : parsePostmasterOpts(opts);
  }
  const configFile = recordedConfigFile ?? debian?.configFile ?? null;
  return configFile === null ? [] : ["-c", `config_file=${configFile}`];
}

const SETTINGS = [
  "config_file",
  "hba_file",
  "port",
  "primary_conninfo",
  "primary_slot_name",
  "restore_command",
] as const;

/** Returns an error message on failure. `recordedConfigFile` is the settings file that an interrupted adoption recorded. */
export async function inspectServer(
  installed: EngineInstallation,
  data: InspectedData,
  recordedConfigFile: string | null,
  signal: AbortSignal,
): Promise<InspectedServer | string> {
  // Debian's settings name the data directory, but the data may since have moved into a subdirectory.
  const options = [...(await currentOptions(data, recordedConfigFile)), "-c", `data_directory=${data.path}`];
  const runAsOwner = async (argv: readonly string[]) => {
    const env = { LC_ALL: "C" };
    return await runCommand(asUnprivilegedUser(argv, data.path), {
      signal,
      timeoutMs: 20_000,
      env,
      cwd: "/",
    });
  };
  const control = await runAsOwner([postgresqlBinary(installed, "pg_controldata"), "-D", data.path]);
  const controlData = control.code === 0 ? parseControlData(control.stdout) : null;
  if (controlData === null) return control.stderr.trim();
  const values: string[] = [];
  for (const setting of SETTINGS) {
    const result = await runAsOwner([
      postgresqlBinary(installed, "postgres"),
      "-D",
      data.path,
      ...options,
      "-C",
      setting,
    ]);
    if (result.code !== 0) return result.stderr.trim().split("\n").slice(-3).join("; ");
    values.push(result.stdout.trim());
  }
  const [
    configFile = "",
    hbaFile = "",
    port = "",
    primaryConninfo = "",
    primarySlotName = "",
    restoreCommand = "",
  ] = values;
  return {
    systemIdentifier: controlData.system,
    configFile,
    hbaFile,
    port,
    primaryConninfo,
    primarySlotName,
    restoreCommand,
    options: options.slice(0, -2),
  };
}
