// Lists a network plugin's own policies on a real API server, with only the operator's permissions. No plugin runs.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { kubernetesClient, resourcePath } from "../../../../src/deploy/kubernetes/api-client.ts";
import { POD_ROLES } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import type { PlanTurn } from "../../../../src/deploy/kubernetes/plan-turn.ts";
import { pluginPolicyProblem } from "../../../../src/deploy/kubernetes/site/plugin-policies.ts";
import { networkPolicySchema } from "../../../../src/deploy/kubernetes/site/policy-matching.ts";
import { SITE_NAMESPACE } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { until } from "../../../support/until.ts";
import { startRealApiServer } from "../real-api-server.ts";

test("the operator finds a plugin's policies, and the printed command confirms them", async ({ signal }) => {
  await using cluster = await startRealApiServer();
  async function kubectl(args: string, input?: object): Promise<string> {
    const { code, stdout, stderr } = await cluster.kubectl(args.split(" "), input && JSON.stringify(input));
    assert.equal(code, 0, `kubectl ${args}: ${stderr}`);
    return stdout.trim();
  }
  const install = () =>
    kubectl("apply -f deploy/operator.yaml -f deploy/site-namespace.yaml -f deploy/network-policies.yaml");
  await install();
  const token = await kubectl("create token outlast-operator --namespace=outlast-system");
  const access = { server: cluster.server, authority: readFileSync(cluster.authorityFile, "utf8") };
  const api = kubernetesClient({ ...access, token: async () => token });
  using _closed = { [Symbol.dispose]: () => api.close() };

  async function problem() {
    const sitePolicy = await kubectl(
      `get --raw ${resourcePath("NetworkPolicy", SITE_NAMESPACE)}/${POD_ROLES.site}`,
    );
    const turn = { cluster: { api }, signal } as PlanTurn;
    return await pluginPolicyProblem(turn, SITE_NAMESPACE, networkPolicySchema.parse(JSON.parse(sitePolicy)));
  }
  async function addAndReview(group: string, version: string, kind: string, scope: string): Promise<void> {
    const plural = kind.toLowerCase().replace(/y$/, "ies");
    const name = `${plural}.${group}`;
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    await kubectl("create -f -", {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name },
      spec: {
        group,
        scope,
        names: { kind, plural },
        versions: [{ name: version, served: true, storage: true, schema }],
      },
    });
    await kubectl(`wait --for=condition=Established crd/${name} --timeout=30s`);
    await kubectl(`create --namespace=${SITE_NAMESPACE} -f -`, {
      apiVersion: `${group}/${version}`,
      kind,
      metadata: { name: "open" },
      spec: { ingress: [{ action: "Allow" }] },
    });
    await review(`${name}/open`);
  }
  async function review(rules: string, remainingReason?: string): Promise<void> {
    const { message } = await until(`a review of ${rules} is due`, 10_000, problem);
    assert.ok(message.includes(rules), message);
    await kubectl(message.split("run: kubectl ")[1] ?? "");
    assert.equal((await problem())?.reason, remainingReason);
  }

  await review("cannot list", "VerificationWaived");
  await addAndReview("cilium.io", "v2", "CiliumNetworkPolicy", "Namespaced");
  await addAndReview("crd.projectcalico.org", "v1", "GlobalNetworkPolicy", "Cluster");
  await install();
  assert.equal(await problem(), null, "the review outlasts an upgrade");

  await kubectl("create -f -", {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: { name: "v3.projectcalico.org" },
    spec: {
      group: "projectcalico.org",
      version: "v3",
      groupPriorityMinimum: 1500,
      versionPriority: 200,
      service: { namespace: "default", name: "absent" },
    },
  });
  await until("the group is listed", 10_000, async () =>
    (await kubectl("get --raw /apis")).includes('"projectcalico.org"'),
  );
  assert.equal(await problem(), null, "Calico's own API server is not needed");
  await kubectl("delete apiservice v3.projectcalico.org");

  await addAndReview("projectcalico.org", "v3", "GlobalNetworkPolicy", "Cluster");
  await addAndReview("projectcalico.org", "v3", "NetworkPolicy", "Namespaced");
});
