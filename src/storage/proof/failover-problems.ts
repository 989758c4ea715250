// Judges the records of real failovers. No client measures one, so only its outcome and its count of lost transactions are known. Pure.
import { describeTest, type ProofRecord } from "../../core/api/proof-record.ts";
import { failing, type Problem, warning } from "../../core/problem.ts";
import { formatPlural } from "../../core/text/quantities.ts";
import { RETEST } from "./retests.ts";
import type { ProofSubject } from "./subject.ts";

const isCompletedSwitchover = ({ scope, result }: ProofRecord): boolean =>
  result.outcome === "completed" && ["switchover", "failback"].includes(scope.subject ?? "");

function shortfallOf({ result }: ProofRecord, { hasZeroRpo }: ProofSubject): string | null {
  if (result.outcome === "failed") return "failed";
  return hasZeroRpo === true && result.lostWrites !== null && result.lostWrites > 0
    ? `lost ${formatPlural(result.lostWrites, "transaction")} that may have been acknowledged, although the plan has an RPO objective of 0s`
    : null;
}

/**
 * `records` are ordered by their start. An incident cannot be repeated, so it stands until an operator has switched over. Beside the
 * status of the running sites, it is only a warning.
 */
export function failoverProblems(subject: ProofSubject, records: readonly ProofRecord[]): Problem[] {
  if (subject.type === "rehearsal") return [];
  const failovers = records.filter(({ type }) => type === "failover");
  return failovers.slice(Math.max(0, failovers.findLastIndex(isCompletedSwitchover))).flatMap((record) => {
    const shortfall = shortfallOf(record, subject);
    if (shortfall === null) return [];
    const problem = (subject.isOnlyEvidence === true ? failing : warning)(
      "PROOF_FAILED",
      `it began at ${record.start} and ${shortfall}`,
      `review the incident and remove its cause, then ${RETEST.failover}`,
    );
    return { ...problem, location: describeTest(record) };
  });
}
