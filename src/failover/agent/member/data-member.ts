// Supervises the site's engine process: starts it, adopts one that is still running, and restarts it unless it was
// stopped deliberately. The engine always starts as a standby, and its own settings name its source.
import type { Outcome, Reading } from "../../../core/outcome.ts";
import type {
  EngineDrain,
  MemberObservation,
  ActionProof,
  ReplicatedMember,
  ReplicationAction,
} from "../../../engines/contracts/engine.ts";
import { diskOutcome, orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { type MemberProcessOptions, MEMBER_STOP_GRACE_MS } from "./process.ts";
import { asInherited, type SupervisedExit, type SupervisedProcess, restartDelayMs } from "./supervise.ts";
import { abortAfter } from "../../../platform/runtime/clock.ts";
import { currentHost } from "../../host.ts";

interface TrackedHandover {
  /** Returns the position that the next primary must have, or null. */
  perform(target: string, epoch: number, signal: AbortSignal): Promise<number | null>;
  /** Whether this agent has handed that epoch over cleanly. */
  wasClean(epoch: number): boolean;
}

function trackedHandover(handOver: NonNullable<ReplicatedMember["handOver"]>): TrackedHandover {
  let cleanEpoch: number | null = null;
  return {
    async perform(target, epoch, signal) {
      const { position, isClean } = await handOver(target, signal);
      if (isClean) cleanEpoch = epoch;
      return position;
    },
    wasClean: (epoch) => epoch === cleanEpoch,
  };
}

export interface DataMember extends AsyncDisposable {
  hasData(): Promise<boolean>;
  /** Returns unknown while the engine is not running. */
  observe(signal: AbortSignal): Promise<Reading<MemberObservation>>;
  perform(action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>>;
  /** Null if this engine cannot be drained. */
  readonly drain: EngineDrain | null;
  /** Absent if a switchover need not wait for the engine's shutdown. */
  readonly handOver?: TrackedHandover | undefined;
  readonly securing?: ReplicatedMember["securing"] | undefined;
  /** Identifies the current engine process, or returns null if none is running. */
  process(): string | null;
  pid(): number | null;
  /** Absent if the engine's standbys need not match the primary's limits (src/engines/contracts/engine.ts). */
  readonly raiseLimits?: ReplicatedMember["raiseLimits"];
  readonly removeLeftovers?: ReplicatedMember["removeLeftovers"];
  /** Restarts the engine. It is killed if it does not shut down cleanly within `graceMs`. */
  restart(graceMs: number, reason?: string): Promise<void>;
  /** Starts the engine and keeps it running. */
  start(): void;
  /** Registers a callback for each exit of the engine. `wasStopped` means that `stop` has caused it, and `restartReason` that a restart has. */
  onExit(callback: (exit: SupervisedExit, wasStopped: boolean, restartReason: string | null) => void): void;
  /** Stops the engine until `start` is called. It is killed if it does not shut down cleanly within `graceMs`. */
  stop(graceMs: number): Promise<void>;
  /** Ends the supervision, and returns the process. It can still be observed, but is never stopped or restarted from here. */
  detach(): Promise<SupervisedProcess | null>;
}

/** For a planned shutdown, which writes a checkpoint. */
export const CLEAN_SHUTDOWN_MS = 120_000;
/** Just below the engines' timeouts for an observation. A database in crash recovery refuses one at once. */
const SILENT_MS = 450;
const KILL_GRACE_MS = 50;
const STOP_AGAIN_MS = 500;
const OUTGROWN_EVERY_MS = 1_000;
const OUTGROWN_GRACE_MS = 5_000;

/** Whether the engine is unresponsive or has log left to replay. */
const isUnresponsiveOrReplaying = (reading: Reading<MemberObservation>): boolean =>
  reading.kind === "unknown" || reading.value.replication?.replaying === true;

export async function startDataMember(options: MemberProcessOptions): Promise<DataMember> {
  const { plan, engine, installed, spec, clock, log } = options;
  if (engine.replication === undefined) throw new RangeError(`${engine.kind} has no replication`);
  const replicatedMember = engine.replication.attach({ installed, member: spec, plan });
  const launcher = currentHost().memberProcess(options);
  const stopController = new AbortController();
  let shouldRun = false;
  let wake = Promise.withResolvers<void>();
  let running: SupervisedProcess | null = options.inherited ?? (await launcher.attach());
  const detached = Promise.withResolvers<null>();
  let isDetached = false;
  let processIdentity = running === null ? null : await identifyProcess(running.pid);
  const exitCallbacks: Parameters<DataMember["onExit"]>[0][] = [];
  let restartReason: string | null = null;
  let failedStarts = 0;
  let hasResponded = false;
  /** Why the last process exited before responding. Null if it did respond, or was stopped deliberately. */
  let startFailure: string | null = null;
  /** The last output of a process that exited unexpectedly, kept until an action succeeds. */
  let lastOutput: string | null = null;

  /** Builds a unique process identity from the boot ID, the PID and the start time. */
  async function identifyProcess(pid: number): Promise<string> {
    const bootId = ((await currentHost().readText("/proc/sys/kernel/random/boot_id")) ?? "").trim();
    const stat = (await currentHost().readText(`/proc/${pid}/stat`)) ?? "";
    return `${bootId} ${pid} ${stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "gone"}`;
  }

  async function supervise(): Promise<void> {
    while (!stopController.signal.aborted) {
      if (running === null) {
        const { promise: woken } = wake; // taken first, so that no wake-up is missed
        if (!shouldRun || !(await engine.hasData(spec.memberDirectory))) {
          await woken;
          continue;
        }
        const launch = engine.launch(installed, { ...spec, clusterState: "existing" }, plan);
        const started = await orDiskFailure(launcher.start(launch));
        if (started.kind !== "done") {
          startFailure = started.failure.what;
          failedStarts += 1;
          await clock.sleep(restartDelayMs(failedStarts), stopController.signal);
          continue;
        }
        const child = started.value;
        processIdentity = await identifyProcess(child.pid);
        running = child;
        hasResponded = false;
        if (!shouldRun) await child.stop(KILL_GRACE_MS); // `stop` was called during the start
      }
      log.emit({ event: "member-started", member: spec.name, pid: running.pid, attached: running.attached });
      const exit = await Promise.race([running.exited, detached.promise]);
      if (exit === null) return;
      const { code, signal } = exit;
      running = null;
      processIdentity = null;
      for (const callback of exitCallbacks) callback(exit, !shouldRun, restartReason);
      restartReason = null;
      log.emit({ event: "member-exited", member: spec.name, code, signal });
      failedStarts = hasResponded ? 0 : failedStarts + 1;
      if (shouldRun) lastOutput = await launcher.lastOutput();
      startFailure = hasResponded || !shouldRun ? null : lastOutput;
      if (shouldRun && !stopController.signal.aborted)
        await clock.sleep(restartDelayMs(failedStarts), stopController.signal);
    }
  }
  const supervision = supervise();
  async function shutDownCleanly(child: SupervisedProcess, graceMs: number): Promise<void> {
    if (isDetached) return;
    const exited = new AbortController();
    void child.exited.then(() => exited.abort());
    const timeoutSignal = abortAfter(graceMs);
    const request = () => replicatedMember.perform({ kind: "stop" }, timeoutSignal).catch(diskOutcome);
    const isAccepted = (await request()).kind === "done";
    // An engine that has no PID file yet takes itself for stopped, so only the exit of the process is proof.
    const untilExit = AbortSignal.any([exited.signal, timeoutSignal]);
    while (isAccepted && !untilExit.aborted) {
      await clock.sleep(STOP_AGAIN_MS, untilExit);
      if (!untilExit.aborted) await request();
    }
    await child.stop(isAccepted ? graceMs : KILL_GRACE_MS);
    await child.exited;
  }
  let checkedAtMs = Number.NEGATIVE_INFINITY;
  async function restartIfLimitsTooLow(child: SupervisedProcess, signal: AbortSignal): Promise<void> {
    if (replicatedMember.limitRestartReason === undefined || clock.nowMs() - checkedAtMs < OUTGROWN_EVERY_MS)
      return;
    checkedAtMs = clock.nowMs();
    const reason = await replicatedMember.limitRestartReason(signal);
    if (reason === null || running !== child || isDetached) return;
    log.info(`restarting the database: ${reason}`);
    restartReason = reason;
    await shutDownCleanly(child, OUTGROWN_GRACE_MS);
  }
  const wakeUp = () => {
    wake.resolve();
    wake = Promise.withResolvers<void>();
  };

  const member: DataMember = {
    hasData: () => engine.hasData(spec.memberDirectory),
    async observe(signal) {
      const observedProcess = running;
      if (observedProcess === null) {
        const reason = startFailure === null ? "not running" : `failed to start: ${startFailure}`;
        return { kind: "unknown", reason, sinceMs: clock.nowMs() };
      }
      const requestedAtMs = clock.nowMs();
      const reading = await replicatedMember.observe(signal);
      const isSilent = reading.kind === "unknown" && clock.nowMs() - requestedAtMs >= SILENT_MS;
      if (isUnresponsiveOrReplaying(reading)) await restartIfLimitsTooLow(observedProcess, signal);
      if (running !== observedProcess)
        return { kind: "unknown", reason: "the process has exited", sinceMs: clock.nowMs() };
      if (reading.kind === "known") hasResponded = true;
      return isSilent ? { ...reading, isSilent } : reading;
    },
    async perform(action, signal) {
      const outcome = await replicatedMember.perform(action, signal).catch(diskOutcome);
      if (outcome.kind === "done") lastOutput = null;
      if (outcome.kind !== "unknown" || lastOutput === null) return outcome;
      const what = `${outcome.failure.what}; the database's last output before it exited: ${lastOutput}`;
      return { ...outcome, failure: { ...outcome.failure, what } };
    },
    drain: replicatedMember.drain ?? null,
    securing: replicatedMember.securing,
    handOver: replicatedMember.handOver && trackedHandover(replicatedMember.handOver),
    ...(replicatedMember.raiseLimits === undefined ? {} : { raiseLimits: replicatedMember.raiseLimits }),
    ...(replicatedMember.removeLeftovers === undefined
      ? {}
      : { removeLeftovers: replicatedMember.removeLeftovers }),
    async restart(graceMs, reason = "a planned restart") {
      if (running === null) return;
      restartReason ??= reason;
      await shutDownCleanly(running, graceMs);
    },
    process: () => processIdentity,
    pid: () => running?.pid ?? null,
    onExit: (callback) => void exitCallbacks.push(callback),
    start() {
      shouldRun = true;
      wakeUp();
    },
    async stop(graceMs) {
      shouldRun = false;
      const child = running;
      if (child === null) return;
      await shutDownCleanly(child, graceMs);
    },
    async detach() {
      isDetached = true;
      stopController.abort();
      detached.resolve(null);
      wakeUp();
      await supervision;
      void running?.exited.then(() => ([running, processIdentity] = [null, null]));
      return asInherited(running);
    },
    async [Symbol.asyncDispose]() {
      stopController.abort();
      await member.stop(engine.replication?.stopGraceMs ?? MEMBER_STOP_GRACE_MS);
      wakeUp();
      await supervision;
      await replicatedMember[Symbol.asyncDispose]();
    },
  };
  return member;
}
