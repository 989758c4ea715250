// Reads a stopped member's control data (pg_controldata), and converts between LSNs and byte positions.
import { readlink, realpath } from "node:fs/promises";
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { postgresqlBinary } from "../launch.ts";
import { postgresqlLayout } from "../layout.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";

export interface ControlData {
  readonly system: string;
  readonly timeline: number;
  /** The position of the last checkpoint. After a clean shutdown, it is the end of the WAL. */
  readonly checkpoint: number;
  /** On a standby, no data page holds a change past this position. */
  readonly minRecoveryPoint?: number;
  /** For example "shut down", "in production" or "shut down in recovery". */
  readonly state: string;
}

/** Converts an LSN such as "1/2A" to bytes. */
export function lsnToBytes(lsn: string): number {
  const [high, low] = lsn.split("/").map((part) => Number.parseInt(part, 16));
  if (high === undefined || low === undefined || !Number.isFinite(high + low))
    throw new RangeError(`invalid LSN: ${lsn}`);
  return high * 2 ** 32 + low;
}

/** Converts bytes to an LSN such as "1/2A". */
export const bytesToLsn = (bytes: number): string =>
  `${Math.floor(bytes / 2 ** 32).toString(16)}/${(bytes % 2 ** 32).toString(16)}`.toUpperCase();

/** Returns null if the text is not the output of pg_controldata. Pure. */
export function parseControlData(text: string): ControlData | null {
  const value = (label: string) => new RegExp(`^${label}:\\s*(.+)$`, "m").exec(text)?.[1]?.trim();
  const system = value("Database system identifier");
  const timeline = Number(value("Latest checkpoint's TimeLineID"));
  const checkpoint = value("Latest checkpoint location");
  const state = value("Database cluster state");
  if (system === undefined || checkpoint === undefined || state === undefined || !(timeline > 0)) return null;
  const minRecoveryPoint = lsnToBytes(value("Minimum recovery ending location") ?? "0/0");
  return {
    system,
    timeline,
    checkpoint: lsnToBytes(checkpoint),
    state,
    ...(minRecoveryPoint === 0 ? {} : { minRecoveryPoint }),
  };
}

export async function readControlData(
  installed: EngineInstallation,
  member: Pick<MemberSpec, "name" | "memberDirectory">,
  signal: AbortSignal,
): Promise<Outcome<ControlData>> {
  const { data } = postgresqlLayout(member.memberDirectory);
  const argv = [postgresqlBinary(installed, "pg_controldata"), "-D", data];
  const command = asUnprivilegedUser(argv, engineOwnedDirectory(member.memberDirectory));
  const reply = await runCommand(command, { signal, timeoutMs: 10_000, env: { LC_ALL: "C" } });
  const control = reply.code === 0 ? parseControlData(reply.stdout) : null;
  if (control !== null) return done(control);
  return definiteFailure(
    "DATA_NOT_READABLE",
    reply.stderr.trim() || "unexpected output from pg_controldata",
    `site ${member.name}, ${data}`,
    "reseed this member from another one",
  );
}

/**
 * Returns the PID of the postmaster running on this data, or null. A postmaster's working directory is its data
 * directory.
 */
export async function postmasterPid(member: Pick<MemberSpec, "memberDirectory">): Promise<number | null> {
  const { data } = postgresqlLayout(member.memberDirectory);
  const pid = Number.parseInt((await readText(join(data, "postmaster.pid"))) ?? "", 10);
  if (!(pid > 0)) return null;
  try {
    return (await readlink(`/proc/${pid}/cwd`)) === (await realpath(data)) ? pid : null;
  } catch (cause) {
    if (["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/**
 * Returns the status in postmaster.pid, such as "starting", "ready" or "standby". It is empty unless the file names this
 * socket directory, because a crashed server leaves its file behind.
 */
export async function postmasterStatus(data: string, socketDirectory: string): Promise<string> {
  const lines = ((await readText(join(data, "postmaster.pid"))) ?? "").split("\n");
  return lines[4] === socketDirectory ? (lines[7] ?? "") : "";
}

/** PostgreSQL flushes WAL up to the end of a record, or of a page in the middle of a record. */
export const WAL_PAGE_BYTES = 8_192;
