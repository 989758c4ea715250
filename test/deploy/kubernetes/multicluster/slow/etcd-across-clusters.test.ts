// Runs examples/cluster-set/ on three real clusters whose pod networks cannot reach each other: a plain etcd forms its
// quorum through clusterset.local names, and `outlast measure` watches it survive the loss of the leader's cluster.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { parseAllDocuments } from "yaml";
import type { KubernetesObject } from "../../../../../src/deploy/kubernetes/kubernetes-object.ts";
import {
  CLUSTER_SET_COMPONENTS,
  CLUSTER_SET_NAMESPACE,
} from "../../../../../src/deploy/kubernetes/multicluster/cluster-set.ts";
import { CLUSTER_SET_SECRET } from "../../../../../src/deploy/kubernetes/multicluster/manifests.ts";
import { VXLAN_DEVICE } from "../../../../../src/deploy/kubernetes/multicluster/network/vxlan-layout.ts";
import { newTunnelSecret } from "../../../../../src/network/east-west/secret.ts";
import { systemClock as clock } from "../../../../../src/platform/runtime/clock.ts";
import type { LabCluster } from "../../../../../src/verify/sites/kubernetes/cluster.ts";
import { eventually } from "../../../../support/until.ts";
import { type BareClusters, startBareClusters } from "../../../../verify/kubernetes/bare-clusters.ts";

const WITHIN_MS = 180_000;
const POLL_MS = 2_000;
/** Receives the clusters' logs, if set. */
const LOGS = process.env["OUTLAST_TEST_LOGS"];
const SITES = ["paris", "frankfurt", "london"];
const DOMAIN = "etcd.svc.clusterset.local";
const signal = AbortSignal.timeout(1_800_000);
const secret = newTunnelSecret();

const objectsIn = (file: string, image: string): KubernetesObject[] =>
  parseAllDocuments(readFileSync(file, "utf8").replaceAll(/image: outlast:\S+/g, `image: ${image}`)).map(
    (document) => document.toJS(),
  );

/** What an administrator installs. The DNS Service gets a fixed address, so that CoreDNS can be configured at once. */
function installation({ services }: LabCluster, image: string): readonly object[] {
  const clusterIP = `${services}.11`;
  const isDnsService = ({ kind, metadata }: KubernetesObject) =>
    kind === "Service" && metadata.name === CLUSTER_SET_COMPONENTS.dns;
  return [
    ...objectsIn("deploy/cluster-set-crds.yaml", image),
    ...objectsIn("deploy/cluster-set.yaml", image).map((each) =>
      isDnsService(each) ? { ...each, spec: { ...(each["spec"] as object), clusterIP } } : each,
    ),
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { namespace: CLUSTER_SET_NAMESPACE, name: CLUSTER_SET_SECRET.name },
      stringData: { [CLUSTER_SET_SECRET.key]: secret },
    },
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { namespace: "kube-system", name: "coredns-custom" },
      data: { "clusterset.server": `clusterset.local:53 {\n  forward . ${clusterIP}\n}\n` },
    },
  ];
}

let lab: BareClusters;
const inEtcd = (site: string, ...args: readonly string[]) => lab.kubectl(site, "--namespace=etcd", ...args);
const waitFor = (what: string, probe: () => Promise<boolean>) => eventually(what, WITHIN_MS, probe, POLL_MS);

const readiness = (site: string) =>
  lab.kubectl(site, "get", "clusterset/default", '-o=jsonpath={.status.conditions[?(@.type=="Ready")]}');
const becomesReady = (site: string) =>
  waitFor(`the ClusterSet of ${site} is ready`, async () => {
    assert.match(await readiness(site), /"status":"True"/);
    return true;
  });

/** Runs an expression in a pod that only knows names, and returns its value as text. */
const evaluate = (site: string, code: string) =>
  inEtcd(
    site,
    "exec",
    "client",
    "--",
    "node",
    "-e",
    `Promise.resolve(${code}).then((value) => { console.log(String(value)); process.exit(); })`,
  );
const fetchText = (site: string, url: string) =>
  evaluate(
    site,
    `fetch("${url}", { signal: AbortSignal.timeout(5000) }).then((response) => response.text())`,
  );
const memberAddresses = async (site: string) =>
  (await evaluate(site, `dns.promises.resolve4("etcd.${DOMAIN}.")`)).split(",");

/** The pod also serves each HTTP client its own address, and is exported with a ClusterSetIP from one cluster. */
function clientObjects(site: string): readonly object[] {
  const metadata = { namespace: "etcd", name: "client", labels: { app: "client" } };
  const command = [
    "node",
    "-e",
    'http.createServer((request, response) => response.end(request.socket.remoteAddress)).listen(8080, "0.0.0.0")',
  ];
  // The gateway runs on the first node of paris or on the second, so that this pod is on the other.
  const away = {
    labelSelector: { matchLabels: { "app.kubernetes.io/name": CLUSTER_SET_COMPONENTS.gateway } },
    namespaces: [CLUSTER_SET_NAMESPACE],
    topologyKey: "kubernetes.io/hostname",
  };
  const affinity =
    site === "paris" ? { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [away] } } : {};
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata,
    spec: {
      affinity,
      containers: [{ name: "client", image: lab.image, command, resources: { requests: { cpu: "200m" } } }],
    },
  };
  if (site !== "paris") return [pod];
  return [
    pod,
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: metadata.labels, ports: [{ port: 80, targetPort: 8080 }] },
    },
    { apiVersion: "multicluster.x-k8s.io/v1alpha1", kind: "ServiceExport", metadata },
  ];
}

before(async () => {
  lab = await startBareClusters({
    signal,
    manifests: installation,
    ...(LOGS === undefined ? {} : { logsOnFailure: LOGS }),
  });
  const [example] = objectsIn("examples/cluster-set/cluster-set.yaml", lab.image);
  const clusters = lab.clusters.map(({ name, pods, address }) => ({
    name,
    podRanges: [`${pods}.0/24`],
    endpoint: `${address}:7430`,
  }));
  for (const site of SITES) {
    await lab.apply(site, [
      { ...example, spec: { localCluster: site, clusters, expireAfter: "15s" } },
      { apiVersion: "v1", kind: "Namespace", metadata: { name: "etcd" } },
      {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { namespace: "etcd", name: "cluster" },
        data: { name: site },
      },
      { apiVersion: "v1", kind: "ServiceAccount", metadata: { namespace: "etcd", name: "default" } },
    ]);
  }
  for (const site of SITES) await becomesReady(site);
  for (const site of SITES)
    await lab.apply(site, [
      ...objectsIn("examples/cluster-set/etcd.yaml", lab.image),
      ...clientObjects(site),
    ]);
});

after(async () => {
  if (lab === undefined) return;
  if (LOGS !== undefined) await lab.describe(LOGS);
  await lab[Symbol.asyncDispose]();
});

async function reachesParis(site: string): Promise<void> {
  await waitFor(`${site} reaches the client of paris from its own address`, async () => {
    assert.equal(
      await fetchText(site, `http://client.${DOMAIN}./`),
      await inEtcd(site, "get", "pod/client", "-o=jsonpath={.status.podIP}"),
    );
    return true;
  });
}

test("a ClusterSetIP leads to another cluster's pod, which sees the client's address", () =>
  reachesParis("london"));

test("etcd forms its quorum through the pods' names", async () => {
  for (const site of SITES)
    await waitFor(
      `etcd is ready in ${site}`,
      async () =>
        (await inEtcd(site, "get", "statefulset/etcd", "-o=jsonpath={.status.readyReplicas}")) === "1",
    );
  assert.equal((await memberAddresses("paris")).length, 3);
});

test("a cluster whose pods' packets miss the nodes' routes is not ready, although its nodes reach the gateway", async () => {
  const inLondon = (...args: readonly string[]) =>
    lab.kubectl("london", `--namespace=${CLUSTER_SET_NAMESPACE}`, ...args);
  const rangeOf = (site: string) => `${lab.clusters.find(({ name }) => name === site)?.pods}.0/24`;
  const agents = await inLondon(
    "get",
    "pods",
    `--selector=app.kubernetes.io/name=${CLUSTER_SET_COMPONENTS.node}`,
    "-o=name",
  );
  async function changeRule(verb: "add" | "del"): Promise<void> {
    const rule = `ip rule ${verb} priority 90 from ${rangeOf("london")} to ${rangeOf("paris")} blackhole`;
    for (const agent of agents.split("\n")) await inLondon("exec", agent, "--", ...rule.split(" "));
  }
  await changeRule("add");
  try {
    for (const site of ["london", "paris"])
      await waitFor(`${site} reports it`, async () => (await readiness(site)).includes("PodsUnreachable"));
  } finally {
    await changeRule("del");
  }
  for (const site of SITES) await becomesReady(site);
});

test("a cluster is not ready while a node drops new connections to its probe pod", async () => {
  const inLondon = (...args: readonly string[]) =>
    lab.kubectl("london", `--namespace=${CLUSTER_SET_NAMESPACE}`, ...args);
  const ofFirstNode = (component: string, field: string) =>
    inLondon(
      "get",
      "pods",
      `--selector=app.kubernetes.io/name=${component}`,
      "--sort-by=.spec.nodeName",
      `-o=jsonpath={.items[0].${field}}`,
    );
  const agent = await ofFirstNode(CLUSTER_SET_COMPONENTS.node, "metadata.name");
  const address = await ofFirstNode(CLUSTER_SET_COMPONENTS.probe, "status.podIP");
  const nft = (script: string) => inLondon("exec", agent, "--", "nft", script);
  await nft(
    `add table ip firewall; add chain ip firewall inbound { type filter hook forward priority 0; }; add rule ip firewall inbound iifname "${VXLAN_DEVICE}" ip daddr ${address} ct state new drop`,
  );
  try {
    await waitFor("london reports it", async () =>
      (await readiness("london")).includes(`cannot connect back to ${address}`),
    );
  } finally {
    await nft("delete table ip firewall");
  }
  await becomesReady("london");
});

test("a cluster without a gateway pod is not ready", async () => {
  const scale = (replicas: number) =>
    lab.kubectl(
      "london",
      `--namespace=${CLUSTER_SET_NAMESPACE}`,
      "scale",
      `deployment/${CLUSTER_SET_COMPONENTS.gateway}`,
      `--replicas=${replicas}`,
    );
  await scale(0);
  await waitFor("london reports it", async () => (await readiness("london")).includes("GatewayDown"));
  await scale(1);
  for (const site of ["london", ...SITES]) await becomesReady(site);
});

test("a replaced gateway pod restores the path", async () => {
  const gatewayPod = () =>
    lab.kubectl("london", "get", "clusterset/default", "-o=jsonpath={.status.gateway.pod}");
  const old = await gatewayPod();
  await lab.kubectl("london", `--namespace=${CLUSTER_SET_NAMESPACE}`, "delete", "pod", old);
  await waitFor("another gateway runs", async () => (await gatewayPod()) !== old);
  await reachesParis("london");
  for (const site of SITES) await becomesReady(site);
});

test("etcd survives the loss of its leader's cluster, whose endpoints expire", async (context) => {
  const isLeader = async (member: string) =>
    /^etcd_server_is_leader 1$/m.test(
      await fetchText("paris", `http://etcd-0.${member}.etcd.${DOMAIN}.:2379/metrics`),
    );
  let leader = "";
  await waitFor("etcd has a leader", async () => {
    for (const site of SITES) if (await isLeader(site)) leader = site;
    return leader !== "";
  });
  const survivor = SITES.find((site) => site !== leader) ?? "";
  const url = `etcd://${SITES.map((site) => `etcd-0.${site}.etcd.${DOMAIN}`).join(",")}`;
  const options = [
    "--rate=5",
    "--clients=new-connection",
    "--deadline=3000",
    "--fault=touch /tmp/fault",
    "--before=5",
    "--hold=30",
    "--objective=rto 20s, rpo 0, consistent",
    "--evidence=/tmp/evidence",
  ];
  const measured = inEtcd(survivor, "exec", "client", "--", "outlast", "measure", url, ...options);
  const faultDue = inEtcd(
    survivor,
    "exec",
    "client",
    "--",
    "sh",
    "-c",
    "until [ -e /tmp/fault ]; do sleep 0.1; done",
  );
  await Promise.race([faultDue, measured]);
  const changes = [{ kind: "lose-host", host: leader, wipeDisks: false }] as const;
  await lab.lab.call(
    "apply",
    { id: `lose-${clock.nowNs()}`, fault: "lose-site", target: leader, changes, deadlineMs: 600_000 },
    signal,
  );
  // The exit code is 0 only if the objectives were met.
  context.diagnostic(await measured);
  await waitFor(
    "the lost member's address has expired",
    async () => (await memberAddresses(survivor)).length === 2,
  );
  assert.match(
    await readiness(survivor),
    new RegExp(`the link to ${leader} is down, and its endpoints have expired`),
  );
});
