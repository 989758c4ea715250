import assert from "node:assert/strict";
import { test } from "node:test";
import { isTruthyAnswer } from "./validation-query.ts";

test("a zero is false with any number of decimals", () => {
  for (const zero of ["0", "0.0", "0.00", "-0.000"]) assert.equal(isTruthyAnswer(zero), false, zero);
});

test("null, an empty result and false are false", () => {
  for (const result of [null, "", "f", "false"]) assert.equal(isTruthyAnswer(result), false, String(result));
});

test("other numbers and true are true", () => {
  for (const result of ["1", "0.01", "10.00", "-0.5", "t"])
    assert.equal(isTruthyAnswer(result), true, result);
});

test("zero, false and empty are false in every type, and their neighbours are true", () => {
  const pairs = [
    ["$0.00", "$0.01"],
    ["00:00:00", "00:00:01"],
    ["0e0", "1e0"],
    ["-0", "-1"],
    ["000", "010"],
    ["\0", "\u0001"],
    ["\\x00", "\\x0a"],
    ["{}", "{a}"],
    ["[]", "[1]"],
    ["null", "nullable"],
    ["FALSE", "TRUE"],
    ["   ", " é "],
  ];
  for (const pair of pairs) assert.deepEqual(pair.map(isTruthyAnswer), [false, true], pair.join());
});
