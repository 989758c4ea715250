import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseLastDrill } from "./past-drills.ts";

/** Each word is an outcome, optionally followed by ":SERIES". The newest comes first. */
const chosen = (text: string) =>
  chooseLastDrill(
    text
      .split(" ")
      .map((word) => word.split(":"))
      .map(([outcome = "", series]) => ({ outcome, series })),
  )?.outcome;

test("only a later pass outside its series hides a failed drill", () => {
  assert.equal(chosen("running inconclusive measured missed met"), "missed");
  assert.equal(chosen("met:a missed:a met:a"), "missed");
  assert.equal(chosen("met:b missed:a"), "met");
  assert.equal(chosen("inconclusive met aborted"), "inconclusive");
});
