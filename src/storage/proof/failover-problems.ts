// Judges the records of real failovers. No client measures one, so only its outcome and its count of lost transactions are known. Pure.
import { describeTest, NO_LOSS_CHECK, type ProofRecord } from "../../core/api/proof-record.ts";
import { failing, type Problem, unverified, warning } from "../../core/problem.ts";
import { formatPlural } from "../../core/text/quantities.ts";
import { RETEST } from "./retests.ts";
import type { AssessedSubject } from "./subject.ts";

const isCompletedSwitchover = (record: ProofRecord): boolean =>
  record.result.outcome === "completed" &&
  ["switchover", "failback"].includes(record.scope.subject ?? "") &&
  !hasUnknownLoss(record);

function shortfallOf({ result }: ProofRecord, { hasZeroRpo }: AssessedSubject): string | null {
  if (result.outcome === "failed") return "failed";
  return hasZeroRpo === true && result.lostWrites !== null && result.lostWrites > 0
    ? `lost ${formatPlural(result.lostWrites, "transaction")} that may have been acknowledged, although the plan has an RPO objective of 0s`
    : null;
}

export const hasUnknownLoss = ({ result, checks }: ProofRecord): boolean =>
  result.lostWrites === null && checks.some(({ name, passed }) => name === NO_LOSS_CHECK && passed === false);

function problemOf(record: ProofRecord, subject: AssessedSubject): Problem | null {
  const shortfall = shortfallOf(record, subject);
  const remedy = `review the incident and remove its cause, then ${RETEST.failover}`;
  const isDecisive = subject.isOnlyEvidence === true;
  if (shortfall !== null)
    return (isDecisive ? failing : warning)(
      "PROOF_FAILED",
      `it began at ${record.start} and ${shortfall}`,
      remedy,
    );
  if (subject.hasZeroRpo !== true || !hasUnknownLoss(record)) return null;
  return (isDecisive ? unverified : warning)(
    "PROOF_INCONCLUSIVE",
    `it began at ${record.start} and its data loss is unknown, although the plan has an RPO objective of 0s`,
    remedy,
  );
}

/**
 * `records` are ordered by their start. An incident cannot be repeated, so it stands until an operator has switched over. Beside the
 * status of the running sites, it is only a warning.
 */
export function failoverProblems(subject: AssessedSubject, records: readonly ProofRecord[]): Problem[] {
  if (subject.type === "rehearsal") return [];
  const failovers = records.filter(({ type }) => type === "failover");
  return failovers.slice(Math.max(0, failovers.findLastIndex(isCompletedSwitchover))).flatMap((record) => {
    const problem = problemOf(record, subject);
    return problem === null ? [] : { ...problem, where: describeTest(record) };
  });
}
