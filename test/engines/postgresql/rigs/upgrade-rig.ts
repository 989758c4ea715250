// Runs the upgrade commands of docs/how-to/upgrade.md inside the namespaces of test/support/rig/run-rig.ts, as root of the machine. One JSON line for each
// procedure. Agents are started and stopped in place of `install` and `uninstall`, and binaries are mounted in place of `apt-get`.
import { chmod, mkdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import pg from "pg";
import { BASE_LEASE_TIMINGS } from "../../../../src/core/failover/lease-timings.ts";
import type { Plan } from "../../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { manualCommands } from "../../../deploy/systemd/manual-page.ts";
import {
  createUserDatabases,
  USER_PASSWORD,
  withUserDatabases,
  USER_DATABASE_AGENTS,
} from "../../../support/rig/user-databases.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { shellQuoted, startSiteShell } from "../../../support/rig/site-shell.ts";
import { until } from "../../../support/until.ts";

export interface UpgradeResult {
  /** The version that each site's agent reports. */
  readonly versions: readonly string[];
  readonly acknowledged: number;
  readonly lost: number;
  /** The error from an agent that was started on the old data with the new version's plan. */
  readonly refusal?: string;
}

/** `newer`: a directory with the bin and lib of PostgreSQL 18, two levels below everything that it needs. */
const [, directory = "", newer = ""] = process.argv.slice(2);
const WAIT_MS = 200_000;
const PROGRAMS = "/usr/lib/postgresql";
const page = manualCommands(await readFile("docs/how-to/upgrade.md", "utf8"));
const plan = join(directory, "plan.yaml");
const acknowledged: string[] = [];

/** Runs the statement at whichever site accepts clients; null if none does. */
async function atPrimary(text: string): Promise<pg.QueryResult | null> {
  for (const site of RIG_SITES) {
    const limits = { connectionTimeoutMillis: 3_000, query_timeout: 5_000 };
    const client = new pg.Client({
      host: rigAddressOf(site),
      user: "app",
      password: USER_PASSWORD,
      database: "shop",
      ...limits,
    });
    client.on("error", () => undefined);
    const result = await client
      .connect()
      .then(() => client.query(text))
      .catch(() => null);
    void client.end().catch(() => undefined);
    if (result !== null) return result;
  }
  return null;
}

async function whileWriting<T>(work: () => Promise<T>): Promise<T> {
  const over = new AbortController();
  const writing = (async () => {
    while (!over.signal.aborted) {
      const id = String(clock.nowMs());
      if ((await atPrimary(`INSERT INTO notes VALUES ('${id}')`)) !== null) acknowledged.push(id);
      await clock.sleep(200, over.signal);
    }
  })();
  try {
    return await work();
  } finally {
    over.abort();
    await writing;
  }
}

async function drill(agents: RigAgents, report: (line: UpgradeResult) => void): Promise<unknown> {
  const shell = startSiteShell(agents);
  const agentOf = (site: RigSiteName) => join(directory, site);
  const asTyped = (site: RigSiteName, command: string) =>
    `cd ${directory}; export OUTLAST_TOKEN_FILE=${directory}/token; outlast() { ${shellQuoted(...outlastCommand())} "$@"; }\n${command
      .replace(/^outlast (?:adopt|release)/, `$& --agent-data ${agentOf(site)}`)
      .replaceAll("shop.yaml", plan)
      .replaceAll("/var/lib/outlast/agent/shop", agentOf(site))
      .replaceAll("/var/lib/postgresql", join(directory, "postgresql"))}`;

  async function type(site: RigSiteName, command: string): Promise<string> {
    logProgress(`${site}# ${command}`);
    const ok = (script: string) => shell.ok(site, script, 2 * WAIT_MS);
    if (command.endsWith("--only-upgrade postgresql-15"))
      return await ok(`mount --bind ${directory}/minor ${PROGRAMS}/15/bin`);
    if (command.endsWith("postgresql-18")) return await ok(`test -x ${PROGRAMS}/18/bin/postgres`);
    if (command.startsWith("outlast install")) return await ok(`rm ${agentOf(site)}.hold`);
    if (command === "outlast uninstall")
      return await ok(
        `touch ${agentOf(site)}.hold; pid=$(cat ${agentOf(site)}.pid); kill $pid; while kill -0 $pid; do sleep 0.1; done 2>/dev/null`,
      );
    if (!command.startsWith("outlast status")) return await ok(asTyped(site, command));
    await agents.untilHealthy(WAIT_MS);
    let output = "";
    const isHealthy = async () => {
      const { code, out } = await shell.run(site, asTyped(site, command));
      output = out;
      return code === 0 ? out : null;
    };
    return await until("status is healthy", WAIT_MS, isHealthy, 1_000).catch((cause: unknown) => {
      throw new Error(output, { cause });
    });
  }

  async function section(heading: string): Promise<void> {
    const lines = page.filter((each) => each.heading === heading);
    if (lines.length === 0) throw new Error(`the page has no commands under ${heading}`);
    for (const { server, command } of lines)
      for (const site of server === "each" ? RIG_SITES : [server as RigSiteName]) await type(site, command);
  }

  async function result(): Promise<UpgradeResult> {
    const { rows } = await until("the rows are read", WAIT_MS, () => atPrimary("SELECT id FROM notes"));
    const presentIds = new Set(rows.map((row: { id: string }) => row.id));
    const versions = await Promise.all(
      RIG_SITES.map(async (site) => (await agents.status(site))?.engine.version ?? ""),
    );
    const lost = acknowledged.filter((id) => !presentIds.has(id)).length;
    return { versions, acknowledged: acknowledged.length, lost };
  }

  for (const site of RIG_SITES)
    await shell.ok(site, "mkdir -p /run/postgresql && mount -t tmpfs -o mode=1777 tmpfs /run/postgresql");
  await createUserDatabases(directory, (await agents.untilHealthy(WAIT_MS)).primary);
  await whileWriting(() => section("Minor upgrade"));
  report(await result());

  if ((await agents.untilHealthy(WAIT_MS)).primary !== "paris") await agents.moveTo("paris");
  await whileWriting(() => section("Stop the cluster"));
  const early = `sed 's/version: "15"/version: "18"/' ${plan} >early.yaml; outlast agent -f early.yaml --site london --data ${agentOf("london")}`;
  const refusal = (await shell.run("london", asTyped("london", early))).out;
  await section("Run pg_upgrade");
  await section("Start the new version");
  report({ ...(await result()), refusal });
  await section("Roll back");
  return await result();
}

function change(basePlan: Plan): Plan {
  const { strategy } = basePlan;
  if (strategy.kind !== "transaction-replication") throw new RangeError(strategy.kind);
  const lease = {
    ...BASE_LEASE_TIMINGS,
    ticketMs: 4_000,
    fenceMs: 6_000,
    renewalMs: 500,
    silenceMs: 4_000,
  };
  const objectives = basePlan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 }));
  const workload = { ...basePlan.workload, version: "15" };
  return withUserDatabases({
    ...basePlan,
    name: "shop",
    workload,
    strategy: { ...strategy, lease },
    objectives,
  });
}

await chmod(directory, 0o755);
await mkdir(join(directory, "postgresql"));
const unpacked = dirname(dirname(newer));
await runCommandOk([
  "sh",
  "-ec",
  `cp -a ${PROGRAMS}/15/bin ${directory}/minor
version=$(${PROGRAMS}/15/bin/postgres -V | grep -o '15\\.[0-9]*' | head -1)
sed -i "s/15\\.\${version#15.}/15.$(echo \${version#15.} | tr 0-9 9)/g" ${directory}/minor/postgres ${directory}/minor/pg_* ${directory}/minor/initdb
mkdir ${directory}/15 ${directory}/18
mount --bind ${PROGRAMS}/15 ${directory}/15
mount --bind ${shellQuoted(unpacked)} ${directory}/18
for each in ${PROGRAMS} /etc/postgresql /var/log/postgresql; do mount -t tmpfs -o mode=755 tmpfs $each; done
mkdir ${PROGRAMS}/15
mount --bind ${directory}/15 ${PROGRAMS}/15
ln -s ${directory}/18${newer.slice(unpacked.length)} ${PROGRAMS}/18`,
]);
await runRigDrill(directory, { ...USER_DATABASE_AGENTS, serviced: true, readHostname: false, change }, drill);
