// The volume host: the process that serves a site's replica and, while that is the primary, mounts it and runs the
// engine on it. This process must not open files on the volume itself, because it would deadlock waiting for its own
// response.
//
//   secondary ── begin ─► primary ─► mounted ─► engine starting ── serve ─► serving ── engine exit, new epoch ─► exit
//
// The process also exits if the volume's file system becomes read-only, because only a new mount ends that.
import { join } from "node:path";
import { done, type Outcome, OutlastError } from "../../../core/outcome.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";
import { FAILED_HANDOVER, type HandoverResult } from "../../../engines/contracts/replication.ts";
import type { SyncStandbyConfig } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { type DiskState, diskState } from "../../../platform/runtime/files/disk-state.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import {
  bootId,
  parseProcessIdentity,
  isProcessRunning,
} from "../../../platform/runtime/process-identity.ts";
import { type ManagedProcess, signalProcess, startProcess } from "../../../platform/runtime/process.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { endWrites } from "./other-writers.ts";
import { beginShutdown, type EngineShutdown } from "./engine-shutdown.ts";
import {
  HANDOVER_SEND_MS,
  HANDOVER_STOP_MS,
  serveVolumeHostApi,
  type VolumePromotion,
  hostStatusMessage,
} from "./host-api.ts";
import type { MountedVolume, VolumeHostTask, VolumeHostContext } from "./mode.ts";
import { loadVolumeMode } from "./modes.ts";
import { volumeMemberLayout } from "./layout.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";

export interface VolumeHost extends AsyncDisposable {
  /** Resolves with the reason why this process must exit. It restarts as a secondary. */
  readonly exitReason: Promise<string>;
}

interface RunningEngine {
  readonly epoch: number;
  readonly child: ManagedProcess;
  readonly mount: MountedVolume;
  readonly isServing: boolean;
}

interface StoppingEngine extends EngineShutdown {
  readonly mount: MountedVolume;
}

const NO_ACKNOWLEDGEMENT: SyncStandbyConfig = { count: 0, members: [] };
const POLL_MS = 50;
const FILE_SYSTEM_POLL_MS = 1_000;
/** An engine that is waiting for a failed peer cannot shut down, so after this long its disk returns errors. */
const CLEAN_STOP_MS = 2_000;
const TARGET_LOST_MS = 3_000;

export async function startVolumeHost(task: VolumeHostTask, context: VolumeHostContext): Promise<VolumeHost> {
  const { folder: memberDirectory } = task;
  const { clock, signal, log } = context;
  const mode = await loadVolumeMode(task.copies !== undefined);
  const engineFile = join(memberDirectory, "engine.process");
  await killOrphanedEngine(engineFile, clock, signal);
  await mode.detach(volumeMemberLayout(memberDirectory));
  const secret = await waitForSecret(task.secretFile, clock, signal);
  const replica = await mode.serve(task, secret, context);
  const exitReason = Promise.withResolvers<string>();
  const serialize = serialQueue();
  let running: RunningEngine | null = null;
  let acknowledgement = NO_ACKNOWLEDGEMENT;
  let space: DiskState | null = null;
  let fileSystemErrors = 0;
  const fileSystemStatus = () => (space === null ? {} : { space, fileSystemErrors });
  const closing = new AbortController();
  let handover = new AbortController();

  /** Reads only what the kernel has in memory, so it works while flushes are waiting for the peer. */
  async function checkFileSystem(): Promise<void> {
    const engine = running;
    const directory =
      engine === null ? replica.secondaryMount : volumeMemberLayout(memberDirectory).mountPoint;
    const state = directory === null ? null : await diskState(directory);
    const hasAborted = (await engine?.mount.hasAborted()) ?? false;
    const errorCount = (await engine?.mount.errorCount?.()) ?? 0;
    if (running?.child !== engine?.child) return; // mounted or unmounted meanwhile
    fileSystemErrors = errorCount;
    space = typeof state === "string" ? null : state;
    const refusal = hasAborted ? "aborted after an error" : state;
    if (typeof refusal === "string")
      exitReason.resolve(`the volume's file system accepts no writes (${refusal})`);
  }

  async function watchFileSystem(): Promise<void> {
    for (; !closing.signal.aborted; await coalescedSleep(clock, FILE_SYSTEM_POLL_MS, closing.signal))
      await checkFileSystem();
  }

  /** Signals the running engine, which from now on counts as stopped. */
  function signalEngine(): StoppingEngine | null {
    if (running === null) return null;
    const { child, mount } = running;
    running = null;
    acknowledgement = NO_ACKNOWLEDGEMENT;
    return { ...beginShutdown(child, task.engine.stopSignal ?? "SIGTERM", clock), mount };
  }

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
    cancel = closing.signal,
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

  async function stopEngine(): Promise<void> {
    const engine = signalEngine();
    if (engine !== null) await unmount(engine);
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
  async function finishWrites({ ended, mount }: StoppingEngine): Promise<string | null> {
    const hasSucceeded = await ended;
    try {
      const writer = await endWrites(volumeMemberLayout(memberDirectory).mountPoint).finally(() =>
        mount.flush?.(),
      );
      return hasSucceeded
        ? writer
        : "the application failed while it shut down, or its start command did not wait for all its processes and exit with 0";
    } catch (cause) {
      return `the volume could not be checked and flushed: ${errorMessage(cause)}`;
    }
  }

  async function handOver(target: string, cancel: AbortSignal): Promise<HandoverResult> {
    const engine = signalEngine();
    if (engine === null) return FAILED_HANDOVER;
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
    } finally {
      await replica.demote(true);
    }
  }

  /** A failover or a shutdown does not wait for a handover. */
  function interruptHandover<T>(action: () => Promise<T>): Promise<T> {
    handover.abort();
    handover = new AbortController();
    return serialize(action);
  }

  async function begin(promotion: VolumePromotion): Promise<Outcome> {
    const { epoch } = promotion;
    if (running?.epoch === epoch && replica.status().role === "leads") return done(undefined);
    await stopEngine();
    await replica.demote(true); // sealed: if a newer epoch begins, wait for the agent's instruction
    const outcome = await replica.promote(promotion);
    if (outcome.kind !== "done") return outcome;
    const mount = outcome.value;
    const { argv, env, inheritsEnvironment } = task.engine;
    const child = await startProcess(task.takesEpoch === true ? [...argv, "--epoch", String(epoch)] : argv, {
      env,
      inheritsEnvironment,
      stdio: ["ignore", "inherit", "inherit"],
    });
    const stat = await readText(`/proc/${child.pid}/stat`);
    await writeFileAtomic(engineFile, `${bootId()}\n${stat ?? ""}`);
    running = { epoch, child, mount, isServing: false };
    void child.exited.then(() => {
      if (running?.child === child) exitReason.resolve("the database exited");
    });
    void mount.lost.then(() => {
      if (running?.child === child) exitReason.resolve("the volume's block device was lost");
    });
    return done(undefined);
  }

  async function serve(required: SyncStandbyConfig): Promise<Outcome> {
    if (running === null)
      return definiteFailure(
        "NOT_PRIMARY",
        "the database is not running on this replica",
        memberDirectory,
        "promote it first",
      );
    const outcome = await replica.requireAcknowledgement(required);
    if (outcome.kind !== "done") return outcome;
    acknowledgement = required;
    running = { ...running, isServing: true };
    return done(undefined);
  }

  const rpcServer = await serveVolumeHostApi(memberDirectory, {
    standing: async () => ({ ...replica.status(), host: fileSystemStatus() }),
    async look() {
      const status = replica.status();
      if (running !== null && status.role === "follows")
        exitReason.resolve(
          status.disk?.failure == null ? "a newer epoch has begun" : "the replica's disk failed",
        );
      const engine = running === null ? "none" : running.isServing ? "serves" : "starting";
      return hostStatusMessage({ replica: status, engine, acknowledgement, ...fileSystemStatus() });
    },
    begin: (promotion) => serialize(() => asOutcome(() => begin(promotion))),
    serve: (input) => serialize(() => serve(input.acknowledgement)),
    follow: ({ sealed }) =>
      interruptHandover(async () => {
        await stopEngine();
        await replica.demote(sealed);
        return null;
      }),
    async sync() {
      await replica.sync();
      return null;
    },
    async hurry() {
      replica.speedUp();
      return (await replica.handoverObstacle?.()) ?? null;
    },
    handOver({ target }) {
      const cancel = handover.signal;
      return serialize(() => handOver(target, cancel));
    },
    end: () =>
      interruptHandover(async () => {
        await stopEngine();
        exitReason.resolve("a shutdown was requested");
        return null;
      }),
  });
  watchFileSystem().catch((cause: Error) =>
    exitReason.resolve(`the volume's file system cannot be checked: ${cause.message}`),
  );
  return {
    exitReason: exitReason.promise,
    async [Symbol.asyncDispose]() {
      closing.abort();
      await using _replica = replica;
      await using _rpcServer = rpcServer;
      await interruptHandover(stopEngine);
    },
  };
}

async function asOutcome(action: () => Promise<Outcome>): Promise<Outcome> {
  try {
    return await action();
  } catch (cause) {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    throw cause;
  }
}

/**
 * Kills an engine whose volume host was killed. It has lost its disk, and would keep the next engine from binding its
 * port.
 */
async function killOrphanedEngine(file: string, clock: Clock, signal: AbortSignal): Promise<void> {
  const orphan = parseProcessIdentity(await readText(file));
  while (orphan !== null && isProcessRunning(orphan) && !signal.aborted) {
    signalProcess(orphan.pid, "SIGKILL");
    await clock.sleep(POLL_MS, signal);
  }
}

async function waitForSecret(file: string, clock: Clock, signal: AbortSignal): Promise<Buffer> {
  const text = await pollUntil(
    () => readText(file),
    (content) => content !== null,
    { clock, intervalMs: POLL_MS, signal },
  );
  if (text === null) throw signal.reason;
  return Buffer.from(text.trim());
}
