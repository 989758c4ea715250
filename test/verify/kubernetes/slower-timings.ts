// Three clusters with a tunnel saturate two cores at the default timings before any client has started, and their links then
// keep going down. Tests that measure no speed use the slower timings of docs/how-to/kubernetes.md instead.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { parseDocument } from "yaml";
import { parsePlan } from "../../../src/plan/parse.ts";

export const RTO_MS = 15_000;

export async function loadWithSlowerTimings(file: string) {
  const document = parseDocument(await readFile(file, "utf8"));
  document.setIn(["spec", "strategy", "tolerance"], "5s");
  document.setIn(["spec", "strategy", "lease"], { ticket: "2s", fence: "3s", renewal: "1s" });
  document.setIn(["spec", "balancer", "health"], { interval: "1s", timeout: "900ms" });
  document.setIn(["spec", "objectives", 0, "rto"], `${RTO_MS}ms`);
  if (document.hasIn(["spec", "backup"])) document.setIn(["spec", "backup", "rpo"], "2m");
  const planText = String(document);
  const parsed = parsePlan(planText, file);
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return { plan: parsed.plan, planText };
}
