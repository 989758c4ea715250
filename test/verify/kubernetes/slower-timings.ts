// Three clusters with a tunnel saturate two cores at the default timings before any client has started, and their links then
// keep going down. Tests that measure no speed use the slower timings of docs/how-to/kubernetes.md instead.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { parseDocument } from "yaml";
import { parsePlan } from "../../../src/plan/parse.ts";

export const RTO_MS = 15_000;

/** `factor` slows the plan further, for a test that runs more beside it. */
export async function loadWithSlowerTimings(file: string, factor = 1) {
  const scaled = (ms: number) => `${factor * ms}ms`;
  const document = parseDocument(await readFile(file, "utf8"));
  document.setIn(["spec", "strategy", "tolerance"], scaled(5_000));
  document.setIn(["spec", "strategy", "lease"], {
    ticket: scaled(2_000),
    fence: scaled(3_000),
    renewal: scaled(1_000),
  });
  document.setIn(["spec", "balancer", "health"], { interval: scaled(1_000), timeout: scaled(900) });
  document.setIn(["spec", "objectives", 0, "rto"], scaled(RTO_MS));
  if (document.hasIn(["spec", "backup"])) document.setIn(["spec", "backup", "rpo"], "2m");
  const planText = String(document);
  const parsed = parsePlan(planText, file);
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return { plan: parsed.plan, planText };
}
