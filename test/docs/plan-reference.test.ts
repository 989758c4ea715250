import assert from "node:assert/strict";
import { test } from "node:test";
import { planReference } from "../../scripts/reference/plan.ts";
import { parsePlan } from "../../src/plan/parse.ts";
import { ADDED_BY_KUBERNETES } from "../../src/plan/schema/document.ts";
import { KEY_DESCRIPTIONS } from "../../src/plan/descriptions/table.ts";
import { blocksOf } from "./markdown.ts";

const reference = planReference();

test("the reference lists exactly the keys that have a description", () => {
  const listed = [...reference.matchAll(/^\| `([^`]+)` \|/gm)].map(([, path]) => String(path));
  const ignored = ADDED_BY_KUBERNETES.map((name) => `metadata.${name}`);
  assert.deepEqual([...listed, ...ignored].toSorted(), Object.keys(KEY_DESCRIPTIONS).toSorted());
});

test("the example in the reference is a valid plan without warnings", () => {
  const [example = ""] = blocksOf(reference, "yaml");
  assert.deepEqual(parsePlan(example, "plan.yaml").findings, []);
});
