// Prints what `outlast check` finds in a file with ApplicationBackups.
import { formatPlural } from "../../../../core/text/quantities.ts";
import { passesCheck } from "../../../../plan/analysis/analyse.ts";
import { findingLines } from "../../../../plan/analysis/output/text.ts";
import { printLine } from "../../../../platform/runtime/print.ts";
import {
  type CheckPlanOptions,
  printCheckDocument,
  failureLine,
  headingLine,
} from "../../../../verify/sessions/check-plan.ts";
import { analyseApplications, recoveryLines, requireValidApplications } from "./analyse.ts";
import { usageError } from "../../../../core/outcome.ts";

/** Throws PLAN_INVALID. Returns false if the check is strict and has a warning. */
export async function checkApplicationsFile(
  file: string,
  text: string,
  options: CheckPlanOptions,
): Promise<boolean> {
  if (options.evidence !== undefined)
    throw usageError("--evidence does not apply to ApplicationBackups", file, "omit this option");
  const analysis = await analyseApplications(text, file);
  await printCheckDocument(analysis, text, options);
  requireValidApplications(analysis);
  const passes = passesCheck(analysis, options.strict === true);
  if (options.output !== "text") return passes;
  printLine(
    [
      headingLine(analysis, `${file}: ${formatPlural(analysis.applications.length, "application")}`),
      "",
      "Predicted RTO, from the confirmation of all requests",
      ...recoveryLines(analysis).map((line) => `  ${line}`),
      ...(analysis.plans.length > 0
        ? ["For a plan's drills, proof records and host names, check it in a file by itself."]
        : []),
      ...findingLines(file, analysis.findings),
      ...(passes ? [] : [failureLine(analysis)]),
    ].join("\n"),
  );
  return passes;
}
