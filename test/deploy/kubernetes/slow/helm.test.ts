// Checks the chart with Helm from conda-forge, and installs, upgrades and removes it on a real API server.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, test } from "node:test";
import { parseAllDocuments } from "yaml";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { parseArguments } from "../../../cli/parse.ts";
import { helm, helmConnection, helmOk, provisionHelm, RELEASE } from "../helm.ts";
import { startRealApiServer } from "../real-api-server.ts";

before(provisionHelm);

const objectsIn = (text: string) =>
  new Map(
    parseAllDocuments(text)
      .flatMap((document) => (document.toJS() as KubernetesObject | null) ?? [])
      .map((object) => [`${object.kind}/${object.metadata.name}`, object]),
  );

const EVERY_VALUE = [
  "image=registry.example.test/outlast:1",
  "imagePullSecrets[0].name=registry",
  "site=no",
  "siteNamespace=databases",
  "selfService=true",
  "applicationBackups=true",
  "allow={hooks,service-account:backup}",
  "storage=100Gi",
  "storageClass=fast",
  "certificatesSecret=operator",
  "arguments={--namespace=shop}",
  "resources.limits.memory=1Gi",
  "nodeSelector.pool=system",
  "monitoringPeers[0].podSelector.matchLabels.app=prometheus",
  "priorityClassName=system-cluster-critical",
].map((each) => `--set=${each}`);

test("with its default values, the chart has the objects of the plain manifests", async () => {
  await helmOk("lint", "--strict", "deploy/chart");
  const plain = objectsIn(
    ["crd", "operator", "site-namespace", "network-policies", "admission-policy", "confirmation-policy"]
      .map((name) => readFileSync(`deploy/${name}.yaml`, "utf8"))
      .join("---\n"),
  );
  plain.delete("Namespace/outlast-system");
  assert.deepEqual(objectsIn(await helmOk("template", ...RELEASE, "--include-crds")), plain);
});

test("the values become options that the operator accepts", async () => {
  const objects = objectsIn(await helmOk("template", ...RELEASE, ...EVERY_VALUE, "--set=runAsUser=null"));
  const { spec: pod } = (
    (objects.get("Deployment/outlast-operator") ?? assert.fail("no Deployment"))["spec"] as {
      template: { spec: { securityContext: object; containers: { command: string[] }[] } };
    }
  ).template;
  const [, ...args] = pod.containers[0]?.command ?? [];
  await parseArguments(args);
  assert.deepEqual(args.slice(2), [
    "--site=no",
    "--site-namespace=databases",
    "--allow=hooks,service-account:backup",
    "--storage=100Gi",
    "--storage-class=fast",
    "--namespace=shop",
  ]);
  assert.ok(objects.has("ClusterRole/outlast-edit"));
  assert.match(
    JSON.stringify(objects.get("NetworkPolicy/outlast-site")),
    /"prometheus"}}}],"ports":\[[^\]]*7400/,
  );
  assert.ok(!("runAsUser" in pod.securityContext));
  assert.equal(objects.get("Role/outlast-operator-sites")?.metadata.namespace, "databases");
  const withoutSites = [...objectsIn(await helmOk("template", ...RELEASE, "--set=siteNamespace=")).values()];
  assert.doesNotMatch(JSON.stringify(withoutSites.map(({ rules }) => rules)), /secrets|pods\/exec/);
});

test("with the values of the first chart, as after --reuse-values, the operator still has a user", async () => {
  const without = ["runAsUser", "createSiteNamespace", "selfService"].map((name) => `--set=${name}=null`);
  const text = await helmOk("template", ...RELEASE, ...without);
  assert.match(text, /runAsUser: 65532/);
  assert.doesNotMatch(text, /aggregate-to/);
});

test("where it cannot read the cluster's plans, the chart refuses unless the check is switched off", async () => {
  const rendered = ["template", ...RELEASE, "--api-versions=outlast.dev/v1alpha1"];
  assert.match((await helm(...rendered)).stderr, /cannot read them.*checkExistingPlans=false/);
  await helmOk(...rendered, "--set=checkExistingPlans=false");
});

test("Kubernetes 1.29 gets no admission policy, which it does not know", async () => {
  assert.doesNotMatch(await helmOk("template", ...RELEASE, "--kube-version=1.29.8-eks-1"), /AdmissionPolicy/);
});

test("the schema rejects a misspelt or invalid value, and names it", async () => {
  for (const [value, named] of [
    ["imgae=x", /imgae/],
    ["allow={everything}", /allow/],
    ["allow={service-account:NAME}", /allow/],
    ["namespaces={Shop}", /namespaces/],
    ["storage=10GB", /storage/],
    ["runAsUser=0", /runAsUser/],
  ] as const) {
    const { code, stderr } = await helm("template", ...RELEASE, `--set=${value}`);
    assert.notEqual(code, 0, value);
    assert.match(stderr, named);
  }
});

test("the chart installs and upgrades, and uninstalling it keeps the site namespace", async () => {
  await using cluster = await startRealApiServer();
  const connection = helmConnection(cluster);
  await helmOk("install", ...RELEASE, ...connection, "--create-namespace", "--set=siteNamespace=databases");
  assert.match(await helmOk("upgrade", ...RELEASE, ...connection, ...EVERY_VALUE), /does not upgrade CRDs/);
  await helmOk("uninstall", "outlast", "--namespace=outlast-system", ...connection);
  const { stdout } = await cluster.kubectl([
    "get",
    "namespace",
    "databases",
    "--output=jsonpath={.status.phase}",
  ]);
  assert.equal(stdout, "Active");
});
