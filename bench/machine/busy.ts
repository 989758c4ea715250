// Measures how much of the machine other work is using, so that no benchmark records a time beside it.
import { cpus } from "node:os";
import { systemClock } from "../../src/runtime/clock.ts";

/** An idle machine with its usual daemons stays well below this. */
export const BUSY_CORES_MAX = 0.25;
const SAMPLE_MS = 2_000;

function times(): { readonly busy: number; readonly all: number } {
  const each = cpus().map(({ times: { user, nice, sys, irq, idle } }) => ({
    busy: user + nice + sys + irq,
    idle,
  }));
  const busy = each.reduce((sum, core) => sum + core.busy, 0);
  return { busy, all: each.reduce((sum, core) => sum + core.idle, busy) };
}

/** How many cores are in use while this process sleeps. */
export async function busyCores(): Promise<number> {
  const before = times();
  await systemClock.sleep(SAMPLE_MS);
  const after = times();
  return (cpus().length * (after.busy - before.busy)) / (after.all - before.all);
}
