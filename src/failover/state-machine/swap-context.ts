// What a proposal for the next compare-and-swap is based on, and what it returns (next-swap.ts).
import type { EpochRecord, LeaseRecord, SynchronousSet } from "../../core/failover/epoch-records.ts";
import type { ClusterView, StateWrites, SwapPurpose, Versioned } from "./cluster-view.ts";
import type { SafetyRules } from "./safety-rules.ts";
import type { FailoverState } from "./site-state.ts";

export interface ProposedSwap {
  readonly purpose: SwapPurpose;
  readonly write: StateWrites;
}

export interface SwapContext {
  readonly rules: SafetyRules;
  readonly state: FailoverState;
  readonly view: ClusterView;
  readonly epochRecord: EpochRecord;
  readonly lease: Versioned<LeaseRecord>;
  readonly synchronousSet: SynchronousSet;
  readonly nowMs: number;
  /**
   * Whether the store has just been read. Only then may a silence trigger a failover, because it counts only while the
   * store is available.
   */
  readonly isFreshRead: boolean;
}

/** The loss of a forced recovery was accepted for its coordinator's log. Another site may have less, or no data at all. */
export const isForcedRecovery = ({ synchronousSet, epochRecord: { acceptedLoss } }: SwapContext): boolean =>
  synchronousSet.degraded === true && acceptedLoss !== null && acceptedLoss.upTo === undefined;
