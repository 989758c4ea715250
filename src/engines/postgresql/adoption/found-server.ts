// A server that is there already, running or stopped, as it can be seen without changing anything.
import { readdir, readFile, realpath, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import { asOrdinaryUser } from "../../../linux/ordinary-user.ts";
import { isMachinesOwn } from "../../../linux/root-of-machine.ts";
import { listFolder, readText, sizeOf } from "../../../runtime/files.ts";
import { run } from "../../../runtime/process.ts";
import type { Installation } from "../../contract.ts";
import { parseControlData } from "../control-data.ts";
import { AUTO_CONF, readDeliveryNote, withoutOverrides } from "../delivery-note.ts";
import { programOf } from "../launch.ts";
import { logHome } from "../log-folder.ts";
import { type DebianCluster, debianCluster } from "./debian.ts";
import { isFixed } from "./inner-folder.ts";
import {
  isCopied,
  optionsOf,
  optionsOfProcess,
  runsOver,
  serviceRunning,
  supervisorOf,
} from "./running-server.ts";

/** What lies in the folder, whoever runs it. */
export interface FoundData {
  /** Without links. */
  readonly place: string;
  /** null: this is no data folder. */
  readonly series: string | null;
  readonly uid: number;
  /** Nothing can be put in its place (inner-folder.ts). */
  readonly isFixed: boolean;
  /** PostgreSQL runs as no root, so it has never run over such data. */
  readonly isRoots: boolean;
  readonly backupLabel: boolean;
  readonly standby: boolean;
  /** It is being recovered to some point, and nobody's standby. */
  readonly recovering: boolean;
  /** The process of postmaster.pid; null: there is no such file. */
  readonly pid: number | null;
  /** It runs here, over this data. */
  readonly running: boolean;
  /** Of systemd: it would start the server again. */
  readonly service: string | null;
  /** Another program that would. */
  readonly supervisor: string | null;
  /** A base backup of it is being made. */
  readonly isCopied: boolean;
  readonly debian: DebianCluster | null;
  /** Where its log is on a disk of its own; null: with the data. */
  readonly log: string | null;
  /** On the fuller one of both disks. */
  readonly freeBytes: number;
  readonly altered: string;
  /** `outlast restore` made it inert; `altered` is without those overrides. */
  readonly isRestoredCopy?: boolean;
  /** Physical ones. */
  readonly slots: readonly string[];
}

/** What only the server's programs can say. */
export interface FoundServer {
  readonly system: string;
  readonly settings: string;
  readonly access: string;
  readonly port: string;
  /** In libpq's words; "": none. */
  readonly followed: string;
  /** By which it streams; "": none. */
  readonly slot: string;
  /** The command by which a standby gets its log from an archive; "": none. */
  readonly archive: string;
  /** That it was started with. */
  readonly options: readonly string[];
}

/** In a slot's file: 16 bytes about the file, 64 of its name, then the database of a logical one. */
const SLOT_DATABASE_AT = 80;

async function physicalSlots(place: string): Promise<string[]> {
  const names = await listFolder(join(place, "pg_replslot"));
  const slots = await Promise.all(
    names.map(async (name) => {
      const state = await readFile(join(place, "pg_replslot", name, "state")).catch(() => null);
      return state !== null &&
        state.length > SLOT_DATABASE_AT + 4 &&
        state.readUInt32LE(SLOT_DATABASE_AT) === 0
        ? [name]
        : [];
    }),
  );
  return slots.flat();
}

async function freeBytes(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}

/** null: there is no such folder. */
export async function lookAtData(given: string): Promise<FoundData | null> {
  const place = await realpath(given).catch(() => null);
  if (place === null || !(await stat(place)).isDirectory()) return null;
  const has = async (name: string) => (await sizeOf(join(place, name))) !== null;
  const isData = (await has("global/pg_control")) && (await readdir(place)).includes("base");
  const pid = Number.parseInt((await readText(join(place, "postmaster.pid"))) ?? "", 10);
  const running = pid > 0 && (await runsOver(pid, place));
  const debian = await debianCluster(place);
  const { uid } = await stat(place);
  const recovering = await has("recovery.signal");
  const overrides = (await readDeliveryNote(place))?.overrides ?? {};
  return {
    place,
    series: isData ? ((await readText(join(place, "PG_VERSION")))?.trim() ?? null) : null,
    uid,
    isFixed: isData && (await isFixed(place)),
    isRoots: uid === 0 && isMachinesOwn(),
    backupLabel: await has("backup_label"),
    standby: await has("standby.signal"),
    recovering: recovering && !(await has("standby.signal")),
    pid: pid > 0 ? pid : null,
    running,
    service: running ? await serviceRunning(pid) : null,
    supervisor: running ? await supervisorOf(pid) : null,
    isCopied: running && (await isCopied(pid)),
    debian,
    log: isData ? await logHome(place) : null,
    freeBytes: Math.min(await freeBytes(place), isData ? await freeBytes(join(place, "pg_wal")) : Infinity),
    slots: await physicalSlots(place),
    altered: withoutOverrides((await readText(join(place, AUTO_CONF))) ?? "", overrides),
    isRestoredCopy: Object.keys(overrides).length > 0,
  };
}

/** As it was started, or as Debian or PostgreSQL would start it. */
async function optionsNow(
  { place, running, pid, debian }: FoundData,
  known: string | null,
): Promise<readonly string[]> {
  if (running && pid !== null) {
    const opts = await readText(join(place, "postmaster.opts"));
    return opts === null ? await optionsOfProcess(pid) : optionsOf(opts);
  }
  const settings = known ?? debian?.settings ?? null;
  return settings === null ? [] : ["-c", `config_file=${settings}`];
}

const SETTINGS = [
  "config_file",
  "hba_file",
  "port",
  "primary_conninfo",
  "primary_slot_name",
  "restore_command",
] as const;

/** In words why it can't be said, when it can't. `known`: its settings, as an adoption that was interrupted has written them down. */
export async function askServer(
  installed: Installation,
  data: FoundData,
  known: string | null,
  signal: AbortSignal,
): Promise<FoundServer | string> {
  // Debian's settings name the folder, which may be one deeper now.
  const options = [...(await optionsNow(data, known)), "-c", `data_directory=${data.place}`];
  const ask = async (argv: readonly string[]) => {
    const env = { LC_ALL: "C" };
    return await run(asOrdinaryUser(argv, data.place), { signal, timeoutMs: 20_000, env, cwd: "/" });
  };
  const control = await ask([programOf(installed, "pg_controldata"), "-D", data.place]);
  const controlled = control.code === 0 ? parseControlData(control.stdout) : null;
  if (controlled === null) return control.stderr.trim();
  const values: string[] = [];
  for (const setting of SETTINGS) {
    const told = await ask([programOf(installed, "postgres"), "-D", data.place, ...options, "-C", setting]);
    if (told.code !== 0) return told.stderr.trim().split("\n").slice(-3).join("; ");
    values.push(told.stdout.trim());
  }
  const [settings = "", access = "", port = "", followed = "", slot = "", archive = ""] = values;
  return {
    system: controlled.system,
    settings,
    access,
    port,
    followed,
    slot,
    archive,
    options: options.slice(0, -2),
  };
}
