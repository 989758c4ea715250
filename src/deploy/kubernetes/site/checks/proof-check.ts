// Derives the condition Tested from the proof records, which the site's pod reads. Pure.
import type { Plan } from "../../../../core/plan/plan.ts";
import { formatRepositoryLocation } from "../../../../core/backup.ts";
import { canonicalJson } from "../../../../core/text/canonical-json.ts";
import { planProofSubject } from "../../../../plan/analysis/proof.ts";
import { workloadProblems } from "../../../../failover/status/problems.ts";
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import { NO_TESTS } from "../../../../storage/proof/assess.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../../kubernetes-object.ts";
import type { PodCheck } from "./periodic-command.ts";

const TESTED: ConditionState = {
  status: "True",
  reason: "Tested",
  message: "the recorded tests have passed, and are up to date; the RTO of real failovers is not measured",
};
const NOTHING_TESTED = unknownCondition(
  "NoTests",
  `${NO_TESTS}; add spec.backup.restoreTest, or run a rehearsal with the plan's name and records`,
);
/** This problem is listed last, so it follows the heading only if there is no other. */
const ONLY_NO_TESTS = new RegExp(`proof records:[;\\s]+unknown: ${NO_TESTS}`);

/** A plan may keep records of its failovers alone. It is then untested, but can be ready. */
export const hasNoTests = (condition: Pick<ConditionState, "reason"> | undefined): boolean =>
  condition?.reason === NOTHING_TESTED.reason;

/** Returns a text that differs between plans whose tests or records differ, or null if the plan keeps no records. */
export function recordedTestsOf(plan: Plan): string | null {
  const subject = planProofSubject(plan);
  return subject === null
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
      const isUntested = code === 5 && ONLY_NO_TESTS.test(output);
      if (code !== 0 && !isUntested && podTests !== null)
        return unknownCondition(
          "CheckFailed",
          `outlast status --tests-only exited with code ${code}: ${output}`,
        );
      if (podTests === recordedTestsOf(plan)) return isUntested ? NOTHING_TESTED : TESTED;
      return unknownCondition(
        "RunsAsBefore",
        `the plan's restore test or its records' location has changed since the pod started. In each cluster, run: kubectl outlast restart ${plan.name}`,
      );
    },
  };
}

/** Only the agents know of a failover that the records lack. `workload` is their status, or the reason why it is unknown. */
export function withUnstoredFailovers(
  tested: ConditionState,
  workload: WorkloadStatus | ConditionState,
): ConditionState {
  if (tested.status !== "True" && !hasNoTests(tested)) return tested;
  const isSilent = ({ problems }: WorkloadStatus["sites"][number]) =>
    problems.some(({ code }) => code === "AGENT_SILENT");
  if (!("conditions" in workload) || workload.sites.every(isSilent))
    return unknownCondition("NotChecked", "no agent responds, so the records may lack a failover");
  const unstored = workloadProblems(workload).find(({ code }) => code === "RECORD_NOT_STORED");
  return unstored === undefined
    ? tested
    : unknownCondition("RecordNotStored", `${unstored.where}: ${unstored.what}; ${unstored.next}`);
}
