// Sets CPU priorities for when the machine is overloaded (docs/adr/0002). The processes that every request or lease
// renewal passes through come first, and those of a host that is just returning come last.
//
// An unprivileged user can only lower priorities. With sched_autogroup, a process's niceness counts only within its
// session, so the session's niceness is set instead. The kernel limits unprivileged users to ten such changes per
// second, and engines and front-ends keep starting new sessions, so a loop keeps adjusting them. Without
// autogroups, or in a CPU cgroup, this has no effect. The scheduling delay is measured in either case.
import { existsSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";
import { labPids, matchesProcessName } from "./host.ts";

const PREFERRED_PROCESSES = ["relay", "keeper", "ledger", "wireguard-go", "agent", "etcd", "mariadbd"];
/** Cassandra's process is named "java", like those of many recipes. */
const PREFERRED_JAVA_CLASS = "org.apache.cassandra.service.CassandraDaemon";
const OTHER_NICENESS = 4;
const RETURNING_NICENESS = 8;
const RECIPE_GENERATOR_NICENESS = 10;
/** Long enough for a site to start its processes, recover or reseed its database, and catch up. */
const RETURNING_MS = 120_000;
/** A younger process may still be running a wrapper, such as nsenter or a shell. */
const SETTLED_MS = 1_500;
const NEXT_CHANGE_MS = 110;
const RETURNING_POLL_MS = 400;
const POLL_MS = 1_000;

function nicenessOf(argv: readonly string[]): number {
  if (PREFERRED_PROCESSES.some((name) => matchesProcessName(argv, name))) return 0;
  if (argv.includes(PREFERRED_JAVA_CLASS)) return 0;
  return matchesProcessName(argv, "recipe-load") ? RECIPE_GENERATOR_NICENESS : OTHER_NICENESS;
}

export interface CpuPriorities extends AsyncDisposable {
  /**
   * Lowers the priority of the host with this init for a while. On a machine of its own, its start would take no CPU time
   * from the sites that serve clients.
   */
  markReturning(initPid: number): void;
  /** Ends that for all hosts, because after a new fault any of them may have to serve. */
  clearReturning(): void;
}

interface LabProcess {
  readonly firstSeenAtMs: number;
  /** Identifies its session. */
  readonly autogroup: string;
  /** Identifies its host. */
  readonly networkNamespace: string;
  /** What it needs unless its host is returning. */
  readonly usualNiceness: number;
}

function networkNamespaceOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch (cause) {
    return ifProcessHidden(`hidden ${pid}`)(cause);
  }
}

const groupOf = (pid: number | "self"): string =>
  readFileSync(`/proc/${pid}/autogroup`, "utf8").split(" ")[0] ?? "";

export function startCpuPriorities(clock: Clock): CpuPriorities {
  const stopped = new AbortController();
  const scheduler = passScheduler(clock);
  let processes = new Map<number, LabProcess>();
  /** Autogroup → the niceness that it was given. */
  const nicenesses = new Map<string, number>();
  /** Network namespace → when its host stops counting as returning. */
  const returningUntilMs = new Map<string, number>();

  /** Returns null if the process has exited. */
  function readProcess(pid: number): LabProcess | null {
    const known = processes.get(pid);
    if (known !== undefined && clock.nowMs() - known.firstSeenAtMs > SETTLED_MS) return known;
    try {
      return {
        firstSeenAtMs: known?.firstSeenAtMs ?? clock.nowMs(),
        autogroup: groupOf(pid),
        networkNamespace: networkNamespaceOf(pid),
        usualNiceness: nicenessOf(readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")),
      };
    } catch (cause) {
      return ifProcessHidden(null)(cause);
    }
  }

  function refreshProcesses(): void {
    processes = new Map(
      labPids().flatMap((pid) => {
        const labProcess = readProcess(pid);
        return labProcess === null ? [] : [[pid, labProcess] as const];
      }),
    );
  }

  /** Returns false if the kernel's rate limit has left sessions unadjusted. A session's first process decides for it. */
  function adjustSessions(ownGroup: string): boolean {
    const visitedGroups = new Set([ownGroup]);
    for (const [pid, { autogroup, networkNamespace, usualNiceness }] of processes) {
      if (visitedGroups.has(autogroup)) continue;
      visitedGroups.add(autogroup);
      const floor = returningUntilMs.has(networkNamespace) ? RETURNING_NICENESS : 0;
      const niceness = Math.max(usualNiceness, floor);
      if (niceness === (nicenesses.get(autogroup) ?? 0)) continue;
      try {
        writeFileSync(`/proc/${pid}/autogroup`, String(niceness));
        nicenesses.set(autogroup, niceness);
      } catch (cause) {
        if ((cause as NodeJS.ErrnoException).code === "EAGAIN") return false;
        // Otherwise the process has exited, or belongs to another user.
      }
    }
    for (const autogroup of nicenesses.keys())
      if (!visitedGroups.has(autogroup)) nicenesses.delete(autogroup);
    return true;
  }

  const loop = (async () => {
    if (!existsSync("/proc/self/autogroup")) return;
    const ownGroup = groupOf("self");
    for (let isDone = true; !stopped.signal.aborted; ) {
      for (const [namespace, untilMs] of returningUntilMs)
        if (clock.nowMs() >= untilMs) returningUntilMs.delete(namespace);
      const idleMs = returningUntilMs.size > 0 ? RETURNING_POLL_MS : POLL_MS;
      if (isDone) refreshProcesses();
      isDone = adjustSessions(ownGroup);
      scheduler.begin(isDone ? idleMs : NEXT_CHANGE_MS);
      await scheduler.wait(stopped.signal);
    }
  })();
  return {
    markReturning(initPid) {
      returningUntilMs.set(networkNamespaceOf(initPid), clock.nowMs() + RETURNING_MS);
      scheduler.scheduleWithin(NEXT_CHANGE_MS);
    },
    clearReturning() {
      returningUntilMs.clear();
      scheduler.scheduleWithin(0);
    },
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      await loop;
    },
  };
}
