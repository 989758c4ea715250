// Runs the operator with a plan that has a tunnel against a real API server, with only the operator's own permissions.
// There are no nodes: the test creates the pods and writes their status.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { kubernetesClient } from "../../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { EXAMPLE_SITES, silentResponse } from "../../../failover/status/example-responses.ts";
import { until } from "../../../support/until.ts";
import { applyObject, startOperator, waitForCondition } from "../operator-scenarios.ts";
import { grantNamespace, startRealApiServer } from "../real-api-server.ts";
import { examplePlan } from "../example-plan.ts";

const example = examplePlan("east-west") as KubernetesObject & {
  spec: { sites: { endpoint: string }[] };
};
const planNamed = (name: string, more: object = {}): KubernetesObject => ({
  ...example,
  metadata: { name, namespace: "shop" },
  spec: { ...example.spec, ...more },
});

test("a plan with a tunnel gets valid pods, Services that follow the gateways, and a budget that follows the sites", async () => {
  await using cluster = await startRealApiServer(7);
  async function kubectl(args: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await cluster.kubectl(args.split(" "), input);
    assert.equal(code, 0, `kubectl ${args}: ${stderr}`);
    return stdout.trim();
  }
  await kubectl("apply --server-side -f deploy/crd.yaml");
  await kubectl("wait --for=condition=Established crd/recoveryplans.outlast.dev --timeout=30s");
  await kubectl("apply -f deploy/operator.yaml -f deploy/site-namespace.yaml");
  await kubectl("create namespace shop");
  await kubectl(grantNamespace("shop").join(" "));
  const token = await kubectl("create token outlast-operator --namespace=outlast-system");
  const access = { server: cluster.server, authority: readFileSync(cluster.authorityFile, "utf8") };
  const admin = kubernetesClient({ ...access, token: async () => cluster.token });
  using _closed = { [Symbol.dispose]: () => admin.close() };
  for (const plan of ["ledger", "taken"])
    await applyObject(admin, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: `outlast-${plan}-east-west`, namespace: "shop" },
      stringData: { "east-west.secret": newTunnelSecret() },
    });
  await using operator = startOperator({ ...access, token: async () => token }, { site: "paris" });
  const name = siteNamespaceName("shop", "ledger");
  const field = (object: string, path: string, namespace = SITE_NAMESPACE) =>
    kubectl(`get ${object} --namespace=${namespace} -o jsonpath={${path}}`);

  await applyObject(
    admin,
    planNamed("ledger", {
      kubernetes: {
        resources: { agent: { limits: { cpu: 2 } } },
        podAnnotations: { "karpenter.sh/do-not-disrupt": "true" },
      },
    }),
  );
  await waitForCondition(admin, "ledger", "Applied", "NoPodYet");
  await waitForCondition(admin, "ledger", "Exposed", "LoadBalancerPending");
  const ingress = JSON.stringify({
    status: { loadBalancer: { ingress: [{ hostname: "lb.example.test" }] } },
  });
  await kubectl(
    `patch service ${name}-endpoint -n ${SITE_NAMESPACE} --subresource=status --type=merge -p ${ingress}`,
  );
  assert.match(
    (await waitForCondition(admin, "ledger", "Exposed", "HostNameOnly")).message,
    /"lb.example.test:7420"/,
  );

  // Pods are validated more strictly than templates.
  for (const set of [name, `${name}-gateway`]) {
    const { metadata, spec } = JSON.parse(
      await field(`statefulset/${set}`, ".spec.template"),
    ) as KubernetesObject;
    assert.equal(metadata.annotations?.["karpenter.sh/do-not-disrupt"], "true");
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { ...metadata, name: `${set}-0` }, spec };
    await kubectl(`create --namespace=${SITE_NAMESPACE} -f -`, JSON.stringify(pod));
  }
  const conditions = [{ type: "Ready", status: "True" }];
  const ready = JSON.stringify({
    status: { phase: "Running", podIP: "192.0.2.77", podIPs: [{ ip: "192.0.2.77" }], conditions },
  });
  await kubectl(
    `patch pod ${name}-gateway-0 -n ${SITE_NAMESPACE} --subresource=status --type=merge -p ${ready}`,
  );
  const serving = (expected: string) =>
    until(`ledger-rw leads to "${expected}"`, 20_000, async () =>
      (await field("endpointslice/ledger-rw", ".endpoints[*].addresses[0]", "shop")) === expected
        ? true
        : null,
    );
  await serving("192.0.2.77");

  await waitForCondition(admin, "ledger", "Evictable", "Spare");
  operator.answers(EXAMPLE_SITES.map(silentResponse));
  await waitForCondition(admin, "ledger", "Evictable", "StatusUnknown");
  assert.equal(await field(`pdb/${name}`, ".spec.maxUnavailable"), "0");

  // While the pod has the previous endpoint, the Service has both ports.
  const sites = example.spec.sites.map((site) => ({
    ...site,
    endpoint: site.endpoint.replace("7420", "30420"),
  }));
  await applyObject(
    admin,
    planNamed("ledger", { sites, kubernetes: { endpointService: { type: "NodePort" } } }),
  );
  const targets = (expected: string) =>
    until(`the endpoint leads to ports ${expected}`, 20_000, async () =>
      (await field(`service/${name}-endpoint`, ".spec.ports[*].targetPort")) === expected ? true : null,
    );
  await targets("7420 7420");
  await kubectl(`delete pod ${name}-0 --namespace=${SITE_NAMESPACE}`);
  await targets("30420");
  assert.equal(await field(`service/${name}-endpoint`, ".spec.ports[*].nodePort"), "30420");

  // The DNS Service can become a load balancer, change its policy, and become internal again.
  const dnsServiceBecomes = async (dnsService: object, expected: string) => {
    await applyObject(admin, planNamed("ledger", { kubernetes: { dnsService } }));
    await until(`the DNS Service's policy is "${expected}"`, 20_000, async () =>
      (await field(`service/${name}-names`, ".spec.externalTrafficPolicy")) === expected ? true : null,
    );
  };
  await dnsServiceBecomes({ type: "NodePort" }, "Cluster");
  await dnsServiceBecomes({ type: "LoadBalancer" }, "Local");
  await waitForCondition(admin, "ledger", "DnsExposed", "LoadBalancerPending");
  await kubectl(
    `patch service ${name}-names -n ${SITE_NAMESPACE} --subresource=status --type=merge -p ${ingress}`,
  );
  await waitForCondition(admin, "ledger", "DnsExposed", "NotInZone");
  await dnsServiceBecomes({ type: "LoadBalancer", externalTrafficPolicy: "Cluster" }, "Cluster");
  await dnsServiceBecomes({ type: "ClusterIP" }, "");

  // The Service follows the gateways even while the plan is refused.
  await applyObject(admin, planNamed("ledger", { objectives: [{ survive: "site", rto: "1ms", rpo: "0s" }] }));
  await waitForCondition(admin, "ledger", "Applied", "PlanRefused");
  await kubectl(`delete pod ${name}-gateway-0 --namespace=${SITE_NAMESPACE}`);
  await serving("");

  await kubectl("create service clusterip taken-rw --tcp=5432 --namespace=shop");
  await applyObject(admin, planNamed("taken"));
  await waitForCondition(admin, "taken", "Routed", "ServiceTaken");
  assert.equal(await field("service/taken-rw", ".metadata.ownerReferences", "shop"), "");
});
