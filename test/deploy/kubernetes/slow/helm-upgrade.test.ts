// Upgrades the chart of release 0.1.0 on a real API server that has plans.
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, test } from "node:test";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { LAST_RELEASE } from "../../../released/earlier-release.ts";
import { helm, helmConnection, helmOk, provisionHelm, RELEASE } from "../helm.ts";
import { planResourceNamed, startOperator } from "../operator-scenarios.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { AS_OPERATOR, rightsRig, S3_BACKUP, TEST_IMAGE, tunnelPlan } from "../rights-rig.ts";
import { THIRD_PARTY_CRDS } from "../third-party-crds.ts";
import { until } from "../../../support/until.ts";

before(provisionHelm);

/** Returns the directory deploy/ of the release. */
async function releasedDeployDirectory({ directory }: RealApiServer): Promise<string> {
  await runCommandOk(["sh", "-c", 'git archive "$0" deploy | tar -x -C "$1"', LAST_RELEASE, directory]);
  return join(directory, "deploy");
}

const NODE = {
  apiVersion: "v1",
  kind: "Node",
  metadata: { name: "node" },
  status: { addresses: [{ type: "InternalIP", address: "192.0.2.10" }] },
};

/** Runs the plan shop/host on the host network, with whatever rights are installed. */
async function runHostPlan(rig: ReturnType<typeof rightsRig>): Promise<void> {
  await rig.apply([planResourceNamed("host")]);
  await using _operator = startOperator(await rig.operatorConnection(), { site: "paris" });
  await rig.kubectl("delete statefulset outlast-host -n shop --ignore-not-found");
  await rig.waitFor("statefulsets -n shop", "{.items[*].metadata.name}", /outlast-host/);
  await rig.waitForReason("shop", "host", "Applied", /^NoPodYet /);
}

async function installReleasedChart(cluster: RealApiServer, ...settings: string[]) {
  const rig = rightsRig(cluster);
  const connection = helmConnection(cluster);
  const chart = join(await releasedDeployDirectory(cluster), "chart");
  for (const namespace of ["shop", "billing"]) await rig.kubectl(`create namespace ${namespace}`);
  await helmOk(
    "install",
    "outlast",
    chart,
    "--namespace=outlast-system",
    "--create-namespace",
    ...connection,
    ...settings,
  );
  await rig.kubectl("apply --server-side --force-conflicts -f deploy/crd.yaml");
  await rig.kubectl("wait --for=condition=Established crd --all");
  const upgrade = (...values: string[]) =>
    helm("upgrade", ...RELEASE, ...connection, `--set=image=${TEST_IMAGE}`, ...values);
  return { rig, upgrade };
}

/** Stands in for the earlier operator, which has reported on the plan. */
const report = (rig: ReturnType<typeof rightsRig>, plan: string) =>
  rig.kubectl(`patch rplan ${plan} --subresource=status --type=merge --patch={"status":{"site":"paris"}}`);

const canCreateIn = async (cluster: RealApiServer, namespace: string) =>
  (await cluster.kubectl(["auth", "can-i", AS_OPERATOR, "create", "statefulsets", "-n", namespace])).code ===
  0;

test("the upgrade changes nothing until it keeps the rights that plans use", async () => {
  await using cluster = await startRealApiServer(9);
  const { rig, upgrade } = await installReleasedChart(cluster, "--set=namespaces={shop},hostNetwork=true");
  const pod = {
    metadata: { labels: { a: "b" } },
    spec: { containers: [{ name: "agent", image: TEST_IMAGE }] },
  };
  const spec = { selector: { matchLabels: { a: "b" } }, template: pod };
  const site = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "outlast-host", namespace: "shop" },
    spec,
  };
  await rig.apply([NODE, planResourceNamed("host"), site]);
  await report(rig, "host -n shop");
  const state = () =>
    rig.kubectl(
      "get clusterroles,clusterrolebindings,deployments,secrets -A -o jsonpath={..resourceVersion}",
    );
  const stateBefore = await state();
  const { code, stderr } = await upgrade("--reset-values");
  assert.notEqual(code, 0);
  assert.match(stderr, /shop\/host needs its namespace; shop\/host needs hostNetwork\./);
  assert.equal(await state(), stateBefore);

  const remedy = /To keep them: (.*)\. To revoke/.exec(stderr)?.[1] ?? assert.fail(stderr);
  const upgraded = await upgrade(...remedy.replaceAll("'", "").split(" "));
  assert.equal(upgraded.code, 0, upgraded.stderr);
  assert.equal(await canCreateIn(cluster, "kube-system"), false);
  await runHostPlan(rig);
  assert.match((await upgrade("--set=namespaces={shop}")).stderr, /use: shop\/host needs hostNetwork\./);
});

test("a later upgrade keeps the site namespace and bindings made by hand, and a plan without rights does not block it", async () => {
  await using cluster = await startRealApiServer(9);
  const { rig, upgrade } = await installReleasedChart(cluster, "--set=namespaces={shop}");
  await rig.apply(tunnelPlan("shop", "orders", { backup: S3_BACKUP }));
  await rig.kubectl("annotate rplan/orders -n shop outlast.dev/external-dns=answers");
  await report(rig, "orders -n shop");
  assert.match(
    (await upgrade("--set=namespaces={shop},siteNamespace=")).stderr,
    /use: shop\/orders needs siteNamespace; shop\/orders needs restores\./,
  );
  await rig.kubectl(grantNamespace("shop").join(" "));
  assert.equal((await upgrade()).stderr, "");
  assert.match((await upgrade("--set=externalDns=false")).stderr, /use: shop\/orders needs externalDns\./);
  await rig.apply(tunnelPlan("billing", "bills"));
  await report(rig, "bills -n billing");
  assert.equal((await upgrade()).stderr, "");
  assert.match(
    (await upgrade("--set=siteNamespace=other")).stderr,
    /use: shop\/orders needs siteNamespace\./,
  );
  assert.match(
    (await upgrade("--set=watchNamespaces={billing}")).stderr,
    /use: shop\/orders needs its namespace\./,
  );
});

test("an upgrade is refused over a chart or CRDs older than 0.1.0, or if it would hide an application's Gateway", async () => {
  await using cluster = await startRealApiServer(9);
  const { rig, upgrade } = await installReleasedChart(cluster);
  await rig.apply(THIRD_PARTY_CRDS);
  await rig.kubectl("wait --for=condition=Established crd --all");
  await rig.apply([
    {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "HTTPRoute",
      metadata: {
        name: "web",
        namespace: "shop",
        annotations: { "outlast.dev/hostname": "web.example.test" },
      },
      spec: { parentRefs: [{ name: "edge", namespace: "billing" }] },
    },
  ]);
  const watching = (namespace: string) => upgrade(`--set=namespaces={shop},watchNamespaces={${namespace}}`);
  assert.match((await watching("shop")).stderr, /shop\/web needs its Gateway\. To keep them: add billing to/);
  assert.equal((await watching("billing")).stderr, "");
  await rig.kubectl("create clusterrolebinding outlast-operator --clusterrole=outlast-operator --user=old");
  assert.match((await watching("billing")).stderr, /the installed chart is older than 0\.1\.0/);
  await rig.kubectl("delete crd failoverrequests.outlast.dev");
  await until("the upgrade is refused", 30_000, async () =>
    /CRDs older than 0\.1\.0/.test((await upgrade()).stderr),
  );
});
