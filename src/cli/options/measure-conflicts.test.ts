import assert from "node:assert/strict";
import { test } from "node:test";
import { rejectConflictingOptions } from "./measure-conflicts.ts";

test("conflicting options are rejected, and the error names them", () => {
  for (const options of [
    [],
    ["join"],
    ["rate", "listen", "wait"],
    ["site", "accounts", "settle", "rate"],
    ["join", "token", "alone", "place", "evidence", "application"],
  ])
    assert.doesNotThrow(() => rejectConflictingOptions(options), options.join(" "));
  for (const [options, pattern] of [
    [["token"], /--token requires --join/],
    [["wait", "rate"], /--wait requires --listen/],
    [["join", "token", "rate"], /from the first machine/],
    [["join", "token", "listen"], /from the first machine/],
    [["settle"], /--settle requires --site/],
    [["site", "replica"], /--replica cannot be combined with --site/],
  ] as const)
    assert.throws(() => rejectConflictingOptions(options), pattern);
});
