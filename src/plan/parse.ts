// Parses YAML text into a plan, or reports all of its errors with their positions. Pure.
import type { Plan } from "../core/plan/plan.ts";
import type { PlanPath, PlanRemark } from "../core/plan/violation.ts";
import type { YamlFinding } from "../platform/yaml/finding.ts";
import { findPlan } from "./find-plan.ts";
import { nameRules } from "./rules/names.ts";
import { numberRules } from "./rules/numbers.ts";
import { type KeyPosition, readYaml } from "../platform/yaml/read-yaml.ts";
import { type PlanDocument, planDocumentSchema } from "./schema/document.ts";
import { toPlan } from "./to-plan.ts";

export type ParsedPlan =
  | { readonly plan: Plan; readonly findings: readonly YamlFinding[] }
  | { readonly errors: readonly YamlFinding[]; readonly findings: readonly YamlFinding[] };

/** What `outlast check` needs besides the plan. */
export interface PlanSource {
  readonly parsed: ParsedPlan;
  /** Null if the text does not match the schema. */
  readonly document: PlanDocument | null;
  /** The warnings among the findings, with their rules. */
  readonly remarks: readonly PlanRemark[];
  readonly locate: (path: PlanPath) => KeyPosition;
}

interface OmittedValues {
  readonly databases?: "yours";
  readonly certificates?: "required";
}

/** `omitted` has the values of keys that the plan does not state. */
export function parsePlanSource(text: string, fileName: string, omitted: OmittedValues = {}): PlanSource {
  const yaml = readYaml(text, fileName, "a plan", planDocumentSchema, { find: findPlan });
  const { raw, value: document, locate } = yaml;
  if (document !== null) {
    document.spec.workload.databases ??= omitted.databases;
    document.spec.certificates ??= omitted.certificates;
  }
  const plan = document === null ? null : toPlan(document);
  const violations = [
    ...(raw === undefined ? [] : nameRules(raw)),
    ...(plan !== null && document !== null ? numberRules(plan, document) : []),
  ];
  for (const { level, path, message } of violations) yaml.add(level, path, message);
  const findings = yaml.findings();
  const errors = findings.filter((finding) => finding.level === "error");
  return {
    parsed: plan === null || errors.length > 0 ? { errors, findings } : { plan, findings },
    document,
    remarks: violations.filter((violation) => violation.level === "warning"),
    locate,
  };
}

/** `findings` holds all errors and warnings in file order. `errors` holds only those that make the plan invalid. */
export const parsePlan = (text: string, fileName: string): ParsedPlan =>
  parsePlanSource(text, fileName).parsed;
