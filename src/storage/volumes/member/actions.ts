// Performs the agent's replication actions on a member whose data lies on a replicated volume.
import { writeFile } from "node:fs/promises";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type {
  SyncStandbyConfig,
  EngineDrain,
  MemberSpec,
  ActionProof,
  ReplicatedMember,
  ReplicatedMemberSpec,
  ReplicationAction,
} from "../../../engines/contracts/engine.ts";
import { FAILED_HANDOVER, type HandoverResult } from "../../../engines/contracts/replication.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { movePreservedUndoLogs } from "../synchronous/undo-log.ts";
import { RpcError } from "../../../platform/protocols/rpc/socket-rpc.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { callVolumeHost, HANDOVER_SEND_MS, HANDOVER_STOP_MS } from "./host-api.ts";
import type { VolumeHostTask } from "./host-task.ts";
import type { VolumeMode } from "./mode.ts";
import { volumeMemberLayout } from "./layout.ts";
import { volumeIdentityOf } from "./peers.ts";
import { areFlushesWaiting, localVolumeObserver } from "./observe.ts";
import type { VolumeSpec } from "../../../core/plan/plan.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";
import { commitStillWaitsFailure } from "../../../engines/shared/running-member.ts";

export interface VolumeEngineOptions {
  readonly cacheDirectory: string;
  readonly progress: (line: string) => void;
  readonly clock: Clock;
  readonly volume: VolumeSpec;
  readonly mode: VolumeMode;
  /** Whether the engine, too, uses the sites' password and certificates. */
  readonly usesPassword?: boolean;
}

const POLL_MS = 50;
/** The volume host has its own limits. This one applies if its disk hangs. */
const HANDOVER_MAX_MS = HANDOVER_STOP_MS + HANDOVER_SEND_MS + 5_000;

const refuse = (code: ErrorCode, what: string, { name }: Pick<MemberSpec, "name">, next: string) =>
  definiteFailure(code, what, `site ${name}`, next);

const unknownOutcome = (code: ErrorCode, what: string, site: string, next: string): Outcome<never> => ({
  kind: "unknown",
  failure: { code, definite: false, what, where: `site ${site}`, next },
});

export function attachVolumeMember(
  { member, plan }: ReplicatedMemberSpec,
  engine: ReplicatedMember,
  bootstrapEngine: ReplicatedMember["perform"],
  plannedTask: VolumeHostTask,
  { clock, cacheDirectory, progress, mode, volume, usesPassword = false }: VolumeEngineOptions,
): ReplicatedMember {
  const directory = member.memberDirectory;
  const layout = volumeMemberLayout(directory);
  const {
    hostStatus: look,
    observe,
    observeEngine,
  } = localVolumeObserver(member, engine, plannedTask, clock);
  /** The acknowledgement rule that takes effect once the epoch is recorded. */
  let pendingAcknowledgement: SyncStandbyConfig | null = null;

  const proof = async (what: string, signal: AbortSignal): Promise<Outcome<ActionProof>> => {
    const hostStatus = await look(signal);
    const { epochs = [], position = 0 } = hostStatus?.replica.life ?? {};
    return done({ what, timeline: epochs.at(-1)?.epoch ?? 0, position });
  };

  /**
   * While this action runs, a failed peer is not removed from the acknowledgement rule, yet the checkpoint's own flush
   * waits for that peer. The rule is known here without the checkpoint, so the action returns as soon as flushes are
   * waiting.
   */
  async function checkpoint(action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>> {
    const stop = new AbortController();
    const boundedSignal = AbortSignal.any([signal, stop.signal]);
    const untilFlushesWait = async () => {
      for (; !boundedSignal.aborted; await clock.sleep(POLL_MS, boundedSignal)) {
        const hostStatus = await look(boundedSignal);
        if (hostStatus !== null && areFlushesWaiting(hostStatus))
          return proof("synchronous replication to the peer is enabled", signal);
      }
      return checkpointing;
    };
    const checkpointing = engine.perform(action, boundedSignal);
    try {
      return await Promise.race([checkpointing, untilFlushesWait()]);
    } finally {
      stop.abort();
    }
  }

  /** A stopped replica is configured through its metadata file. */
  const configureStopped = (state: Parameters<VolumeMode["configureStopped"]>[2]) =>
    mode.configureStopped(layout, volumeIdentityOf(plan, volume), state);

  async function follow(source: string | null, signal: AbortSignal): Promise<Outcome<ActionProof>> {
    const what = source === null ? "detached from the primary" : `resynchronising from ${source}`;
    if (!(await mode.hasData(layout)))
      return refuse(
        "NO_DATA",
        "this site has no replica of the volume",
        member,
        "let this site replicate from the primary",
      );
    const hostStatus = await look(signal);
    if (hostStatus?.engine === "serves")
      return refuse("IS_PRIMARY", `${member.name} is the primary`, member, "stop it first");
    const sealed = source === null;
    if (hostStatus === null) await configureStopped({ isSealed: sealed });
    else await callVolumeHost(directory, "follow", { sealed }, signal);
    return await proof(what, signal);
  }

  async function promote(
    { epoch, acknowledgement, isLossAccepted = false }: Extract<ReplicationAction, { kind: "promote" }>,
    signal: AbortSignal,
  ): Promise<Outcome<ActionProof>> {
    if (epoch === undefined) throw new RangeError("promoting a volume requires an epoch");
    pendingAcknowledgement = acknowledgement;
    const { engine: command, engineAddress } = plannedTask;
    const application = { engine: command, ...(engineAddress && { engineAddress }) };
    if (usesPassword) await removeTree(layout.preparedMarker);
    const outcome = await callVolumeHost(directory, "begin", { epoch, isLossAccepted, application }, signal);
    if (outcome.kind !== "done") return outcome;
    if (usesPassword) {
      const prepared = (await engine.prepareStart?.()) ?? done(undefined);
      if (prepared.kind !== "done") return prepared;
      await writeFile(layout.preparedMarker, "");
    }
    let waitReason = "it has not responded yet";
    for (;;) {
      const observation = await engine.observe(signal);
      if (observation.kind === "known" && observation.value.replication?.replaying !== true) break;
      if (!signal.aborted)
        waitReason = observation.kind === "unknown" ? observation.reason : "crash recovery is in progress";
      else
        return unknownOutcome(
          "ENGINE_RECOVERS",
          `the database is still recovering on the volume: ${waitReason}`,
          member.name,
          "no action is needed: the agent retries",
        );
      await clock.sleep(POLL_MS, signal);
    }
    const promoted = await engine.perform(
      { kind: "promote", acknowledgement: { count: 0, members: [] } },
      signal,
    );
    return promoted.kind === "done" ? await proof(promoted.value.what, signal) : promoted;
  }

  async function serve(required: SyncStandbyConfig, signal: AbortSignal): Promise<Outcome<ActionProof>> {
    const outcome = await callVolumeHost(directory, "serve", { acknowledgement: required }, signal);
    if (outcome.kind !== "done") return outcome;
    return await proof(
      required.count === 0
        ? "synchronous replication is disabled"
        : `synchronous replication to ${required.members.join(", ")} is enabled`,
      signal,
    );
  }

  async function perform(action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>> {
    switch (action.kind) {
      case "found":
        return await mode.bootstrap(
          layout,
          volumeIdentityOf(plan, volume),
          () => bootstrapEngine(action, signal),
          {
            cacheDirectory,
            clock,
            signal,
            log: progress,
          },
        );
      case "reseed": {
        await mode.detach(layout);
        await movePreservedUndoLogs(layout.replicaDirectory, layout.divergentDirectory);
        await removeTree(layout.replicaDirectory);
        await configureStopped({ isSealed: false });
        return done({ what: `full resync from ${action.source.name}`, timeline: 0, position: 0 });
      }
      case "rewind":
        await configureStopped({ isSealed: false, needsResync: true });
        return done({
          what: `resynchronising from ${action.source.name}; any writes that were never replicated from this site are preserved in ${layout.replicaDirectory}`,
          timeline: 0,
          position: 0,
          divergentTransactionCount: null,
        });
      case "follow":
        return await follow(action.source?.name ?? null, signal);
      case "promote":
        return await promote(action, signal);
      case "record-epoch": {
        const recorded = await engine.perform(action, signal);
        return recorded.kind === "done" && pendingAcknowledgement !== null
          ? await serve(pendingAcknowledgement, signal)
          : recorded;
      }
      case "acknowledge":
        pendingAcknowledgement = action.acknowledgement;
        return await serve(action.acknowledgement, signal);
      case "commit": {
        if (action.acknowledged === "as configured") {
          const host = await look(signal);
          return host !== null && areFlushesWaiting(host)
            ? commitStillWaitsFailure(member)
            : await engine.perform({ kind: "commit", acknowledged: "here" }, signal);
        }
        // A commit would wait for the peer. It is enough that the local disk accepts writes and the engine responds.
        await callVolumeHost(directory, "sync", {}, signal);
        const hostStatus = await look(signal);
        const observation =
          hostStatus === null ? await engine.observe(signal) : await observeEngine(hostStatus, signal);
        return observation.kind === "known"
          ? done({ what: "the database responds and its volume accepts writes", timeline: 0, position: 0 })
          : refuse("MEMBER_NOT_ANSWERING", observation.reason, member, "check the database's log");
      }
      case "stop":
        await callVolumeHost(directory, "end", {}, signal);
        return done({ what: "shut down cleanly", timeline: 0, position: 0 });
      case "mark":
        return await proof("the peer has all writes", signal);
      case "checkpoint": {
        // This is the last step at which a switchover can be refused without an outage.
        const failure =
          action.switchover === undefined ? null : await callVolumeHost(directory, "hurry", {}, signal);
        // A failover would leave the mount behind too, and the volume's latest writes with it.
        const isAccepted = action.switchover === "unavoidable" && failure?.code === "NESTED_MOUNT";
        if (isAccepted) progress(`warning: switching over although ${failure.what}`);
        if (failure === null || isAccepted) return await checkpoint(action, signal);
        return { kind: "failed", failure: { ...failure, what: `${failure.what}; ${failure.next}` } };
      }
      case "keep":
        return await engine.perform(action, signal);
      case "restore":
        return refuse(
          "NOT_BUILT",
          "bootstrapping a volume from a backup is not supported",
          member,
          "restore the backup with 'outlast restore' and load its data into the running database",
        );
      default:
        return action satisfies never;
    }
  }

  /** Clients are refused during a drain, so faster replication lets the other site catch up completely. */
  const withFastReplication = ({ begin, end }: EngineDrain): EngineDrain => ({
    async begin(withinMs, signal, switchover) {
      const outcome = await unknownIfDiskGone(member.name, begin(withinMs, signal, switchover));
      // oxlint-disable-next-line outlast/no-discarded-error -- An unresponsive volume host cannot hand over anyway.
      await callVolumeHost(directory, "hurry", {}, signal).catch(() => null);
      return outcome;
    },
    end: (signal) => unknownIfDiskGone(member.name, end(signal)),
  });

  async function handOver(target: string, signal: AbortSignal): Promise<HandoverResult> {
    try {
      const result = await withTimeout(HANDOVER_MAX_MS, signal, (bounded) =>
        callVolumeHost(directory, "handOver", { target }, bounded),
      );
      // A drained engine has saved everything, however it exits.
      return engine.drain === undefined ? result : { ...result, isClean: result.position !== null };
    } catch (cause) {
      if (!(cause instanceof RpcError)) throw cause;
      progress(`the volume's final state was not sent to ${target}: ${cause.message}`);
      return FAILED_HANDOVER;
    }
  }

  return {
    observe,
    // After a drain, a synchronous peer has all that matters. Other applications may save their state only when they stop.
    ...(volume.everyMs === undefined && engine.drain !== undefined ? {} : { handOver }),
    async perform(action, signal) {
      try {
        return await unknownIfDiskGone(member.name, perform(action, signal));
      } catch (cause) {
        if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
        if (!(cause instanceof RpcError)) throw cause;
        return unknownOutcome(
          "VOLUME_SILENT",
          `the volume process does not respond: ${cause.message}`,
          member.name,
          "no action is needed: the agent restarts it",
        );
      }
    },
    ...(engine.drain === undefined ? {} : { drain: withFastReplication(engine.drain) }),
    [Symbol.asyncDispose]: () => engine[Symbol.asyncDispose](),
  };
}

// Engine drivers assume that their data directory exists. On a volume it disappears whenever the site is demoted, even
// during an action, so the resulting errors are turned into an unknown outcome.

/** The errors of a volume that is unmounted, or still mounted but rejecting writes. */
const VOLUME_GONE_CODES: ReadonlySet<unknown> = new Set(["ENOENT", "EIO", "EROFS", "ENOTCONN"]);

export async function unknownIfDiskGone<T>(site: string, action: Promise<Outcome<T>>): Promise<Outcome<T>> {
  try {
    return await action;
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (!VOLUME_GONE_CODES.has(code)) throw cause;
    return unknownOutcome(
      "VOLUME_GONE",
      `the volume is no longer mounted: ${message}`,
      site,
      "run 'outlast status' to see which site is the primary",
    );
  }
}
