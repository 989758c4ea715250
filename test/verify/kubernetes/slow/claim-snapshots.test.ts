// Uses replicated claims as a team does between disasters, in three real clusters with the Kubernetes snapshot controller.
import assert from "node:assert/strict";
import { test } from "node:test";
import { provideSnapshotController } from "../../../deploy/kubernetes/csi/tools.ts";
import { DATA_SITES } from "../claims/application.ts";
import { STEP_MS, startClaimClusters } from "../claims/clusters.ts";

const driver = "volumes.outlast.dev";
const apiGroup = "snapshot.storage.k8s.io";
const object = (kind: string, name: string, fields: object) => ({
  apiVersion: kind.startsWith("Volume") ? `${apiGroup}/v1` : "v1",
  kind,
  metadata: { name },
  ...fields,
});
const snapshot = (source: object) =>
  object("VolumeSnapshot", "noon", { spec: { volumeSnapshotClassName: "replicated", source } });

const reader = (image: string) => [
  object("PersistentVolumeClaim", "restored", {
    spec: {
      storageClassName: "outlast-replicated",
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: "200Mi" } },
      dataSource: { apiGroup, kind: "VolumeSnapshot", name: "noon" },
    },
  }),
  object("Pod", "reader", {
    spec: {
      restartPolicy: "Never",
      securityContext: { runAsNonRoot: true, runAsUser: 7400, seccompProfile: { type: "RuntimeDefault" } },
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "restored" } }],
      containers: [
        {
          name: "reader",
          image,
          command: ["sh", "-ec", "cat /data/note; echo changed >/data/note"],
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
          volumeMounts: [{ name: "data", mountPath: "/data" }],
        },
      ],
    },
  }),
];

test("asynchronous claims between disasters", {
  timeout: 10 * STEP_MS,
  skip: process.getuid?.() !== 0 && "needs root",
}, async (t) => {
  const controller = await provideSnapshotController();
  await using clusters = await startClaimClusters("asynchronous", t.signal);
  const { kubectl, apply, retry, run } = clusters;
  const inPod = (site: string, script: string) =>
    kubectl(site, "exec", "db-0", "-c=postgres", "--", "sh", "-c", script);
  const untilShown = (site: string, args: string, pattern: RegExp) =>
    retry(String(pattern), async () => {
      assert.match((await run(site, ["kubectl", ...args.split(" ")])).stdout, pattern);
      return true;
    });
  async function readSnapshot(site: string) {
    await apply(site, reader(clusters.image));
    await untilShown(site, "get pod/reader", /Completed/);
    const text = await kubectl(site, "logs", "reader");
    await kubectl(site, "delete", "pod/reader", "pvc/restored");
    return text;
  }
  for (const site of DATA_SITES) await clusters.enableSnapshots(site, controller);
  await clusters.deploy("paris");
  await apply("paris", [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name: "data-db-0", namespace: "kube-public" },
      spec: {
        storageClassName: "outlast-replicated",
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: "1Mi" } },
      },
    },
  ]);

  await t.test("a standby whose pod could not start is not ready", async () => {
    await clusters.deploy("frankfurt");
    for (const [field, value, cause] of [
      ["envFrom", [{ secretRef: { name: "absent" } }], /start check.*"absent" not found/],
      ["imagePullPolicy", "Never", null],
      ["image", "absent:1", /start check.*ErrImageNeverPull/],
      ["resources", { requests: { memory: "1Ti" } }, /start check.*Insufficient memory/],
    ] as const) {
      const patch = [{ op: "add", path: `/spec/template/spec/containers/0/${field}`, value }];
      await kubectl("frankfurt", "patch", "statefulset/db", "--type=json", `-p=${JSON.stringify(patch)}`);
      if (cause !== null) await untilShown("paris", "outlast status shop", cause);
    }
    await kubectl("frankfurt", "delete", "statefulset/db");
    await clusters.deploy("frankfurt");
    await clusters.untilReady();
  });

  for (const [component, problem] of [
    ["kube-apiserver", /frankfurt: .*cannot write to the API server/],
    ["kube-scheduler", /frankfurt: .*the scheduler did not accept it/],
  ] as const)
    await t.test(`a standby whose ${component} hangs is not ready`, async () => {
      const pid = (await run("frankfurt", ["pgrep", "-f", `^[^ ]*${component} `])).stdout.trim();
      await run("frankfurt", ["kill", "-STOP", pid]);
      try {
        await untilShown("paris", "outlast status shop", problem);
      } finally {
        await run("frankfurt", ["kill", "-CONT", pid]);
      }
      await clusters.untilReady();
    });

  await t.test("a claim in another namespace gets an event, and no volume", async () => {
    await untilShown("paris", "describe -n=kube-public pvc/data-db-0", /Status: +Pending.*ClaimNotListed/s);
  });

  await t.test("a claim from a snapshot has the earlier data, also in the other cluster", async () => {
    await inPod("paris", "echo before >/data/note");
    const noon = snapshot({ persistentVolumeClaimName: "data-db-0" });
    await apply("paris", [noon, { ...noon, metadata: { name: "kept" } }]);
    await untilShown("paris", "get volumesnapshot/kept", /kept +true/);
    await untilShown("paris", "get volumesnapshot/noon", /noon +true/);
    await inPod("paris", "echo after >/data/note");
    assert.equal(await readSnapshot("paris"), "before");

    await clusters.untilReady();
    await kubectl("frankfurt", "outlast", "switchover", "shop");
    await untilShown("paris", "get volumesnapshot/noon", /noon +false/);
    const snapshotHandle = await kubectl(
      "paris",
      "get",
      "volumesnapshotcontents",
      '-o=jsonpath={.items[?(@.spec.volumeSnapshotRef.name=="noon")].status.snapshotHandle}',
    );
    const volumeSnapshotRef = { namespace: "default", name: "noon" };
    await apply("frankfurt", [
      object("VolumeSnapshotContent", "noon", {
        spec: { driver, deletionPolicy: "Delete", source: { snapshotHandle }, volumeSnapshotRef },
      }),
      snapshot({ volumeSnapshotContentName: "noon" }),
    ]);
    assert.equal(await readSnapshot("frankfurt"), "before");
    await kubectl("frankfurt", "delete", "volumesnapshot/noon");
    assert.equal(await inPod("frankfurt", "cat /data/note"), "after");
    await untilShown(
      "frankfurt",
      "exec -n=outlast-sites daemonset/outlast-csi -- ls -R /run/outlast-volumes",
      /:\n_snapshot_kept_\S+\ndata-db-0\nwal-db-0\n\n/,
    );
    assert.match(
      JSON.stringify(await clusters.outlast("frankfurt", "history")),
      /"kind":"switchover"[^{]*"outcome":"done"/,
    );
  });

  await t.test("a deleted claim keeps its data, and a snapshot that is gone is not ready", async () => {
    await kubectl("paris", "delete", "statefulset/db", "pvc/data-db-0");
    await clusters.deploy("paris");
    await untilShown("paris", "get pvc/data-db-0", /Bound/);
    await retry("the plan is healthy", () => kubectl("paris", "outlast", "status", "shop"));
    await clusters.untilReady();
    await kubectl("paris", "outlast", "switchover", "shop");
    assert.equal(await inPod("paris", "cat /data/note"), "after");
    await untilShown("paris", "get volumesnapshot/kept", /kept +true/);
    await untilShown("paris", "describe volumesnapshot/noon", /Ready To Use: +false.*snapshot is gone/s);
  });

  await t.test(
    "a switchover fails if the application does not start, and does not hold up the way back",
    async () => {
      await kubectl("frankfurt", "set", "env", "statefulset/db", "-c=postgres", "PGPORT=none");
      await untilShown("frankfurt", "get pod/db-0 -o=yaml", /PGPORT/);
      await retry(
        "the standby is checked",
        async () => (await clusters.outlast("paris", "status")).status.asPromised === true,
      );
      await clusters.untilReady();
      await untilShown(
        "paris",
        "outlast status shop",
        /Protected .*RPO right now: .*latest replicated snapshot/,
      );
      const forth = run("paris", ["kubectl", "outlast", "switchover", "shop"]);
      await untilShown("frankfurt", "get pod/db-0", /CrashLoopBackOff/);
      await kubectl("paris", "outlast", "switchover", "shop", "--to=paris");
      assert.equal((await forth).code, 1);
      assert.partialDeepStrictEqual((await clusters.outlast("paris", "history")).status.items.slice(-2), [
        { failed: true },
        { outcome: "done" },
      ]);
    },
  );

  await t.test("a full volume is an event of its claims", async () => {
    await inPod("paris", "! cat /dev/zero >/data/large");
    await untilShown("paris", "describe pvc/data-db-0", /VolumeUnusable/);
  });
});
