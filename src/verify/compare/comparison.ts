// The result of `outlast compare`, as written to result.json and printed by `-o json` (docs/how-to/check.md#compare-strategies).
import type { EngineKind } from "../../core/plan/plan.ts";
import type { API_VERSION, DrillEnvironment } from "../../core/results/drill-result.ts";
import type { VariantId } from "../../plan/design/variants.ts";
import type { RecoveryStrategy } from "../../strategies/contract.ts";
import type { RestoreFit } from "./restore-fit.ts";
import type { ComparisonCriteria, DrillSettings } from "./settings.ts";

/** Only "measured" and "estimated" cells can support a recommendation. */
export type CellStatus = "measured" | "estimated" | "inconclusive" | "failed" | "not-run";

export interface Cell<Value> {
  readonly status: CellStatus;
  /** An inconclusive or failed cell keeps what was recorded, if anything. */
  readonly value: Value | null;
  /** Why the cell is not "measured", or a limit of the measurement. */
  readonly reason: string | null;
  /** The IDs of the drills behind the value. */
  readonly drills: readonly string[];
}

export interface MedianAndWorst {
  readonly medianMs: number;
  readonly worstMs: number;
}

export interface ComparisonCells {
  /** Excludes the human decision, as does the write gap. */
  readonly rto: Cell<MedianAndWorst>;
  readonly writeGap: Cell<MedianAndWorst>;
  readonly rpo: Cell<MedianAndWorst & { readonly medianWrites: number; readonly worstWrites: number }>;
  /** A write's latency minus the round trip between the client and its own site. */
  readonly addedLatency: Cell<{ readonly p50Ms: number; readonly p99Ms: number }>;
  readonly throughput: Cell<{ readonly writesPerSecond: number; readonly clients: number }>;
  readonly wideArea: Cell<{ readonly bytesPerSecond: number }>;
  /** 0 if failover is automatic. */
  readonly decision: Cell<{ readonly ms: number }>;
}

/** Computed from the variant's plan alone. Null means unbounded or unknown. */
export interface VariantPrediction {
  readonly rtoMs: number | null;
  readonly writeGapMs: number | null;
  readonly rpoMs: number | null;
  readonly worstRpoMs: number | null;
  readonly addedLatencyMs: number;
  readonly decision: "automatic" | "human";
}

/** One variant at one distance. */
export interface VariantDescription {
  readonly variant: VariantId;
  readonly title: string;
  readonly engine: EngineKind;
  /** The plan's engine has no such mode, so `engine` stands in for it. */
  readonly isReferenceEngine: boolean;
  /** The round trip of every link, or null for the plan's own links. */
  readonly roundTripMs: number | null;
  /** How the drilled plan differs from the user's. */
  readonly changes: readonly string[];
  /** The paper's claims and what runs at the standby site. Null, like `predicted`, if the variant has no valid plan. */
  readonly paper: RecoveryStrategy["summary"] | null;
  readonly predicted: VariantPrediction | null;
}

export interface ObjectiveVerdict {
  /** Null if unknown. */
  readonly meets: boolean | null;
  /** Why the objectives are missed or unknown, or the conditions under which they are met. */
  readonly reasons: readonly string[];
}

export interface ComparedVariant extends VariantDescription {
  readonly cells: ComparisonCells;
  /** Present if the variant recovers by restoring a backup. */
  readonly restore?: RestoreFit;
  readonly verdict: ObjectiveVerdict;
}

export interface Recommendation {
  /** Null if no variant is known to meet the objectives at the plan's own distances. */
  readonly variant: VariantId | null;
  /** True if a variant meets the objectives, false if all are known to miss them, and otherwise null. */
  readonly objectiveMet: boolean | null;
  readonly summary: string;
  readonly details: readonly string[];
}

export interface Comparison {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "Comparison";
  readonly metadata: { readonly planName: string; readonly planDigest: string };
  readonly spec: DrillSettings &
    ComparisonCriteria & {
      readonly runs: number;
      /** Where charts place the plan's own links: the round trip between its first two data sites. */
      readonly planRoundTripMs: number;
    };
  readonly items: readonly ComparedVariant[];
  readonly recommendation: Recommendation;
  readonly drills: { readonly planned: number; readonly finished: number };
  /** Of the first drill that finished. */
  readonly machine: Pick<DrillEnvironment, "cores" | "kernel" | "disks"> | null;
}
