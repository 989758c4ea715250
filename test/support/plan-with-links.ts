// The intercontinental example with other round trips: paris–frankfurt, paris–sydney and frankfurt–sydney.
import { readFileSync } from "node:fs";
import { parseDocument } from "yaml";
import type { Plan } from "../../src/core/plan/plan.ts";
import { parsePlan } from "../../src/plan/parse.ts";

/** The keys of `edits` are paths below `spec`, such as "strategy.tolerance". */
export function planTextWithLinks(
  roundTripsMs: readonly number[],
  edits: Readonly<Record<string, unknown>> = {},
): string {
  const document = parseDocument(readFileSync("examples/intercontinental.yaml", "utf8"));
  for (const [index, ms] of roundTripsMs.entries())
    document.setIn(["spec", "links", index, "roundTrip"], `${ms}ms`);
  for (const [path, value] of Object.entries(edits)) document.setIn(["spec", ...path.split(".")], value);
  return String(document);
}

export function planWithLinks(...args: Parameters<typeof planTextWithLinks>): Plan {
  const parsed = parsePlan(planTextWithLinks(...args), "plan.yaml");
  if (!("plan" in parsed)) throw new RangeError(JSON.stringify(parsed.errors));
  return parsed.plan;
}
