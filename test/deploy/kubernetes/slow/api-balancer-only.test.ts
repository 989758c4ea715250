// A team's plan without a workload in a restricted namespace, on a real API server with only deploy/operator.yaml's
// permissions. There is no kubelet, so the test runs the DNS servers itself, from the plan in the pod.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { Resolver } from "node:dns/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { sendOffer } from "../../../../src/deploy/kubernetes/dns-server-client.ts";
import { startDnsBalancer } from "../../../../src/network/balancer/dns-balancer.ts";
import { queryBalancerOnlyStatus } from "../../../../src/network/balancer/status/query.ts";
import { parseBalancerOnlyPlan } from "../../../../src/plan/balancer-only/parse.ts";
import type { RoutingPlan } from "../../../../src/core/plan/plan.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { ETCD_PASSWORD, grantPrefix, startEtcdServer } from "../../../engines/targets/servers/etcd-server.ts";
import { WRONG_PASSWORD } from "../../../network/balancer/commit-check/probe-rig.ts";
import { NET } from "../../../support/loopback.ts";
import { eventually } from "../../../support/until.ts";
import { startOperator } from "../operator-scenarios.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";

const WITHIN_MS = 60_000;
const POLL_MS = 300;
const DNS_PORT = 15_353;
const FRONT_END_PORT = 18_080;
const SITES = { paris: `127.${NET}.1.1`, frankfurt: `127.${NET}.2.1` };
const DATABASES = { paris: `127.${NET}.1.20`, frankfurt: `127.${NET}.2.20` };
const APPLICATION = "192.0.2.80";
const TEAM = ["--as=ada", "--namespace=shop"];
const POD = "pod/outlast-shop-balancer-0";

let cluster: RealApiServer;
const running = new AsyncDisposableStack();
const passwordFile = () => join(cluster.directory, "password");

async function kubectl(args: readonly string[], input?: object): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubectl(args, input && JSON.stringify(input));
  assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
  return stdout.trim();
}
const inShop = (...args: readonly string[]) => kubectl(["--namespace=shop", ...args]);
const setStatus = (object: string, status: object) =>
  inShop("patch", object, "--subresource=status", "--type=merge", `--patch=${JSON.stringify({ status })}`);

async function becomes(type: string, pattern: RegExp, plan = "shop"): Promise<void> {
  const path = `--output=jsonpath={.status.conditions[?(@.type=="${type}")]['status','reason','message']}`;
  const matches = async () => assert.match(await inShop("get", `rplan/${plan}`, path), pattern);
  await eventually(`${type} of ${plan}`, WITHIN_MS, matches, POLL_MS);
}

function planResource(name: string, more: object = {}) {
  const urls = { paris: `etcd://app@${DATABASES.paris}`, frankfurt: `etcd://app@${DATABASES.frankfurt}` };
  const commit = { urls, passwordFile: "/etc/outlast/password", singlePrimary: false };
  return {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "RecoveryPlan",
    metadata: { name },
    spec: {
      certificates: "none",
      sites: Object.entries(SITES).map(([site, address]) => ({ name: site, region: "eu", address })),
      balancer: {
        hostname: "ingress.shop.test",
        port: FRONT_END_PORT,
        policy: { primarySecondary: ["paris", "frankfurt"] },
        health: { tcp: {}, interval: "2s", timeout: "2s", fall: 2, rise: 1, commit },
      },
      ...more,
    },
  };
}

/** Stands in for the Secret's volume. */
function withLocalPassword(plan: RoutingPlan): RoutingPlan {
  const commitCheck = { urls: {}, ...plan.balancer.commitCheck, passwordFile: passwordFile() };
  return { ...plan, balancer: { ...plan.balancer, commitCheck } };
}

before(async () => {
  cluster = running.use(await startRealApiServer());
  await kubectl(["apply", "--server-side", "-f", "deploy/crd.yaml"]);
  await kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=30s"]);
  await kubectl(["apply", "-f", "deploy/operator.yaml", "-f", "deploy/self-service.yaml"]);
  await kubectl(["create", "namespace", "shop"]);
  await kubectl(grantNamespace("shop"));
  await kubectl(["label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted"]);
  await inShop("create", "rolebinding", "ada", "--clusterrole=outlast-edit", "--user=ada");
  await cluster.startPart("kube-controller-manager", [
    "--controllers=statefulset-controller,garbage-collector-controller,persistentvolumeclaim-protection-controller",
  ]);
  const token = await kubectl(["create", "token", "outlast-operator", "--namespace=outlast-system"]);
  const authority = readFileSync(cluster.authorityFile, "utf8");
  running.use(
    startOperator(
      { server: cluster.server, authority, token: async () => token },
      {
        site: "paris",
        allow: [],
        sendOffer,
        queryBalancerOnly: (plan, signal) =>
          queryBalancerOnlyStatus(withLocalPassword(plan), { timeoutMs: 2_000, signal, dnsPort: DNS_PORT }),
      },
    ),
  );
});
after(() => running.disposeAsync());

test("the plan needs a permission, and then gets one restricted pod without an API token", async () => {
  await kubectl([...TEAM, "apply", "-f", "-"], planResource("shop"));
  await becomes("Ready", /^False NotPermitted .*outlast.dev\/allow=balancer/);
  assert.equal(await inShop("get", "statefulsets,services", "--output=name"), "");
  await kubectl(["annotate", "namespace", "shop", "outlast.dev/allow=balancer"]);
  await becomes("Applied", /^False PodBegins /);
  const { spec } = JSON.parse(await inShop("get", POD, "--output=json"));
  assert.equal(spec.automountServiceAccountToken, false);
  assert.deepEqual(spec.volumes.find(({ name }: { name: string }) => name === "health").secret, {
    secretName: "outlast-shop-health",
    optional: true,
    defaultMode: 0o440,
  });
  await setStatus(POD, { phase: "Running", conditions: [{ type: "Ready", status: "True" }] });
  await becomes("Applied", /^True Runs /);
});

test("a load balancer without an address, or with another one than the plan's, keeps the plan from being ready", async () => {
  const assign = (ip: string) =>
    setStatus("service/outlast-shop-names", { loadBalancer: { ingress: [{ ip }] } });
  await becomes("Ready", /^False LoadBalancerPending .*outlast-shop-names .* has no address yet/);
  await assign("10.0.0.9");
  await becomes("Ready", /^False OtherAddress .*set the address of paris in spec.sites to 10.0.0.9/);
  await assign(SITES.paris);
  await becomes("Ready", /^Unknown BalancerSilent /);
  await becomes("Committing", /^Unknown NotChecked /);
});

test("mistakes in the commit check are conditions that withdraw no route, and a name leads only to a site that commits", async () => {
  await using stack = new AsyncDisposableStack();
  await using paris = new AsyncDisposableStack();
  const databases = [
    paris.use(await startEtcdServer(DATABASES.paris, { users: true })),
    stack.use(await startEtcdServer(DATABASES.frankfurt, { users: true })),
  ];
  const text = await inShop("get", POD, "--output=jsonpath={.metadata.annotations.outlast\\.dev/plan}");
  const { plan: podPlan } = parseBalancerOnlyPlan(text, "plan.yaml");
  assert.equal(podPlan?.balancer.commitCheck?.passwordFile, "/etc/outlast/secrets/health/password");
  const output: string[] = [];
  const log = startLog("balancer", "test", systemClock, (line) => output.push(line));
  for (const [site, address] of Object.entries(SITES)) {
    const frontEnd = stack.use(createServer((socket) => socket.destroy()));
    await once(frontEnd.listen(FRONT_END_PORT, address), "listening");
    const plan = withLocalPassword(podPlan);
    stack.use(await startDnsBalancer({ plan, site, stateDirectory: null, log, dnsPort: DNS_PORT }));
  }
  const resolves = (name: string, expected: string) =>
    eventually(`${name} is ${expected}`, WITHIN_MS, async () => {
      for (const server of Object.values(SITES)) {
        const resolver = new Resolver();
        resolver.setServers([`${server}:${DNS_PORT}`]);
        assert.equal(await resolver.resolve4(name).then(String, ({ code }) => code), expected);
      }
    });
  await inShop("create", "service", "externalname", "web", "--external-name=web.shop.test");
  await inShop("patch", "service/web", "--type=merge", '--patch={"spec":{"selector":null}}');
  const annotations = ["outlast.dev/hostname=www.shop.test", `outlast.dev/addresses=${APPLICATION}`];
  await inShop("annotate", "service/web", ...annotations);
  await becomes("Offered", /^True /);

  await becomes("Ready", /^False CommitCheckPasswordFile .*the key password of Secret outlast-shop-health/);
  await resolves("www.shop.test", "ESERVFAIL");
  writeFileSync(passwordFile(), ETCD_PASSWORD);
  await becomes("Committing", /^False CommitCheckWriteDenied .*etcdctl role grant-permission/);
  for (const { ask } of databases) await grantPrefix(ask, "/outlast/health/");
  await becomes("Ready", /^True /);
  await becomes("ApplicationsReady", /^True /);
  await resolves("www.shop.test", APPLICATION);

  writeFileSync(passwordFile(), WRONG_PASSWORD);
  await becomes("Healthy", /^False .*knows no site that is up/);
  await becomes("Committing", /^False CommitCheckLoginRefused .*correct the password in the key password/);
  await resolves("www.shop.test", APPLICATION);
  await resolves("ingress.shop.test", SITES.paris);
  const shown = (await inShop("get", "rplan,events", "--output=yaml")) + output.join();
  assert.ok(!shown.includes(WRONG_PASSWORD) && !shown.includes(ETCD_PASSWORD));
  writeFileSync(passwordFile(), ETCD_PASSWORD);
  await becomes("Ready", /^True /);

  // Only paris offers the application.
  await paris.disposeAsync();
  await resolves("ingress.shop.test", SITES.frankfurt);
  await resolves("www.shop.test", "ESERVFAIL");
  await becomes("ApplicationsReady", /^False NoSiteCommits .*www.shop.test/);
  await becomes("Committing", /^False CommitCheckUnreachable paris: /);
});

test("a plan with an open control port, or without addresses, is refused before anything is created", async () => {
  for (const [address, reason] of [
    ["192.0.2.53", "ControlPortOpen"],
    ["paris.example.test", "AddressMissing"],
  ]) {
    const { spec } = planResource("other");
    const balancer = { ...spec.balancer, policy: "latency", health: { tcp: {} } };
    const sites = [{ name: "paris", region: "eu", address }];
    await kubectl([...TEAM, "apply", "-f", "-"], planResource("other", { sites, balancer }));
    await becomes("Ready", new RegExp(`^False ${reason} `), "other");
  }
  assert.doesNotMatch(await inShop("get", "statefulsets,services", "--output=name"), /other/);
});

test("a request for an operation on the database fails", async () => {
  const request = { apiVersion: "outlast.dev/v1alpha1", kind: "BackupRequest", metadata: { name: "now" } };
  await kubectl([...TEAM, "create", "-f", "-"], { ...request, spec: { plan: "shop" } });
  await inShop("wait", "backuprequest/now", "--for=jsonpath={.status.reason}=NoWorkload", "--timeout=50s");
});

test("a plan cannot lose its workload", async () => {
  await inShop("apply", "-f", "examples/etcd.yaml");
  const removal = ["workload", "strategy", "objectives"].map((key) => ({
    op: "remove",
    path: `/spec/${key}`,
  }));
  const patch = ["--type=json", `--patch=${JSON.stringify(removal)}`];
  const { stderr } = await cluster.kubectl([
    "--namespace=shop",
    "patch",
    "-f",
    "examples/etcd.yaml",
    ...patch,
  ]);
  assert.match(stderr, /spec.workload cannot be added to a plan or removed from it/);
});

test("deleting the plan deletes its pod, its Service and its volume", async () => {
  const objects = () =>
    inShop("get", "statefulsets,pods,pvc,services", "--selector=outlast.dev/plan=shop", "-o=name");
  assert.equal((await objects()).split("\n").length, 4);
  await kubectl([...TEAM, "delete", "rplan/shop"]);
  await eventually("nothing is left", WITHIN_MS, async () => assert.equal(await objects(), ""), POLL_MS);
});
