// FailoverRequests of a team on a real API server, with only the operator's own permissions. There is no kubelet, so the
// commands in the site's pod are simulated. test/verify/kubernetes/slow/requested-failovers.test.ts runs them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, beforeEach, test } from "node:test";
import type { KubernetesClient, KubernetesConnection } from "../../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { requestStatusOf } from "../../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { parseArguments } from "../../../cli/parse.ts";
import { EXAMPLE_SITES, siteResponse } from "../../../failover/status/example-responses.ts";
import type { SiteResponse } from "../../../../src/failover/status/site-response.ts";
import { eventually, until } from "../../../support/until.ts";
import { startOperator } from "../operator-scenarios.ts";
import { installPlugin } from "../plugin-runner.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";
import { examplePlan } from "../example-plan.ts";

let cluster: RealApiServer;
let connection: KubernetesConnection;

const TEAM = ["--as=ada", "--namespace=shop"];
const WAIT_MS = 60_000;
const FORCED = { plan: "orders", lost: ["frankfurt", "london"], allowDataLoss: true, reason: "flood" };
const STATE = "epoch-7/down/paris";

async function kubectl(args: readonly string[], input?: object): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubectl(args, input && JSON.stringify(input));
  assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
  return stdout.trim();
}

/** The failovers that have been started in the pod, by the ID under which each runs at most once. */
const started = new Map<string, readonly string[]>();
let failoverResult = "";
let isPrimaryServing = false;
beforeEach(() => {
  started.clear();
  isPrimaryServing = false;
  failoverResult = "exited 0\nparis: serving again";
});

const exec: KubernetesClient["exec"] = async (_target, [, , , , , id = "", mode, ...command]) => {
  const args = command.slice(command.indexOf("outlast") + 1);
  const estimate = {
    state: STATE,
    expectedLoss: "the last 3 s",
    needsReason: true,
    needsLossAccepted: true,
    needsDeposePrimary: isPrimaryServing,
  };
  const printing = (stdout: string) => ({ stdout, stderr: "", failure: null });
  if (args.includes("--dry-run")) return printing(`exited 0\n${JSON.stringify(estimate, null, 2)}\n`);
  if (started.has(id)) return printing(failoverResult);
  if (mode !== "start") return printing("absent\n");
  started.set(id, args);
  return printing("running\n");
};

/** The sites' responses once paris serves, and these hosts have reached it. */
const reachedFrom = (...hosts: string[]): SiteResponse[] =>
  EXAMPLE_SITES.map((name) => {
    const response = siteResponse(name);
    if (name !== "paris" || response.status.kind !== "known") return response;
    const port = {
      service: "read-write",
      localAgeMs: 0,
      reachedFrom: hosts,
      blockedFrom: [],
      notAdmitted: [],
    };
    const value = { ...response.status.value, clientPath: { ports: [port], problems: [] } };
    return { ...response, status: { ...response.status, value } } as unknown as SiteResponse;
  });

function operator(endsAfter?: (written: KubernetesObject) => boolean) {
  const running = startOperator(connection, {
    site: "paris",
    allow: ["load-balancer"],
    exec,
    ...(endsAfter && { endsAfter }),
  });
  running.answers(reachedFrom("gateway/paris/0"));
  return running;
}

const manifest = (name: string, spec: object, metadata: object = {}) => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind: "FailoverRequest",
  metadata: { name, ...metadata },
  spec,
});
const create = (object: object) =>
  kubectl([...TEAM, "create", "-f", "-", "-o=jsonpath={.metadata.uid}"], object);
const read = async (name: string) =>
  JSON.parse(await kubectl([...TEAM, "get", "failoverrequest", name, "-o=json"])) as KubernetesObject;
function summaryOf(request: KubernetesObject): string {
  const status = requestStatusOf(request);
  return `${status?.phase} ${status?.reason}`;
}
const waitFor = (name: string, expected: string) =>
  eventually(
    `${name} is ${expected}`,
    WAIT_MS,
    async () => {
      const request = await read(name);
      const status = requestStatusOf(request);
      assert.equal(summaryOf(request), expected, status?.message ?? "no status");
      return status;
    },
    300,
  );
const confirm = (name: string, uid: string, user = "ada") =>
  cluster.kubectl([
    ...TEAM,
    "annotate",
    "--overwrite",
    "failoverrequest",
    name,
    `outlast.dev/confirmed=${uid}`,
    `outlast.dev/confirmed-by=${user}`,
  ]);

async function applyPlan(name: string, example: string): Promise<void> {
  const plan = examplePlan(example) as KubernetesObject & { spec: { sites: object[]; strategy: object } };
  const sites = plan.spec.sites.map((site: object, at: number) => ({
    ...site,
    endpoint: `192.0.2.${at + 1}:7420`,
  }));
  await kubectl([
    "create",
    "secret",
    "generic",
    `outlast-${name}-east-west`,
    "--namespace=shop",
    `--from-literal=east-west.secret=${newTunnelSecret()}`,
  ]);
  await kubectl([...TEAM, "apply", "-f", "-"], {
    ...plan,
    metadata: { name },
    spec: {
      ...plan.spec,
      sites,
      eastWest: { tunnel: "wireguard" },
      strategy: { ...plan.spec.strategy, trigger: "human" },
    },
  });
  const agent = {
    name: "agent",
    image: "outlast",
    imageID: "",
    ready: true,
    restartCount: 0,
    state: { running: {} },
  };
  await eventually(
    `the pod of ${name} exists`,
    WAIT_MS,
    () =>
      kubectl([
        "patch",
        "--namespace=outlast-sites",
        `pod/${siteNamespaceName("shop", name)}-0`,
        "--subresource=status",
        `--patch=${JSON.stringify({ status: { containerStatuses: [agent] } })}`,
      ]),
    300,
  );
}

before(async () => {
  cluster = await startRealApiServer();
  await kubectl(["apply", "--server-side", "-f", "deploy/crd.yaml"]);
  await kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=30s"]);
  const files = ["operator", "site-namespace", "self-service", "confirmation-policy"];
  await kubectl(["apply", ...files.map((name) => `--filename=deploy/${name}.yaml`)]);
  await kubectl(["create", "namespace", "shop"]);
  await kubectl(grantNamespace("shop"));
  await kubectl(["create", "rolebinding", "ada", "-n=shop", "--clusterrole=outlast-edit", "--user=ada"]);
  await cluster.startPart("kube-controller-manager", ["--controllers=statefulset-controller"]);
  const token = await kubectl(["create", "token", "outlast-operator", "--namespace=outlast-system"]);
  connection = {
    server: cluster.server,
    authority: readFileSync(cluster.authorityFile, "utf8"),
    token: async () => token,
  };
  await using _operator = operator();
  await applyPlan("orders", "postgresql-synchronous");
  await applyPlan("pair", "postgresql-two-sites");
});
after(() => cluster?.[Symbol.asyncDispose]());

test("a failover waits for its confirmation, and runs once although the operator stops after each step", async () => {
  const uid = await create(manifest("first", FORCED));
  const stopsAt = async (expected: string) => {
    await using _operator = operator((written) => summaryOf(written) === expected);
    return await waitFor("first", expected);
  };
  assert.equal((await stopsAt("Pending AwaitsConfirmation")).expectedLoss, "the last 3 s");
  assert.match((await confirm("first", uid, "bob")).stderr, /their own name, which is ada/);
  assert.equal((await confirm("first", uid)).code, 0);
  assert.deepEqual((await stopsAt("Running Starting")).confirmedBy, { name: "ada", verified: true });
  assert.equal(started.size, 0);
  for (const expected of ["Running Running", "Running Recovering", "Succeeded Succeeded"])
    await stopsAt(expected);
  assert.deepEqual([...started.keys()], [uid]);
  const { options } = await parseArguments([...(started.get(uid) ?? []), "--file=plan.yaml"]);
  assert.partialDeepStrictEqual(options, {
    via: "paris",
    lost: "frankfurt,london",
    ifState: STATE,
    allowDataLoss: true,
    workload: "orders",
    by: "FailoverRequest shop/first, confirmed by ada",
  });
});

test("a copy of a request causes no failover, with or without its confirmation and its status", async () => {
  const { metadata, status } = await read("first");
  await create(manifest("from-git", FORCED));
  await create(manifest("from-backup", FORCED, { annotations: metadata.annotations }));
  await create(manifest("with-status", FORCED, { annotations: metadata.annotations }));
  const { conditions: _conditions, ...rest } = status as { conditions: unknown };
  const patch = JSON.stringify({ status: { ...rest, phase: "Running", reason: "Starting" } });
  await kubectl([
    "patch",
    "-n=shop",
    "failoverrequest/with-status",
    "--subresource=status",
    "--type=merge",
    "-p",
    patch,
  ]);
  await using _operator = operator();
  await waitFor("from-git", "Pending AwaitsConfirmation");
  await waitFor("from-backup", "Failed Restored");
  await waitFor("with-status", "Failed Expired");
  assert.equal(started.size, 0);
});

test("an unconfirmed request delays no other, and success needs a gateway of this cluster", async () => {
  await using running = operator();
  running.answers(reachedFrom("gateway/london/0"));
  await confirm("second", await create(manifest("second", FORCED)));
  await until(
    "the gateways are awaited",
    WAIT_MS,
    async () => /no gateway of this cluster/.test(requestStatusOf(await read("second"))?.message ?? ""),
    300,
  );
  running.answers(reachedFrom("gateway/paris/1"));
  await waitFor("second", "Succeeded Succeeded");
});

test("only a refusal counts as a failure without an effect", async () => {
  await using _operator = operator();
  for (const [code, expected] of [
    [4, "Failed CommandFailed"],
    [3, "Unknown Interrupted"],
  ] as const) {
    failoverResult = `exited ${code}\noutlast: SOME_CODE`;
    await confirm(`exit-${code}`, await create(manifest(`exit-${code}`, FORCED)));
    await waitFor(`exit-${code}`, expected);
  }
});

test("a request without a reason, or for another cluster, is refused", async () => {
  await using _operator = operator();
  const unexplained = JSON.stringify(manifest("bad", { plan: "orders", lost: ["london"] }));
  assert.match(
    (await cluster.kubectl([...TEAM, "create", "-f", "-"], unexplained)).stderr,
    /require a reason/,
  );
  for (const [name, change] of Object.entries({ elsewhere: { to: "london" }, self: { lost: ["paris"] } })) {
    await create(manifest(name, { ...FORCED, ...change }));
    await waitFor(name, "Failed WrongSite");
  }
});

test("kubectl outlast failover needs the acknowledgements of a server, and says if a name is unverified", async ({
  signal,
}) => {
  const plugin = await installPlugin(cluster, signal);
  await using _operator = operator();
  const lost = "failover orders --lost frankfurt,london --reason flood";
  await plugin("failover orders --lost frankfurt,london", 2, /REASON_MISSING/);
  await plugin(`${lost} --dry-run`, 0, /^expected data loss: the last 3 s$.*requires --allow-data-loss/ms);
  await plugin(lost, 4, /the last 3 s.*NOT_AGREED .*requires --allow-data-loss/s);
  await plugin(`${lost} --allow-data-loss`, 2, /workload name is required/);
  await plugin(`${lost} --allow-data-loss --workload pair`, 2, /UNKNOWN_WORKLOAD/);
  assert.equal(started.size, 0);
  await plugin(
    `${lost} --allow-data-loss --workload orders`,
    0,
    /the last 3 s.*paris is the primary of epoch 7/s,
  );
  await kubectl(["delete", "-f", "deploy/confirmation-policy.yaml"]);
  await plugin(
    "failover pair --lost frankfurt --reason fire --allow-data-loss",
    0,
    /your name as unverified/,
  );
  assert.deepEqual(
    [...started.values()].map((args) => /--by=[^,]*, (.*? ada)/.exec(args.join(" "))?.[1]),
    ["confirmed by ada", "unverified user ada"],
  );

  started.clear();
  isPrimaryServing = true;
  const runbook = "failover orders --allow-data-loss --reason fire";
  await plugin(runbook, 4, /NOT_AGREED .*requires --depose-primary/s);
  assert.equal(started.size, 0);
  await plugin(`${runbook} --depose-primary`, 0, /paris is the primary of epoch 7/);
  assert.ok([...started.values()][0]?.includes("--depose-primary"));
});
