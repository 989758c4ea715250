import assert from "node:assert/strict";
import { test } from "node:test";
import { reseedRefusal } from "./reseed-rules.ts";

const opened = (standbys: readonly string[], acknowledgements: number) => ({
  epoch: 3,
  primary: "a",
  standbys,
  acknowledgements,
});

test("the primary is never reseeded", () => {
  assert.match(String(reseedRefusal("a", "a", opened(["b", "c"], 1), "block")), /is the primary/);
  assert.match(String(reseedRefusal("a", "a", opened([], 0), "block")), /is the primary/);
});

test("a standby may be reseeded only if enough synchronous standbys remain", () => {
  assert.equal(reseedRefusal("b", "a", opened(["b", "c"], 1), "block"), null);
  assert.match(String(reseedRefusal("b", "a", opened(["b"], 1), "block")), /only 0 would be left/);
  assert.match(String(reseedRefusal("b", "a", opened(["b", "c"], 2), "block")), /only 1 would be left/);
});

test("an asynchronous standby may always be reseeded", () => {
  assert.equal(reseedRefusal("b", "a", opened(["c"], 1), "block"), null);
  assert.equal(reseedRefusal("b", "a", opened([], 0), "block"), null);
});

test("the last synchronous standby may be reseeded if commits continue without it", () => {
  assert.equal(reseedRefusal("b", "a", opened(["b"], 1), "continue"), null);
  assert.match(String(reseedRefusal("a", "a", opened(["b"], 1), "continue")), /is the primary/);
});
