// Wraps requests to the local member so that failures throw OutlastError, which lets an action be written as a sequence
// of steps.
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import type {
  RecoverableReplicationError,
  ActionProof,
  ReplicationAction,
  ReplicationView,
} from "../../../engines/contracts/engine.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { DataMember } from "./data-member.ts";
import { isReplaySettled } from "./report.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface MemberRequestsOptions extends LinkDelay {
  readonly site: string;
  readonly member: DataMember;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface MemberRefusal<Code> {
  readonly refused: Code;
  readonly what: string;
}

export interface MemberRequests {
  /** `cancel` aborts the action early. */
  perform(action: ReplicationAction, timeoutMs?: number, cancel?: AbortSignal): Promise<ActionProof>;
  /** Returns a refusal instead of throwing if its code is in `refusals`. */
  performUnless<Code extends RecoverableReplicationError>(
    refusals: readonly Code[],
    action: ReplicationAction,
    timeoutMs?: number,
    cancel?: AbortSignal,
  ): Promise<ActionProof | MemberRefusal<Code>>;
  /** Waits until the member has replayed its whole log, unless it is a delayed standby, and returns its state. */
  awaitReplay(timeoutMs?: number): Promise<ReplicationView>;
  /** Stops a former primary and restarts it as a standby without a source. */
  demote(): Promise<void>;
  /** Returns a signal that aborts after `timeoutMs` or when the agent stops. */
  timeoutSignal(timeoutMs: number): AbortSignal;
  /** Ends the current action, which will be requested again. */
  notYet(what: string): never;
}

export const REQUEST_TIMEOUT_MS = 5_000;
/** Cloning a large database can take days. The database engines end a clone that stalls (src/engines/shared/clone-stall.ts). */
export const CLONE_TIMEOUT_MS = 7 * 24 * 3_600_000;
/** The time allowed to replay the whole log after a start. */
export const REPLAY_TIMEOUT_MS = 60_000;
export const DEMOTE_GRACE_MS = 3_000;
const REPLAY_POLL_MS = 10;

export function memberRequests(options: MemberRequestsOptions): MemberRequests {
  const { site, member, clock, signal } = options;
  const timeoutOf = (action: ReplicationAction): number =>
    linkTimeoutMs(REQUEST_TIMEOUT_MS, action.kind === "follow" ? "follow" : "session", options);
  const timeoutSignal = (timeoutMs: number) => AbortSignal.any([signal, abortAfter(timeoutMs)]);
  const notYet = (what: string): never => {
    const remedy = "none: the agent retries automatically";
    throw new OutlastError({ code: "NOT_YET", definite: true, what, where: `site ${site}`, next: remedy });
  };

  const requests: MemberRequests = {
    timeoutSignal,
    notYet,
    perform: async (action, timeoutMs = timeoutOf(action), cancel = signal) =>
      orThrow(await member.perform(action, AbortSignal.any([timeoutSignal(timeoutMs), cancel]))),
    async performUnless(refusals, action, timeoutMs = timeoutOf(action), cancel = signal) {
      const outcome = await member.perform(action, AbortSignal.any([timeoutSignal(timeoutMs), cancel]));
      if (outcome.kind !== "failed") return orThrow(outcome);
      const { code, what } = outcome.failure;
      const refused = refusals.find((refusal) => refusal === code);
      return refused === undefined ? orThrow(outcome) : { refused, what };
    },
    async awaitReplay(timeoutMs = REQUEST_TIMEOUT_MS) {
      const deadlineMs = clock.nowMs() + timeoutMs;
      let reason = "still replaying its transaction log";
      while (!signal.aborted && clock.nowMs() < deadlineMs) {
        const reading = await member.observe(timeoutSignal(REQUEST_TIMEOUT_MS));
        if (reading.kind === "unknown") reason = reading.reason;
        else if (reading.value.replication !== undefined && isReplaySettled(reading))
          return reading.value.replication;
        await clock.sleep(REPLAY_POLL_MS, signal);
      }
      return notYet(`database: ${reason}`);
    },
    async demote() {
      try {
        await member.stop(DEMOTE_GRACE_MS);
        await requests.perform({ kind: "follow", source: null });
      } finally {
        // No action is requested of a member that is down, so nothing else would start it. It starts as a standby.
        if (!signal.aborted) member.start();
      }
      await requests.awaitReplay(REPLAY_TIMEOUT_MS);
    },
  };
  return requests;
}
