import assert from "node:assert/strict";
import { test } from "node:test";
import { trackUnprotectedWrites, type UnprotectedWrites } from "./unprotected-writes.ts";

test("a recorded name outlasts an agent's restart, and goes once a voter has the earlier commits", () => {
  const stored = { epoch: 1, primary: "a", standbys: ["b"], acknowledgements: 1, unprotected: ["role app"] };
  let tracked: UnprotectedWrites | null = null;
  const namesAfter = (observed: readonly string[] | undefined, primary: number, flushed: number) => {
    const standbys = [{ name: "b", state: "streaming", synchronous: true, flushed, replayed: 0 } as const];
    tracked = trackUnprotectedWrites(tracked, observed, { flushed: primary, standbys }, stored);
    return tracked.names;
  };
  assert.deepEqual(namesAfter(undefined, 100, 100), ["role app"]);
  assert.deepEqual(namesAfter([], 200, 100), ["role app"]);
  assert.deepEqual(namesAfter([], 300, 200), []);
});
