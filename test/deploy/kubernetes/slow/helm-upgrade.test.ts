// Upgrades the charts and the plain manifests of earlier releases on a real API server that has plans.
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, test } from "node:test";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { SECOND_RELEASE, THIRD_RELEASE } from "../../../released/earlier-release.ts";
import { helm, helmConnection, helmOk, provisionHelm, RELEASE } from "../helm.ts";
import { planResourceNamed, startOperator } from "../operator-scenarios.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { AS_OPERATOR, rightsRig, S3_BACKUP, TEST_IMAGE, tunnelPlan } from "../rights-rig.ts";
import { THIRD_PARTY_CRDS } from "../third-party-crds.ts";
import { until } from "../../../support/until.ts";

before(provisionHelm);

/** Returns the directory deploy/ of an earlier release. */
async function deployDirectoryOf(release: string, { directory }: RealApiServer): Promise<string> {
  await runCommandOk(["sh", "-c", 'git archive "$0" deploy | tar -x -C "$1"', release, directory]);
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

async function installChartOf(release: string, cluster: RealApiServer) {
  const rig = rightsRig(cluster);
  const connection = helmConnection(cluster);
  const chart = join(await deployDirectoryOf(release, cluster), "chart");
  await helmOk(
    "install",
    "outlast",
    chart,
    "--namespace=outlast-system",
    "--create-namespace",
    ...connection,
  );
  await rig.kubectl("apply --server-side --force-conflicts -f deploy/crd.yaml");
  await rig.kubectl("wait --for=condition=Established crd --all");
  for (const namespace of ["shop", "billing"]) await rig.kubectl(`create namespace ${namespace}`);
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

for (const [release, flags] of [
  [SECOND_RELEASE, []],
  [THIRD_RELEASE, ["--reuse-values"]],
] as const)
  test(`the upgrade from ${release} changes nothing until it keeps the rights that plans use`, async () => {
    await using cluster = await startRealApiServer(9);
    const { rig, upgrade } = await installChartOf(release, cluster);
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
    const { code, stderr } = await upgrade(...flags);
    assert.notEqual(code, 0);
    assert.match(stderr, /shop\/host needs its namespace; shop\/host needs hostNetwork\./);
    assert.equal(await state(), stateBefore);

    const remedy = /To keep them: (.*)\. To revoke/.exec(stderr)?.[1] ?? assert.fail(stderr);
    const upgraded = await upgrade(...flags, ...remedy.replaceAll("'", "").split(" "));
    assert.equal(upgraded.code, 0, upgraded.stderr);
    assert.equal(await canCreateIn(cluster, "kube-system"), false);
    await runHostPlan(rig);
    assert.match((await upgrade("--set=namespaces={shop}")).stderr, /use: shop\/host needs hostNetwork\./);
  });

test("a later upgrade keeps the site namespace and bindings made by hand, and a plan without rights does not block it", async () => {
  await using cluster = await startRealApiServer(9);
  const { rig, upgrade } = await installChartOf(THIRD_RELEASE, cluster);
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

test("applying the plain manifests over an earlier release's keeps its rights, until its roles are deleted", async () => {
  await using cluster = await startRealApiServer(9);
  const rig = rightsRig(cluster);
  const files = (directory: string) =>
    ["crd", "operator", "site-namespace"].map((name) => `-f ${directory}/${name}.yaml`).join(" ");
  await rig.kubectl(`apply --server-side ${files(await deployDirectoryOf(THIRD_RELEASE, cluster))}`);
  await rig.kubectl(
    `apply --server-side ${files("deploy")} -f deploy/network-policies.yaml -f deploy/admission-policy.yaml`,
  );
  await rig.kubectl("wait --for=condition=Established crd --all");
  await rig.kubectl("create namespace shop");
  await rig.apply([NODE]);
  await runHostPlan(rig);
  await rig.kubectl(
    "delete clusterrolebinding,clusterrole outlast-operator outlast-operator-sites --ignore-not-found",
  );
  assert.deepEqual(
    [await canCreateIn(cluster, "kube-system"), await canCreateIn(cluster, "default")],
    [false, true],
  );
});

test("an upgrade is refused over the earlier CRDs, or if it would hide an application's Gateway", async () => {
  await using cluster = await startRealApiServer(9);
  const { rig, upgrade } = await installChartOf(THIRD_RELEASE, cluster);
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
  await rig.kubectl("delete crd failoverrequests.outlast.dev");
  await until("the upgrade is refused", 30_000, async () =>
    /CRDs of an earlier/.test((await upgrade()).stderr),
  );
});
