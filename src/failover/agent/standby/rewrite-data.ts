// Rewrites a standby's data so that it can follow a source: by a rewind, or by a clone. kept-data.ts decides what must be
// preserved first, and rejoin.ts whether data that is still a replica may be replaced now.
import { join } from "node:path";
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { ReplicationAction } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { runUntilObsolete } from "../../../platform/runtime/poll.ts";
import { currentHost } from "../../host.ts";
import { isNewlyAdopted } from "../member/metadata.ts";
import { CLONE_TIMEOUT_MS, DEMOTE_GRACE_MS, type MemberRequests } from "../member/requests.ts";
import type { Attachment } from "./attach-decision.ts";
import type { KeptData, KeptDataOptions } from "./kept-data.ts";
import type { Rejoin, StrandedStandby } from "./rejoin.ts";
import type { Source } from "./source.ts";
import { type CloneProgress, startTransferTracker } from "./transfer-tracker.ts";

export interface DataRewriterOptions extends KeptDataOptions {
  readonly requests: MemberRequests;
  readonly rejoin: Rejoin;
  /** Divergent writes are saved here before a rewind. */
  readonly divergentDirectory: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface DataRewriter {
  /** Falls back to `recover` if the rewind is refused. */
  rewind(source: Source, epoch: number): Promise<Attachment>;
  /** Clones the source at a site whose data is missing or unusable, for `reason`. */
  seed(source: Source, epoch: number, reason: string): Promise<Attachment>;
  /** Catches up from the WAL archive or reseeds, as rejoin.ts decides. */
  recover(stranded: StrandedStandby, source: Source, epoch: number): Promise<Attachment>;
  /** Clones the source beside a stopped member's data, which is unchanged if that fails. */
  replace(source: Source, epoch: number, cancel: AbortSignal): Promise<Attachment>;
  /** The divergent transactions that rewinds have saved, even refused ones, so that the history counts them. */
  savedTransactionCount(): number;
  forgetSavedTransactions(): void;
  /** The progress of a clone or rewind that has reported recently, or null if there is none. */
  cloneProgress(): CloneProgress | null;
  /** How many clones have failed since the agent started, and the last failure. Null if none has. */
  failedClones(): { readonly count: number; readonly last: Failure } | null;
}

const OBSOLETE_POLL_MS = 1_000;

type CloneRequest = Pick<Extract<ReplicationAction, { kind: "reseed" }>, "source" | "keepsLocations">;

export function startDataRewriter(options: DataRewriterOptions, kept: KeptData): DataRewriter {
  const { engine, member, metadataFile, spec, requests, rejoin, clock, signal } = options;
  const { trackTransfer, cloneProgress } = startTransferTracker(clock);
  /** Outlives a clone that fails, so that the history names the old data. */
  let setAsideNote: string | null = null;
  let savedTransactionCount = 0;
  let failedClones: ReturnType<DataRewriter["failedClones"]> = null;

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

  async function rewind(source: Source, epoch: number): Promise<Attachment> {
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
      { clock, intervalMs: OBSOLETE_POLL_MS, signal },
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
  }

  async function seed(source: Source, epoch: number, reason: string): Promise<Attachment> {
    await kept.protectUncheckedWrites();
    // The next primary may need this standby before it can commit, so the clone must not wait for a failed source.
    const isSourceReplaced = () =>
      (options.state().view?.epoch?.value.primary ?? source.name) !== source.name;
    if (((await engine.dataSeries?.(spec.memberDirectory)) ?? null) === null)
      return await runUntilObsolete(
        isSourceReplaced,
        { clock, intervalMs: OBSOLETE_POLL_MS, signal },
        (cancel) => reseed(source, epoch, cancel),
      );
    const cause = (await member.hasData()) ? reason : "a rewind or reseed of its data did not complete";
    return await recover({ kind: "unusable", cause }, source, epoch);
  }

  return {
    rewind,
    seed,
    recover,
    replace: (source, epoch, cancel) =>
      withSourceRestored(() => clone({ source, keepsLocations: true }, epoch, cancel)),
    savedTransactionCount: () => savedTransactionCount,
    forgetSavedTransactions() {
      savedTransactionCount = 0;
    },
    failedClones: () => failedClones,
    cloneProgress,
  };
}
