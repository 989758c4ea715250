// The volume host: the process that serves a site's replica and, while that is the primary, mounts it and runs the
// engine on it. This process must not open files on the volume itself, because it would deadlock waiting for its own
// response.
//
//   secondary ── begin ─► primary ─► mounted ─► engine starting ── serve ─► serving ── engine exit, new epoch ─► exit
//
// The process also exits if the volume's file system becomes read-only, because only a new mount ends that.
import { realpath } from "node:fs/promises";
import { join } from "node:path";
import { done, type Failure, type Outcome, OutlastError } from "../../../core/outcome.ts";
import { FAILED_HANDOVER } from "../../../engines/contracts/replication.ts";
import type { SyncStandbyConfig } from "../../../engines/contracts/engine.ts";
import { type MountInfo, mountAt, readOwnMounts } from "../../../platform/linux/mount-table.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { type DiskState, diskState } from "../../../platform/runtime/files/disk-state.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import {
  bootId,
  descendantsOf,
  parseProcessIdentity,
  isProcessRunning,
} from "../../../platform/runtime/process-identity.ts";
import { type ManagedProcess, signalProcess, startProcess } from "../../../platform/runtime/process.ts";
import { beginShutdown } from "./engine-shutdown.ts";
import { type StoppingEngine, volumeHandover } from "./handover.ts";
import { serveVolumeHostApi, type VolumePromotion, hostStatusMessage } from "./host-api.ts";
import type { HostedApplication, VolumeHostTask } from "./host-task.ts";
import type { MountedVolume, VolumeHostContext } from "./mode.ts";
import { nestedMount, strayListener } from "./outside-state.ts";
import { volumeHostSettings } from "./pending-restart.ts";
import { readVolumeSecret, secretDigest } from "./secret.ts";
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
  readonly mountInfo: MountInfo;
  readonly isServing: boolean;
}

const NO_ACKNOWLEDGEMENT: SyncStandbyConfig = { count: 0, members: [] };
const POLL_MS = 50;
const FILE_SYSTEM_POLL_MS = 1_000;
const OUTSIDE_STATE_POLL_MS = 3_000;

export async function startVolumeHost(
  initialTask: VolumeHostTask,
  context: VolumeHostContext,
): Promise<VolumeHost> {
  let task = initialTask;
  const { folder: memberDirectory } = task;
  const { clock, signal } = context;
  const mode = await loadVolumeMode(task.copies !== undefined);
  const engineFile = join(memberDirectory, "engine.process");
  await killOrphanedEngine(engineFile, clock, signal);
  await mode.detach(volumeMemberLayout(memberDirectory));
  let secret = await waitForSecret(task.secretFile, clock, signal);
  const replica = await mode.serve(task, () => secret, context);
  const exitReason = Promise.withResolvers<string>();
  const serialize = serialQueue();
  let running: RunningEngine | null = null;
  let acknowledgement = NO_ACKNOWLEDGEMENT;
  let space: DiskState | null = null;
  let fileSystemErrors = 0;
  let outsideState: Failure | null = null;
  const fileSystemStatus = () => (space === null ? {} : { space, fileSystemErrors });
  const closing = new AbortController();
  let handover = new AbortController();
  const { unmount, handOver } = volumeHandover(replica, task, closing.signal, context);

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

  /** Kubernetes manages the mounts of claims. */
  const nestedMountOf = async (engine: RunningEngine | null): Promise<Failure | null> =>
    engine === null || task.takesEpoch === true
      ? null
      : await nestedMount(engine.mountInfo, engine.child.pid);

  async function checkOutsideState(): Promise<void> {
    const engine = running;
    secret = (await readVolumeSecret(task.secretFile)) ?? secret;
    const nested = await nestedMountOf(engine);
    // Queued, so that an engine that is starting or stopping is not taken for a stray one.
    await serialize(async () => {
      if (running === null) outsideState = await strayListener(task);
      else if (running.child === engine?.child) outsideState = nested;
    });
  }

  /** A check that fails is no reason to stop the application. A switchover repeats it, and so does a promotion. */
  async function watchOutsideState(): Promise<void> {
    let lastError: string | null = null;
    for (; !closing.signal.aborted; await coalescedSleep(clock, OUTSIDE_STATE_POLL_MS, closing.signal)) {
      const error = await checkOutsideState().then(() => null, errorMessage);
      if (error !== null && error !== lastError)
        context.log(`cannot check the mounts and listeners: ${error}`);
      lastError = error;
    }
  }

  /** Signals the running engine, which from now on counts as stopped. */
  function signalEngine(): StoppingEngine | null {
    if (running === null) return null;
    const engine = running;
    const { child, mount } = engine;
    running = null;
    acknowledgement = NO_ACKNOWLEDGEMENT;
    return {
      ...beginShutdown(child, task.engine.stopSignal ?? "SIGTERM", clock),
      mount,
      findOutsideState: async () => (await strayListener(task)) ?? (await nestedMountOf(engine)),
    };
  }

  async function stopEngine(): Promise<void> {
    const engine = signalEngine();
    if (engine !== null) await unmount(engine);
  }

  /** A failover or a shutdown does not wait for a handover. */
  function interruptHandover<T>(action: () => Promise<T>): Promise<T> {
    handover.abort();
    handover = new AbortController();
    return serialize(action);
  }

  async function begin(promotion: VolumePromotion, application?: HostedApplication): Promise<Outcome> {
    const { epoch } = promotion;
    if (running?.epoch === epoch && replica.status().role === "leads") return done(undefined);
    await stopEngine();
    await replica.demote(true); // sealed: if a newer epoch begins, wait for the agent's instruction
    task = { ...task, ...application };
    outsideState = await strayListener(task);
    if (outsideState !== null) return { kind: "failed", failure: outsideState };
    const outcome = await replica.promote(promotion);
    if (outcome.kind !== "done") return outcome;
    const mount = outcome.value;
    const mountInfo = mountAt(
      await readOwnMounts(),
      await realpath(volumeMemberLayout(memberDirectory).mountPoint),
    );
    const { argv, env, inheritsEnvironment } = task.engine;
    const child = await startProcess(task.takesEpoch === true ? [...argv, "--epoch", String(epoch)] : argv, {
      env,
      inheritsEnvironment,
      stdio: ["ignore", "inherit", "inherit"],
    });
    const stat = await readText(`/proc/${child.pid}/stat`);
    await writeFileAtomic(engineFile, `${bootId()}\n${stat ?? ""}`);
    running = { epoch, child, mount, mountInfo, isServing: false };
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
      return hostStatusMessage({
        replica: status,
        engine,
        acknowledgement,
        settings: volumeHostSettings(task, running !== null),
        secretDigest: secretDigest(secret),
        ...fileSystemStatus(),
        ...(outsideState !== null && { outsideState }),
      });
    },
    begin: ({ application, ...promotion }) => serialize(() => asOutcome(() => begin(promotion, application))),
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
      return (await replica.handoverObstacle?.()) ?? (await nestedMountOf(running));
    },
    handOver({ target }) {
      const cancel = handover.signal;
      return serialize(async () => {
        const engine = signalEngine();
        return engine === null ? FAILED_HANDOVER : await handOver(engine, target, cancel);
      });
    },
    end: () =>
      interruptHandover(async () => {
        await stopEngine();
        exitReason.resolve("a shutdown was requested");
        return null;
      }),
  });
  Promise.all([watchFileSystem(), watchOutsideState()]).catch((cause: Error) =>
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
  if (orphan === null || !isProcessRunning(orphan)) return;
  let running = [orphan, ...descendantsOf(orphan.pid)];
  while (running.length > 0 && !signal.aborted) {
    for (const { pid } of running) signalProcess(pid, "SIGKILL");
    await clock.sleep(POLL_MS, signal);
    running = running.filter((each) => isProcessRunning(each));
  }
}

async function waitForSecret(file: string, clock: Clock, signal: AbortSignal): Promise<Buffer> {
  const secret = await pollUntil(
    () => readVolumeSecret(file),
    (content) => content !== null,
    { clock, intervalMs: POLL_MS, signal },
  );
  if (secret === null) throw signal.reason;
  return secret;
}
