// Labels the kind, the outcome, the causes and the data loss of a history entry for display.
import type { AgentHistoryEntry, FailoverCause } from "./agent-workflows.ts";

/**
 * Released versions do not know the outcome "failed", so JSON uses "refused" with a flag for an operation that may have
 * changed something.
 */
export const historyOutcomeLabel = ({
  outcome,
  failed,
}: Pick<AgentHistoryEntry, "outcome" | "failed">): string => (failed === true ? "failed" : outcome);

const KIND_LABELS: Readonly<Record<string, string>> = {
  "forced-recovery": "forced recovery",
  founding: "bootstrap",
  takeover: "automatic failover",
};

/** JSON keeps the stored kinds. */
export const historyKindLabel = ({ kind }: Pick<AgentHistoryEntry, "kind">): string =>
  KIND_LABELS[kind] ?? kind;

/** Null if there are none. */
export const causesLabel = (causes: readonly FailoverCause[]): string | null =>
  causes.length === 0 ? null : causes.map(({ words }) => words).join("; ");

/** Null for an entry that opened no epoch with existing data, and so cannot have lost any. */
export const actualLossLabel = ({
  epoch,
  kind,
  reallyLost,
  lossUnknownBecause,
  unconfirmedTransactions,
}: Pick<
  AgentHistoryEntry,
  "epoch" | "kind" | "reallyLost" | "lossUnknownBecause" | "unconfirmedTransactions"
>): string | null => {
  if (epoch === null || kind === "founding") return null;
  if (reallyLost !== null) return reallyLost.words;
  if (lossUnknownBecause === undefined) return "unknown";
  return unconfirmedTransactions === undefined ? `unknown: ${lossUnknownBecause}` : lossUnknownBecause;
};
