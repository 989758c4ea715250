// Says later whether the process that wrote something is still the one that runs. A process id alone is given out again;
// with its start time and the boot it is unique. Seen from an outer process-id namespace too: the kernel lists the ids a
// process has in inner ones. From an inner namespace an outer process looks dead.
// Other systems than Linux tell only whether an id is in use: there a process whose id was given out again looks alive.
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks since boot, field 22 of /proc/PID/stat; text, as it can pass 2^53 in theory. */
  readonly startTicks: string;
  /** On another system than Linux its name: what was written there never runs here, nor the other way round. */
  readonly boot: string;
}

const startTicksOf = (stat: string): string =>
  // The second field, the program's name in parentheses, may hold spaces and parentheses.
  stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "";

/** Ended, and only its parent has not looked yet. */
const hasEnded = (stat: string): boolean => /^[ZXx] /.test(stat.slice(stat.lastIndexOf(")") + 2));

/** At once: the kernel answers from memory, and asking in another thread costs ten times as much. */
const readKernel = (path: string): string => readFileSync(path, "utf8");

function readProc(path: string): string | null {
  try {
    return readKernel(path);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code;
    if (code === "ENOENT" || code === "ESRCH" || code === "EACCES") return null; // gone, or not ours to see
    throw cause;
  }
}

/** From two lines that a process wrote about itself: the boot's id and its /proc/self/stat. null: not such a text. */
export function identityFromStat(text: string | null): ProcessIdentity | null {
  const [boot, stat] = (text ?? "").split("\n");
  const pid = Number.parseInt(stat ?? "", 10);
  const startTicks = startTicksOf(stat ?? "");
  if (!boot || !(pid > 0) || startTicks === "") return null;
  return { pid, startTicks, boot: boot.trim() };
}

let boot: string | null = null;
/** The same for as long as this process lives. */
/** Another one after each start of the machine. */
export const bootId = (): string => (boot ??= readKernel("/proc/sys/kernel/random/boot_id").trim());

export function ownIdentity(platform = process.platform): ProcessIdentity {
  if (platform !== "linux") return { pid: process.pid, startTicks: "", boot: platform };
  const stat = readKernel("/proc/self/stat");
  return { pid: process.pid, startTicks: startTicksOf(stat), boot: bootId() };
}

/** It computes, reads a disk, or has a signal to look at. Other systems than Linux do not say: false there. */
export function isAwake(pid: number): boolean {
  const stat = readProc(`/proc/${pid}/stat`);
  return stat !== null && !hasEnded(stat) && !stat.slice(stat.lastIndexOf(")") + 2).startsWith("S ");
}

export interface ProcessActivity {
  /** By a signal or a debugger. */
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

function isInUse(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === "EPERM"; // somebody else's
  }
}

export function isRunning(identity: ProcessIdentity, platform = process.platform): boolean {
  if (platform !== "linux") return identity.boot === platform && isInUse(identity.pid);
  if (bootId() !== identity.boot) return false;
  const direct = readProc(`/proc/${identity.pid}/stat`);
  if (direct !== null && startTicksOf(direct) === identity.startTicks) return !hasEnded(direct);
  for (const entry of readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    const stat = readProc(`/proc/${entry}/stat`);
    if (stat === null || startTicksOf(stat) !== identity.startTicks || hasEnded(stat)) continue;
    const status = readProc(`/proc/${entry}/status`);
    const ids = /^NSpid:\s*(.*)$/m.exec(status ?? "")?.[1]?.split(/\s+/) ?? [];
    if (ids.includes(String(identity.pid))) return true;
  }
  return false;
}
