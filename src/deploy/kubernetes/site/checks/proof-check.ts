// Derives the condition Tested from the proof records, which the site's pod reads. Pure.
import type { Plan } from "../../../../core/plan/plan.ts";
import { formatRepositoryLocation } from "../../../../core/backup.ts";
import { canonicalJson } from "../../../../core/text/canonical-json.ts";
import { planProofSubject } from "../../../../plan/analysis/proof.ts";
import { falseCondition, unknownCondition } from "../../kubernetes-object.ts";
import type { PodCheck } from "./periodic-command.ts";

/** Returns a text that differs between plans whose tests or records differ, or null if the plan records no restore tests. */
export function recordedTestsOf(plan: Plan): string | null {
  const subject = planProofSubject(plan);
  return subject === null || subject.scheduled.length === 0
    ? null
    : canonicalJson([formatRepositoryLocation(subject.location), subject.scheduled]);
}

/** A pod keeps the plan that it started with, so its pass says nothing about tests that have changed since. */
export function proofCheck(plan: Plan, podPlan: Plan): PodCheck {
  const podTests = recordedTestsOf(podPlan);
  return {
    type: "Tested",
    container: "backup",
    name: "proof",
    everyS: 60,
    argv: ["outlast", "status", "--tests-only"],
    condition(code, output) {
      if (code === 1) return falseCondition("TestProblem", output);
      if (code !== 0 && podTests !== null)
        return unknownCondition(
          "CheckFailed",
          `outlast status --tests-only exited with code ${code}: ${output}`,
        );
      return podTests === recordedTestsOf(plan)
        ? { status: "True", reason: "Tested", message: "the recorded tests have passed, and are up to date" }
        : unknownCondition(
            "RunsAsBefore",
            `the plan's restore test or its records' location has changed since the pod started. In each cluster, run: kubectl outlast restart ${plan.name}`,
          );
    },
  };
}
