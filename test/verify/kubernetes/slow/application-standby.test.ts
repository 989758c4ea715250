// Tests restore tests, metrics and a warm standby of an ApplicationBackup, on two real clusters and a bucket on MinIO.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { readProofs } from "../../../../src/storage/proof/store.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { eventually } from "../../../support/until.ts";
import { CHECK_SHOP, claim, shop } from "../claims/shop.ts";
import { BACKUP, openTeam, startBackupClusters, startS3Vault } from "../claims/team.ts";
import { STORAGE_CLASS } from "../../../../src/verify/sites/kubernetes/cloud/cloud-setup.ts";

const CHECK = `test ! -e /etc/outlast/secrets/backup/password
export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH PGHOST=/tmp PGDATABASE=postgres
pg_ctl start -D /claims/data-shop-0/pg -o '-k /tmp'
psql -Atc 'select name from uploads' | grep -q .
${CHECK_SHOP.replace("/uploads/", "/claims/uploads/")}`;
const service = {
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: "shop" },
  spec: { selector: { app: "shop" }, ports: [{ port: 5432 }] },
};
const EPOCH = "get service/shop -o=jsonpath={.metadata.annotations.outlast\\.dev/data-epoch}";

test("an application's backups are tested, and kept ready in a second cluster", {
  timeout: 2_400_000,
}, async (t) => {
  await using clusters = await startBackupClusters(t.signal);
  await using vault = await startS3Vault(clusters, t.signal);
  const manifests = [...shop(clusters.image), service];
  const paris = await openTeam(clusters, vault, "paris", "shop");
  const frankfurt = await openTeam(clusters, vault, "frankfurt", "shop");
  await Promise.all([paris.enable(), frankfurt.enable()]);
  const inParis = async (script: string) =>
    (await runCommandOk(await commandOnLabHost(clusters.lab, "paris", ["sh", "-ec", script]))).stdout;
  const common = { standby: "Warm", services: ["shop"] };
  await clusters.kubectl("paris", "delete", "storageclass/standard");
  await clusters.apply("paris", [{ ...STORAGE_CLASS, reclaimPolicy: "Delete" }]);
  await paris.apply(...manifests);
  await paris.shows("pod/shop-0", /2\/2/);
  await paris.protect({ ...common, snapshots: { use: "Always" } });
  await paris.shows(BACKUP, /False +SnapshotClassMissing/);
  await paris.protect(common);
  await paris.shows(BACKUP, /True/);

  await t.test("a labelled claim cannot be created before its ApplicationBackup", async () => {
    const labelled = (application: string) =>
      claim("early", { "outlast.dev/application-backup": application });
    await assert.rejects(frankfurt.apply(labelled("shop")), /no params found/);
    await assert.rejects(paris.apply(labelled("wiki")), /apply that first/);
    await paris.apply(labelled("shop"));
    await paris.kubectl("delete pvc/early");
  });

  await t.test("a check runs only without a network, and each result is recorded", async () => {
    const testWith = (script: string) =>
      paris.protect({
        ...common,
        restoreTest: {
          every: "1d",
          records: `${vault.prefix}proof`,
          check: { image: clusters.image, command: ["sh", "-ec", script] },
        },
      });
    // The lab's network plugin enforces no policies, so this stands in for one that does. The site has its own PID namespace.
    const enforce = () =>
      eventually(
        "the check's pod is isolated",
        150_000,
        () =>
          inParis(
            `nsenter -n -t "$(pgrep -nf 'main.js application-backup[s] job .*unreachable')" ip link set eth0 down`,
          ),
        1_000,
      );
    await testWith("true");
    await paris.shows(BACKUP, /False +TestNotRun.*despite a NetworkPolicy/);
    await testWith("echo order 17 has no file; exit 4");
    await enforce();
    await paris.shows(BACKUP, /False +TestFailed.*code 4: order 17/);
    const metrics = await clusters.kubectl(
      "paris",
      "exec",
      "-n=outlast-system",
      "deployment/outlast-application-backups",
      "--",
      "perl",
      "-MIO::Socket::INET",
      "-e",
      '$s = IO::Socket::INET->new("127.0.0.1:7441"); print $s "GET /metrics HTTP/1.0\\r\\n\\r\\n"; print <$s>',
    );
    assert.match(metrics, /outlast_problem\{workload="shop\/shop".*PROOF_FAILED/);
    await testWith(CHECK);
    await enforce();
    await paris.shows(BACKUP, /True/);
    await paris.shows("pvc -l=outlast.dev/temporary-for", /^$/);
    const path = join(vault.path, "proof");
    await vault.mc("mirror", "m/backups/proof", path);
    const { records } = await readProofs({ kind: "folder", path }, t.signal);
    assert.deepEqual(
      records.map(({ result }) => result.outcome),
      ["not-started", "failed", "passed"],
    );
    assert.doesNotMatch(JSON.stringify(records), /order 17/);
  });

  await t.test("another team can neither read the backups nor reach the application", async () => {
    const other = await openTeam(
      clusters,
      { prefix: vault.prefix, keys: { ...vault.keys, password: "guess" } },
      "paris",
      "other",
    );
    await other.enable();
    await other.protect();
    assert.match(await (await other.request("borrow"))(), /Failed.*password/);
    await assert.rejects(other.kubectl(`annotate ${BACKUP} a=b -n=shop`), /Forbidden/);
    await other.kubectl(`delete ${BACKUP}`);
  });

  await t.test("a warm standby follows the backups, and starts on the latest", async () => {
    const quota = (args: string) => clusters.kubectl("frankfurt", "-n=shop", ...args.split(" "));
    await quota("create quota claims --hard=persistentvolumeclaims=1");
    await frankfurt.protect(common);
    await frankfurt.shows(BACKUP, /False +QuotaExceeded/);
    await quota("delete quota claims");
    await frankfurt.trigger();
    await frankfurt.shows(BACKUP, /Standby.*hold backup/);
    await frankfurt.apply(...manifests);
    await frankfurt.shows("events", /has not finished restoring/);
    const earlier = (await paris.status()).latestBackup.id;
    const removed = await paris.inPod(
      `name=$(psql -Atc 'select min(name) from uploads'); psql -qc "delete from uploads where name = '$name'"; rm /uploads/$name; touch /uploads/new; echo $name`,
    );
    await paris.trigger();
    await eventually(
      "a new backup",
      150_000,
      async () => (await paris.status()).latestBackup.id !== earlier,
      2_000,
    );
    await frankfurt.trigger();
    await frankfurt.shows(BACKUP, new RegExp(`hold backup ${(await paris.status()).latestBackup.id}`));
    assert.deepEqual([await paris.kubectl(EPOCH), await frankfurt.kubectl(EPOCH)], ["1", "0"]);
    assert.match(await (await frankfurt.request("failover"))(), /Succeeded.*StatefulSet shop/);
    await frankfurt.inPod(
      `${CHECK_SHOP}; test -e /uploads/new; test ! -e /uploads/${removed}; test ! -e /uploads/.outlast-restore`,
    );
    assert.equal(await frankfurt.kubectl(EPOCH), "2");
    await frankfurt.shows(BACKUP, /True/);
  });
});
