// Inside the namespaces of test/support/rig/run-rig.ts: changes a running cluster with `outlast apply` under load, while the command
// and agents are killed. Prints one JSON line.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { POSTGRESQL_PORTS } from "../../../src/engines/postgresql/ports.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { startClientRegion, VIRTUAL_ADDRESS, withClientRegion } from "../../support/rig/client-region.ts";
import { patient } from "../../support/rig/patient-plan.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { CLIENT_ADDRESS, rigAddressOf, type RigSiteName, startRigSite } from "../../support/rig/sites.ts";
import {
  administer,
  createUserDatabases,
  USER_PASSWORD,
  withUserDatabases,
} from "../../support/rig/user-databases.ts";
import { eventually, until } from "../../support/until.ts";
import { postgresqlLayout } from "../../../src/engines/postgresql/layout.ts";

const [, directory = ""] = process.argv.slice(2);
const inRig = (name: string) => join(directory, name);
const APPLY = outlastCommand("apply", "-f", inRig("next.yaml"), "--token-file", inRig("token"), "--yes");
const { readWrite, readOnly } = POSTGRESQL_PORTS;
const WAIT_MS = 120_000;

/** This process reaches the virtual IP as a client of the gateway's region. */
const ROUTES = `ip address add 10.78.1.3/32 dev lan
ip route add ${VIRTUAL_ADDRESS} via 10.77.7.1 src 10.78.1.3
ip -n gateway route add 10.78.1.3 dev e0
ip -n client route add 10.78.1.0/24 via 10.77.7.1
ip netns exec gateway sh -c 'for each in all e0; do echo 0 >/proc/sys/net/ipv4/conf/$each/send_redirects; done'`;

async function connect(host: string, port: number): Promise<pg.Client> {
  const timeouts = { connectionTimeoutMillis: 5_000, query_timeout: 20_000 };
  const client = new pg.Client({
    host,
    port,
    user: "app",
    password: USER_PASSWORD,
    database: "shop",
    ...timeouts,
  });
  client.on("error", () => undefined); // the next query reports the error
  await client.connect();
  return client;
}

/** Keeps one session busy. The result ends it, and rejects if it was ever interrupted. */
async function holdSession(host: string, port: number): Promise<() => Promise<void>> {
  const client = await until(`a session at ${host}:${port}`, WAIT_MS, () =>
    connect(host, port).catch(() => null),
  );
  const stop = new AbortController();
  const failure = (async () => {
    for (; !stop.signal.aborted; await clock.sleep(50)) await client.query("SELECT 1");
  })().catch((cause: unknown) => `${host}:${port}: ${String(cause)}`);
  return async () => {
    stop.abort();
    assert.equal(await failure, undefined);
    await client.end();
  };
}

/** Writes through the gateway, and reconnects after any error. */
function startWriting(): { readonly acknowledged: readonly string[]; stop(): Promise<void> } {
  const acknowledged: string[] = [];
  const stop = new AbortController();
  let lastId = 0;
  async function writeUntilError(): Promise<void> {
    const client = await connect(VIRTUAL_ADDRESS, readWrite);
    for (; !stop.signal.aborted; await clock.sleep(25)) {
      const id = String((lastId += 1));
      await client.query("INSERT INTO notes VALUES ($1)", [id]);
      acknowledged.push(id);
    }
  }
  const writing = (async () => {
    while (!stop.signal.aborted) await writeUntilError().catch(() => clock.sleep(100));
  })();
  return { acknowledged, stop: () => (stop.abort(), writing) };
}

async function apply(plan: Plan, ...more: string[]) {
  writeFileSync(inRig("next.yaml"), formatPlan(plan));
  const { code, stdout, stderr } = await runCommand([...APPLY, ...more], { timeoutMs: 2 * WAIT_MS });
  logProgress(`apply: ${code}\n${stdout}${stderr}`);
  return `${stdout}${stderr}exit code ${code}`;
}

/** Kills the command once it has printed `line`, then kills an agent, and runs the command again. */
async function applyWithKills(
  agents: RigAgents,
  plan: Plan,
  line: string,
  victim: RigSiteName,
): Promise<void> {
  writeFileSync(inRig("next.yaml"), formatPlan(plan));
  writeFileSync(inRig("out"), "");
  const command = await startProcess(["sh", "-c", 'exec "$@" >"$0" 2>&1', inRig("out"), ...APPLY]);
  const output = () => readFileSync(inRig("out"), "utf8");
  await until(line, WAIT_MS, () => output().includes(line) || command.process.exitCode !== null);
  command.process.kill("SIGKILL");
  logProgress(output());
  assert.ok(output().includes(line));
  agents.killAgent(victim);
  assert.match(await apply(plan), /exit code 0$/);
}

const withSites = (plan: Plan, sites: Plan["sites"]): Plan => {
  const names = sites.map(({ name }) => name);
  const link = { roundTripMs: 10, jitterMs: 0, lossRatio: 0, bandwidthBitsPerSecond: null };
  return {
    ...plan,
    sites,
    links: names.flatMap((a, at) => names.slice(at + 1).map((b) => ({ ...link, between: [a, b] as const }))),
    workload: { ...plan.workload, replicas: names.length },
    strategy: { ...plan.strategy, candidates: names } as Plan["strategy"],
    balancer: { ...plan.balancer, policy: { kind: "primary-secondary", order: names } },
  };
};

const untilGatewayHas = (revision: number) =>
  until(`the gateway has revision ${revision}`, WAIT_MS, () =>
    readFileSync(inRig("gateway.jsonl"), "utf8").includes(`revision ${revision} of the plan takes effect`),
  );

async function drill(agents: RigAgents): Promise<unknown> {
  await agents.untilHealthy(WAIT_MS);
  await createUserDatabases(directory, "paris");
  await startClientRegion(agents, "--state", inRig("balancers"));
  await runCommandOk(["sh", "-ec", ROUTES]);
  const installed = await loadPlan(inRig("plan.yaml"));
  const madrid = { name: "madrid", region: "eu-south", zones: [], address: CLIENT_ADDRESS };
  const writer = startWriting();

  const roleChangeHook = { kind: "command", command: ["/bin/true"], timeoutMs: 1_000 } as const;
  assert.match(
    await apply({ ...installed, roleChangeHook }),
    /spec\.hooks needs 'outlast install'.*code 4$/s,
  );
  assert.match(await apply({ ...installed, name: "bank" }), /belongs to the workload bank.*code 4$/s);
  assert.match(
    await apply(withSites(installed, [...installed.sites, madrid])),
    /install --site madrid.*code 4$/s,
  );

  const sessions = await Promise.all([
    holdSession(rigAddressOf("paris"), readWrite),
    holdSession(VIRTUAL_ADDRESS, readWrite),
    holdSession(rigAddressOf("london"), readOnly),
    holdSession(VIRTUAL_ADDRESS, readOnly),
  ]);
  // The objective and the lease grow.
  const slower = patient(installed, 3);
  assert.match(await apply(slower), /\.rto: .* → .*no connection is reset.*exit code 0$/s);
  await untilGatewayHas(1);
  await (await holdSession(VIRTUAL_ADDRESS, readWrite))();
  for (const end of sessions.splice(2)) await end();

  const larger = withSites(slower, [...slower.sites, madrid]);
  writeFileSync(inRig("madrid.yaml"), formatPlan(larger));
  const site = ["--site", "madrid", "--data", inRig("madrid"), "--token-file", inRig("token")];
  const agent = outlastCommand("agent", "-f", inRig("madrid.yaml"), ...site).join(" ");
  (await startRigSite("client")).runInBackground(`exec ${agent} >${inRig("madrid.jsonl")} 2>&1`);
  await eventually("madrid waits", WAIT_MS, async () =>
    assert.match(readFileSync(inRig("madrid.jsonl"), "utf8"), /waits until 'outlast apply'/),
  );
  await applyWithKills(agents, larger, "stored revision", "frankfurt");
  await untilGatewayHas(2);
  for (const end of sessions) await end();

  await applyWithKills(agents, withSites(larger, larger.sites.slice(1)), "switched over", "london");
  await untilGatewayHas(3);
  const writtenBefore = writer.acknowledged.length;
  await until("writes go on", WAIT_MS, () => writer.acknowledged.length > writtenBefore + 20);
  await writer.stop();
  await eventually("madrid has every write", WAIT_MS, async () => {
    const { rows } = await administer(directory, "madrid" as RigSiteName, "shop", "SELECT id FROM notes");
    const present = new Set(rows.map(({ id }) => id));
    assert.deepEqual(
      writer.acknowledged.filter((id) => !present.has(id)),
      [],
    );
  });
  assert.match(readFileSync(inRig("paris.err"), "utf8"), /REMOVED_FROM_PLAN/);
  await assert.rejects(
    administer(directory, "paris", "shop", "SELECT 1"),
    "a removed site stops its database",
  );
  assert.ok(
    existsSync(join(postgresqlLayout(inRig("paris/member")).data, "PG_VERSION")),
    "and keeps its data",
  );
  return { acknowledged: writer.acknowledged.length };
}

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    serviced: true,
    change(example) {
      const plan = patient(withClientRegion(withUserDatabases(example)), 2);
      const readers = { port: readOnly, maximumLagMs: 60_000, otherwise: "primary" } as const;
      const timing = { ...plan.balancer.timing, intervalMs: 1_000, timeoutMs: 1_000, fall: 3 };
      return { ...plan, balancer: { ...plan.balancer, readers, timing } };
    },
  },
  drill,
);
