// Backs up claims through the snapshot API, with the real snapshot controller and Outlast's own CSI driver.
import assert from "node:assert/strict";
import { test } from "node:test";
import { applicationBackupManifests } from "../../../../src/deploy/kubernetes/application-backups/manifests.ts";
import { provideSnapshotController } from "../../../deploy/kubernetes/csi/tools.ts";
import { startClaimClusters } from "../claims/clusters.ts";
import { BACKUP, openTeam, startS3Vault } from "../claims/team.ts";

test("a backup has what the claims held during the freeze, and leaves no snapshot", {
  timeout: 2_400_000,
}, async ({ signal }) => {
  const controller = await provideSnapshotController();
  await using clusters = await startClaimClusters("asynchronous", signal);
  await using vault = await startS3Vault(clusters, signal);
  await clusters.enableSnapshots("paris", controller);
  await clusters.apply("paris", applicationBackupManifests(clusters.image));
  await clusters.deploy("paris");
  await clusters.retry("the application", () =>
    clusters.kubectl("paris", "wait", "--for=condition=Ready", "pod/db-0"),
  );
  const team = await openTeam(clusters, vault, "paris", "default", "baseline");
  await team.enable();
  const hook = {
    matchLabels: { app: "db" },
    container: "postgres",
    freeze: "echo frozen >/data/state",
    thaw: "echo thawed >/data/state",
  };
  const spec = { selector: {}, scaleDown: undefined };
  await team.protect({ ...spec, hooks: { limit: "3m", commands: [hook] } });
  await team.shows(BACKUP, /snapshots/);
  await team.shows(BACKUP, /copy/);
  assert.equal(await team.kubectl("exec db-0 -c=postgres -- cat /data/state"), "thawed");
  await team.shows(BACKUP, /True +ApplicationConsistent/);
  const frozen = (await team.status()).latestBackup.id;
  await team.protect(spec);
  await team.shows(BACKUP, /copy/);
  await team.shows(BACKUP, /True +CrashConsistentPerClaim/);
  await clusters.retry(
    "nothing is left",
    async () =>
      !/temporary|snapcontent/.test(
        await clusters.kubectl("paris", "get", "pvc,volumesnapshots,volumesnapshotcontents", "-o=name"),
      ),
  );

  const copy = await openTeam(clusters, vault, "paris", "copy", "baseline");
  await copy.enable();
  await copy.protect(spec);
  assert.match(
    await (await copy.request("copy", { backup: frozen, storageClassName: "standard" }))(),
    /Succeeded/,
  );
  const containers = [
    {
      name: "reader",
      image: clusters.image,
      command: ["cat", "/data/state"],
      volumeMounts: [{ name: "data", mountPath: "/data" }],
    },
  ];
  const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "data-db-0" } }];
  await copy.apply({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "reader" },
    spec: { restartPolicy: "Never", containers, volumes },
  });
  await copy.shows("pod/reader", /Completed/);
  assert.equal(await copy.kubectl("logs reader"), "frozen");
});
