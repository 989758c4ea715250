// Defines the records from which a workload's history is built (history.ts).
import type { FailoverCause, SavedDataRemoval, TimelineEvent } from "../../../core/api/agent-workflows.ts";
import type { EpochRecord } from "../../../core/failover/epoch-records.ts";

/** Written by the primary when it opens an epoch. */
export interface EpochOpenedRecord {
  readonly epoch: number;
  /** RFC 3339. */
  readonly at: string;
  /** The previous primary, or null if there was none or it was not recorded. */
  readonly from: string | null;
  readonly to: string;
  readonly acceptedLoss: EpochRecord["acceptedLoss"];
  /** The voters that this epoch's failover left unchecked. */
  readonly uncheckedVoters?: EpochRecord["uncheckedVoters"];
  readonly unverifiableRestart?: EpochRecord["unverifiableRestart"];
  readonly restartedVoters?: EpochRecord["restartedVoters"];
  readonly unprotected?: EpochRecord["unprotected"];
}

/** Written by a former primary, once it sees that a later epoch has opened. */
export interface TermEndRecord {
  readonly site: string;
  /** The epoch that it led. */
  readonly epoch: number;
  readonly causes: readonly FailoverCause[];
  /** The time from its last renewal until it learned of the next epoch. Null if its agent restarted meanwhile. */
  readonly silentMs: number | null;
}

/** Written by each site that has watched an epoch begin and open. */
export interface ObservationRecord {
  readonly site: string;
  readonly epoch: number;
  readonly fromEpoch: number;
  /** What it saw of the former primary. Null at that primary itself. */
  readonly words: string | null;
  readonly events: readonly TimelineEvent[];
  /** For how long the lease had been silent when this site began the change. Null if another site began it. */
  readonly silentMs: number | null;
}

/** Written by the primary once an application that it does not start itself has served, or has taken too long. */
export interface ApplicationStartRecord {
  readonly epoch: number;
  readonly hasStarted: boolean;
}

/** Written by an agent when its member rejoins as a standby. */
export interface RejoinRecord {
  readonly site: string;
  /** The epoch in which the member rejoined. */
  readonly epoch: number;
  readonly at: string;
  /** The number of divergent transactions, or null if they could not be counted. */
  readonly divergent: number | null;
  /** Those that were found, even if their total is unknown. */
  readonly divergentMin?: number | undefined;
  /** The epoch in which it had last rejoined, or 0. It shows whether an earlier record is missing. */
  readonly previousEpoch?: number | undefined;
  /** Where its log ended before the rejoin. Absent if that is unknown. */
  readonly logEnd?: { readonly branch: number; readonly upTo: number } | undefined;
  readonly what: string;
}

/** Written by the agent that receives `outlast review`. */
export interface LossReviewRecord {
  /** The epochs that began with the reviewed losses. */
  readonly epochs: readonly number[];
  /** The saved data that the review covers. Either this or `epochs` is not empty. */
  readonly removals?: readonly SavedDataRemoval[] | undefined;
  readonly at: string;
  readonly by: string;
  /** The name in the requester's certificate, if it has one. */
  readonly person: string | null;
  readonly reason: string;
}
