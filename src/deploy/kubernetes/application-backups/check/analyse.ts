// Checks the recovery order of a file's applications, and their RTO objectives, for `outlast check`.
import { formatDurationMs } from "../../../../core/text/units.ts";
import { analysePlan, compareFindings, invalidPlanFinding } from "../../../../plan/analysis/analyse.ts";
import type { CheckedFile } from "../../../../plan/analysis/output/documents.ts";
import type { Finding } from "../../../../plan/analysis/rule.ts";
import { UNKNOWN_APPLICATION_RTO } from "../../../../plan/analysis/rules.ts";
import { formatYamlFinding, type YamlFinding } from "../../../../platform/yaml/finding.ts";
import { strategyOf } from "../../../../strategies/table.ts";
import { dependencyRefusal } from "../dependencies.ts";
import { applicationStateSchema, durationMsOf } from "../resources.ts";
import { type ApplicationObjects, readApplicationObjects } from "./read-objects.ts";
import {
  applicationStep,
  type PredictedRecovery,
  predictRecoveries,
  type RecoveryStep,
  titleOf,
} from "./recovery-time.ts";
import { definiteError } from "../../../../core/outcome.ts";
import { formatPlural } from "../../../../core/text/quantities.ts";
import { parsePlanSource } from "../../../../plan/parse.ts";

export interface ApplicationsAnalysis extends CheckedFile, ApplicationObjects {
  readonly explanation: { readonly recoveries: Readonly<Record<string, PredictedRecovery>> } | null;
}

const APPLICATIONS_REMEDY = "correct the file; docs/how-to/application-backups.md describes the keys";

const formatRto = (ms: number): string => formatDurationMs(Math.ceil(ms / 1_000) * 1_000);

function orderErrors({ applications, plans }: ApplicationObjects, file: string): YamlFinding[] {
  const objects = applications.map(({ object }) => object);
  return applications.flatMap(({ object, spec, locate }) => {
    const missing = spec.after.find(
      ({ kind, name }) =>
        !(kind === "RecoveryPlan" ? plans : applications).some((each) => each.object.metadata.name === name),
    );
    const message =
      missing === undefined
        ? dependencyRefusal(object.metadata.name, objects)?.message
        : `${titleOf(missing)} is not in this file, or has no workload: add it, or correct this list`;
    return message === undefined ? [] : { level: "error", file, ...locate("spec", "after"), message };
  });
}

async function recoverySteps({ applications, plans }: ApplicationObjects): Promise<RecoveryStep[]> {
  const steps = applications.map(({ object, spec }) =>
    applicationStep(
      object.metadata.name,
      spec,
      applicationStateSchema.safeParse(object["status"]).data?.latestBackup,
    ),
  );
  for (const { plan } of plans) {
    const { rto, restore } = await strategyOf(plan).loadEstimate();
    const restoreMs = restore?.dataBytes === null ? null : rto.virtualIp.writeGapMs;
    steps.unshift({
      title: titleOf({ kind: "RecoveryPlan", name: plan.name }),
      restoreMs,
      startupMs: 0,
      after: [],
    });
  }
  return steps;
}

async function planWarnings({ plans }: ApplicationObjects, file: string): Promise<Finding[]> {
  const warnings: Finding[] = [];
  for (const { object, locate } of plans) {
    const source = parsePlanSource(JSON.stringify(object), file);
    warnings.push(...(await analysePlan({ ...source, locate: (path) => locate(...path) }, file)).findings);
  }
  return warnings;
}

export async function analyseApplications(text: string, file: string): Promise<ApplicationsAnalysis> {
  const objects = readApplicationObjects(text, file);
  const errors = objects.errors.length > 0 ? [...objects.errors] : orderErrors(objects, file);
  const recoveries = errors.length > 0 ? null : predictRecoveries(await recoverySteps(objects));
  const warnings = await planWarnings(objects, file);
  for (const { object, spec, locate } of objects.applications) {
    const recovery = recoveries?.get(titleOf({ kind: "ApplicationBackup", name: object.metadata.name }));
    if (recovery === undefined || spec.rto === undefined) continue;
    const position = locate("spec", "rto");
    if (recovery.rtoMs > durationMsOf(spec.rto))
      errors.push({
        level: "error",
        file,
        ...position,
        message: `the objective is ${spec.rto}, but ${recovery.path.join(" → ")} takes ${recovery.unknown.length > 0 ? "at least " : ""}${formatRto(recovery.rtoMs)}: raise it, or shorten this path`,
      });
    else if (recovery.unknown.length > 0)
      warnings.push({
        rule: UNKNOWN_APPLICATION_RTO.id,
        severity: UNKNOWN_APPLICATION_RTO.severity,
        ...position,
        reason: `the objective cannot be checked, because the recovery time of ${recovery.unknown.join(", ")} is unknown`,
        remedy: "set spec.estimate.dataSize in an ApplicationBackup, and spec.workload.dataSize in a plan",
      });
  }
  const invalid = errors.map((error) => ({ ...invalidPlanFinding(error), remedy: APPLICATIONS_REMEDY }));
  return {
    ...objects,
    file,
    errors,
    plan: null,
    explanation: recoveries && { recoveries: Object.fromEntries(recoveries) },
    findings: [...invalid, ...warnings].sort(compareFindings),
  };
}

/** Throws PLAN_INVALID (exit 2). */
export function requireValidApplications({ file, errors }: ApplicationsAnalysis): void {
  if (errors.length > 0)
    throw definiteError(
      "PLAN_INVALID",
      2,
      `the file has ${formatPlural(errors.length, "error")}:\n${errors.map(formatYamlFinding).join("\n")}`,
      file,
      APPLICATIONS_REMEDY,
    );
}

export const recoveryLines = ({ explanation }: ApplicationsAnalysis): string[] =>
  Object.entries(explanation?.recoveries ?? {}).map(
    ([title, { rtoMs, path, unknown }]) =>
      `${title}: ${unknown.length > 0 ? "unknown, at least " : ""}${formatRto(rtoMs)}${path.length > 1 ? `, after ${path.slice(0, -1).join(" → ")}` : ""}`,
  );
