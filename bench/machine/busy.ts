// Measures how much of the machine other work is using, so that no benchmark records a time beside it.
import { readdirSync, readFileSync } from "node:fs";
import { machineCpuTicks } from "../../src/platform/linux/cpu-time.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";

/** An idle machine with its usual daemons stays well below this. */
export const BUSY_CORES_MAX = 0.25;
const SAMPLE_MS = 2_000;
/** USER_HZ is 100 on every Linux architecture that Node.js supports. */
const TICK_MS = 10;
const INIT = 1;
const KERNEL_THREADS = 2;

/** These only count violations, which load cannot hide. */
const UNTIMED = [
  "backup-histories",
  "damaged-backups",
  "failover-histories",
  "safety",
  "simulation",
  "volume-kills",
  "watch-year",
];
/** The name of a result may continue with the benchmark's variant, as in "backup-histories-15". */
export const isTimed = (bench: string): boolean =>
  !UNTIMED.some((name) => `${bench}-`.startsWith(`${name}-`));

export interface ProcessTimes {
  readonly parent: number;
  readonly startedAtTick: number;
  readonly ownTicks: number;
  /** Of the children that have exited. */
  readonly childTicks: number;
}

/**
 * The CPU time of everything but the benchmark. The benchmark's share is its descendants, the daemons that started after it, and the kernel's
 * threads. The time of a process that exits moves to its parent, so two samples cover the whole interval between them.
 */
export function otherTicks(processes: ReadonlyMap<number, ProcessTimes>, benchmark: number): number {
  const startedAtTick = processes.get(benchmark)?.startedAtTick ?? 0;
  const isOther = (pid: number): boolean => {
    const found = processes.get(pid);
    if (pid === benchmark) return false;
    if (found === undefined) return true;
    // Only init, the parent of the kernel's threads, and a process that entered this PID namespace from outside have no parent.
    if (found.parent === 0) return pid !== KERNEL_THREADS;
    return found.parent === INIT ? found.startedAtTick <= startedAtTick : isOther(found.parent);
  };
  let ticks = 0;
  // Init also collects the benchmark's own daemons.
  for (const [pid, { ownTicks, childTicks }] of processes)
    if (isOther(pid)) ticks += ownTicks + (pid === INIT ? 0 : childTicks);
  return ticks;
}

/** The fields of /proc/PID/stat, as proc(5) numbers them. */
function readProcesses(): ReadonlyMap<number, ProcessTimes> {
  const processes = new Map<number, ProcessTimes>();
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    let stat: string;
    try {
      stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    } catch {
      continue; // it has just exited
    }
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const field = (number: number) => Number(fields[number - 3]);
    processes.set(Number(pid), {
      parent: field(4),
      startedAtTick: field(22),
      ownTicks: field(14) + field(15),
      childTicks: field(16) + field(17),
    });
  }
  return processes;
}

/** Returns a function that gives the average number of cores used since this call. */
function meter(ticks: () => number): () => number {
  const [fromTicks, fromMs] = [ticks(), systemClock.nowMs()];
  // The total falls when a child of init exits, which must not offset other work.
  return () => (Math.max(0, ticks() - fromTicks) * TICK_MS) / (systemClock.nowMs() - fromMs);
}

/** Counts other processes, and the time that the hypervisor gave to other machines. */
export const meterOtherWork = (): (() => number) =>
  meter(() => otherTicks(readProcesses(), process.pid) + machineCpuTicks().stolen);

const usedTicks = (): number => machineCpuTicks().busy;

/** The CPU time that the whole machine has used since it started. */
export const machineCpuMs = (): number => usedTicks() * TICK_MS;

/** How many cores are in use while this process sleeps, those of other containers included. */
export async function busyCores(): Promise<number> {
  const cores = meter(usedTicks);
  await systemClock.sleep(SAMPLE_MS);
  return cores();
}

export const busyMessage = (bench: string, cores: number): string =>
  `outlast: MACHINE_BUSY other work used ${cores.toFixed(2)} cores (limit: ${BUSY_CORES_MAX}), so no result is recorded\nat: bench/${bench}.ts\ndo: stop the other work, and start nothing else until the benchmark has ended\n`;
