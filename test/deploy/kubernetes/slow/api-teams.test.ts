// A team with the role outlast-edit in one restricted namespace, on a real API server with only the operator's own
// permissions. There is no kubelet, so no pod runs.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { KubernetesConnection } from "../../../../src/deploy/kubernetes/api-client.ts";
import { siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { parseArguments } from "../../../cli/parse.ts";
import { until } from "../../../support/until.ts";
import { planResourceNamed, startOperator } from "../operator-scenarios.ts";
import { installPlugin } from "../plugin-runner.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";

let cluster: RealApiServer;
let connection: KubernetesConnection;

async function kubectl(args: readonly string[], input?: object): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubectl(args, input && JSON.stringify(input));
  assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
  return stdout.trim();
}
const TEAM = ["--as=ada", "--namespace=shop"];
const SITES = "--namespace=outlast-sites";

const waitFor = (args: readonly string[], path: string, pattern: RegExp) =>
  until(`${args.join(" ")}: ${path} matches ${pattern.source}`, 30_000, async () => {
    const { stdout } = await cluster.kubectl(["get", ...args, `--output=jsonpath=${path}`]);
    return pattern.test(stdout) ? stdout : null;
  });
const waitForReason = (plan: string, type: string, pattern: RegExp) =>
  waitFor(
    [...TEAM, `rplan/${plan}`],
    `{.status.conditions[?(@.type=="${type}")]['reason','message']}`,
    pattern,
  );

const tunnelled = (name: string, more: object = {}) =>
  planResourceNamed(name, (spec) => {
    const sites = (spec["sites"] as { address: string }[]).map(({ address, ...site }) => ({
      ...site,
      endpoint: `${address}:7420`,
    }));
    Object.assign(spec, { sites, eastWest: { tunnel: "wireguard" } }, more);
  });
const tunnelSecret = (plan: string, stringData: object) =>
  kubectl(["apply", "-f", "-", "--namespace=shop"], {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: `outlast-${plan}-east-west` },
    stringData,
  });

const request = (kind: string, name: string, spec: object) =>
  kubectl([...TEAM, "create", "-f", "-"], {
    apiVersion: "outlast.dev/v1alpha1",
    kind,
    metadata: { name },
    spec,
  });

before(async () => {
  cluster = await startRealApiServer();
  await kubectl(["apply", "--server-side", "-f", "deploy/crd.yaml"]);
  await kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=30s"]);
  await kubectl(["apply", "-f", "deploy/operator.yaml", "-f", "deploy/site-namespace.yaml"]);
  await kubectl(["apply", "-f", "deploy/self-service.yaml", "-f", "deploy/host-network.yaml"]);
  await kubectl(["create", "namespace", "shop"]);
  await kubectl(grantNamespace("shop"));
  await kubectl(["label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted"]);
  await kubectl([
    "create",
    "rolebinding",
    "ada",
    "--namespace=shop",
    "--clusterrole=outlast-edit",
    "--user=ada",
  ]);
  await cluster.startPart("kube-controller-manager", ["--controllers=statefulset-controller,job-controller"]);
  const token = await kubectl(["create", "token", "outlast-operator", "--namespace=outlast-system"]);
  connection = {
    server: cluster.server,
    authority: readFileSync(cluster.authorityFile, "utf8"),
    token: async () => token,
  };
});
after(() => cluster?.[Symbol.asyncDispose]());

test("a team's plan runs in the site namespace with copies of its Secrets, and only its claim outlives it", async () => {
  await using _operator = startOperator(connection, { site: "paris", allow: ["load-balancer"] });
  const name = siteNamespaceName("shop", "orders");
  await kubectl([...TEAM, "apply", "-f", "-"], tunnelled("orders"));
  await waitForReason("orders", "Applied", /^SecretMissing .*outlast-orders-east-west does not exist/);
  await tunnelSecret("orders", { other: "x" });
  await waitForReason("orders", "Applied", /^SecretMissing .*lacks the keys east-west.secret/);
  for (const value of ["first", "second"]) {
    await tunnelSecret("orders", { "east-west.secret": value });
    await waitFor([SITES, `secret/${name}-east-west`], "{.data}", new RegExp(btoa(value)));
  }
  await waitForReason("orders", "Applied", /^PodBegins /);
  const pod = [SITES, `pod/${name}-0`];
  const uid = await waitFor(pod, "{.metadata.uid}", /./);
  await request("RestartRequest", "stuck", { plan: "orders" });
  await waitFor(
    [...TEAM, "restartrequest/stuck"],
    "{.status.reason} {.status.podUid}",
    new RegExp(`^Recovering ${uid}$`),
  );
  // The new pod never starts, and another restart must be able to replace it.
  const next = await waitFor(pod, "{.metadata.uid}", new RegExp(`^(?!${uid}).`));
  await request("RestartRequest", "repair", { plan: "orders" });
  await waitFor(
    [...TEAM, "restartrequest/repair"],
    "{.status.reason} {.status.podUid}",
    new RegExp(`^Recovering ${next}$`),
  );
  await waitFor(pod, "{.metadata.uid}", new RegExp(`^(?!${uid}).`));
  await kubectl([...TEAM, "delete", "rplan/orders"]);
  await waitFor([...TEAM, "restartrequest/stuck"], "{.status.phase}", /^Unknown$/);
  await waitFor(
    [SITES, "statefulsets,services,secrets,poddisruptionbudgets,pvc"],
    "{.items[*].kind}",
    /^PersistentVolumeClaim$/,
  );
});

test("the host network needs a permission, and a pod that Pod Security rejects is reported", async () => {
  await kubectl(["apply", "-f", "-"], {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "node" },
    status: { addresses: [{ type: "InternalIP", address: "192.0.2.10" }] },
  });
  await using _operator = startOperator(connection, { allow: [] });
  await kubectl([...TEAM, "apply", "-f", "-"], planResourceNamed("host"));
  await waitForReason("host", "Ready", /^NotPermitted .*outlast.dev\/allow=host-network/);
  assert.equal(await kubectl(["get", "statefulsets", "--namespace=shop", "--output=name"]), "");
  await kubectl(["annotate", "namespace", "shop", "outlast.dev/allow=host-network"]);
  await waitForReason("host", "Applied", /^PodRejected .*violates PodSecurity.*enforce=privileged/s);
});

test("a restore becomes a Job whose pod the restricted level admits, and a request cannot be changed", async () => {
  await using _operator = startOperator(connection, { site: "paris", allow: [] });
  const backup = {
    source: "postgres://backup@ledger.example.test/postgres",
    repository: "sftp:b@backup.example.test:/r",
    passwordFile: "/etc/outlast/password",
  };
  await kubectl([...TEAM, "apply", "-f", "-"], tunnelled("saved", { backup }));
  const rows = { database: "shop", user: "app", passwordSecret: { name: "app", key: "password" } };
  await request("RestoreRequest", "first", {
    plan: "saved",
    rows,
    targetTime: "2026-01-31T14:05:00Z",
    queries: ["shop: select 1"],
  });
  await waitFor(
    ["--namespace=shop", "pods", "--selector=app.kubernetes.io/name=outlast-restore"],
    "{.items[*].spec.containers[0].args}",
    /app@saved-rw/,
  );
  for (const containers of ["initContainers", "containers"]) {
    const args = await waitFor(
      ["--namespace=shop", "jobs"],
      `{.items[0].spec.template.spec.${containers}[0].args}`,
      /./,
    );
    await parseArguments(JSON.parse(args) as string[]);
  }
  await request("RestoreRequest", "second", { plan: "saved" });
  await waitFor([...TEAM, "restorerequest/second"], "{.status.reason}", /^Queued$/);
  await request("SwitchoverRequest", "foreign", { plan: "absent" });
  await waitFor([...TEAM, "switchoverrequest/foreign"], "{.status.reason}", /^PlanMissing$/);
  const patch = await cluster.kubectl([
    ...TEAM,
    "patch",
    "restorerequest/first",
    "--type=merge",
    '--patch={"spec":{"plan":"other"}}',
  ]);
  assert.match(patch.stderr, /cannot be changed/);
});

test("without self-service, an administrator's plan needs no permission and a team can write none", async () => {
  await kubectl(["annotate", "namespace", "shop", "outlast.dev/allow-"]);
  const patch = ["patch", "rplan/host", "--subresource=status", "--type=merge", '--patch={"status":{}}'];
  assert.match((await cluster.kubectl([...TEAM, ...patch])).stderr, /Forbidden/);
  await kubectl(["delete", "-f", "deploy/self-service.yaml"]);
  {
    await using _operator = startOperator(connection, { allow: [] });
    const reason = '{.status.conditions[?(@.type=="Permitted")].reason}';
    await waitFor(["--namespace=shop", "rplan/host"], reason, /^Unrestricted$/);
    assert.match((await cluster.kubectl([...TEAM, "delete", "rplan/host"])).stderr, /Forbidden/);
  }
  await kubectl(["annotate", "namespace", "shop", "outlast.dev/allow=host-network"]);
  await kubectl(["apply", "-f", "deploy/self-service.yaml"]);
});

test("kubectl outlast shows a plan, and follows a request to its result", async ({ signal }) => {
  const plugin = await installPlugin(cluster, signal);
  await using _operator = startOperator(connection, { site: "paris", allow: [] });
  await plugin("status host", 1, /Applied +False +PodRejected: /);
  await plugin("status host -n default", 3, /KUBECTL_FAILED .*Forbidden/);
  await plugin("switchover host --to london", 1, /REQUEST_FAILED .*host network/);
  await plugin(
    "restore saved --rows-into shop --user app --password-secret app --table a --dry-run --no-wait",
    0,
    /^restorerequests.outlast.dev\/saved-restore-/,
  );
  await plugin("explain REQUEST_FAILED", 0, /could not carry out/);
});
