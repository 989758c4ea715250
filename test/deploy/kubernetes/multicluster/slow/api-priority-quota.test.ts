// Installs the cluster set on a real API server that limits the system priority classes, as GKE's does.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { CLUSTER_SET_NAMESPACE } from "../../../../../src/deploy/kubernetes/multicluster/cluster-set.ts";
import { eventually } from "../../../../support/until.ts";
import { startRealApiServer } from "../../real-api-server.ts";

const MANIFESTS = "deploy/cluster-set.yaml";
const values = ["system-node-critical", "system-cluster-critical"];
const ADMISSION = {
  apiVersion: "apiserver.config.k8s.io/v1",
  kind: "AdmissionConfiguration",
  plugins: [
    {
      name: "ResourceQuota",
      configuration: {
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "ResourceQuotaConfiguration",
        limitedResources: [
          { resource: "pods", matchScopes: [{ scopeName: "PriorityClass", operator: "In", values }] },
        ],
      },
    },
  ],
};

test("the cluster set's pods are admitted where the system priority classes need a quota", async () => {
  await using cluster = await startRealApiServer(1, ADMISSION);
  await cluster.startPart("kube-controller-manager", ["--controllers=resourcequota-controller"]);
  const applied = await cluster.kubectl(["apply", "-f", MANIFESTS]);
  assert.equal(applied.code, 0, applied.stderr);
  const specs: object[] = parseAllDocuments(readFileSync(MANIFESTS, "utf8"))
    .flatMap((document) => document.toJS().spec?.template?.spec ?? [])
    .filter((spec) => "priorityClassName" in spec);
  assert.equal(specs.length, 3);
  for (const spec of specs) {
    const pod = JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "trial" }, spec });
    const create = (namespace: string) =>
      cluster.kubectl(["create", "--dry-run=server", `--namespace=${namespace}`, "-f", "-"], pod);
    assert.match((await create("default")).stderr, /insufficient quota to match these scopes/);
    await eventually("the pod is admitted", 60_000, async () => {
      const { code, stderr } = await create(CLUSTER_SET_NAMESPACE);
      assert.equal(code, 0, stderr);
      return true;
    });
  }
});
