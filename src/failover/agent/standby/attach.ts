// Attaches the local member to a primary as a standby:
//
//   already streaming from that primary ─────────────────────────────► follow
//   compare the logs ─► ours is a prefix of the primary's ───────────► follow
//                    ├► ours has diverged ─► save divergent writes ──► rewind
//                    └► no data, or a rewind is impossible ──────────► reseed
//   the primary has removed WAL that the standby needs ──────────────► WAL archive, or reseed (rejoin.ts)
//   an adopted standby that does not admit the agent yet ────────────► follow without a login, or reseed
//
// attach-decision.ts makes the decisions, and rewrite-data.ts performs rewinds and reseeds.
import { OutlastError } from "../../../core/outcome.ts";
import type {
  RecoverableReplicationError,
  ActionProof,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { mayLackAcknowledgedWrites } from "../../state-machine/restarted-primary.ts";
import type { RejoinRecord } from "../../state-machine/workflows/history-records.ts";
import { isNewlyAdopted } from "../member/metadata.ts";
import {
  DEMOTE_GRACE_MS,
  REQUEST_TIMEOUT_MS,
  type MemberRefusal,
  REPLAY_TIMEOUT_MS,
} from "../member/requests.ts";
import {
  type Attachment,
  type AttachMethod,
  chooseAttachMethod,
  divergenceOf,
  stepAfterRefusedStream,
  stepBeforeAttaching,
} from "./attach-decision.ts";
import { keptData } from "./kept-data.ts";
import { type DataRewriter, type DataRewriterOptions, startDataRewriter } from "./rewrite-data.ts";
import { observeSource, type ObserveSourceOptions, type Source, sourceNamed } from "./source.ts";

export interface StandbyAttacherOptions
  extends DataRewriterOptions,
    Pick<ObserveSourceOptions, "isSuperseded"> {
  /** Called when the member follows again. */
  readonly onFollows: (rejoinResult: Omit<RejoinRecord, "site" | "at">) => void;
}

export interface StandbyAttacher extends Pick<DataRewriter, "cloneProgress" | "failedClones"> {
  /** `isPrefixOfPrimary` means that the local log is believed to be a prefix of the primary's. */
  follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string>;
  /** Replaces a stopped member's data with a clone of the primary. If that fails, the old data is unchanged. */
  replace(primary: string, epoch: number, cancel: AbortSignal): Promise<void>;
  /** Observes another site's member now. Throws NOT_YET if it does not respond. */
  readonly observeSource: (source: Source) => Promise<ReplicationView>;
}

const POLL_MS = 20;
const REPEAT_PAUSE_MS = 1_000;

export function startStandbyAttacher(options: StandbyAttacherOptions): StandbyAttacher {
  const { member, metadataFile, spec, requests, rejoin, clock, signal } = options;
  const kept = keptData(options);
  const rewriter = startDataRewriter(options, kept);

  /** Returns the source, and a function that records how the member has attached to it. */
  function beginAttaching(primary: string, epoch: number) {
    const source = sourceNamed(spec, primary);
    if (metadataFile.current().sealedEpoch > epoch)
      return requests.notYet(`this site has already moved to an epoch later than ${epoch}`);
    const startedAtMs = clock.nowMs();
    const { attached: previous, mayHaveDiscardedWrites } = metadataFile.current();
    const logEnd = mayHaveDiscardedWrites ? undefined : options.state().member.logHistory.at(-1);
    async function record(attachment: Attachment): Promise<string> {
      const { how, what, copiedBytes = null } = attachment;
      const tookMs = Math.round(clock.nowMs() - startedAtMs);
      rejoin.markResolved();
      rewriter.forgetSavedTransactions();
      const mayHaveLostWrites =
        mayHaveDiscardedWrites || (kept.isUnchecked() && mayLackAcknowledgedWrites(options.state()));
      const previousEpoch = previous?.epoch ?? 0;
      options.onFollows({
        epoch,
        ...divergenceOf(attachment, mayHaveLostWrites),
        what,
        previousEpoch,
        ...(logEnd && { logEnd }),
      });
      await metadataFile.update(() => ({
        following: { epoch, source: primary },
        attached: { epoch, source: primary, how, what, tookMs, copiedBytes },
        mayHaveDivergentData: false,
        mayHaveDiscardedWrites: false,
        ...(how === "seed" && { hasLostFiles: undefined }),
      }));
      return what;
    }
    return { source, record };
  }

  async function replace(primary: string, epoch: number, cancel: AbortSignal): Promise<void> {
    const { source, record } = beginAttaching(primary, epoch);
    await record(uncountedSeed(await rewriter.replace(source, epoch, cancel)));
  }

  async function follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string> {
    const { source, record } = beginAttaching(primary, epoch);
    if (await awaitsAgentRole())
      return await record(uncountedSeed(await reseedUnlessStreaming(source, epoch)));
    if (isPrefixOfPrimary && member.process() !== null) {
      const proof = await stream(source);
      if (!("refused" in proof)) return await record(streaming(proof));
    }
    const localView = await ownView();
    const sourceView = await observeSource(options, source);
    const method = chooseAttachMethod(localView, sourceView, epoch, source.address);
    const firstStep = stepBeforeAttaching(localView, method.kind);
    if (firstStep === "demote") await requests.demote();
    if (firstStep === "note-divergence")
      await options.noteDivergence("this replica had writes of its own, which a clone replaces");
    try {
      const attachment = await attach(method, source, epoch);
      // A volume cannot stream from a demoted primary, so the request repeats until there is a new epoch. It is recorded once.
      if (
        attachment.how === "follow" &&
        sourceView.inRecovery &&
        metadataFile.current().following?.epoch === epoch
      ) {
        await waitUntil(options.isSuperseded, {
          clock,
          intervalMs: POLL_MS,
          timeoutMs: REPEAT_PAUSE_MS,
          signal,
        });
        return attachment.what;
      }
      const countMin = attachment.divergentTransactionCountMin ?? rewriter.savedTransactionCount();
      return await record({ ...attachment, divergentTransactionCountMin: countMin });
    } catch (cause) {
      if (cause instanceof OutlastError && cause.failure.code === "REPLICATION_STOPPED")
        rejoin.reportStopped(`replication from ${primary} has stopped: ${cause.failure.what}`);
      throw cause;
    } finally {
      if (!signal.aborted) member.start(); // after a failed rewind, it runs without a source
    }
  }

  async function attach(method: AttachMethod, source: Source, epoch: number): Promise<Attachment> {
    switch (method.kind) {
      case "follow":
        return await streamOrRecover(source, epoch);
      case "rewind":
        return await rewriter.rewind(source, epoch);
      case "seed":
        return await rewriter.seed(source, epoch, method.reason);
      case "wait":
        return requests.notYet(method.reason);
      case "refuse":
        throw otherClusterError(spec.name, method.reason);
      default:
        return method satisfies never;
    }
  }

  async function streamOrRecover(source: Source, epoch: number): Promise<Attachment> {
    const proof = await stream(source);
    if (!("refused" in proof)) return streaming(proof);
    const step = stepAfterRefusedStream(proof, await observeSource(options, source), epoch);
    if (step.kind === "wait")
      return requests.notYet(`${proof.what}; ${source.name} has not been promoted for epoch ${epoch} yet`);
    if (step.kind === "rewind") return await rewriter.rewind(source, epoch);
    // A prefix of the primary's log has no divergent transactions, even if it is too short to stream.
    return { ...(await rewriter.recover(step.stranded, source, epoch)), divergentTransactionCount: 0 };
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

  async function ownView(): Promise<ReplicationView | null> {
    if (!(await member.hasData())) return null;
    if (member.process() === null) member.start();
    return await requests.awaitReplay(REPLAY_TIMEOUT_MS);
  }

  const awaitsAgentRole = async (): Promise<boolean> =>
    isNewlyAdopted(metadataFile.current()) &&
    (await member.hasData()) &&
    (await member.observe(requests.timeoutSignal(REQUEST_TIMEOUT_MS))).kind === "unknown";

  /** Throws NOT_YET if the adopted standby streams: it is attached as usual once it admits the agent. */
  async function reseedUnlessStreaming(source: Source, epoch: number): Promise<Attachment> {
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
      return await rewriter.recover({ kind: "unusable", cause: proof.what }, source, epoch);
    } finally {
      if (!signal.aborted) member.start();
    }
  }

  return {
    follow,
    replace,
    observeSource: (source) => observeSource(options, source),
    failedClones: rewriter.failedClones,
    cloneProgress: rewriter.cloneProgress,
  };
}

const streaming = ({ what }: ActionProof): Attachment => ({
  how: "follow",
  what,
  copiedBytes: 0,
  divergentTransactionCount: 0,
});

/** The old data was not compared with the primary's. */
const uncountedSeed = ({ what, copiedBytes }: Attachment): Attachment => ({
  how: "seed",
  what,
  ...(copiedBytes !== undefined && { copiedBytes }),
});

const otherClusterError = (site: string, what: string): OutlastError =>
  new OutlastError({
    code: "OTHER_CLUSTER",
    definite: true,
    what,
    where: `site ${site}`,
    next: "check where this data directory came from; nothing was changed",
  });
