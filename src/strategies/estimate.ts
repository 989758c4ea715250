// The types of a strategy's predictions, and of its column in the comparison of strategies. `check`, `init`, `compare`
// and the prediction that a drill records all come from one model, which bench/predictions.ts compares with drills.

/** Stored in the evidence and covered by the prediction's digest. */
export interface PredictedTerm {
  readonly name: string;
  /** Negative only for the part of an outage that the client timeout covers. */
  readonly ms: number;
  readonly because: string;
}

/** The clients whose recovery time is predicted. */
export interface PredictedClients {
  readonly path: "virtual-ip" | "dns";
  /** How long a request may take before it counts as failed. */
  readonly timeoutMs: number;
  /** Whether the clients in the failed site's own region count. A lab drill does not count them if the site is lost, unless there is no other region. */
  readonly regions: "all" | "surviving";
}

/** "expected" is the median over many faults. In the "worst" case, the fault hits every timer at the worst moment. */
export type PredictionCase = "expected" | "worst";

/** The terms follow each other, so `recoveryTimeMs` is their sum, or Infinity if the plan does not determine it. */
export interface RecoveryPrediction {
  readonly recoveryTimeMs: number;
  readonly terms: readonly PredictedTerm[];
}

export interface EstimateOptions {
  /** The default is that of a drill, 1 s. */
  readonly clientTimeoutMs?: number;
}

/** The recovery of one type of client. The figures are null if the workload does not recover by failing over. */
export interface RtoEstimate {
  /** The median of the RTO that `outlast drill run lose-site` measures for these clients. It is the sum of `terms`. */
  readonly expectedMs: number | null;
  /** An upper estimate for the clients of any region and with any timeout, on machines that are not overloaded. */
  readonly worstMs: number | null;
  /** The expected time without an acknowledged write, which does not depend on the client timeout. */
  readonly writeGapMs: number | null;
  readonly terms: readonly PredictedTerm[];
}

export interface RpoEstimate {
  /** Null if replication cannot keep up with the plan's change rate. */
  readonly expectedMs: number | null;
  /** Null if nothing bounds the loss. */
  readonly worstMs: number | null;
  readonly because: string;
}

export interface CommitLatencyEstimate {
  /** The network time that a commit waits for, compared with a commit at a single site. */
  readonly addedMs: number;
  readonly because: string;
}

/** A restore takes `fixedMs + perGigabyteMs × dataBytes / 10^9`, without startup, log replay and rerouting. */
export interface RestoreEstimate {
  readonly fixedMs: number;
  readonly perGigabyteMs: number;
  /** Null if the plan has no `spec.workload.dataSize`, in which case the RTO includes only the fixed cost. */
  readonly dataBytes: number | null;
}

/** What the loss of the primary's or leader's site costs. Every figure is predicted from the plan; none is measured. */
export interface RecoveryEstimate {
  /** The site that fails. If every site accepts writes, it is the plan's first site, which is assumed to lead. */
  readonly site: string;
  /** A drill with the default clients measures `dns`, which is never less than `virtualIp`. */
  readonly rto: { readonly virtualIp: RtoEstimate; readonly dns: RtoEstimate };
  /** With "human", the time until an operator acts is unknown and must be added to every RTO figure. */
  readonly decision: "automatic" | "human";
  readonly rpo: RpoEstimate;
  readonly commitLatency: CommitLatencyEstimate;
  /** Null if the recovery restores no backup. */
  readonly restore: RestoreEstimate | null;
  /** What the figures assume or omit, as sentences without a final full stop. */
  readonly assumptions: readonly string[];
}

/** A strategy's column in the summary table of the paper, in the paper's words except for `standby`. */
export interface StrategySummary {
  readonly title: string;
  readonly style: "Active/Passive" | "Active/Active";
  /** The paper's claim. `RecoveryEstimate.decision` is the trigger that the plan uses. */
  readonly trigger: "Human" | "Automatic";
  readonly rto: string;
  readonly rpo: string;
  readonly owner: string;
  readonly capabilities: readonly string[];
  /** What must run at the standby site under Outlast. */
  readonly standby: string;
}
