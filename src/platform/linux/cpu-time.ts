// Reads how the whole machine's CPU time was spent (proc_stat(5)).
import { readFileSync } from "node:fs";

/** Since the machine started, in ticks of 10 ms. */
export interface MachineCpuTicks {
  /** Includes `stolen`. */
  readonly busy: number;
  readonly idle: number;
  /** What the hypervisor gave to other machines. */
  readonly stolen: number;
}

export function machineCpuTicks(): MachineCpuTicks {
  const [totals = ""] = readFileSync("/proc/stat", "utf8").split("\n", 1);
  const ticks = totals.split(/ +/).slice(1).map(Number);
  const [user = 0, nice = 0, system = 0, idle = 0, iowait = 0, irq = 0, softirq = 0, stolen = 0] = ticks;
  return { busy: user + nice + system + irq + softirq + stolen, idle: idle + iowait, stolen };
}

/** Returns the busy share of the CPU time between two readings, from 0 to 1, or null if no tick passed. Pure. */
export function cpuBusyRatio(from: MachineCpuTicks, to: MachineCpuTicks): number | null {
  const [busy, idle] = [to.busy - from.busy, Math.max(0, to.idle - from.idle)];
  return busy + idle > 0 ? Math.round((100 * busy) / (busy + idle)) / 100 : null;
}
