// Validates and explains a plan file of any kind, for `outlast check -f PLAN`.
import { stat } from "node:fs/promises";
import { OutlastError, usageError } from "../../core/outcome.ts";
import { analysePlan, passesCheck, type PlanAnalysis } from "../../plan/analysis/analyse.ts";
import type { DrillEvidence } from "../../plan/analysis/drill-record.ts";
import { type CheckedFile, planCheckDocument, sarifDocument } from "../../plan/analysis/output/documents.ts";
import { explanationLines, findingLines } from "../../plan/analysis/output/text.ts";
import { analyseBalancerOnlyPlan, balancerExplanationLines } from "../../plan/balancer-only/analyse.ts";
import { isBalancerOnly } from "../../plan/balancer-only/detect.ts";
import { parseBalancerOnlyPlan } from "../../plan/balancer-only/parse.ts";
import { assertHostsResolved, resolveHosts } from "../../plan/hosts/resolve-hosts.ts";
import { invalidPlanError, parseAsInstalled } from "../../plan/load.ts";
import { namesRecipe } from "../../plan/recipe/names-recipe.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { evidenceDirectory } from "../../platform/runtime/directories.ts";
import { withoutSymbolicLinks } from "../../platform/runtime/files/real-path.ts";
import { printJson, printLine } from "../../platform/runtime/print.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { readDrillEvidence } from "../evidence/drill-records.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { planProofSubject } from "../../plan/analysis/proof.ts";
import type { CurrentEngine, ProofStatus } from "../../storage/proof/assess.ts";
import { formatProofStatus, proofStatusOf, readProofsOf } from "../../storage/proof/status.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";

export interface CheckPlanOptions {
  readonly output: "text" | "json" | "sarif";
  readonly strict?: boolean;
  readonly evidence?: string;
}

type Findings = Pick<PlanAnalysis, "findings">;

/** The first line, which describes the file. */
export const headingLine = (analysis: Findings, description: string): string =>
  `${passesCheck(analysis, false) ? "ok" : "failed"} ${description}`;

/** The last line of a check that has failed. */
export const failureLine = (analysis: Findings): string =>
  `failed, because ${passesCheck(analysis, false) ? "--strict allows no warnings" : "of the errors above"}`;

/** A misspelt directory would hide failed drills. The default directory need not exist. */
async function assertEvidenceDirectory(path: string): Promise<void> {
  const problem = await stat(path).then(
    (stats) => (stats.isDirectory() ? null : "is not a directory"),
    ({ code }: NodeJS.ErrnoException) => `is not a directory that can be read (${code})`,
  );
  if (problem !== null)
    throw usageError(
      `${JSON.stringify(path)} ${problem}`,
      "outlast check --evidence",
      "correct the path, or omit --evidence if no drill has run yet",
    );
}

export async function printCheckDocument(
  analysis: CheckedFile,
  text: string,
  { output, strict = false }: CheckPlanOptions,
): Promise<void> {
  if (output === "json") printJson(planCheckDocument(analysis, strict));
  if (output !== "sarif") return;
  const path = await withoutSymbolicLinks(analysis.file);
  printJson(sarifDocument(analysis, { path, text }, outlastVersion()));
}

/** Returns null if the plan keeps no records. */
async function readProofStatus(
  subject: ProofSubject | null,
  engine: CurrentEngine | null,
): Promise<ProofStatus | null> {
  const reading = await readProofsOf(() => subject, null);
  return reading && proofStatusOf(reading, engine, systemClock);
}

async function checkRecipePlan(
  text: string,
  file: string,
  evidence: DrillEvidence,
  options: CheckPlanOptions,
): Promise<boolean> {
  const { analyseRecipePlan, recipeExplanationLines, unusableRecipeAnalysis } = await import(
    "../../plan/recipe/analyse.ts"
  );
  const readProofProblems = async (subject: ProofSubject | null) =>
    (await readProofStatus(subject, null))?.problems ?? [];
  const analysis = await analyseRecipePlan(text, file, evidence, readProofProblems).catch(
    async (error: unknown) => {
      if (error instanceof OutlastError)
        await printCheckDocument(unusableRecipeAnalysis(text, file, error), text, options);
      throw error;
    },
  );
  const { plan, errors, explanation, findings } = analysis;
  await printCheckDocument(analysis, text, options);
  if (plan === null) throw invalidPlanError(file, errors);
  const passes = passesCheck(analysis, options.strict === true);
  if (options.output !== "text") return passes;
  printLine(
    headingLine(analysis, `${file}: ${plan.name}, ${plan.sites.length} sites, recipe ${plan.recipe.name}`),
  );
  printLine(
    [
      ...recipeExplanationLines(plan, file, explanation?.drills ?? null),
      ...findingLines(file, findings),
    ].join("\n"),
  );
  if (!passes) printLine(failureLine(analysis));
  return passes;
}

async function checkBalancerOnlyPlan(
  text: string,
  file: string,
  options: CheckPlanOptions,
): Promise<boolean> {
  const source = parseBalancerOnlyPlan(text, file);
  const hosts =
    source.plan === null ? [] : await resolveHosts(source.plan, { addresses: {}, pinnedIn: null });
  const analysis = analyseBalancerOnlyPlan(source, file, hosts);
  const { plan, explanation, findings } = analysis;
  await printCheckDocument(analysis, text, options);
  if (plan === null || explanation === null) throw invalidPlanError(file, source.errors);
  assertHostsResolved(hosts, file);
  const passes = passesCheck(analysis, options.strict === true);
  if (options.output !== "text") return passes;
  printLine(headingLine(analysis, `${file}: ${plan.name}, ${plan.sites.length} sites, a balancer alone`));
  printLine([...balancerExplanationLines(plan, explanation), ...findingLines(file, findings)].join("\n"));
  if (!passes) printLine(failureLine(analysis));
  return passes;
}

/** The engine's version is known only if the plan gives it. */
const engineOf = ({ workload: { engine, version } }: Plan): CurrentEngine => ({
  engine,
  versions: version === null ? [] : [version],
});

/** An invalid plan is an error (exit 2) in every format. Returns false if a finding is an error or, with `strict`, a warning. */
export async function checkPlanFile(
  file: string,
  text: string,
  { output, strict = false, ...options }: CheckPlanOptions,
): Promise<boolean> {
  if (options.evidence !== undefined) await assertEvidenceDirectory(options.evidence);
  if (isBalancerOnly(text)) return await checkBalancerOnlyPlan(text, file, { output, strict });
  const evidence = await readDrillEvidence(options.evidence ?? evidenceDirectory(), systemClock);
  if (namesRecipe(text)) return await checkRecipePlan(text, file, evidence, { output, strict });
  const source = await parseAsInstalled(text, file, true);
  const { parsed } = source;
  const hosts = "plan" in parsed ? await resolveHosts(parsed.plan, { addresses: {}, pinnedIn: null }) : [];
  const proof =
    "plan" in parsed ? await readProofStatus(planProofSubject(parsed.plan), engineOf(parsed.plan)) : null;
  const analysis = await analysePlan(source, file, { hosts, evidence, proofProblems: proof?.problems ?? [] });
  await printCheckDocument(analysis, text, { output, strict });
  if (analysis.plan === null) throw invalidPlanError(file, "errors" in parsed ? parsed.errors : []);
  assertHostsResolved(hosts, file);
  const passes = passesCheck(analysis, strict);
  if (output !== "text") return passes;
  const { plan, explanation, findings } = analysis;
  printLine(
    headingLine(
      analysis,
      `${file}: ${plan.name}, ${plan.sites.length} sites, ${plan.workload.engine}, ${plan.strategy.kind}`,
    ),
  );
  for (const { site, host, address } of hosts) printLine(`ok ${host} (site ${site}) resolves to ${address}`);
  // The findings have the problems.
  const proofLines =
    proof === null || proof.tests.length === 0 ? [] : formatProofStatus({ ...proof, problems: [] });
  printLine([...explanationLines(explanation), ...proofLines, ...findingLines(file, findings)].join("\n"));
  if (!passes) printLine(failureLine(analysis));
  return passes;
}
