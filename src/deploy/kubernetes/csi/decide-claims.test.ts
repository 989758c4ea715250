import assert from "node:assert/strict";
import { test } from "node:test";
import { decideClaims } from "./decide-claims.ts";
import { summariseClaim, summarisePod, summariseStatefulSet } from "./summaries.ts";

const EARLIER = "2026-01-01T00:00:00Z";
const NOW = "2026-01-01T00:01:00Z";
const object = (name: string, fields: object) => ({
  apiVersion: "v1",
  kind: "",
  metadata: {
    namespace: "shop",
    name,
    uid: `${name}-uid`,
    creationTimestamp: EARLIER,
    ownerReferences: [{}],
  },
  ...fields,
});
const claim = (spec = {}, phase = "Pending", name = "data") =>
  summariseClaim(
    object(name, {
      spec: {
        storageClassName: "outlast-replicated",
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: "600Mi" } },
        ...spec,
      },
      status: { phase },
    }),
  );
const pod = (spec = {}, types = ["PodScheduled", "ContainersReady"], lastTransitionTime = EARLIER) =>
  summarisePod(
    object("db", {
      spec: { nodeName: "here", volumes: [{ persistentVolumeClaim: { claimName: "data" } }], ...spec },
      status: {
        podIP: "192.0.2.1",
        conditions: types.map((type) => ({ type, status: "True", lastTransitionTime })),
      },
    }),
  );
const PRIMARY = {
  namespace: "shop",
  plan: "orders",
  node: "here",
  now: NOW,
  statefulSets: [],
  startChecks: new Map([["db-uid", "passed"]]),
  record: { claims: ["data"], volumeBytes: 2 ** 30 },
  exported: { id: "second", epoch: 2, claims: ["data"], unlisted: [] },
  publications: [{ uid: "db-uid", exportId: "second" }],
  claims: [claim({ volumeName: "outlast-orders-data-uid" }, "Bound")],
  pods: [pod()],
};
const STANDBY = { exported: null, publications: [], pods: [pod({ nodeName: undefined }, [])] };
const decide = (changes = {}) => decideClaims({ ...PRIMARY, ...changes } as never);
const causes = (changes: object) =>
  decide(changes)
    .problems.map(({ cause }) => cause)
    .join();

test("a serving primary and a waiting standby need no action", () => {
  for (const site of [{}, STANDBY]) {
    const { problems, podsToDelete, volumesToCreate } = decide(site);
    assert.deepEqual([...problems, ...podsToDelete, ...volumesToCreate], []);
  }
  assert.equal(decide(STANDBY).events[0]?.condition.reason, "WaitingForPrimary");
});

test("only a listed claim gets a volume, which is reserved for it and retained", () => {
  const { volumesToCreate, events } = decide({ claims: [claim(), claim({}, "Pending", "dtaa")] });
  assert.equal(volumesToCreate.length, 1);
  assert.partialDeepStrictEqual(volumesToCreate[0]?.["spec"], {
    claimRef: { namespace: "shop", name: "data", uid: "data-uid" },
    persistentVolumeReclaimPolicy: "Retain",
    csi: { volumeHandle: "shop_orders/data" },
  });
  assert.deepEqual(
    events.map((each) => [each.object.name, each.condition.reason]),
    [["dtaa", "ClaimNotListed"]],
  );
});

test("an unsuitable claim gets an event and no volume, and its pod is left alone", () => {
  for (const [spec, cause] of [
    [{ storageClassName: "standard" }, /not replicated/],
    [{ volumeName: "outlast-other-data-uid" }, /not its volume/],
    [{ accessModes: ["ReadWriteOnce", "ReadWriteMany"] }, /ReadWriteMany/],
    [{ volumeMode: "Block" }, /Block/],
    [{ dataSourceRef: { name: "snapshot" } }, /data source/],
    [{ resources: { requests: { storage: "2G" } } }, /does not fit/],
  ] as const) {
    const { problems, events, volumesToCreate, podsToDelete } = decide({
      ...STANDBY,
      pods: [pod()],
      claims: [claim(spec)],
    });
    assert.match(problems[0]?.cause ?? "", cause);
    assert.match(events[0]?.condition.message ?? "", cause);
    assert.deepEqual([...volumesToCreate, ...podsToDelete], []);
  }
});

test("a site at which the application does not serve, or would not start, has a problem", () => {
  assert.match(causes({ ...STANDBY, claims: [] }), /does not exist/);
  assert.match(causes({ pods: [pod(), { ...pod(), name: "next", uid: "next" }] }), /only one can have it/);
  assert.match(causes({ pods: [{ ...pod(), hasOwner: false }] }), /no controller/);
  assert.match(causes({ ...STANDBY, pods: [pod({ schedulingGates: [{}] }, [])] }), /scheduling gates/);
  assert.match(
    causes({ pods: [{ ...pod(), claims: ["data", "wal"] }] }),
    /wal, which this plan does not replicate/,
  );
  assert.match(causes({ ...STANDBY, pods: [] }), /no pod uses/);
  assert.match(causes({ ...STANDBY, pods: [pod({ hostNetwork: true }, [])] }), /cannot be fenced/);
  assert.match(causes({ pods: [pod({}, ["PodScheduled"])] }), /is ready/);
  assert.match(causes({ publications: [{ uid: "db-uid", exportId: "first" }] }), /is ready/);
  assert.match(
    causes({ exported: { ...PRIMARY.exported, claims: [], unlisted: ["old"] } }),
    /would start empty/,
  );
});

test("a pod is deleted if its mount has ended, or if it waits on a node without the volume", () => {
  for (const [changes, count] of [
    [{ exported: null }, 1],
    [{ exported: null, record: null }, 1],
    [{ publications: [{ uid: "db-uid", exportId: "first" }] }, 1],
    [{ publications: [] }, 0],
    [{ publications: [], exported: null }, 1],
    [{ publications: [], pods: [pod({ nodeName: "other" })] }, 1],
    [{ ...STANDBY, pods: [pod({ nodeName: "other" }, ["PodScheduled"], NOW)] }, 0],
    [{ ...STANDBY, record: null, pods: [pod({ nodeName: "other" })] }, 0],
  ])
    assert.equal(decide(changes).podsToDelete.length, count, JSON.stringify(changes));
});

test("a standby has a problem until its waiting pod has passed the start check, unless the pod opts out", () => {
  const unchecked = { ...STANDBY, startChecks: new Map() };
  assert.deepEqual([decide().podsToCheck, decide(unchecked).podsToCheck], [[], STANDBY.pods]);
  assert.match(causes(unchecked), /not known yet/);
  assert.match(
    causes({ ...STANDBY, startChecks: new Map([["db-uid", { failure: "no image" }]]) }),
    /no image/,
  );
  const { problems, podsToCheck } = decide({
    ...unchecked,
    pods: [{ ...STANDBY.pods[0], skipsStartCheck: true }],
  });
  assert.deepEqual([...problems, ...podsToCheck], []);
});

test("a waiting pod of an earlier template is reported, and replaced if its StatefulSet would replace a running one", () => {
  const pods = [{ ...STANDBY.pods[0], name: "db-0", revision: "old" }];
  for (const [set, expected] of [
    [{}, [1, 1]],
    [{ isRolling: false }, [1, 0]],
    [{ partition: 1 }, [0, 0]],
    [{ revision: "old" }, [0, 0]],
  ] as const) {
    const statefulSets = [{ name: "db", revision: "new", partition: 0, isRolling: true, ...(set as object) }];
    const { problems, podsToDelete } = decide({ ...STANDBY, pods, statefulSets });
    assert.deepEqual([problems.length, podsToDelete.length], expected);
  }
});

test("a volume that the start check cannot mount needs the team's acknowledgement", () => {
  const standby = (volume: object, changes = {}) => {
    const volumes = [{ persistentVolumeClaim: { claimName: "data" } }, { name: "other", ...volume }];
    return causes({ ...STANDBY, pods: [{ ...pod({ nodeName: undefined, volumes }, []), ...changes }] });
  };
  for (const kind of ["hostPath", "nfs", "csi", "ephemeral"]) {
    assert.match(standby({ [kind]: {} }), /could mount its volume other/);
    assert.equal(standby({ [kind]: {} }, { skipsVolumeCheck: true }), "");
  }
  for (const kind of ["secret", "emptyDir", "downwardAPI"]) assert.equal(standby({ [kind]: {} }), "");
});

test("a node that cannot mount the volume is an event of the claim", () => {
  const storageProblem = { cause: "no FUSE", remedy: "load it" };
  assert.partialDeepStrictEqual(
    decide({ ...STANDBY, record: { ...PRIMARY.record, storageProblem } }).events,
    [{ object: { name: "data" }, condition: { reason: "VolumeUnusable", message: "no FUSE: load it" } }],
  );
});

test("a StatefulSet's pod is not deleted if it would come back with the same template", () => {
  const isRolling = (updateStrategy: object) =>
    summariseStatefulSet(object("db", { spec: { updateStrategy }, status: { updateRevision: "new" } }))
      ?.isRolling;
  assert.equal(isRolling({ type: "RollingUpdate", rollingUpdate: { partition: 0 } }), true);
  assert.equal(isRolling({ type: "RollingUpdate" }), false);
  assert.equal(isRolling({ type: "OnDelete" }), false);
});
