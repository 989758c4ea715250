// Runs inside the namespaces of test/support/rig/run-rig.ts: standbys leave and join the synchronous set of a cluster with user
// databases, under writes. Paris and London share a region. The last argument names the scenario. Prints one JSON line.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { catchUpAccount, replicaAccount } from "../../../../src/engines/mariadb/layout.ts";
import { trackSustainedCondition } from "../../../../src/engines/shared/sustained-condition.ts";
import { formatPlan } from "../../../../src/plan/format.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { patient } from "../../../support/rig/patient-plan.ts";
import { problemAt, rootSessions } from "../../../engines/mariadb/rigs/rig-sites.ts";
import type { RigAgents } from "../../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { isolateRigSite, reconnectRigSite, type RigSiteName } from "../../../support/rig/sites.ts";
import { administer } from "../../../support/rig/user-databases.ts";
import { eventually, until } from "../../../support/until.ts";

const [, engine = "", directory = "", scenario = ""] = process.argv.slice(2);
const WAIT_MS = 120_000;
const SLOW_RECONNECT_MS = 15_000;
const WRITE_INTERVAL_MS = 100;
const mariadb = rootSessions(directory);
/** The rows 1 to `acknowledged` have been committed. */
let acknowledged = 0;

const query = async (site: RigSiteName, text: string): Promise<unknown> =>
  engine === "mariadb"
    ? await mariadb.administer(site, text)
    : Object.values((await administer(directory, site, "postgres", text)).rows[0] ?? {})[0];

async function writeUntilFailure(): Promise<void> {
  for (;;) {
    await query("paris", `INSERT INTO shop.notes VALUES (${acknowledged + 1})`);
    acknowledged += 1;
    await clock.sleep(WRITE_INTERVAL_MS);
  }
}

async function untilWritesGoOn(count = 5): Promise<void> {
  const target = acknowledged + count;
  await until("writes are acknowledged", WAIT_MS, () => acknowledged >= target);
}

async function untilVoters(agents: RigAgents, voters: readonly RigSiteName[]): Promise<void> {
  await until(`the voters are [${voters.join()}]`, WAIT_MS, async () => {
    const { standbys, acknowledgements } = (await agents.status("paris"))?.recovery?.primaryship ?? {};
    return isDeepStrictEqual([standbys, acknowledgements], [voters, Math.min(1, voters.length)]);
  });
  await untilWritesGoOn();
  logProgress(`the voters are [${voters.join()}]`);
}

async function stopAgent(agents: RigAgents, site: RigSiteName): Promise<void> {
  agents.killAgent(site);
  await until(`the agent at ${site} has exited`, WAIT_MS, async () => (await agents.status(site)) === null);
}

/** Changes the plan site by site, as `install` does. Failover is paused because a busy machine is slow to restart the primary's agent. */
async function enforceRegions(agents: RigAgents, whenReplicaLost: "block" | "continue"): Promise<void> {
  const path = join(directory, "plan.yaml");
  const plan = await loadPlan(path);
  assert.ok(plan.strategy.kind === "transaction-replication");
  assert.equal((await agents.runCli(null, "pause")).code, 0);
  const strategy = { ...plan.strategy, acknowledgeFrom: "other-regions", whenReplicaLost } as const;
  await writeFile(path, formatPlan({ ...plan, strategy }));
  for (const site of ["frankfurt", "london", "paris"] as const) {
    await stopAgent(agents, site);
    await agents.reviveAgent(site);
  }
  await untilVoters(agents, ["frankfurt"]);
  assert.equal((await agents.runCli(null, "resume")).code, 0);
}

const rowsUpTo = async (site: RigSiteName, id: number): Promise<number> =>
  Number(await query(site, `SELECT COUNT(*) FROM shop.notes WHERE id <= ${id}`));

const untilAllRowsAt = (site: RigSiteName) =>
  eventually(`${site} has every acknowledged row`, WAIT_MS, async () => {
    const expected = acknowledged;
    return (await rowsUpTo(site, expected)) === expected;
  });

const SCENARIOS: Readonly<Record<string, (agents: RigAgents) => Promise<void>>> = {
  async block(agents) {
    await enforceRegions(agents, "block");
    await isolateRigSite("frankfurt");
    await until("only the neighbour streams", WAIT_MS, async () => {
      const { standbys } = (await agents.status("paris"))?.recovery ?? {};
      const streaming = standbys?.filter(({ state }) => state === "streaming").map(({ site }) => site);
      return isDeepStrictEqual(streaming, ["london"]);
    });
    await untilAllRowsAt("frankfurt");
    await reconnectRigSite("frankfurt");
    await untilWritesGoOn();
  },

  async continue(agents) {
    await enforceRegions(agents, "continue");
    for (const hasNeighbourAnAgent of [true, false]) {
      await untilAllRowsAt("london"); // it has changed to the account that only catches up
      // Without its agent, a MariaDB replica cannot change to the account that acknowledges commits.
      if (!hasNeighbourAnAgent) await stopAgent(agents, "london");
      await isolateRigSite("frankfurt");
      await untilVoters(agents, hasNeighbourAnAgent ? ["london"] : []);
      await reconnectRigSite("frankfurt");
      await untilVoters(agents, ["frankfurt"]);
    }
    await agents.reviveAgent("london");
    await untilAllRowsAt("london");
    await agents.lose("paris");
    const successor = await until("another site serves", WAIT_MS, async () => {
      for (const site of ["frankfurt", "london"] as const)
        if ((await agents.status(site))?.recovery?.fenceOpenFor != null) return site;
      return null;
    });
    assert.equal(await rowsUpTo(successor, acknowledged), acknowledged);
  },

  /** The replica catches up without its agent, and so takes as long to reconnect as the agent stays away. */
  async "slow-reconnect"(agents) {
    await stopAgent(agents, "london");
    await query("london", "STOP SLAVE");
    await untilVoters(agents, ["frankfurt"]);
    await mariadb.administer(
      "london",
      "SET GLOBAL rpl_semi_sync_slave_enabled = OFF",
      `CHANGE MASTER TO MASTER_USER = '${catchUpAccount("london")}'`,
      "START SLAVE",
    );
    const isSustained = trackSustainedCondition(clock, SLOW_RECONNECT_MS);
    const isUnlocked = `SELECT COUNT(*) FROM mysql.global_priv WHERE User = '${replicaAccount("london")}'
      AND JSON_VALUE(Priv, '$.account_locked') NOT IN ('1', 'true')`;
    await until("the replica's account stays unlocked", WAIT_MS, async () =>
      isSustained((await query("paris", isUnlocked)) === 1),
    );
    await untilWritesGoOn();
    await agents.reviveAgent("london");
    await agents.untilHealthy(WAIT_MS);
  },

  async "slow-replay"(agents) {
    const reader = await mariadb.connect("london");
    await reader.query("LOCK TABLES shop.notes READ");
    await problemAt(agents, "london", "REPLAY_BEHIND");
    await untilWritesGoOn(30); // the primary's agent measures the backlog separately
    await isolateRigSite("frankfurt");
    await untilWritesGoOn();
    await untilVoters(agents, ["london"]);
    await reader.query("UNLOCK TABLES"); // fails if the agent has ended the session
    await untilAllRowsAt("london");
    await reconnectRigSite("frankfurt");
    await agents.untilHealthy(WAIT_MS);
  },
};

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    example: `${engine}-yours`,
    change: (plan) =>
      patient({
        ...plan,
        sites: plan.sites.map((site) => (site.name === "london" ? { ...site, region: "eu-west" } : site)),
        regions: plan.regions.filter(({ name }) => name !== "eu-north"),
      }),
  },
  async (agents) => {
    const run = SCENARIOS[scenario];
    assert.ok(run !== undefined, scenario);
    if ((await agents.untilHealthy(300_000)).primary !== "paris") await agents.moveTo("paris");
    await query("paris", "CREATE SCHEMA shop");
    await query("paris", "CREATE TABLE shop.notes (id INT PRIMARY KEY)");
    void writeUntilFailure().catch((cause: unknown) =>
      logProgress(`the writes have ended: ${String(cause)}`),
    );
    await untilAllRowsAt("london");
    const streams = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER LIKE 'replica-%'";
    if (engine === "mariadb")
      await until("both replicas acknowledge", WAIT_MS, async () => (await query("paris", streams)) === 2);
    await run(agents);
    return { acknowledged };
  },
);
