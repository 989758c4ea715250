import assert from "node:assert/strict";
import { test } from "node:test";
import { decideSnapshots } from "./decide-snapshots.ts";
import { summariseContent } from "./summaries.ts";

const NOW = "2026-01-01T00:00:00Z";
const DIRECTORY = "_snapshot_noon_c1";
const READY = { status: { snapshotHandle: `shop_orders/${DIRECTORY}`, readyToUse: true } };
const DELETED = {
  deletionTimestamp: NOW,
  finalizers: ["other", "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection"],
  annotations: { "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted": "yes" },
};
const primary = (copies: object = { [DIRECTORY]: NOW }) => ({
  claims: ["data", ...Object.keys(copies)],
  copies,
});

function decide(exported: object | null, { metadata = {}, spec = {}, status = {} } = {}, more = {}) {
  const content = summariseContent({
    apiVersion: "",
    kind: "",
    metadata: { name: "content", uid: "c1", resourceVersion: "1", ...metadata },
    spec: {
      driver: "volumes.outlast.dev",
      deletionPolicy: "Delete",
      source: { volumeHandle: "shop_orders/data" },
      volumeSnapshotRef: { namespace: "shop", name: "noon", uid: "s1" },
      ...spec,
    },
    status,
  });
  const view = {
    namespace: "shop",
    plan: "orders",
    site: "paris",
    listedClaims: ["data"],
    claims: [],
    failures: new Map(),
    now: NOW,
  };
  return decideSnapshots({
    ...view,
    exported,
    contents: [content],
    snapshots: [{ name: "noon", uid: "s1" }],
    ...more,
  } as never);
}

function assertRefused(actions: ReturnType<typeof decide>, cause: RegExp) {
  assert.match(JSON.stringify(actions), cause);
  assert.doesNotMatch(JSON.stringify(actions), /"change"|"bind"|"readyToUse":true|finalizers/);
}

test("a snapshot is taken once, at an asynchronous primary, and is ready only while it exists", () => {
  assert.deepEqual(decide(primary({})), [
    { kind: "change", change: { kind: "snapshot", source: "data", name: DIRECTORY } },
  ]);
  assert.partialDeepStrictEqual(decide(primary()), [{ patch: READY }]);
  assert.deepEqual(decide(primary(), READY), []);
  assertRefused(decide(primary({}), READY), /is gone/);
  const [refusal] = decide(null);
  assert.ok(refusal?.kind === "patch");
  assertRefused(decide(primary({}), refusal.patch), /was not the primary/);
  const snapshots = [{ name: "noon", uid: "s1", isReady: true }];
  assertRefused(
    decide(primary({}), { status: { ...READY.status, readyToUse: false } }, { snapshots }),
    /mark-unready/,
  );
  assertRefused(decide({ claims: ["data"] }), /mode: asynchronous/);
  assertRefused(decide(primary({}), {}, { failures: new Map([[DIRECTORY, "no space"]]) }), /no space/);
  assertRefused(
    decide(primary(), { spec: { volumeSnapshotRef: { namespace: "other" } } }),
    /plan's namespace/,
  );
  assert.deepEqual(decide(primary({}), { spec: { source: { volumeHandle: "shop_other/data" } } }), []);
});

test("a snapshot is not ready at a standby, and is ready again if the next promotion finds it", () => {
  const [demoted] = decide(null, READY);
  assert.ok(demoted?.kind === "patch");
  const status = { ...READY.status, ...demoted.patch.status };
  assert.equal(status.readyToUse, false);
  assert.partialDeepStrictEqual(decide(primary(), { status }), [{ patch: READY }]);
  assertRefused(decide(primary({}), { status }), /is gone/);
});

test("a deleted snapshot keeps its finalizer until its data is gone, unless that is retained", () => {
  const deleted = { ...READY, metadata: DELETED };
  const released = [
    {
      kind: "patch",
      content: "content",
      patch: { metadata: { resourceVersion: "1", finalizers: ["other"] } },
    },
  ];
  assert.deepEqual(decide(primary(), deleted), [
    { kind: "change", change: { kind: "delete", name: DIRECTORY } },
  ]);
  assert.deepEqual(decide(primary({}), deleted), released);
  assertRefused(decide(null, deleted), /cannot be deleted yet/);
  for (const spec of [{ deletionPolicy: "Retain" }, { source: { snapshotHandle: "shop_orders/data" } }])
    assert.deepEqual(decide(primary(), { ...deleted, spec }), released);
});

test("a claim binds only to a complete clone, which only its own cluster deletes", () => {
  const dataSourceRef = { apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "noon" };
  const claims = [
    {
      name: "restored",
      uid: "u1",
      storageClassName: "outlast-replicated",
      volumeMode: "Filesystem",
      accessModes: [],
      resources: {},
      dataSourceRef,
    },
  ];
  const name = "_clone_paris_u1";
  const cloned = primary({ [DIRECTORY]: NOW, [name]: null, _clone_rome_u2: null });
  assert.deepEqual(decide(primary(), READY, { claims }), [
    { kind: "change", change: { kind: "clone", source: DIRECTORY, name } },
  ]);
  assertRefused(decide(primary({}), READY, { claims }), /waits for VolumeSnapshot/);
  assert.deepEqual(decide(primary(), READY, { claims, listedClaims: ["restored"] }), []);
  assert.deepEqual(
    decide(cloned, READY, { claims }).map(({ kind }) => kind),
    ["bind"],
  );
  assert.deepEqual(decide(cloned, READY), [{ kind: "change", change: { kind: "delete", name } }]);
});
