// Stops restic if its repository stalls or keeps failing. By itself, restic waits for an SFTP server without a limit, and
// retries an S3 request for 15 minutes with the credentials that it started with. A transfer may take hours, so the limit is
// on the time without progress.
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";
import { listDirectory, readText } from "../../../platform/runtime/files/files.ts";
import type { ManagedProcess } from "../../../platform/runtime/process.ts";

type ChildProcess = ManagedProcess["process"];

const SAMPLES = 4;
/** A waiting restic still prints its progress, and the Go runtime wakes its threads. */
const IDLE_BYTES_PER_MS = 0.25;
const IDLE_CPU_SHARE = 0.01;
const TICK_MS = 10;
const LINE_MAX = 8_192;
/** The kernel functions in which a Go program waits for a connection, a timer or ssh. Files, stdin and stdout block a thread elsewhere. */
const PARKED = /futex|ep_poll|epoll|nanosleep|^do_wait\b/;
const RETRY =
  /(\w+\(.*?\)) (?:returned error, retrying after (?:(\d+)m(?!s))?([\d.]+)(ms|s): (.*)|operation successful after)/;

export interface WatchdogOptions {
  readonly limitMs: number;
  /** Builds the error for restic's message. */
  readonly fail: (message: string) => Error;
  /**
   * Called each time restic has been idle for `limitMs`. If it rejects, restic is stopped with that error. `isConnectionStuck`:
   * restic is known to have waited neither for the other end of its pipeline nor for a file system.
   */
  readonly onIdle: (signal: AbortSignal, isConnectionStuck: boolean) => Promise<unknown>;
}

/** Runs restic under `signal`, and passes each of its processes to `onSpawn`. */
export type WatchedRun<T> = (signal: AbortSignal, onSpawn: (child: ChildProcess) => void) => Promise<T>;

/** The returned function takes restic's error output by line, and returns the cause once a request has been retried for `limitMs`. */
export function retryLimiter(limitMs: number): (line: string) => string | null {
  const waitedMs = new Map<string, number>();
  return (line) => {
    const [, request, minutes = 0, amount, unit, cause] = RETRY.exec(line) ?? [];
    if (request === undefined) return null;
    if (cause === undefined) {
      waitedMs.delete(request);
      return null;
    }
    const delayMs = Number(minutes) * 60_000 + Number(amount) * (unit === "s" ? 1_000 : 1);
    const totalMs = (waitedMs.get(request) ?? 0) + delayMs;
    waitedMs.set(request, totalMs);
    return totalMs >= limitMs ? `${request}: ${cause}` : null;
  };
}

/** The I/O and CPU time of a process, as the time that an idle restic would need for them. Null if /proc does not show them. */
async function activityMs({ pid }: ChildProcess): Promise<number | null> {
  const read = async (name: string) =>
    (await readText(`/proc/${pid}/${name}`).catch(ifProcessHidden(null))) ?? "";
  const [, readBytes, writtenBytes] = /^rchar: (\d+)\nwchar: (\d+)/.exec(await read("io")) ?? [];
  const [, userTicks, systemTicks, threads] =
    /\) (?:\S+ ){11}(\d+) (\d+) (?:\S+ ){4}(\d+)/.exec(await read("stat")) ?? [];
  // restic has several threads. This is a wrapper script, which is idle however much its child works.
  if (threads === "1") return null;
  const bytes = Number(readBytes) + Number(writtenBytes);
  const cpuMs = (Number(userTicks) + Number(systemTicks)) * TICK_MS;
  return bytes > 0 && cpuMs >= 0 ? bytes / IDLE_BYTES_PER_MS + cpuMs / IDLE_CPU_SHARE : null;
}

/** False if /proc does not show where the threads wait. */
async function waitsForConnection({ pid }: ChildProcess): Promise<boolean> {
  const threads = await listDirectory(`/proc/${pid}/task`).catch(ifProcessHidden([]));
  const channels = await Promise.all(
    threads.map((id) => readText(`/proc/${pid}/task/${id}/wchan`).catch(ifProcessHidden(null))),
  );
  return channels.length > 0 && channels.every((channel) => PARKED.test(channel ?? ""));
}

/** Counts samples instead of time, so that a suspended host does not look idle. */
async function watchActivity(
  running: ReadonlySet<ChildProcess>,
  { limitMs, onIdle }: WatchdogOptions,
  signal: AbortSignal,
): Promise<void> {
  let [baselineMs, idleSamples, stuckSamples] = [0, 0, 0];
  while (true) {
    await clock.sleep(limitMs / SAMPLES, signal);
    if (signal.aborted) return;
    const samples = await Promise.all([...running].map(activityMs));
    const totalMs = samples.reduce<number>((sum, sample) => sum + (sample ?? 0), 0);
    const isIdle = samples.length > 0 && !samples.includes(null) && Math.abs(totalMs - baselineMs) < limitMs;
    idleSamples += 1;
    if (isIdle && (await Promise.all([...running].map(waitsForConnection))).includes(true)) stuckSamples += 1;
    if (isIdle && idleSamples < SAMPLES) continue;
    if (isIdle) await onIdle(signal, stuckSamples > SAMPLES / 2);
    [baselineMs, idleSamples, stuckSamples] = [totalMs, 0, 0];
  }
}

export async function withResticWatchdog<T>(
  options: WatchdogOptions,
  signal: AbortSignal,
  run: WatchedRun<T>,
): Promise<T> {
  const [stop, finished] = [new AbortController(), new AbortController()];
  const running = new Set<ChildProcess>();
  const exhaustedRetry = retryLimiter(options.limitMs);
  /** Why the latest request is being retried. It explains an idle restic better than a timeout does. */
  let retryCause: string | undefined;
  function onSpawn(child: ChildProcess): void {
    running.add(child);
    child.once("exit", () => running.delete(child));
    let partialLine = "";
    child.stderr?.on("data", (chunk: Buffer) => {
      const lines = (partialLine + chunk.toString()).split("\n");
      partialLine = (lines.pop() ?? "").slice(0, LINE_MAX);
      for (const line of lines.filter((each) => RETRY.test(each))) {
        retryCause = RETRY.exec(line)?.at(-1);
        const cause = exhaustedRetry(line);
        if (cause !== null) stop.abort(options.fail(cause));
      }
    });
  }
  const watching = watchActivity(running, options, finished.signal).catch((cause: unknown) =>
    stop.abort(retryCause === undefined ? cause : options.fail(retryCause)),
  );
  try {
    return await run(AbortSignal.any([signal, stop.signal]), onSpawn);
  } catch (cause) {
    throw stop.signal.aborted && !signal.aborted ? stop.signal.reason : cause;
  } finally {
    finished.abort();
    await watching;
  }
}
