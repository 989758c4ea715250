// Restores an application's claim and a plan's database to the same time, as docs/how-to/application-backups.md#restore-or-fail-over describes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outlastObject } from "../../../../src/deploy/kubernetes/application-backups/drill/lab-objects.ts";
import { applicationBackupManifests } from "../../../../src/deploy/kubernetes/application-backups/manifests.ts";
import { aggregatedRoles } from "../../../../src/deploy/kubernetes/manifests/request-crds.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import { eventually } from "../../../support/until.ts";
import { STEP_MS } from "../claims/clusters.ts";
import { wiki } from "../claims/shop.ts";
import { BACKUP, openTeam, sftpVault } from "../claims/team.ts";
import { clusterAccess } from "../cluster-access.ts";
import { loadWithSlowerTimings } from "../slower-timings.ts";

/** Prints how many files it starts with, and then adds one row and one file at a time. */
const UPLOAD = `trap 'stopped=1' TERM
count=$(ls /pages | wc -l)
echo "starts with $count"
while [ -z "$stopped" ]; do
  count=$((count + 1))
  until psql postgres://shop:secret@shop-rw/shop -qc "create table if not exists pages (id int unique);
    insert into pages values ($count) on conflict do nothing" 2>/dev/null; do sleep 2; done
  echo $count >/pages/$count
  sleep 1
done`;

test("the restored database has exactly the rows of the restored files", { timeout: 2_400_000 }, async ({
  signal,
}) => {
  // Certificates would cost CPU time that two cores do not have.
  const loaded = await loadWithSlowerTimings("test/verify/kubernetes/east-west-backups.yaml", 4);
  const plan = { ...loaded.plan, certificates: "none" as const };
  const parts = await provisionClusters(plan, signal, console.error);
  const opened = await openLab(plan, await provisionLab(plan, signal), {
    name: newLabName(plan),
    seed: 1,
    detached: false,
    signal,
    agentArguments: [],
    clusters: parts,
  });
  await using lab = opened.lab;
  const clusters = clusterAccess(lab, opened.topology);
  const retry = (what: string, attempt: () => Promise<unknown>) =>
    eventually(what, STEP_MS, async () => ({ output: await attempt() }), 10_000);
  for (const { name } of plan.sites)
    await retry(`${name} has the password`, () =>
      clusters.kubectl(name, "patch", "secret", "outlast-shop-roles", '-p={"stringData":{"shop":"secret"}}'),
    );
  await retry("the database has a backup", () =>
    clusters.kubectl("paris", "wait", "--for=condition=BackedUp", "rplan/shop"),
  );
  await clusters.apply("paris", [...applicationBackupManifests(parts.outlast.name), ...aggregatedRoles()]);
  const team = await openTeam(clusters, await sftpVault(clusters), "paris", "default", "baseline");
  await team.enable();
  await team.apply(...wiki(parts.outlast.name, "shop", UPLOAD));
  const untilFile = (id: number) =>
    retry(`file ${id}`, () => team.kubectl(`exec deployment/shop -- ls /pages/${id}`));
  await untilFile(15);
  await team.protect();
  await team.shows(BACKUP, /True/);
  await untilFile((await team.status()).latestBackup.claims[0].files + 5);
  const laterRowsMs = Date.now();

  const finished = await team.request("files", { overwrite: true });
  assert.match(await finished(), /Succeeded/);
  const files = Number(/starts with (\d+)/.exec(await team.kubectl("logs deployment/shop"))?.[1]);
  const targetTime = await team.kubectl(
    "get applicationrestorerequest/files -o=jsonpath={.status.pointInTime}",
  );
  await retry("later rows are archived", async () => {
    const pod = `${siteNamespaceName("default", plan.name)}-0`;
    const status = await clusters.kubectl(
      "paris",
      ...`exec -n=${SITE_NAMESPACE} ${pod} -c=backup -- outlast backup status`.split(" "),
    );
    assert.ok(Date.parse(/latest restorable point: (\S+),/.exec(status)?.[1] ?? "") > laterRowsMs, status);
  });
  const queries = [`shop: select count(*) = ${files} and max(id) = ${files} from pages`];
  await team.apply(outlastObject("RestoreRequest", "rows", { plan: "shop", targetTime, queries }));
  assert.match(await team.shows("restorerequest/rows", /Succeeded|Failed/), /Succeeded/);
  // The control: without that time, the database has more rows.
  await team.apply(outlastObject("RestoreRequest", "latest", { plan: "shop", queries }));
  assert.match(await team.shows("restorerequest/latest", /Succeeded|Failed/), /Failed.*count/s);
});
