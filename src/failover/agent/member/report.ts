// Builds the state machine's report on the local member from an observation and the agent's persisted state.
import type { Reading } from "../../../core/outcome.ts";
import type { LogHistory } from "../../../core/failover/epoch-records.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { MemberReport } from "../../state-machine/site-state.ts";
import type { AgentMetadata } from "./metadata.ts";

export const MEMBER_DOWN: MemberReport = {
  role: "down",
  sealedEpoch: 0,
  promotedEpoch: null,
  logHistory: [],
  standbysPastPromotion: [],
  requiredAcknowledgements: 0,
  synchronousStandbys: [],
  followedEpoch: null,
};

const OTHER_ROWS_CODES = ["REPLICA_DIVERGED", "VOLUME_DIVERGENT_SNAPSHOT"];

/** Derives a log's branches from the epochs recorded in it. Branch 0 precedes the first epoch. */
export function logHistoryOf({ epochs, flushed }: Pick<ReplicationView, "epochs" | "flushed">): LogHistory {
  const branches = [0, ...epochs.map(({ epoch }) => epoch)];
  return branches.map((branch, index) => ({ branch, upTo: epochs[index]?.begins ?? flushed }));
}

export const isReplayPaused = (observed: Reading<MemberObservation>): boolean =>
  observed.kind === "known" && observed.value.alarms.includes("REPLAY_PAUSED");

/** A delayed standby always has WAL left to replay, so it is sealed and follows without waiting for that. A paused one does neither. */
export function isReplaySettled(observed: Reading<MemberObservation>): boolean {
  const replication = observed.kind === "known" ? observed.value.replication : undefined;
  return (
    replication !== undefined &&
    (!replication.replaying || (replication.delay !== undefined && !isReplayPaused(observed)))
  );
}

/**
 * `process` is the engine's process identity, to which a promotion is tied. `isSealing` means that a seal is unfinished:
 * the persisted epoch forbids following, but the log's end is not final. Both must be read before the observation.
 * `isChangingSyncSet` means that the synchronous set was being changed at some point since then. `isReconnecting` means that the
 * member was streaming a moment ago and is reconnecting. `cloneSource` is the source of a running clone.
 */
export function memberReport(
  observed: Reading<MemberObservation>,
  metadata: AgentMetadata,
  process: string | null,
  {
    isSealing = false,
    isChangingSyncSet = false,
    isReconnecting = false,
    cloneSource = null,
  }: {
    readonly isSealing?: boolean;
    readonly isChangingSyncSet?: boolean;
    readonly isReconnecting?: boolean;
    readonly cloneSource?: string | null;
  } = {},
): MemberReport {
  const replication = observed.kind === "known" ? observed.value.replication : undefined;
  const { following, promoted } = metadata;
  const sealedEpoch = Math.max(0, metadata.sealedEpoch - (isSealing ? 1 : 0));
  if (replication === undefined) {
    const isPromotedProcess = promoted !== null && promoted.process === process;
    const cloneField = cloneSource === null ? {} : { cloneSource };
    return {
      ...MEMBER_DOWN,
      sealedEpoch,
      promotedEpoch: isPromotedProcess ? promoted.epoch : null,
      ...cloneField,
    };
  }
  // The log position is not final yet, so it must not be used to seal, promote or follow.
  if (!isReplaySettled(observed)) return { ...MEMBER_DOWN, sealedEpoch };
  const promotion =
    !replication.inRecovery && promoted !== null && promoted.process === process ? promoted : null;
  const counters = replication.flushCounters;
  const problems = (observed.kind === "known" ? observed.value.problems : undefined) ?? [];
  return {
    role: replication.inRecovery ? "standby" : "primary",
    sealedEpoch,
    promotedEpoch: promotion?.epoch ?? null,
    // An empty log never counts in a failover.
    logHistory:
      replication.replaying && replication.delay?.endKnown === false ? [] : logHistoryOf(replication),
    ...(replication.delay === undefined ? {} : { isDelayed: true }),
    ...(replication.diverged === true ? { hasDiverged: true } : {}),
    ...(problems.some(({ code }) => OTHER_ROWS_CODES.includes(code)) ? { hasOtherRows: true } : {}),
    ...(replication.revertedEpoch === undefined ? {} : { revertedEpoch: replication.revertedEpoch }),
    attachedEpoch: metadata.mayHaveDiscardedWrites ? metadata.sealedEpoch : (metadata.attached?.epoch ?? 0),
    ...(counters === undefined
      ? { replayedPosition: Math.min(replication.replayed, replication.flushed) }
      : { flushCounter: counters.own }),
    ...(counters?.degraded === undefined ? {} : { degradedFlushCounter: counters.degraded }),
    standbysPastPromotion:
      promotion === null
        ? []
        : replication.standbys
            .filter(({ state, flushed }) => state === "streaming" && flushed >= promotion.flushed)
            .map(({ name }) => name),
    synchronousStandbys: isChangingSyncSet ? null : (replication.acknowledgement?.members ?? []),
    requiredAcknowledgements: replication.acknowledgement?.count ?? 0,
    // A delayed standby connects only after it has replayed the WAL that it has.
    followedEpoch:
      replication.inRecovery && (replication.source !== null || isReconnecting || replication.replaying)
        ? (following?.epoch ?? null)
        : null,
  };
}
