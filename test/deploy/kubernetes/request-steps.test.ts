// Takes single steps of each kind of request against a stub of the API server.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import type { KubernetesClient } from "../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { UNRESTRICTED } from "../../../src/deploy/kubernetes/teams/permissions.ts";
import { SITE_NAMESPACE, sitePlacement } from "../../../src/deploy/kubernetes/teams/placement.ts";
import {
  stepBackup,
  stepReview,
  stepSecure,
  stepSwitchover,
} from "../../../src/deploy/kubernetes/teams/requests/pod-command.ts";
import type { RequestProgress } from "../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { stepRestart } from "../../../src/deploy/kubernetes/teams/requests/restart.ts";
import { stepRestore } from "../../../src/deploy/kubernetes/teams/requests/restore.ts";
import { newJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { tokenPassword } from "../../../src/storage/backup/repository/token-password.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { parseArguments } from "../../cli/parse.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  siteResponse,
  withEpochRecord,
} from "../../failover/status/example-responses.ts";

const example = parse(readFileSync("examples/east-west.yaml", "utf8")) as KubernetesObject & { spec: object };
const LIMITS = { limits: { cpu: "2", memory: "4Gi" } };
const plan = {
  ...example,
  metadata: { name: "ledger", namespace: "shop", generation: 1 },
  spec: {
    ...example.spec,
    backup: {
      source: "postgres://backup@ledger.example.test/postgres",
      repository: "sftp:b@backup.example.test:/r",
      passwordFile: "/etc/outlast/password",
    },
    kubernetes: { resources: { backup: LIMITS } },
  },
  status: { observedGeneration: 1, conditions: [{ type: "Applied", status: "True", reason: "Runs" }] },
};
const names = [{ name: "agent" }, { name: "backup" }];
const pod = {
  metadata: { name: "pod-0", uid: "pod" },
  spec: { containers: names },
  status: {
    conditions: [{ type: "Ready", status: "True" }],
    containerStatuses: names.map((each) => ({ ...each, state: { running: {} } })),
  },
};
const running = (reason: string, podUid = "pod") => ({
  phase: "Running" as const,
  reason,
  message: "",
  podUid,
});
const summary = ({ phase, reason }: RequestProgress) => `${phase} ${reason}`;

function taskOf<Spec>(
  spec: Spec,
  state: RequestProgress | null,
  {
    stdout = "",
    job = null as object | null,
    found = pod as object | null,
    events = [] as readonly object[],
  } = {},
) {
  const executed: (readonly string[])[] = [];
  const created: KubernetesObject[] = [];
  const respond = async (body: object | null) => ({
    status: body === null ? 404 : 200,
    body,
    retryAfterMs: null,
  });
  const api: Pick<KubernetesClient, "get" | "exec" | "create"> = {
    get(path) {
      if (path.includes("/jobs/")) return respond(job);
      if (path.includes("/events?")) return respond({ items: events });
      return respond(
        path.includes("/pods?") ? { items: [] } : path.includes("/pods/") ? found : { metadata: {} },
      );
    },
    async exec(_target, argv) {
      executed.push(argv);
      return { stdout, stderr: "", failure: null };
    },
    create(object) {
      created.push(object);
      return respond(object);
    },
  };
  return {
    api: api as KubernetesClient,
    image: "outlast",
    site: "paris",
    checkPermission: async () => UNRESTRICTED,
    storage: { size: "1Gi", className: null },
    queryWorkload: async () => ({
      status: "Unknown" as const,
      reason: "NotKnown",
      message: "no agent responds",
    }),
    request: { apiVersion: "", kind: "", metadata: { name: "first", namespace: "shop", uid: "request" } },
    spec: { plan: "ledger", ...spec },
    runningStatus: state,
    isLate: false,
    runningMs: 0,
    now: "2026-01-01T12:00:00Z",
    plan,
    placement: sitePlacement(plan, SITE_NAMESPACE),
    signal: new AbortController().signal,
    executed,
    created,
  };
}

test("a command starts only from the stored reason Starting, with options that outlast accepts", async () => {
  const pending = taskOf({}, null);
  assert.equal(summary(await stepSwitchover(pending)), "Running Starting");
  assert.deepEqual(pending.executed, []);
  const spec = { to: "london", reason: "--at now", name: "before" };
  const started = taskOf(spec, running("Starting"), { stdout: "running\n" });
  await stepSwitchover(started);
  await stepBackup(started);
  await stepReview(started);
  await stepSecure(started);
  assert.equal(started.executed.length, 4);
  for (const argv of started.executed)
    await parseArguments([...argv.slice(argv.indexOf("outlast") + 1), "--file=plan.yaml"]);
  const later = taskOf({}, running("Running"), { stdout: "absent\n" });
  assert.equal(summary(await stepBackup(later)), "Unknown Interrupted");
  assert.equal(later.executed[0]?.at(-1), "report");
});

test("a command has succeeded only if it exited with 0 in the pod in which it was started", async () => {
  for (const [stdout, podUid, expected] of [
    ["exited 0\n", "pod", "Succeeded Succeeded"],
    ["exited 0\n", "earlier", "Unknown Interrupted"],
    ["exited 4\n", "pod", "Failed CommandFailed"],
    ["exited 124\n", "pod", "Unknown Interrupted"],
    ["exited 5\noutlast: SHUTDOWN_UNCONFIRMED\n", "pod", "Unknown ShutdownUnconfirmed"],
    ["killed\n", "pod", "Unknown Interrupted"],
  ] as const)
    assert.equal(summary(await stepBackup(taskOf({}, running("Running", podUid), { stdout }))), expected);
});

test("a restart neither begins nor succeeds while the workload's health is unknown, unless it is forced", async () => {
  const recovering = running("Recovering", "earlier");
  assert.equal(summary(await stepRestart(taskOf({}, null))), "Pending NotHealthy");
  assert.equal(summary(await stepRestart(taskOf({}, recovering))), "Running Recovering");
  assert.equal(summary(await stepRestart(taskOf({ force: true }, null))), "Running Stopping");
  assert.equal(summary(await stepRestart(taskOf({ force: true }, recovering))), "Succeeded Succeeded");
});

test("a restart does not wait for the plans to agree, but still for a missing standby", async () => {
  const stepWith = async (...reasons: string[]) => {
    const conditions = reasons.map((reason) => ({ type: "Protected", status: "False", reason }));
    return summary(
      await stepRestart({ ...taskOf({}, null), queryWorkload: async () => ({ conditions }) as never }),
    );
  };
  assert.equal(await stepWith("RegionAtRisk", "PlansDiffer"), "Running Stopping");
  assert.equal(await stepWith("RegionAtRisk"), "Pending NotHealthy");
  assert.equal(await stepWith("StandbyMissing", "PlansDiffer"), "Pending NotHealthy");
});

test("a restart does not wait for an unknown RPO, but refuses to empty the primary's unlogged tables", async () => {
  const stepWith = async (unprotected: string[], site: string, state: RequestProgress | null = null) => {
    const responses = EXAMPLE_SITES.map((each) => siteResponse(each, withEpochRecord({ unprotected })));
    const status = aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-01-01T00:00:00Z" });
    const found = { ...pod, metadata: { ...pod.metadata, labels: { "outlast.dev/site": site } } };
    return summary(await stepRestart({ ...taskOf({}, state, { found }), queryWorkload: async () => status }));
  };
  assert.equal(await stepWith(["role app"], "paris"), "Running Stopping");
  assert.equal(await stepWith(["table shop.carts"], "london"), "Running Stopping");
  assert.equal(await stepWith(["table shop.carts"], "paris"), "Failed UnprotectedRows");
  assert.equal(
    await stepWith(["role app"], "paris", running("Recovering", "earlier")),
    "Succeeded Succeeded",
  );
});

test("a restore without a password file gets the password that the join token yields, but not the token", async () => {
  const backup = { repository: plan.spec.backup.repository };
  const workload = { engine: "postgresql", databases: "yours" };
  const task = taskOf({}, running("Starting"));
  await stepRestore({ ...task, plan: { ...plan, spec: { ...plan.spec, workload, backup } } });
  type Containers = readonly [{ args: string[]; volumeMounts: { name: string }[] }];
  const { template } = (task.created.at(-1)?.["spec"] ?? {}) as {
    template: { spec: { initContainers: Containers; containers: Containers } };
  };
  const [[init], [restore]] = [template.spec.initContainers, template.spec.containers];
  const mounts = [init, restore].map(({ volumeMounts }) => volumeMounts.map(({ name }) => name));
  assert.deepEqual(mounts, [
    ["data", "certificates", "password"],
    ["data", "backup", "password"],
  ]);
  const file = init.args.at(-1)?.split("=")[1] ?? "";
  assert.ok(restore.args.includes(`--password-file=${file}`));

  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-restore-"));
  const derive = () =>
    runCommand(
      [
        "bin/outlast",
        ...init.args.map((argument) => argument.replace(file, join(directory.path, "password"))),
        `--certificates=${directory.path}`,
      ],
      { timeoutMs: 60_000 },
    );
  assert.match((await derive()).stderr, /JOIN_TOKEN_INVALID/);
  await writeFile(join(directory.path, "join-token"), newJoinToken("ledger"));
  assert.equal((await derive()).code, 0);
  const storage = { kind: "folder", path: "" } as const;
  const password = await tokenPassword({ storage, passwordFile: "", tokenDirectory: directory.path });
  assert.equal(readFileSync(join(directory.path, "password"), "utf8"), `${password}\n`);
});

test("a restart does not succeed before the cluster's Services lead to the workload again", async () => {
  for (const [status, expected] of [
    ["False", "Running Recovering"],
    ["Unknown", "Running Recovering"],
    ["True", "Succeeded Succeeded"],
  ]) {
    const conditions = [...plan.status.conditions, { type: "Routed", status }];
    const task = {
      ...taskOf({}, running("Recovering", "earlier")),
      plan: { ...plan, status: { ...plan.status, conditions } },
      queryWorkload: async () => ({ conditions: [] }) as never,
    };
    assert.equal(summary(await stepRestart(task)), expected);
  }
});

test("without a pod, a backup waits if the plan has backups, and fails at once if it has none", async () => {
  const task = taskOf({}, null, { found: null });
  assert.equal(summary(await stepBackup(task)), "Pending PodNotRunning");
  assert.equal(
    summary(await stepBackup({ ...task, plan: { ...plan, spec: example.spec } })),
    "Failed NoBackups",
  );
});

test("a restore's pod has the plan's resources for backups, and no service mesh's sidecar", async () => {
  const task = taskOf({}, running("Starting"));
  await stepRestore(task);
  assert.partialDeepStrictEqual(task.created[1]?.["spec"], {
    template: {
      metadata: {
        labels: { "sidecar.istio.io/inject": "false" },
        annotations: { "linkerd.io/inject": "disabled" },
      },
      spec: { containers: [{ resources: LIMITS }] },
    },
  });
});

test("a restore ends with its Job, and a deleted Job is not created again", async () => {
  const jobWith = (type: string) => ({
    metadata: { name: "job" },
    status: { conditions: [{ type, status: "True" }] },
  });
  const rows = { database: "shop", user: "app", passwordSecret: { name: "app", key: "password" } };
  for (const [spec, job, expected] of [
    [{}, jobWith("Complete"), "Succeeded Succeeded"],
    [{}, jobWith("Failed"), "Failed CommandFailed"],
    [{ rows }, jobWith("Failed"), "Unknown Interrupted"],
    [{}, null, "Unknown Interrupted"],
  ] as const)
    assert.equal(summary(await stepRestore(taskOf(spec, running("Running"), { job }))), expected);
});

test("a restore whose pod OpenShift rejects names the constraint that it needs", async () => {
  const job = { metadata: { name: "job", namespace: "shop" } };
  const events = [
    {
      reason: "FailedCreate",
      message: 'pods "job-" is forbidden: unable to validate against any security context constraint',
    },
  ];
  const { message } = await stepRestore(taskOf({}, running("Running"), { job, events }));
  assert.match(message, /oc adm policy add-scc-to-user nonroot-v2 -z default -n shop$/);
});

test("a switchover does not succeed while a site other than its target is the primary", async () => {
  const workload = { primary: "paris", conditions: [{ type: "Available", status: "True" }] };
  const task = taskOf({ to: "london" }, running("Recovering"));
  const next = await stepSwitchover({ ...task, queryWorkload: async () => workload as never });
  assert.equal(summary(next), "Running Recovering");
  assert.match(next.message, /paris is now the primary instead of london/);
});
