// Unmounts a volume once its engine has stopped and, in a switchover, sends its final state to the next primary.
import type { Failure } from "../../../core/outcome.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";
import { FAILED_HANDOVER, type HandoverResult } from "../../../engines/contracts/replication.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { EngineShutdown } from "./engine-shutdown.ts";
import { HANDOVER_SEND_MS, HANDOVER_STOP_MS } from "./host-api.ts";
import type { VolumeHostTask } from "./host-task.ts";
import type { HostedReplica, MountedVolume, VolumeHostContext } from "./mode.ts";
import { volumeMemberLayout } from "./layout.ts";
import { endWrites } from "./other-writers.ts";

export interface StoppingEngine extends EngineShutdown {
  readonly mount: MountedVolume;
  /** Call it once the engine has ended (outside-state.ts). */
  readonly findOutsideState: () => Promise<Failure | null>;
}

export interface VolumeHandover {
  /** For a stop that is not a switchover. */
  unmount(engine: StoppingEngine): Promise<unknown>;
  handOver(engine: StoppingEngine, target: string, cancel: AbortSignal): Promise<HandoverResult>;
}

const POLL_MS = 50;
/** An engine that is waiting for a failed peer cannot shut down, so after this long its disk returns errors. */
const CLEAN_STOP_MS = 2_000;
const TARGET_LOST_MS = 3_000;

/** `closing` aborts when the volume host exits. */
export function volumeHandover(
  replica: HostedReplica,
  task: VolumeHostTask,
  closing: AbortSignal,
  { clock, log }: VolumeHostContext,
): VolumeHandover {
  /** Returns whether `work` succeeds within `limitMs`. After `cancel`, it has only as long as in any other stop. */
  async function endsInTime(work: Promise<unknown>, limitMs: number, cancel: AbortSignal): Promise<boolean> {
    const ended = new AbortController();
    work.then(() => ended.abort(), reportedElsewhere);
    await clock.sleep(limitMs - CLEAN_STOP_MS, AbortSignal.any([ended.signal, cancel]));
    await clock.sleep(CLEAN_STOP_MS, ended.signal);
    return ended.signal.aborted;
  }

  /** Unmounts the volume once the engine has exited. If that takes too long, kills it, demotes the replica and returns false. */
  async function unmount(
    engine: StoppingEngine,
    limitMs = CLEAN_STOP_MS,
    cancel = closing,
  ): Promise<boolean> {
    const unmounting = engine.ended.then(() => engine.mount[Symbol.asyncDispose]());
    const isInTime = await endsInTime(unmounting, limitMs, cancel);
    try {
      if (!isInTime) {
        engine.kill();
        await replica.demote(true);
      }
    } finally {
      await unmounting;
    }
    return isInTime;
  }

  /** Runs `send` with a signal that also aborts once `target` has been disconnected for a while, so that clients do not wait for it in vain. */
  async function whileConnected<T>(
    target: string,
    signal: AbortSignal,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const stop = new AbortController();
    const watched = AbortSignal.any([signal, stop.signal]);
    const watching = (async () => {
      for (let seenAtMs = clock.nowMs(); !watched.aborted; await clock.sleep(POLL_MS, watched)) {
        const { link, disconnected = [] } = replica.status();
        if (link !== "away" && !disconnected.includes(target)) seenAtMs = clock.nowMs();
        else if (clock.nowMs() - seenAtMs > TARGET_LOST_MS) stop.abort();
      }
    })();
    try {
      return await send(watched);
    } finally {
      stop.abort();
      await watching;
    }
  }

  /** Returns why the volume may lack what the stopped engine was to save, or null. */
  async function finishWrites({ ended, mount, findOutsideState }: StoppingEngine): Promise<string | null> {
    const hasSucceeded = await ended;
    try {
      const writer = await endWrites(volumeMemberLayout(task.folder).mountPoint);
      await mount.flush?.();
      const outside = await findOutsideState();
      if (outside !== null) return `${outside.what}; ${outside.next}`;
      return hasSucceeded
        ? writer
        : "the application failed while it shut down, or its start command did not wait for all its processes and exit with 0";
    } catch (cause) {
      return `the volume could not be checked and flushed: ${errorMessage(cause)}`;
    }
  }

  async function handOver(
    engine: StoppingEngine,
    target: string,
    cancel: AbortSignal,
  ): Promise<HandoverResult> {
    try {
      const isInTime = await endsInTime(engine.ended, HANDOVER_STOP_MS, cancel);
      if (!isInTime && !engine.hasChildExited()) {
        log("the application did not shut down in time and is killed");
        engine.kill();
        // It may not have saved its state. If the target had a final snapshot, no loss would be reported.
        await unmount(engine);
        return FAILED_HANDOVER;
      }
      if (!isInTime) {
        log("processes that the application left behind did not exit in time and are killed");
        engine.kill();
      }
      const finished = finishWrites(engine).then((problem) => {
        if (problem !== null) log(problem);
        return problem === null;
      });
      const position = await withTimeout(HANDOVER_SEND_MS, cancel, (bounded) =>
        whileConnected(target, bounded, async (watched) =>
          (await unmount({ ...engine, ended: finished }, HANDOVER_SEND_MS, watched))
            ? await replica.sendFinalState(target, watched)
            : null,
        ),
      );
      if (position === null) log(`the volume could not be flushed to ${target} in time`);
      return { position, isClean: isInTime && position !== null && (await finished) };
    } catch (cause) {
      log(
        `the volume's final state was not sent, so ${target} has at most an earlier one: ${errorMessage(cause)}`,
      );
      return FAILED_HANDOVER;
    } finally {
      await replica.demote(true);
    }
  }

  return { unmount, handOver };
}
