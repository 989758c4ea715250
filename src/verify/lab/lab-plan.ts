// Writes a lab's defaults into the plan that its sites get, because a new workload on servers has other defaults. Pure.
import { parseDocument } from "yaml";
import type { Plan } from "../../core/plan/plan.ts";
import { canEncryptReplication } from "../../engines/member-tls.ts";
import { formatPlan } from "../../plan/format.ts";

/** A lab uses TLS unless the plan says otherwise or its engine cannot. */
export const withLabCertificates = (plan: Plan): Plan => ({
  certificates: canEncryptReplication(plan) ? "required" : "none",
  ...plan,
});

/** Names the sample ledger if the plan has no user databases, and omits the hook, which belongs to production. */
export function formatLabPlan({ roleChangeHook: _production, ...plan }: Plan): string {
  const document = parseDocument(formatPlan(plan));
  document.setIn(["spec", "workload", "databases"], plan.workload.databases ?? "ledger");
  return document.toString();
}
