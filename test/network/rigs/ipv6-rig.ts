// Runs inside the namespaces of test/support/rig/run-rig.ts, with OUTLAST_TEST_FAMILY=6: three sites with certificates
// and user databases, a gateway and an application host, none of which has an IPv4 address. It connects with psql by every
// method, partitions the primary site, and connects again. Prints one JSON line.
import { join } from "node:path";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { fencedEngineAddress } from "../../../src/core/plan/site-address.ts";
import { querySites } from "../../../src/failover/client/query-sites.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { loadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import {
  psqlOnApplicationHost,
  startClientRegion,
  VIRTUAL_ADDRESS,
  withClientRegion,
} from "../../support/rig/client-region.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { isolateRigSite, reconnectRigSite, rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import { administer, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const [, directory = "", program = "psql"] = process.argv.slice(2);
const certificates = join(directory, "certificates");
const ACCOUNT = "user=app password=secret dbname=shop connect_timeout=2";
const WRITE =
  "INSERT INTO notes DEFAULT VALUES RETURNING split_part(current_setting('cluster_name'), '/', 2)";
/** Further addresses of the primary's server, which are not in the plan. */
const OTHER_ADDRESSES = ["fd99::1", "10.99.0.1"] as const;

const change = (example: Plan): Plan => ({
  ...withClientRegion(withUserDatabases(example)),
  certificates: "required",
});

/** Returns the site that acknowledged a write, or null. */
async function writeThrough(host: string): Promise<string | null> {
  const { code, out, err } = await psqlOnApplicationHost(
    directory,
    program,
    `host=${host} ${ACCOUNT}`,
    WRITE,
  );
  if (code !== 0) logProgress(`${host}: ${err}`);
  return code === 0 ? out : null;
}

/** Connects from the site's own server, which a partition does not prevent. */
async function connectLocally(site: RigSiteName, host: string): Promise<string | null> {
  const psql = [program, "-XqAt", `host=${host} ${ACCOUNT}`, "-c", "SELECT 'connected'"];
  const { code, stdout } = await runCommand(["ip", "netns", "exec", site, ...psql]);
  return code === 0 ? stdout.trim() : null;
}

async function drill(agents: RigAgents): Promise<unknown> {
  const plan = await loadPlan(join(directory, "plan.yaml"));
  await loadTlsIdentity(plan, { certificates: join(certificates, "people") }, null, clock);
  const healthy = () =>
    until("the workload is healthy", 130_000, async () => {
      const answers = await querySites(plan, {
        timeoutMs: 5_000,
        clock,
        signal: AbortSignal.timeout(10_000),
      });
      const { asPromised, primary } = aggregateStatus(plan, answers, { wall: clock.wall() });
      return asPromised === true ? (primary as RigSiteName) : null;
    });
  const routed = async () => ({
    virtualIp: await until("a write through the virtual IP", 40_000, () => writeThrough(VIRTUAL_ADDRESS)),
    name: await until("a write by host name", 40_000, () => writeThrough(plan.balancer.hostname)),
  });

  const primary = await healthy();
  const setUp = ["CREATE ROLE app LOGIN PASSWORD 'secret'", "CREATE DATABASE shop OWNER app"];
  await administer(directory, primary, "postgres", ...setUp);
  await administer(directory, primary, "shop", "CREATE TABLE notes ()", "ALTER TABLE notes OWNER TO app");
  await startClientRegion(agents, "--certificates", certificates);
  const before = await routed();

  for (const address of OTHER_ADDRESSES)
    await runCommandOk(["ip", "-n", primary, "addr", "add", address, "dev", "lo"]);
  const engine = fencedEngineAddress(rigAddressOf(primary));
  await runCommandOk(["ip", "-n", "gateway", "route", "add", engine, "via", rigAddressOf(primary)]);
  const open = {
    site: await connectLocally(primary, rigAddressOf(primary)),
    others: await Promise.all(OTHER_ADDRESSES.map((address) => connectLocally(primary, address))),
    engine: await writeThrough(engine),
  };

  await isolateRigSite(primary);
  const after = await routed();
  const fenced = await connectLocally(primary, rigAddressOf(primary));
  await reconnectRigSite(primary);
  const next = await healthy();
  const { rows } = await administer(directory, next, "shop", "SELECT count(*)::int AS rows FROM notes");
  return { primary, before, open, after, fenced, next, rows: rows[0]?.["rows"] };
}

const example = change(await loadPlan("examples/postgresql-synchronous.yaml"));
await ensureCertificates({
  plan: {
    ...example,
    sites: example.sites.map((site) => ({ ...site, address: rigAddressOf(site.name as RigSiteName) })),
  },
  directory: certificates,
  caDirectory: join(directory, "authority"),
  days: 10,
  dueWithinDays: 0,
  missingCaHint: null,
  withSharedCertificate: true,
  now: new Date(clock.wall()),
});
await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    change,
    agentCommand: (...args) => outlastCommand("agent", ...args, "--certificates", certificates),
  },
  drill,
);
