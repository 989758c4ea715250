// Installs the chart on a real API server, and checks what the operator may do with each choice of values. The tests
// share the release, and run in order.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildCheckPods } from "../../../../src/deploy/kubernetes/csi/start-check/check-pod.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { until } from "../../../support/until.ts";
import { helmConnection, helmOk, provisionHelm, RELEASE } from "../helm.ts";
import { planResourceNamed, startOperator } from "../operator-scenarios.ts";
import { type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { AS_OPERATOR, rightsRig, S3_BACKUP, TEST_IMAGE, tunnelPlan } from "../rights-rig.ts";

let cluster: RealApiServer;
let rig: ReturnType<typeof rightsRig>;

const install = (...values: string[]) =>
  helmOk(
    "upgrade",
    "--install",
    "--create-namespace",
    ...RELEASE,
    ...helmConnection(cluster),
    `--set=image=${TEST_IMAGE}`,
    ...values,
  );

before(async () => {
  await provisionHelm();
  cluster = await startRealApiServer(8);
  rig = rightsRig(cluster);
  for (const namespace of ["shop", "billing", "gateways"]) await rig.kubectl(`create namespace ${namespace}`);
  await install();
});
after(() => cluster?.[Symbol.asyncDispose]());

async function assertCanI(answer: "yes" | "no", questions: readonly string[]): Promise<void> {
  for (const question of questions) {
    const { stdout } = await cluster.kubectl(["auth", "can-i", AS_OPERATOR, ...question.split(" ")]);
    assert.equal(stdout.trim(), answer, question);
  }
}

/** Returns "VERB RESOURCE" for every right in a namespace that not every service account has. */
async function rightsIn(namespace: string): Promise<readonly string[]> {
  const rightsOf = async (as: string) => {
    const review = {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SelfSubjectRulesReview",
      spec: { namespace },
    };
    const { status } = JSON.parse(
      await rig.kubectl(`create ${as} --validate=false -o json -f -`, JSON.stringify(review)),
    ) as {
      status: { resourceRules: { verbs: string[]; resources: string[] }[] };
    };
    return status.resourceRules.flatMap(({ verbs, resources }) =>
      verbs.flatMap((verb) => resources.map((resource) => `${verb} ${resource}`)),
    );
  };
  const common = await rightsOf("--as=system:serviceaccount:outlast-system:other");
  return [...new Set(await rightsOf(AS_OPERATOR))].filter((right) => !common.includes(right)).sort();
}
const writesIn = async (namespace: string) =>
  (await rightsIn(namespace)).filter(
    (right) => !/^(get|list|watch) |^patch \w+(plans|requests)\/status$/.test(right),
  );

test("with the default chart, the operator cannot create a pod, a workload or a Job in kube-system, or read a Secret there", async () => {
  const questions = [
    ...["pods", "statefulsets", "deployments", "daemonsets", "jobs", "cronjobs"].map(
      (kind) => `create ${kind}`,
    ),
    ...["get", "list", "watch"].map((verb) => `${verb} secrets`),
  ];
  await assertCanI(
    "no",
    questions.map((question) => `${question} -n kube-system`),
  );
  await assertCanI("yes", [
    "create jobs -n default",
    "get secrets -n default",
    "list recoveryplans -n kube-system",
  ]);
});

test("nor can it get there indirectly: it writes nothing else, and grants, mints and impersonates nowhere", async () => {
  for (const namespace of ["kube-system", "outlast-system", "shop"]) {
    assert.deepEqual(await writesIn(namespace), [], namespace);
    assert.doesNotMatch(
      (await rightsIn(namespace)).join("\n"),
      /secrets|configmaps|list nodes|pods\/|\*/,
      namespace,
    );
  }
  const indirect =
    /^(bind|escalate|impersonate|approve) |^(?!get ).*(role|namespaces|serviceaccounts)|token|proxy|attach|ephemeral|(create|patch|update) pods$/m;
  for (const namespace of ["default", "outlast-sites"])
    assert.doesNotMatch((await rightsIn(namespace)).join("\n"), indirect, namespace);
});

test("a plan in another namespace, or on the host network, is told what an administrator must do", async () => {
  await using _operator = startOperator(await rig.operatorConnection(), { site: "paris" });
  await rig.apply([
    ...tunnelPlan("shop", "orders", { backup: S3_BACKUP }),
    { ...planResourceNamed("host"), metadata: { name: "host" } },
  ]);
  await rig.waitForReason("default", "host", "Applied", /^Forbidden .*Helm value hostNetwork/);
  const message = await rig.waitForReason("shop", "orders", "Applied", /^Forbidden .*secrets/);
  await rig.kubectl(/kubectl (create rolebinding .*?)\. /.exec(message)?.[1] ?? assert.fail(message));
  await rig.waitForReason("shop", "orders", "Applied", /^NoPodYet /);
  await rig.waitFor("statefulsets -n outlast-sites", "{.items[*].metadata.name}", /-gateway/);
  await rig.waitFor("endpointslices -n shop", "{.items[*].metadata.name}", /orders-rw/);
  await rig.apply([
    {
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RestoreRequest",
      metadata: { name: "first", namespace: "shop" },
      spec: { plan: "orders" },
    },
  ]);
  await rig.waitFor(
    "restorerequest/first -n shop",
    "{.status.message}",
    /^waiting for the pod of Job \S+ to start$/,
  );
});

interface Container {
  [field: string]: unknown;
  args: string[];
}
type PodSpec = Record<string, unknown> & {
  containers: [Container];
  initContainers: [Container];
  volumes: object[];
};

/** Returns the error of a dry run, in which the operator creates a changed copy of the site's StatefulSet. */
async function refusalOf(change: (pod: PodSpec) => unknown, namespace = "outlast-sites"): Promise<string> {
  const site = JSON.parse(
    await rig.kubectl(`get statefulset ${siteNamespaceName("shop", "orders")} -n outlast-sites -o json`),
  ) as KubernetesObject & { spec: { template: { spec: PodSpec } } };
  change(site.spec.template.spec);
  const copy = JSON.stringify({ ...site, metadata: { name: "copy", namespace } });
  return (
    await cluster.kubectl(["create", AS_OPERATOR, "--dry-run=server", "--validate=false", "-f", "-"], copy)
  ).stderr;
}

test("the admission policy admits the site's pod, but none with more privileges", async () => {
  assert.equal(await refusalOf(() => undefined), "");
  const context = ({ containers }: PodSpec) => containers[0]["securityContext"] as object;
  const changes: readonly (readonly [(pod: PodSpec) => unknown, RegExp])[] = [
    [(pod) => (pod["hostPID"] = true), /share a namespace/],
    [(pod) => pod.volumes.push({ name: "node", hostPath: { path: "/srv" } }), /only these volumes/],
    [(pod) => (pod.containers[0]["securityContext"] = { privileged: true }), /must be unprivileged/],
    [
      (pod) => Object.assign(context(pod), { capabilities: { drop: ["ALL"], add: ["SYS_TIME"] } }),
      /must be unprivileged/,
    ],
    [
      (pod) => Object.assign(context(pod), { seccompProfile: { type: "Unconfined" } }),
      /must be unprivileged/,
    ],
    [(pod) => (pod.initContainers[0]["image"] = "other"), /only privileged container/],
    [(pod) => (pod.initContainers[0]["command"] = ["true"]), /only privileged container/],
    [(pod) => (pod.initContainers[0]["env"] = [{ name: "A", value: "b" }]), /only privileged container/],
    [(pod) => pod.initContainers[0].args.push("/srv"), /only privileged container/],
    [
      (pod) => (pod.initContainers[0]["volumeMounts"] = [{ name: "state", mountPath: "/srv" }]),
      /only privileged container/,
    ],
  ];
  for (const [change, expected] of changes) assert.match(await refusalOf(change), expected, String(change));
  assert.match(await refusalOf(() => undefined, "default"), /only privileged container/);
});

test("the operator may run commands in a site's pod, but not in its privileged container", async () => {
  const containers = ["prepare", "agent"].map((name) => ({ name, image: TEST_IMAGE }));
  await rig.apply([
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "site", namespace: "outlast-sites" },
      spec: { containers },
    },
  ]);
  const exec = async (container: string) =>
    (await cluster.kubectl(`exec ${AS_OPERATOR} -n outlast-sites site -c ${container} -- true`.split(" ")))
      .stderr;
  assert.match(await exec("prepare"), /may not run commands in the privileged init container/);
  assert.match(await exec("agent"), /does not have a host assigned/);
});

test("the host network is an option, which still grants nothing in kube-system", async () => {
  await install("--set=hostNetwork=true");
  const addresses = [{ type: "InternalIP", address: "192.0.2.10" }];
  await rig.apply([{ apiVersion: "v1", kind: "Node", metadata: { name: "node" }, status: { addresses } }]);
  await using _operator = startOperator(await rig.operatorConnection(), { site: "paris" });
  await rig.waitForReason("default", "host", "Applied", /^NoPodYet /);
  await rig.waitFor("poddisruptionbudgets -n default", "{.items[*].metadata.name}", /outlast-host/);
  assert.deepEqual(await writesIn("kube-system"), []);
  assert.match(await refusalOf((pod) => (pod["hostPID"] = true)), /share a namespace/);
  await rig.kubectl("delete rplan/host");
});

test("the CSI driver is an option, and its token changes only what is its own", async () => {
  await install("--set=csiDriver=true");
  const mountNode = (pod: PodSpec) => pod.volumes.push({ name: "node", hostPath: { path: "/srv" } });
  assert.equal(await refusalOf(mountNode), "");
  assert.match(await refusalOf(mountNode, "default"), /only these volumes/);
  const containers = [{ name: "main", image: TEST_IMAGE }];
  const pod = (namespace: string, spec: object) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "plain", namespace },
    spec: { containers, ...spec },
  });
  await rig.apply([
    { apiVersion: "v1", kind: "Node", metadata: { name: "other" } },
    pod("default", {}),
    pod("outlast-sites", { nodeName: "node", serviceAccountName: "outlast-csi" }),
  ]);
  const token = await rig.kubectl(
    "create token outlast-csi -n outlast-sites --bound-object-kind=Pod --bound-object-name=plain",
  );
  const isDenied = async (command: string, input?: string) => {
    const { stderr } = await cluster.kubectl(
      [...command.split(" "), `--token=${token.trim()}`, "--dry-run=server"],
      input,
    );
    assert.match(stderr, /^$|the CSI driver may only/, command);
    return stderr !== "";
  };
  await until("the policy is in effect", 30_000, () => isDenied("delete pod plain"), 500);
  const apply = (object: object, flags = "") =>
    isDenied(
      `apply --server-side --force-conflicts --field-manager=driver --validate=false -f -${flags}`,
      JSON.stringify({ apiVersion: "v1", ...object }),
    );
  const own = { "volumes.outlast.dev/plan": "primary" };
  assert.equal(await apply({ kind: "Node", metadata: { name: "node", labels: own } }), false);
  assert.equal(await apply({ kind: "Node", metadata: { name: "other", labels: own } }), true);
  assert.equal(await apply({ kind: "Node", metadata: { name: "node", labels: { zone: "a" } } }), true);
  const annotated = { kind: "Pod", metadata: { name: "plain", annotations: own } };
  assert.equal(await apply(annotated, " --subresource=status"), false);
  assert.equal(await apply({ ...annotated, status: { message: "changed" } }, " --subresource=status"), true);
  const waiting = JSON.parse(await rig.kubectl("get pod plain -o json"));
  const [check] = buildCheckPods(waiting, "node", [waiting]);
  const withContainer = (fields: object) => ({
    containers: [{ ...containers[0], command: ["/"], ...fields }],
  });
  for (const [changes, expected] of [
    [{}, false],
    [withContainer({}), false],
    [withContainer({ command: ["true"] }), true],
    [withContainer({ livenessProbe: { exec: { command: ["true"] } } }), true],
    [{ initContainers: [{ name: "first", image: TEST_IMAGE }] }, true],
    [
      { ...withContainer({}), volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
      true,
    ],
  ] as const) {
    const text = JSON.stringify({ ...check, spec: { ...(check?.["spec"] as object), ...changes } });
    assert.equal(await isDenied("create --validate=false -f -", text), expected, text);
  }
  const spec = { capacity: { storage: "1Gi" }, accessModes: ["ReadWriteOnce"], hostPath: { path: "/srv" } };
  assert.equal(
    await isDenied(
      "create --validate=false -f -",
      JSON.stringify({ apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "host" }, spec }),
    ),
    true,
  );
});

const LIMITED = ["--set=namespaces={shop,billing}", "--set=watchNamespaces={gateways}"];

test("limited to named namespaces, the operator reads no other, and the loss of one does not stall the rest", async () => {
  await install(...LIMITED);
  const command = await rig.kubectl(
    "get deployment outlast-operator -n outlast-system -o jsonpath={..command}",
  );
  const namespaces = [...command.matchAll(/"--namespace=(\w+)"/g)].map(([, name = ""]) => name);
  assert.deepEqual(namespaces, ["shop", "billing", "gateways"]);
  for (const right of await rightsIn("kube-system"))
    assert.match(
      right,
      /^get (apiservices|clusterroles|nodes|validatingadmission\w+)$|^list (admin|ciliumclusterwide|cluster|global)networkpolicies$|^list (tiers|globalnetworksets|(ciliumcidr|cluster)groups)$/,
    );
  assert.deepEqual(await writesIn("gateways"), []);
  await rig.kubectl("delete rolebinding --all -n gateways");
  await using _operator = startOperator(await rig.operatorConnection(), { site: "paris", namespaces });
  const annotations = { "outlast.dev/hostname": "web.example.test", "outlast.dev/addresses": "192.0.2.80" };
  await rig.apply([
    ...tunnelPlan("billing", "bills"),
    ...tunnelPlan("shop", "carts"),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "web", namespace: "billing", annotations },
      spec: { ports: [{ port: 80 }] },
    },
  ]);
  await rig.waitForReason("shop", "carts", "Applied", /^NoPodYet /);
  await rig.waitForReason("billing", "bills", "Applied", /^NoPodYet /);
  await rig.waitForReason("billing", "bills", "Offered", /^Offered 1 name/);
  await rig.kubectl("delete rplan/bills -n billing");
  await until("the deleted plan's site is removed", 60_000, async () =>
    /bills/.test(await rig.kubectl("get statefulsets,secrets -n outlast-sites -o name")) ? null : true,
  );
});

test("a cluster that wants only the balancer grants nothing else", async () => {
  await install(...LIMITED, "--set=siteNamespace=,externalDns=false,checkExistingPlans=false");
  assert.deepEqual(
    await writesIn("billing"),
    ["create", "patch"].flatMap((verb) =>
      ["events", "services", "statefulsets"].map((kind) => `${verb} ${kind}`),
    ),
  );
  assert.doesNotMatch((await rightsIn("billing")).join("\n"), /secrets|jobs|requests|nodes|exec/);
  assert.deepEqual(await rightsIn("outlast-sites"), ["get clusterroles"]);
});
