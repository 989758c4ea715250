// Brings back a standby that cannot stream from its primary, as rejoin-decision.ts decides, and reports each state to `outlast status`.
//
//   catch-up   fetch while the standby runs ─► stop it ─► move the segments into place ─► start it
//   reseed     stop it ─► clone beside the old data ─► swap
//
// Both end as soon as the epoch changes or another action is requested. Actions run one at a time, so a seal begins only after that.
import { once } from "node:events";
import { failing } from "../../../core/problem.ts";
import { OutlastError } from "../../../core/outcome.ts";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";
import { runUntilObsolete } from "../../../platform/runtime/poll.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { type MemberRequests, DEMOTE_GRACE_MS } from "../member/requests.ts";
import type { DataMember } from "../member/data-member.ts";
import { discardRefusal } from "../member/discard-data.ts";
import {
  decideRejoin,
  type RejoinInputs,
  type RejoinMethod,
  reinitialiseCommand,
} from "./rejoin-decision.ts";
import type { Source } from "./source.ts";

/** Disposing of it removes whatever was not installed. */
export interface StagedWal extends AsyncDisposable {
  readonly what: string;
  /** The member must be stopped. */
  install(): Promise<void>;
}

/** Stages WAL of the source's branch from position `from` on. Throws OutlastError. */
export type WalArchiveFetcher = (
  request: { readonly member: MemberSpec; readonly source: Source; readonly from: number },
  signal: AbortSignal,
) => Promise<StagedWal>;

export interface RejoinOptions {
  readonly member: DataMember;
  readonly spec: MemberSpec;
  readonly requests: MemberRequests;
  readonly walArchive?: WalArchiveFetcher | undefined;
  readonly isReseedManual: boolean;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly state: () => FailoverState;
  /** Another action is waiting for this one to end. */
  readonly isSuperseded: () => boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface StrandedStandby {
  /**
   * `behind`: the source has removed WAL that the standby needs. `not-rewindable`: it has removed WAL that a rewind needs. `unusable`: the
   * data is no replica of this primary at all, so it counts for nothing and is replaced during a failover too.
   */
  readonly kind: "behind" | "not-rewindable" | "unusable";
  readonly cause: string;
}

export interface Rejoin {
  /** Returns the result of `reseed` if a reseed was chosen. Otherwise throws NOT_YET, and is called again. */
  recover<T>(
    stranded: StrandedStandby,
    source: Source,
    epoch: number,
    reseed: (signal: AbortSignal) => Promise<T>,
  ): Promise<T>;
  /** Why a rewind was found to be impossible in this epoch; null if it was not. */
  failedRewind(epoch: number): StrandedStandby | null;
  /** Reports that the engine has stopped replicating, for a cause that Outlast does not repair. */
  reportStopped(cause: string): void;
  /** The member streams, or is the primary. */
  markResolved(): void;
}

interface Episode {
  readonly epoch: number;
  stranded: StrandedStandby;
  failedAttempts: RejoinInputs["failedAttempts"];
  /** Where the standby's WAL ended before the last installation. */
  positionAtInstall: number | null;
}

const SOURCE = "rejoin";
const WATCH_MS = 50;
const FETCH_MAX_MS = 1_800_000;

export function startRejoin(options: RejoinOptions): Rejoin {
  const { member, spec, requests, walArchive, problems, state, clock, signal } = options;
  let episode: Episode | null = null;
  let isBusy = false;

  function refusal(): string | null {
    const isSynchronous = state().view?.opened?.value.standbys.includes(spec.name) === true;
    return discardRefusal(state()) ?? (isSynchronous ? `${spec.name} is still in the synchronous set` : null);
  }

  function decide({ stranded, failedAttempts }: Episode, source: Source) {
    const decision = decideRejoin({
      site: spec.name,
      source: source.name,
      cause: stranded.cause,
      canCatchUp: stranded.kind === "behind" && walArchive !== undefined,
      isManual: options.isReseedManual,
      refusal: stranded.kind === "unusable" ? null : refusal(),
      failedAttempts,
      nowMs: clock.nowMs(),
    });
    problems.report(SOURCE, [decision.problem]);
    return decision;
  }

  /** Runs `work` with a signal that aborts when its result is no longer wanted. Other failures count towards the backoff. */
  async function attempt<T>(
    method: RejoinMethod,
    current: Episode,
    source: Source,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const isObsolete = () => options.isSuperseded() || state().view?.epoch?.value.epoch !== current.epoch;
    return await runUntilObsolete(
      isObsolete,
      { clock, intervalMs: WATCH_MS, signal },
      async (cancelSignal) => {
        isBusy = true;
        try {
          return await work(cancelSignal);
        } catch (cause) {
          if (cancelSignal.aborted) return requests.notYet(`the ${method} was interrupted`);
          const failure = failureOf(cause);
          const count = (current.failedAttempts[method]?.count ?? 0) + 1;
          current.failedAttempts = {
            ...current.failedAttempts,
            [method]: { count, failure, atMs: clock.nowMs() },
          };
          return requests.notYet(decide(current, source).problem.what);
        } finally {
          isBusy = false;
        }
      },
    );
  }

  async function catchUp(
    archive: WalArchiveFetcher,
    current: Episode,
    source: Source,
    cancelSignal: AbortSignal,
  ) {
    const { flushed: walEnd } = await requests.awaitReplay();
    if (walEnd === current.positionAtInstall)
      return requests.notYet("the archived WAL was not replayed; see member.log");
    const timeoutSignal = AbortSignal.any([cancelSignal, requests.timeoutSignal(FETCH_MAX_MS)]);
    await using staged = await unlessAborted(
      archive({ member: spec, source, from: walEnd }, timeoutSignal),
      timeoutSignal,
    );
    if (staged === null)
      return requests.notYet(
        `the WAL archive did not deliver the segments within ${FETCH_MAX_MS / 60_000} minutes`,
      );
    cancelSignal.throwIfAborted();
    // A member that starts reports no position until it has replayed all of its WAL, so a later seal includes these segments.
    await member.stop(DEMOTE_GRACE_MS);
    await staged.install();
    current.positionAtInstall = walEnd;
    current.failedAttempts = {};
    return staged.what;
  }

  return {
    async recover(stranded, source, epoch, reseed) {
      if (episode?.epoch !== epoch)
        episode = { epoch, stranded, failedAttempts: {}, positionAtInstall: null };
      const current = episode;
      current.stranded = stranded;
      const { kind, problem } = decide(current, source);
      if (kind === "reseed") return await attempt(kind, current, source, reseed);
      if (kind === "wait" || walArchive === undefined) return requests.notYet(problem.what);
      const what = await attempt(kind, current, source, (cancelSignal) =>
        catchUp(walArchive, current, source, cancelSignal),
      );
      decide(current, source);
      return requests.notYet(`replaying ${what}, fetched from the WAL archive`);
    },
    failedRewind: (epoch) =>
      episode?.epoch === epoch && episode.stranded.kind !== "behind" ? episode.stranded : null,
    reportStopped(cause) {
      const remedy = `run ${reinitialiseCommand(spec.name)}`;
      problems.report(SOURCE, [failing("REPLICATION_STOPPED", cause, remedy)]);
    },
    markResolved() {
      if (isBusy) return;
      episode = null;
      problems.report(SOURCE, []);
    },
  };
}

/** A seal must not wait for a repository that hangs, such as a dead mount. What an abandoned fetch still stages is never installed. */
async function unlessAborted(staging: Promise<StagedWal>, signal: AbortSignal): Promise<StagedWal | null> {
  const aborted = signal.aborted ? null : once(signal, "abort").then(() => null);
  const staged = await Promise.race([staging, aborted]);
  // oxlint-disable-next-line outlast/no-discarded-error -- The only expected failure is the abort itself, and the next attempt to follow removes whatever is left.
  if (staged === null) staging.then((lateResult) => lateResult[Symbol.asyncDispose]()).catch(() => undefined);
  return staged;
}

/** A full or read-only disk is a failed attempt. Anything else that is thrown is a bug. */
function failureOf(cause: unknown) {
  if (cause instanceof OutlastError) return cause.failure;
  const { code, syscall, message } = cause as NodeJS.ErrnoException;
  if (code === undefined || syscall === undefined) throw cause;
  return { code, what: message, next: "check the disk" };
}
