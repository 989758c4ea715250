// Supervises one process: starts it, detects its exit, and adopts it after an agent restart. The process writes its
// identity (PID and start time) before it executes the binary, so a restarted agent can always find it.
import {
  type ProcessIdentity,
  parseProcessIdentity,
  isProcessRunning,
} from "../../../platform/runtime/process-identity.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { signalProcess, startProcess } from "../../../platform/runtime/process.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";

export interface SupervisedExit {
  readonly code: number | null;
  readonly signal: string | null;
}

export interface SupervisedProcess {
  readonly pid: number;
  readonly attached: boolean;
  /** An adopted process is not our child, so its exit code is unknown. */
  readonly exited: Promise<SupervisedExit>;
  /** Sends SIGTERM, then SIGKILL after `graceMs`. Resolves when the process has exited. */
  stop(graceMs: number): Promise<void>;
}

export interface SuperviseOptions {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly inheritsEnvironment?: boolean | undefined;
  readonly identityFile: string;
  readonly stdio: ["ignore", number | "inherit", number | "inherit"];
}

/** The poll interval for an adopted process. Each poll wakes the agent, for as long as the process runs. */
const POLL_MS = 100;
const STOPPING_POLL_MS = 25;

/** A shell script that records its own identity and then executes the binary. */
const EXEC_WRAPPER = `IFS= read -r stat </proc/self/stat && IFS= read -r boot </proc/sys/kernel/random/boot_id && printf '%s\\n%s\\n' "$boot" "$stat" >"$1" && shift && exec "$@"`;

/** Adopts the process that a previous agent started, if it is still running. */
export async function adoptSupervisedProcess(
  identityFile: string,
  clock: Clock,
): Promise<SupervisedProcess | null> {
  const identity = parseProcessIdentity(await readText(identityFile));
  if (identity === null || !isProcessRunning(identity)) return null;
  const stopPolling = new AbortController();
  const exited = (async (): Promise<SupervisedExit> => {
    while (!stopPolling.signal.aborted && isProcessRunning(identity))
      await coalescedSleep(clock, POLL_MS, stopPolling.signal);
    return { code: null, signal: null };
  })();
  return {
    pid: identity.pid,
    attached: true,
    exited,
    stop: async (graceMs) => {
      await terminate(identity, graceMs, clock);
      stopPolling.abort();
      await exited;
    },
  };
}

export async function startSupervisedProcess(options: SuperviseOptions): Promise<SupervisedProcess> {
  const child = await startProcess(["sh", "-c", EXEC_WRAPPER, "sh", options.identityFile, ...options.argv], {
    env: options.env,
    inheritsEnvironment: options.inheritsEnvironment,
    stdio: options.stdio,
    detached: true, // its own process group outlives the agent and gets no terminal signals
  });
  child.process.unref();
  return {
    pid: child.pid,
    attached: false,
    exited: child.exited,
    stop: (graceMs) => child.stop(graceMs),
  };
}

async function terminate(identity: ProcessIdentity, graceMs: number, clock: Clock): Promise<void> {
  const deadlineMs = clock.nowMs() + graceMs;
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    if (!isProcessRunning(identity)) return;
    if (!signalProcess(identity.pid, signal)) return;
    while (isProcessRunning(identity)) {
      if (signal === "SIGTERM" && clock.nowMs() > deadlineMs) break;
      await clock.sleep(STOPPING_POLL_MS);
    }
  }
}

/** Describes a process for the next supervisor, which did not start it. */
export const asInherited = (running: SupervisedProcess | null): SupervisedProcess | null =>
  running && {
    pid: running.pid,
    attached: true,
    exited: running.exited,
    stop: (graceMs) => running.stop(graceMs),
  };

const RESTART_DELAY_MAX_MS = 5_000;

/**
 * Exponential backoff by the number of consecutive runs that exited before becoming ready. There is no delay after a
 * good run.
 */
export const restartDelayMs = (failedStarts: number): number =>
  failedStarts === 0 ? 0 : Math.min(RESTART_DELAY_MAX_MS, 100 * 2 ** (failedStarts - 1));
