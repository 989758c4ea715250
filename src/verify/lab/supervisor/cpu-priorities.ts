// Sets CPU priorities for when the machine is overloaded (docs/adr/0002). The processes that every request or lease
// renewal passes through come first.
//
// An unprivileged user can only lower priorities. With sched_autogroup, a process's niceness counts only within its
// session, so the session's niceness is set instead. The kernel limits unprivileged users to ten such changes per
// second, and engines and front-ends keep starting new sessions, so a loop adjusts them one at a time. Without
// autogroups nothing is done. The scheduling delay is measured in either case.
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { matchesProcessName } from "./host.ts";

const PREFERRED_PROCESSES = ["relay", "keeper", "ledger", "wireguard-go", "agent", "etcd"];
const OTHER_NICENESS = 4;
const RECIPE_GENERATOR_NICENESS = 10;
const NEXT_CHANGE_MS = 110;
const POLL_MS = 1_000;

/** 0 leaves the priority unchanged. */
function nicenessOf(argv: readonly string[]): number {
  if (PREFERRED_PROCESSES.some((name) => matchesProcessName(argv, name))) return 0;
  return matchesProcessName(argv, "recipe-load") ? RECIPE_GENERATOR_NICENESS : OTHER_NICENESS;
}

export function startCpuPriorities(clock: Clock): AsyncDisposable {
  const stopped = new AbortController();
  const loop = (async () => {
    if (!existsSync("/proc/self/autogroup")) return;
    const adjustedGroups = new Set([groupOf("self")]);
    while (!stopped.signal.aborted)
      await clock.sleep(deprioritiseNext(adjustedGroups) ? NEXT_CHANGE_MS : POLL_MS, stopped.signal);
  })();
  return {
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      await loop;
    },
  };
}

const groupOf = (pid: string) => readFileSync(`/proc/${pid}/autogroup`, "utf8").split(" ")[0] ?? "";

/**
 * Lowers the priority of one more session, or returns false if none is left. The supervisor's /proc shows only its own
 * lab.
 */
function deprioritiseNext(adjustedGroups: Set<string>): boolean {
  for (const pid of readdirSync("/proc")) {
    if (!/^\d+$/.test(pid)) continue;
    try {
      const group = groupOf(pid);
      if (adjustedGroups.has(group)) continue;
      const niceness = nicenessOf(readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0"));
      if (niceness > 0) writeFileSync(`/proc/${pid}/autogroup`, String(niceness));
      adjustedGroups.add(group);
      if (niceness > 0) return true;
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code === "EAGAIN") return true; // rate-limited by the kernel
      // Otherwise the process has exited.
    }
  }
  return false;
}
