// Helper commands that the recovery benchmarks run inside a lab.
//
//   node site-role.ts statuses ADDRESS…    one JSON line every 150 ms: address → the agent's status, or null
//   node site-role.ts journal ADDRESS SITE every key of the ledger, as one JSON line
//   node site-role.ts lead ADDRESS…        moves the store's leadership to the member at the first address
//   node site-role.ts leaders ADDRESS…     one JSON line for each store leader that these members report
//   node site-role.ts ballast MB ADDRESS…  makes the primary write MB megabytes of WAL per second
//   node site-role.ts plain MEMBER ADDRESS restarts the engine of that directory at ADDRESS, without the fence
import { readFile, writeFile } from "node:fs/promises";
import pg from "pg";
import { type Plan, PORTS } from "../../src/core/plan/plan.ts";
import { POSTGRESQL_PORTS } from "../../src/engines/postgresql/ports.ts";
import { postmasterPid } from "../../src/engines/postgresql/data/control-data.ts";
import { postgresqlEngineClient } from "../../src/engines/postgresql/client.ts";
import { mariadbEngineClient } from "../../src/engines/mariadb/client.ts";
import { postgresqlLayout } from "../../src/engines/postgresql/layout.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { loadTlsIdentity } from "../../src/platform/certificates/load-identity.ts";
import { componentUrl } from "../../src/platform/certificates/tls-identity.ts";
import { requestJsonBody } from "../../src/platform/protocols/http/client.ts";
import { labPasswordFiles } from "../../src/verify/lab/ledger-password.ts";
import { LAB_PLAN_FILE } from "../../src/verify/lab/supervisor/supervisor.ts";
import { LAB_CERTIFICATES } from "../../src/verify/sessions/open-lab.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";
import { runCommandOk, startProcess } from "../../src/platform/runtime/process.ts";
import { until } from "../../test/support/until.ts";
import { APPLICATION, weighDown } from "../ballast.ts";
import { leadAt, watchLeader } from "./store-leader.ts";
import { linkTimeoutMs, planDelay } from "../../src/core/failover/link-timings.ts";

const [action, ...addresses] = process.argv.slice(2);
const printLine = (value: unknown) => process.stdout.write(`${JSON.stringify(value)}\n`);
const PAUSE_MS = 150;
const POLL_MS = 50;
const SERVES_WITHIN_MS = 30_000;
const PAGE = 20_000;

const queryStatus = (address: string, timeoutMs: number): Promise<unknown> =>
  requestJsonBody(`${componentUrl(address, PORTS.agent)}/v1/status`, AbortSignal.timeout(timeoutMs)).catch(
    () => null, // no response is a result too
  );

async function loadLabIdentity(): Promise<Plan> {
  const plan = await loadPlan(LAB_PLAN_FILE);
  await loadTlsIdentity(plan, { certificates: LAB_CERTIFICATES }, null, systemClock);
  return plan;
}

async function statuses(): Promise<never> {
  const timeoutMs = linkTimeoutMs(500, "request", planDelay(await loadLabIdentity()));
  for (;;) {
    const answers = await Promise.all(addresses.map((address) => queryStatus(address, timeoutMs)));
    printLine(Object.fromEntries(addresses.map((one, at) => [one, answers[at]])));
    await systemClock.sleep(PAUSE_MS);
  }
}

async function journal(): Promise<void> {
  const [address = "", name = ""] = addresses;
  const plan = await loadPlan(LAB_PLAN_FILE);
  const passwordFile = labPasswordFiles(plan)(name);
  const engineClient = plan.workload.engine === "mariadb" ? mariadbEngineClient : postgresqlEngineClient;
  await using client = engineClient({ name, address }, { passwordFile });
  const keys: string[] = [];
  let after: string | null = null;
  do {
    const page = await client.list("", { mode: "replica", limit: PAGE, after }, AbortSignal.timeout(20_000));
    if (page.kind !== "done") throw new Error(page.failure.what);
    keys.push(...page.value.value.entries.map(({ key }) => key));
    after = page.value.value.next;
  } while (after !== null);
  printLine({ keys });
}

async function lead(): Promise<void> {
  const [target = ""] = addresses;
  await loadLabIdentity();
  if (!(await leadAt(addresses, 50, (refused) => printLine({ refused }))))
    throw new Error(`the store's leader did not come to ${target}`);
  printLine({ leader: target });
}

async function leaders(): Promise<void> {
  await Promise.all(addresses.map((address) => watchLeader(address, printLine)));
}

async function ballast(): Promise<void> {
  const [megabytes, ...hosts] = addresses;
  await weighDown(hosts, Number(megabytes), printLine);
}

async function plain(): Promise<void> {
  const [member = "", address = ""] = addresses;
  const spec = { memberDirectory: member };
  const { configFile } = postgresqlLayout(member);
  const pid = await postmasterPid(spec);
  if (pid === null) throw new Error(`no engine runs in ${member}`);
  const argv = (await readFile(`/proc/${pid}/cmdline`, "utf8")).split("\0").slice(0, -1);
  process.kill(pid, "SIGINT");
  while ((await postmasterPid(spec)) !== null) await systemClock.sleep(POLL_MS);
  await runCommandOk(["nft", "flush", "ruleset"]);
  const source = await readFile(configFile, "utf8");
  await writeFile(
    configFile,
    source.replace(`port=${POSTGRESQL_PORTS.replication}`, `port=${POSTGRESQL_PORTS.readWrite}`),
  );
  const args = argv.map((word) =>
    word.startsWith("listen_addresses=") ? `listen_addresses=${address}` : word,
  );
  const engine = await startProcess(asUnprivilegedUser(args), { detached: true, stdio: "ignore" });
  engine.process.unref();
  await until(
    `the engine at ${address} accepts connections`,
    SERVES_WITHIN_MS,
    () => accepts(address),
    POLL_MS,
  );
  printLine({ pid: engine.pid });
}

async function accepts(host: string): Promise<boolean> {
  const client = new pg.Client({
    host,
    port: POSTGRESQL_PORTS.readWrite,
    ...APPLICATION,
    connectionTimeoutMillis: 500,
  });
  client.on("error", () => undefined); // connect reports the error
  return await client.connect().then(
    () => client.end().then(() => true),
    () => false,
  );
}

const actions: Readonly<Record<string, () => Promise<void>>> = {
  statuses,
  journal,
  lead,
  leaders,
  ballast,
  plain,
};
await (actions[action ?? ""] ?? (() => Promise.reject(new RangeError(`no action ${action}`))))();
