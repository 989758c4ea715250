// Identifies a process, so that it can later be checked for liveness. PIDs are reused, but PID, start time and boot ID
// together are unique. The check also works from an outer PID namespace, because the kernel lists a process's inner
// PIDs; from an inner namespace, an outer process looks dead. On systems other than Linux only the PID is checked, so a
// reused PID looks alive.
import { readdirSync, readFileSync } from "node:fs";
import { constants } from "node:os";

export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks since boot, field 22 of /proc/PID/stat. It is a string, because it can in theory exceed 2^53. */
  readonly startTicks: string;
  /**
   * The boot ID or, on systems other than Linux, the platform name, so that identities never match across platforms.
   */
  readonly boot: string;
}

export const startTicksOf = (stat: string): string =>
  // The second field, the command name in parentheses, may itself contain spaces and parentheses.
  stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "";

/** Whether the process is a zombie or dead. */
const hasExited = (stat: string): boolean => /^[ZXx] /.test(stat.slice(stat.lastIndexOf(")") + 2));

/** Synchronous, because the kernel serves /proc from memory and the thread pool would cost ten times as much. */
const readKernel = (path: string): string => readFileSync(path, "utf8");

function readProc(path: string): string | null {
  try {
    return readKernel(path);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code;
    // The process has exited, or is hidden from this user. With hidepid=1, the error is EPERM.
    if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes(code ?? "")) return null;
    throw cause;
  }
}

/**
 * Parses two lines that a process wrote about itself: the boot ID and its /proc/self/stat. Returns null if they are
 * malformed.
 */
export function parseProcessIdentity(text: string | null): ProcessIdentity | null {
  const [boot, stat] = (text ?? "").split("\n");
  const pid = Number.parseInt(stat ?? "", 10);
  const startTicks = startTicksOf(stat ?? "");
  if (!boot || !(pid > 0) || startTicks === "") return null;
  return { pid, startTicks, boot: boot.trim() };
}

let boot: string | null = null;
/** Changes on every boot, so it can be cached for the life of this process. */
export const bootId = (): string => (boot ??= readKernel("/proc/sys/kernel/random/boot_id").trim());

export function ownProcessIdentity(platform = process.platform): ProcessIdentity {
  if (platform !== "linux") return { pid: process.pid, startTicks: "", boot: platform };
  const stat = readKernel("/proc/self/stat");
  return { pid: process.pid, startTicks: startTicksOf(stat), boot: bootId() };
}

/**
 * Whether the process is not in interruptible sleep: it is running, waiting for the disk or stopped. False except on
 * Linux.
 */
export function isProcessAwake(pid: number): boolean {
  const stat = readProc(`/proc/${pid}/stat`);
  return stat !== null && !hasExited(stat) && !stat.slice(stat.lastIndexOf(")") + 2).startsWith("S ");
}

export interface ProcessActivity {
  /** Stopped by a signal or a debugger. */
  readonly isStopped: boolean;
  /** Minor page faults. A process that forks has some each time, because its memory is then copied on write. */
  readonly pageFaults: string;
}

/** null: there is no such process. */
export function processActivity(pid: number): ProcessActivity | null {
  const stat = readProc(`/proc/${pid}/stat`);
  if (stat === null) return null;
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return { isStopped: /^[Tt]$/.test(fields[0] ?? ""), pageFaults: fields[7] ?? "" };
}

/** "foreign" means that the process belongs to a user whom this one may not signal. */
export function processAccess(pid: number): "permitted" | "foreign" | "none" {
  try {
    process.kill(pid, 0);
    return "permitted";
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === "EPERM" ? "foreign" : "none";
  }
}

const isInUse = (pid: number): boolean => processAccess(pid) !== "none";

export function isProcessRunning(identity: ProcessIdentity, platform = process.platform): boolean {
  if (platform !== "linux") return identity.boot === platform && isInUse(identity.pid);
  if (bootId() !== identity.boot) return false;
  const direct = readProc(`/proc/${identity.pid}/stat`);
  if (direct !== null && startTicksOf(direct) === identity.startTicks) return !hasExited(direct);
  for (const entry of readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    const stat = readProc(`/proc/${entry}/stat`);
    if (stat === null || startTicksOf(stat) !== identity.startTicks || hasExited(stat)) continue;
    const status = readProc(`/proc/${entry}/status`);
    const ids = /^NSpid:\s*(.*)$/m.exec(status ?? "")?.[1]?.split(/\s+/) ?? [];
    if (ids.includes(String(identity.pid))) return true;
  }
  return false;
}

/** Scans /proc, because not every kernel has /proc/PID/task/TID/children. For Linux only. */
const listProcesses = () =>
  readdirSync("/proc").flatMap((entry) => {
    const stat = /^\d+$/.test(entry) ? readProc(`/proc/${entry}/stat`) : null;
    if (stat === null) return [];
    const [, parent, , session] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const identity = { pid: Number(entry), startTicks: startTicksOf(stat), boot: bootId() };
    return { identity, parent: Number(parent), session: Number(session), hasExited: hasExited(stat) };
  });

export function descendantsOf(ancestor: number): ProcessIdentity[] {
  const byParent = Map.groupBy(listProcesses(), ({ parent }) => parent);
  const below = (parent: number): ProcessIdentity[] =>
    (byParent.get(parent) ?? []).flatMap(({ identity }) => [identity, ...below(identity.pid)]);
  return below(ancestor);
}

/** The running members of `leader`'s session whose parent has exited. None if it leads no session. */
export function orphansInSessionOf(leader: number): ProcessIdentity[] {
  const members = listProcesses().filter(({ session }) => session === leader);
  const pids = new Set(members.map(({ identity }) => identity.pid));
  return members
    .filter(({ identity, parent, hasExited }) => identity.pid !== leader && !pids.has(parent) && !hasExited)
    .map(({ identity }) => identity);
}

/** Whether the process catches the signal, or blocks it in order to wait for it. For Linux only. */
export function handlesSignal(pid: number, signal: "SIGTERM" | "SIGINT"): boolean {
  const bit = 1n << BigInt(constants.signals[signal] - 1);
  const masks = readProc(`/proc/${pid}/status`)?.matchAll(/^Sig(?:Blk|Cgt):\s*(\w+)$/gm) ?? [];
  return [...masks].some(([, mask]) => (BigInt(`0x${mask}`) & bit) !== 0n);
}
