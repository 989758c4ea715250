import assert from "node:assert/strict";
import { test } from "node:test";
import { replicationPaths } from "./replication-paths.ts";

const paths = (primaryConnects: boolean) =>
  replicationPaths("b", ["a", "b", "c"], primaryConnects).map(({ from, to }) => `${from}>${to}`);

test("every other site must reach the primary, and the reverse only if the engine needs that", () => {
  assert.deepEqual(paths(false), ["a>b", "c>b"]);
  assert.deepEqual(paths(true), ["a>b", "b>a", "c>b", "b>c"]);
});
