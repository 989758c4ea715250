// Attaches the local member to a primary as a standby:
//
//   already streaming from that primary ─────────────────────────────► follow
//   compare the logs ─► ours is a prefix of the primary's ───────────► follow
//                    ├► ours has diverged ─► save divergent writes ──► rewind
//                    └► no data, or a rewind is impossible ──────────► reseed
//   the primary has removed WAL that the standby needs ──────────────► WAL archive, or reseed (rejoin.ts)
//   an adopted standby that does not admit the agent yet ────────────► follow without a login, or reseed
import { join } from "node:path";
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type {
  RecoverableReplicationError,
  MemberSpec,
  ActionProof,
  ReplicationAction,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { waitUntil, runUntilObsolete } from "../../../platform/runtime/poll.ts";
import { mayLackAcknowledgedWrites } from "../../state-machine/restarted-primary.ts";
import type { RejoinRecord } from "../../state-machine/workflows/history-records.ts";
import {
  type MemberRequests,
  CLONE_TIMEOUT_MS,
  DEMOTE_GRACE_MS,
  REQUEST_TIMEOUT_MS,
  type MemberRefusal,
  REPLAY_TIMEOUT_MS,
} from "../member/requests.ts";
import { isNewlyAdopted } from "../member/metadata.ts";
import { keptData, type KeptDataOptions } from "./kept-data.ts";
import type { Rejoin, StrandedStandby } from "./rejoin.ts";
import { type CloneProgress, startTransferTracker } from "./transfer-tracker.ts";
import { type AttachMethod, chooseAttachMethod } from "../member/report.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface StandbyAttacherOptions extends KeptDataOptions {
  readonly requests: MemberRequests;
  readonly rejoin: Rejoin;
  /** Another action is waiting for this one to end. */
  readonly isSuperseded: () => boolean;
  /** Divergent writes are saved here before a rewind. */
  readonly divergentDirectory: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called when the member follows again. */
  readonly onFollows: (rejoinResult: Omit<RejoinRecord, "site" | "at">) => void;
}

export interface StandbyAttacher {
  /** `isPrefixOfPrimary` means that the local log is believed to be a prefix of the primary's. */
  follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string>;
  /** Replaces a stopped member's data with a clone of the primary. If that fails, the old data is unchanged. */
  replace(primary: string, epoch: number, cancel: AbortSignal): Promise<void>;
  /** The progress of a clone or rewind that has reported recently, or null if there is none. */
  cloneProgress(): CloneProgress | null;
  /** How many clones have failed since the agent started, and the last failure. Null if none has. */
  failedClones(): { readonly count: number; readonly last: Failure } | null;
  /** Observes another site's member now. Throws NOT_YET if it does not respond. */
  readonly observeSource: (source: Source) => Promise<ReplicationView>;
}

const SLOW_MS = 400;
const RETRY_MS = 20;
const REPEAT_PAUSE_MS = 1_000;

type Source = Pick<MemberSpec, "name" | "address">;
type CloneRequest = Pick<Extract<ReplicationAction, { kind: "reseed" }>, "source" | "keepsLocations">;
type Attach = (
  source: Source,
  epoch: number,
  method: AttachMethod,
) => Promise<
  Pick<ActionProof, "what" | "copiedBytes" | "divergentTransactionCount" | "divergentTransactionCountMin"> & {
    /** What was done, which may be more than was planned. */
    readonly how: "follow" | "rewind" | "seed";
  }
>;

export function startStandbyAttacher(options: StandbyAttacherOptions): StandbyAttacher {
  const { engine, member, metadataFile, spec, requests, rejoin, clock, signal } = options;
  const { trackTransfer, cloneProgress } = startTransferTracker(clock);
  const kept = keptData(options);
  /** Outlives a clone that fails, so that the history names the old data. */
  let setAsideNote: string | null = null;
  /** Outlives a rewind that is refused, so that the history counts the transactions that it has found. */
  let savedTransactionCount = 0;
  let failedClones: ReturnType<StandbyAttacher["failedClones"]> = null;

  async function observeSource(source: Source): Promise<ReplicationView> {
    const { listenAddress: _own, ...shared } = spec;
    await using connection = engine.attach({ ...shared, ...source });
    const timeoutMs = linkTimeoutMs(REQUEST_TIMEOUT_MS, "session", spec);
    const startedAtMs = clock.nowMs();
    let reading = await connection.observe(requests.timeoutSignal(timeoutMs));
    // On a busy machine, a new connection's first response can exceed the observation timeout. A refusal is immediate.
    const isSlow = () => clock.nowMs() - startedAtMs >= SLOW_MS && clock.nowMs() - startedAtMs < timeoutMs;
    while (reading.kind === "unknown" && isSlow() && !options.isSuperseded() && !signal.aborted) {
      await clock.sleep(RETRY_MS, signal);
      reading = await connection.observe(requests.timeoutSignal(timeoutMs));
    }
    if (reading.kind === "unknown")
      return requests.notYet(`the primary ${source.name} does not answer: ${reading.reason}`);
    if (reading.value.replication === undefined)
      throw new RangeError("the primary reported no replication state");
    return reading.value.replication;
  }

  /** Returns the source, and a function that records how the member has attached to it. */
  function beginAttaching(primary: string, epoch: number) {
    const source = spec.members.find(({ name }) => name === primary);
    if (source === undefined) throw new RangeError(`no member ${primary}`);
    if (metadataFile.current().sealedEpoch > epoch)
      return requests.notYet(`this site has already moved to an epoch later than ${epoch}`);
    const startedAtMs = clock.nowMs();
    const { attached: previous, mayHaveDiscardedWrites } = metadataFile.current();
    const recordAttachment = async (
      method: string,
      what: string,
      copiedBytes: number | null,
      divergent: number | null,
      divergentMin = 0,
    ): Promise<string> => {
      const tookMs = Math.round(clock.nowMs() - startedAtMs);
      const attached = { epoch, source: primary, how: method, what, tookMs, copiedBytes };
      rejoin.markResolved();
      savedTransactionCount = 0;
      const isInconclusive =
        divergent === 0 &&
        (mayHaveDiscardedWrites || (kept.isUnchecked() && mayLackAcknowledgedWrites(options.state())));
      const previousEpoch = previous?.epoch ?? 0;
      options.onFollows({
        epoch,
        divergent: isInconclusive ? null : divergent,
        ...(divergentMin > 0 && { divergentMin }),
        what,
        previousEpoch,
      });
      await metadataFile.update(() => ({
        following: { epoch, source: primary },
        attached,
        mayHaveDivergentData: false,
        mayHaveDiscardedWrites: false,
      }));
      return what;
    };
    return { source, follows: recordAttachment };
  }

  async function replace(primary: string, epoch: number, cancel: AbortSignal): Promise<void> {
    const { source, follows: recordAttachment } = beginAttaching(primary, epoch);
    const { what, copiedBytes = null } = await withSourceRestored(() =>
      clone({ source, keepsLocations: true }, epoch, cancel),
    );
    await recordAttachment("seed", what, copiedBytes, null);
  }

  async function follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string> {
    const { source, follows: recordAttachment } = beginAttaching(primary, epoch);
    if (await awaitsAgentRole()) {
      const { what, copiedBytes = null } = await reseedUnlessStreaming(source, epoch);
      return await recordAttachment("seed", what, copiedBytes, null);
    }
    if (isPrefixOfPrimary && member.process() !== null) {
      const proof = await stream(source);
      if (!("refused" in proof)) return await recordAttachment("follow", proof.what, 0, 0);
    }
    const localView = await ownView();
    const sourceView = await observeSource(source);
    const method = chooseAttachMethod(localView, sourceView, epoch, source.address);
    if (localView !== null && !localView.inRecovery && (method.kind === "follow" || method.kind === "wait"))
      await requests.demote();
    if (localView?.diverged === true && (method.kind === "rewind" || method.kind === "seed"))
      await options.noteDivergence("this replica had writes of its own, which a clone replaces");
    try {
      const attached = await ATTACH[method.kind](source, epoch, method);
      const { what, copiedBytes = null, divergentTransactionCount = null, how } = attached;
      // A volume cannot stream from a demoted primary, so the request repeats until there is a new epoch.
      if (how === "follow" && sourceView.inRecovery && metadataFile.current().following?.epoch === epoch) {
        await pauseUnlessSuperseded();
        return what;
      }
      return await recordAttachment(
        how,
        what,
        copiedBytes,
        divergentTransactionCount,
        attached.divergentTransactionCountMin ?? savedTransactionCount,
      );
    } catch (cause) {
      if (cause instanceof OutlastError && cause.failure.code === "REPLICATION_STOPPED")
        rejoin.reportStopped(`replication from ${primary} has stopped: ${cause.failure.what}`);
      throw cause;
    } finally {
      if (!signal.aborted) member.start(); // after a failed rewind, it runs without a source
    }
  }

  async function pauseUnlessSuperseded(): Promise<void> {
    await waitUntil(() => options.isSuperseded(), {
      clock,
      intervalMs: RETRY_MS,
      timeoutMs: REPEAT_PAUSE_MS,
      signal,
    });
  }

  const awaitsAgentRole = async (): Promise<boolean> =>
    isNewlyAdopted(metadataFile.current()) &&
    (await member.hasData()) &&
    (await member.observe(requests.timeoutSignal(REQUEST_TIMEOUT_MS))).kind === "unknown";

  /** Throws NOT_YET if the adopted standby streams: it is attached as usual once it admits the agent. */
  async function reseedUnlessStreaming(source: Source, epoch: number): Promise<ActionProof> {
    const proof = await requests.performUnless(["WAL_REMOVED", "HAS_MORE"], {
      kind: "follow",
      source,
      withoutLogin: true,
    });
    if (!("refused" in proof))
      return requests.notYet(`${proof.what}, and has yet to replay the agents' role`);
    if (proof.refused === "HAS_MORE") {
      // Saving divergent writes for a rewind needs a login, so the operator decides.
      rejoin.reportStopped(proof.what);
      return requests.notYet(proof.what);
    }
    try {
      return await recover({ kind: "unusable", cause: proof.what }, source, epoch);
    } finally {
      if (!signal.aborted) member.start();
    }
  }

  async function ownView(): Promise<ReplicationView | null> {
    if (!(await member.hasData())) return null;
    if (member.process() === null) member.start();
    return await requests.awaitReplay(REPLAY_TIMEOUT_MS);
  }

  async function stream(source: Source): Promise<ActionProof | MemberRefusal<RecoverableReplicationError>> {
    const followResult = await requests.performUnless(["TURNED_AWAY", "HAS_MORE", "WAL_REMOVED"], {
      kind: "follow",
      source,
    });
    if (!("refused" in followResult) || followResult.refused !== "TURNED_AWAY") return followResult;
    // Stopping the member discards any timeline that it has only heard of, and any partial WAL record.
    try {
      await member.stop(DEMOTE_GRACE_MS);
      return await requests.perform({ kind: "follow", source });
    } finally {
      if (!signal.aborted) member.start();
    }
  }

  const reseed = async (source: Source, epoch: number, cancel: AbortSignal, isPrefixOfPrimary = false) => {
    await member.stop(DEMOTE_GRACE_MS);
    setAsideNote = (await kept.beforeReseed(isPrefixOfPrimary)) ?? setAsideNote;
    const cloned = await clone({ source }, epoch, cancel);
    const what = setAsideNote === null ? cloned.what : `${cloned.what}; ${setAsideNote}`;
    setAsideNote = null;
    return { ...cloned, what };
  };
  const clone = async (request: CloneRequest, epoch: number, cancel: AbortSignal) => {
    const { source } = request;
    // Persist this before any data arrives, so that a clone of this epoch never follows an older one.
    await metadataFile.update((metadata) => ({
      sealedEpoch: Math.max(metadata.sealedEpoch, epoch),
      mayHaveDiscardedWrites: true,
      // If the agent dies during the clone, an adopted standby's old data must still be recognised.
      following: isNewlyAdopted(metadata) ? metadata.following : { epoch, source: source.name },
    }));
    const cloneResult = await trackTransfer("clone", source.name, (onProgress) =>
      requests.perform({ kind: "reseed", ...request, onProgress }, CLONE_TIMEOUT_MS, cancel),
    ).catch((cause: unknown) => {
      if (cause instanceof OutlastError && !cancel.aborted)
        failedClones = { count: (failedClones?.count ?? 0) + 1, last: cause.failure };
      throw cause;
    });
    return { ...cloneResult, how: "seed" as const };
  };
  /** After a failed clone the old data is still here, and so is its source. */
  const withSourceRestored = async <T>(work: () => Promise<T>): Promise<T> => {
    const { following } = metadataFile.current();
    try {
      return await work();
    } catch (cause) {
      await metadataFile.update(() => ({ following }));
      throw cause;
    }
  };
  const recover = (stranded: StrandedStandby, source: Source, epoch: number) =>
    rejoin.recover(stranded, source, epoch, (cancel) =>
      withSourceRestored(() => reseed(source, epoch, cancel, stranded.kind === "behind")),
    );
  const rewind: Attach = async (source, epoch) => {
    // Do not retry a failed rewind. Each attempt would start the data standalone and write another file of divergent
    // writes.
    const earlierFailure = rejoin.failedRewind(epoch);
    if (earlierFailure !== null) return await recover(earlierFailure, source, epoch);
    await kept.protectUncheckedWrites();
    await member.stop(DEMOTE_GRACE_MS);
    await currentHost().makeDirectory(options.divergentDirectory);
    const name = `${clock.wall().replaceAll(":", "-")}-before-epoch-${epoch}.txt`;
    const divergentFile = join(options.divergentDirectory, name);
    const protection = await kept.beforeRewind();
    await metadataFile.update(() => ({ mayHaveDiscardedWrites: true }));
    const onSaved = (count: number): void => {
      savedTransactionCount = Math.max(savedTransactionCount, count);
    };
    // A source that hangs causes a failover, which must not wait for this rewind.
    const hasNewerEpoch = () => (options.state().view?.epoch?.value.epoch ?? epoch) > epoch;
    const rewindResult = await runUntilObsolete(
      hasNewerEpoch,
      { clock, intervalMs: REPEAT_PAUSE_MS, signal },
      (cancel) =>
        trackTransfer("rewind", source.name, (onProgress) =>
          requests.performUnless(
            ["HISTORIES_ALIKE", "WAL_REMOVED"],
            { kind: "rewind", source, divergentFile, onProgress, onSaved, ...protection },
            CLONE_TIMEOUT_MS,
            cancel,
          ),
        ),
    );
    if (!("refused" in rewindResult)) return { ...rewindResult, how: "rewind" };
    const kind = rewindResult.refused === "WAL_REMOVED" ? "not-rewindable" : "unusable";
    return await recover({ kind, cause: `this site cannot be rewound: ${rewindResult.what}` }, source, epoch);
  };
  const reasonOf = (method: AttachMethod): string => ("reason" in method ? method.reason : method.kind);
  const ATTACH: Readonly<Record<AttachMethod["kind"], Attach>> = {
    wait: async (_source, _epoch, method) => requests.notYet(reasonOf(method)),
    refuse: async (_source, _epoch, method) => {
      throw new OutlastError({
        code: "OTHER_CLUSTER",
        definite: true,
        what: reasonOf(method),
        where: `site ${spec.name}`,
        next: "check where this data directory came from; nothing was changed",
      });
    },
    seed: async (source, epoch, method) => {
      await kept.protectUncheckedWrites();
      // The next primary may need this standby before it can commit, so the clone must not wait for a failed source.
      const isSourceReplaced = () =>
        (options.state().view?.epoch?.value.primary ?? source.name) !== source.name;
      if (((await engine.dataSeries?.(spec.memberDirectory)) ?? null) === null)
        return await runUntilObsolete(
          isSourceReplaced,
          { clock, intervalMs: REPEAT_PAUSE_MS, signal },
          (cancel) => reseed(source, epoch, cancel),
        );
      const cause = (await member.hasData())
        ? reasonOf(method)
        : "a rewind or reseed of its data did not complete";
      return await recover({ kind: "unusable", cause }, source, epoch);
    },
    follow: async (source, epoch, method) => {
      const proof = await stream(source);
      // A prefix of the primary's log has no divergent transactions, even if it is too short to stream.
      const asPrefix = { divergentTransactionCount: 0 };
      if (!("refused" in proof)) return { ...proof, ...asPrefix, how: "follow", copiedBytes: 0 };
      if ((await observeSource(source)).epochs.at(-1)?.epoch !== epoch)
        return requests.notYet(`${proof.what}; ${source.name} has not been promoted for epoch ${epoch} yet`);
      return proof.refused === "WAL_REMOVED"
        ? { ...(await recover({ kind: "behind", cause: proof.what }, source, epoch)), ...asPrefix }
        : await rewind(source, epoch, method);
    },
    rewind,
  };

  return {
    follow,
    replace,
    observeSource,
    failedClones: () => failedClones,
    cloneProgress,
  };
}
