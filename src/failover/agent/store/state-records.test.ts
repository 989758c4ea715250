import assert from "node:assert/strict";
import { test } from "node:test";
import { STORE_FORMAT_ENTRY, parseClusterView, applyStoreChanges } from "./state-records.ts";

test("a view applies the creations, updates and deletions of a later revision", () => {
  const view = {
    storeId: "one",
    revision: 7,
    entries: [
      { key: "state/lease", value: "a", revision: 7 },
      { key: "state/epoch", value: "b", revision: 3 },
      { key: "state/control", value: "c", revision: 2 },
    ],
  };
  const changes = [
    { key: "state/lease", value: "d", revision: 9 },
    { key: "state/seal/x", value: "e", revision: 9 },
    { key: "state/control", value: null, revision: 9 },
  ];
  assert.deepEqual(applyStoreChanges(view, { revision: 9, changes }), {
    storeId: "one",
    revision: 9,
    entries: [
      { key: "state/epoch", value: "b", revision: 3 },
      { key: "state/lease", value: "d", revision: 9 },
      { key: "state/seal/x", value: "e", revision: 9 },
    ],
  });
});

test("records in a later format are rejected, with advice to upgrade the site", () => {
  const generation = { key: "state/generation", value: '{"generation":3}', revision: 2 };
  const viewOf = (...entries: { key: string; value: string }[]) =>
    parseClusterView({
      storeId: "one",
      revision: 7,
      entries: [generation, ...entries.map((entry) => ({ ...entry, revision: 7 }))],
    });
  assert.equal(viewOf().storeGeneration, 3);
  assert.equal(viewOf(STORE_FORMAT_ENTRY).storeGeneration, 3);
  assert.throws(
    () => viewOf({ ...STORE_FORMAT_ENTRY, value: '{"version":2}' }),
    /format version 2.*upgrade Outlast/,
  );
});
