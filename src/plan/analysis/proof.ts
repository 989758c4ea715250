// Derives what a plan expects of its proof records, and defines the rules that report them in `outlast check`. Pure.
import { backupGroupOf } from "../../core/backup.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { Problem } from "../../core/problem.ts";
import { drillProofSubject, type ProofSubject, scheduledRestoreTest } from "../../storage/proof/subject.ts";
import { effectiveSettings } from "./plan-changes.ts";
import type { Rule } from "./rule.ts";

/** Returns null if the plan keeps no records. */
export function planProofSubject(plan: Plan): ProofSubject | null {
  const { name, proof, backup } = plan;
  if (proof === undefined) return null;
  const subject = drillProofSubject(plan, proof, effectiveSettings(plan));
  const restoreTests = (backup === undefined ? [] : backupGroupOf(name, backup)).flatMap((member) =>
    member.backup.proof === null
      ? []
      : [scheduledRestoreTest(name, member.name, member.backup, member.backup.proof)],
  );
  const hasZeroRpo = plan.objectives.some(({ recoveryPointMs }) => recoveryPointMs === 0);
  return { ...subject, hasZeroRpo, scheduled: [...restoreTests, ...subject.scheduled] };
}

const KNOWN_CODES = ["PROOF_FAILED", "PROOF_OVERDUE", "PROOF_OUTDATED"];

const proofRule = (
  id: string,
  summary: string,
  applies: (code: string) => boolean,
): Rule<{ readonly proofProblems: readonly Problem[] }> => ({
  id,
  severity: "warning",
  summary,
  check: ({ proofProblems }) =>
    proofProblems
      .filter(({ code }) => applies(code))
      .map(({ where, what, next }) => ({
        path: ["spec", "proof"],
        reason: where === undefined ? what : `${where}: ${what}`,
        remedy: next,
      })),
});

export const PROOF_RULES = [
  proofRule(
    "proof-failed",
    "A test failed or a real failover missed an RPO objective of 0s, and no comparable retest has passed since.",
    (code) => code === "PROOF_FAILED",
  ),
  proofRule(
    "proof-overdue",
    "A scheduled test was due, and has no record.",
    (code) => code === "PROOF_OVERDUE",
  ),
  proofRule(
    "proof-outdated",
    "A test passed before the plan or the engine's major version changed.",
    (code) => code === "PROOF_OUTDATED",
  ),
  proofRule(
    "proof-unknown",
    "The proof records cannot be read, or do not show whether a test passes.",
    (code) => !KNOWN_CODES.includes(code),
  ),
] as const;
