import assert from "node:assert/strict";
import { test } from "node:test";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { UNTIL_HEALED } from "../drills/assess.ts";
import { WORST_CASE_DOUBT } from "../drills/margin-of-error.ts";
import { inconclusiveSentence } from "../evidence/text/headline.ts";
import { withoutExpectedReasons } from "./demo.ts";

test("the act with a port check gives no advice about its long outage, but keeps other doubts", () => {
  const remarkOn = (...reasons: string[]) => {
    const status = { phase: "complete", conclusive: false, objectives: [], reasons };
    return inconclusiveSentence(withoutExpectedReasons({ status } as unknown as DrillResult));
  };
  const worstCase = `${WORST_CASE_DOUBT}, clients were without service for up to 6.23 s`;
  assert.equal(remarkOn(worstCase, UNTIL_HEALED), null);
  assert.equal(remarkOn(worstCase, "a history is missing"), "Inconclusive: a history is missing.");
});
