// What a team's plan may use only with an administrator's permission, and whom it admits, on a real API server with only
// the operator's own rights.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { KubernetesConnection } from "../../../../src/deploy/kubernetes/api-client.ts";
import { siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { until } from "../../../support/until.ts";
import { startOperator } from "../operator-scenarios.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { rightsRig, S3_BACKUP, tunnelPlan } from "../rights-rig.ts";

let cluster: RealApiServer;
let rig: ReturnType<typeof rightsRig>;
let connection: KubernetesConnection;

before(async () => {
  cluster = await startRealApiServer(10);
  rig = rightsRig(cluster);
  await rig.kubectl(
    "apply --server-side -f deploy/crd.yaml -f deploy/operator.yaml -f deploy/site-namespace.yaml -f deploy/self-service.yaml",
  );
  await rig.kubectl("wait --for=condition=Established crd --all");
  await rig.kubectl("create namespace shop");
  await rig.kubectl(grantNamespace("shop").join(" "));
  connection = await rig.operatorConnection();
});
after(() => cluster?.[Symbol.asyncDispose]());

const allow = (permissions: string) =>
  rig.kubectl(`annotate --overwrite namespace shop outlast.dev/allow=${permissions}`);
const applied = (plan: string, pattern: RegExp) => rig.waitForReason("shop", plan, "Applied", pattern);
const siteObject = (kind: string, plan: string, suffix = "") =>
  `${kind}/${siteNamespaceName("shop", plan)}${suffix} -n outlast-sites`;

test("a new load balancer needs a permission, but one that the site already has does not", async () => {
  {
    // An earlier release created load balancers for every team.
    await using _earlier = startOperator(connection, { site: "paris", allow: ["load-balancer"] });
    await rig.apply(tunnelPlan("shop", "old"));
    await applied("old", /^NoPodYet /);
  }
  await using _operator = startOperator(connection, { site: "paris", allow: [], version: "0.3.0" });
  await rig.waitFor(siteObject("statefulset", "old"), "{.metadata.annotations}", /0\.3\.0/);
  await rig.apply([
    ...tunnelPlan("shop", "old", { kubernetes: { dnsService: { type: "LoadBalancer" } } }),
    ...tunnelPlan("shop", "new"),
  ]);
  await applied("old", /^NotPermitted .*required for the load balancer of spec.kubernetes.dnsService\. /);
  await applied("new", /^NotPermitted .*endpointService.*outlast.dev\/allow=load-balancer$/);
  const loadBalancers = await rig.kubectl(
    'get services -A -o jsonpath={.items[?(@.spec.type=="LoadBalancer")].metadata.name}',
  );
  assert.equal(loadBalancers, `${siteNamespaceName("shop", "old")}-endpoint`);
  await allow("load-balancer");
  await applied("new", /^NoPodYet /);
});

test("a site and its restores get a service account only if that account is permitted and exists", async () => {
  await using _operator = startOperator(connection, { site: "paris", allow: ["load-balancer"] });
  await allow("service-account:other");
  const kubernetes = { serviceAccountName: "other", sites: { paris: { serviceAccountName: "backup" } } };
  await rig.apply([
    ...tunnelPlan("shop", "saved", { backup: S3_BACKUP, kubernetes }),
    {
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RestoreRequest",
      metadata: { name: "first", namespace: "shop" },
      spec: { plan: "saved" },
    },
  ]);
  await applied("saved", /^NotPermitted .*allow=service-account:other,service-account:backup$/);
  await rig.waitFor(
    "restorerequest/first -n shop",
    "{.status.phase} {.status.reason}",
    /^Pending NotPermitted$/,
  );
  await allow("service-account:backup");
  await applied(
    "saved",
    /^ServiceAccountMissing .*kubectl create serviceaccount backup --namespace outlast-sites/,
  );
  await rig.kubectl("create serviceaccount backup -n outlast-sites");
  const account = "{..serviceAccountName} {..automountServiceAccountToken}";
  await rig.waitFor(siteObject("statefulset", "saved"), account, /^backup false$/);
  await rig.waitFor(siteObject("statefulset", "saved", "-gateway"), account, /^ false$/);
  await rig.waitFor("jobs -n shop", account, /^backup false$/);
});

test("the gateways' NetworkPolicy follows clientNamespaces, and is removed with the key or the plan", async () => {
  await using _operator = startOperator(connection, { site: "paris", allow: ["load-balancer"] });
  const admitted = (pattern: RegExp) =>
    rig.waitFor("networkpolicies -n outlast-sites", "{.items[*].spec.ingress[0]..values}", pattern);
  const applyWith = (kubernetes: object) => rig.apply(tunnelPlan("shop", "closed", { kubernetes }));
  await applyWith({ clientNamespaces: ["app"] });
  await admitted(/^\["shop","app"\]$/);
  assert.equal(
    await rig.waitFor(siteObject("networkpolicy", "closed", "-gateway"), "{.spec.podSelector}", /./),
    await rig.waitFor(siteObject("statefulset", "closed", "-gateway"), "{.spec.selector}", /./),
  );
  await applyWith({});
  await admitted(/^$/);
  await applyWith({ clientNamespaces: [] });
  await admitted(/^\["shop"\]$/);
  await rig.kubectl("delete rplan/closed -n shop");
  await admitted(/^$/);
});

test("a node port and the node's identity need permissions, but a site keeps what it is deployed with", async () => {
  const settings = { backup: S3_BACKUP, kubernetes: { dnsService: { type: "NodePort" } } };
  await allow("load-balancer");
  {
    await using _earlier = startOperator(connection, {
      site: "paris",
      allow: ["node-port", "node-identity"],
    });
    await rig.apply(tunnelPlan("shop", "kept", settings));
    await applied("kept", /^NoPodYet /);
  }
  await using _operator = startOperator(connection, { site: "paris", allow: [], version: "0.3.0" });
  await rig.waitFor(siteObject("statefulset", "kept"), "{.metadata.annotations}", /0\.3\.0/);
  const backup = { ...S3_BACKUP, repository: "s3:https://s3.example.test/others" };
  await rig.apply([
    ...tunnelPlan("shop", "kept", { ...settings, backup }),
    ...tunnelPlan("shop", "added", settings),
  ]);
  await applied("kept", /^NotPermitted .*others has no credentialsFile.*allow=load-balancer,node-identity$/);
  await applied("added", /^NotPermitted .*allow=load-balancer,node-identity,node-port$/);
  await allow("load-balancer,node-identity,node-port");
  await applied("added", /^NoPodYet /);
});

test("a credentials file without keys does not get round the permission for the node's identity", async () => {
  await allow("load-balancer");
  await using _operator = startOperator(connection, { site: "paris", allow: [] });
  const secret = (keys: string) => ({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "outlast-keyed-backup", namespace: "shop" },
    stringData: { password: "secret", keys },
  });
  await rig.apply(
    tunnelPlan("shop", "keyed", { backup: { ...S3_BACKUP, credentialsFile: "/etc/outlast/keys" } }),
  );
  await rig.apply([secret("[default]\n")]);
  await applied("keyed", /^NotPermitted .*keys in the backup Secret has no access keys/);
  await rig.apply([secret("[default]\naws_access_key_id = id\naws_secret_access_key = key\n")]);
  await applied("keyed", /^NoPodYet /);
});

test("a plan does not get the status of a deleted plan of its name", async () => {
  const [queried, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const verdicts: string[] = [];
  await using _operator = startOperator(connection, {
    site: "paris",
    allow: ["load-balancer"],
    async askBalancers({ name }) {
      if (name === "twice") {
        queried.resolve();
        await released.promise;
      }
      return [];
    },
    endsAfter: ({ metadata, status }) =>
      metadata.name === "twice" &&
      JSON.stringify(status).includes('"reason":"Permitted"') &&
      verdicts.push(metadata.name) > 0,
  });
  using _release = { [Symbol.dispose]: () => released.resolve() };
  await rig.apply(tunnelPlan("shop", "twice"));
  await queried.promise;
  await rig.kubectl("delete rplan/twice -n shop");
  await rig.apply(tunnelPlan("shop", "twice", { certificates: "required" }));
  await applied("twice", /^NotPermitted /);
  released.resolve();
  await until("the first plan's status is sent", 60_000, async () => verdicts.length > 0);
  await applied("twice", /^NotPermitted /);
});
