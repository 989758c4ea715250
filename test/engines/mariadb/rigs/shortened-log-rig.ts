// Runs inside the namespaces of test/support/rig/run-rig.ts: a MariaDB primary with real agents loses part of its binlog.
// The last argument names the scenario. Prints one JSON line.
import assert from "node:assert/strict";
import { join } from "node:path";
import { orThrow } from "../../../../src/core/outcome.ts";
import { type Plan } from "../../../../src/core/plan/plan.ts";
import { openEtcdStore } from "../../../../src/failover/store/etcd/store.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { listDirectory, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../../support/rig/agents.ts";
import { runRigDrill } from "../../../support/rig/rig-drill.ts";
import { servedEpochLoss } from "../../../support/rig/served-epoch-loss.ts";
import { RIG_SITES, rigAddressOf, type RigSiteName } from "../../../support/rig/sites.ts";
import { startStoreRelay } from "../../../support/rig/store-relay.ts";
import { until } from "../../../support/until.ts";
import { patient } from "../../../support/rig/patient-plan.ts";
import { problemAt, rootSessions, standbysOf } from "./rig-sites.ts";

const [, , directory = "", scenario = ""] = process.argv.slice(2);
const { administer } = rootSessions(directory);
const ROWS = 50;
const SNAPSHOT = join(directory, "snapshot");
const dataOf = (site: RigSiteName) => join(directory, site, "member", "data");
const takeSnapshot = (site: RigSiteName) => runCommandOk(["cp", "--archive", dataOf(site), SNAPSHOT]);

async function restoreSnapshot(site: RigSiteName): Promise<void> {
  await removeTree(dataOf(site));
  await runCommandOk(["cp", "--archive", SNAPSHOT, dataOf(site)]);
}

async function createTable(agents: RigAgents): Promise<RigSiteName> {
  const { primary } = await agents.untilHealthy(240_000);
  await administer(primary, "CREATE DATABASE shop", "CREATE TABLE shop.notes (id INT PRIMARY KEY)");
  return primary;
}

/** The writes span several lease renewals. */
async function insertRows(primary: RigSiteName): Promise<void> {
  for (let id = 0; id < ROWS; id += 1) {
    await administer(primary, `INSERT INTO shop.notes VALUES (${id})`);
    await clock.sleep(100);
  }
}

async function killAgentAndWait(agents: RigAgents, site: RigSiteName): Promise<void> {
  agents.killAgent(site);
  await until(`the agent at ${site} has exited`, 30_000, async () => (await agents.status(site)) === null);
}

/** Leaves every site down, and the primary with its data as it was before the rows were inserted. */
async function rollBack(agents: RigAgents, primary: RigSiteName, running: readonly RigSiteName[]) {
  await takeSnapshot(primary);
  await insertRows(primary);
  await Promise.all(running.map(agents.lose));
  await restoreSnapshot(primary);
}

/** Waits until the sites need an operator, and returns one that says so. */
const untilOperatorIsNeeded = (agents: RigAgents, sites: readonly RigSiteName[]) =>
  until("the failover is decided", 90_000, async () => {
    const states = (await Promise.all(sites.map(agents.status))).map((status) => status?.recovery);
    if (states.some((state) => state?.fenceOpenFor != null)) throw new Error("promoted without an operator");
    if (states.some((state) => state?.logEpoch == null)) return null;
    return sites[states.findIndex((state) => state?.loss?.within === false)] ?? null;
  });

const ACCEPT_LOSS = ["--allow-data-loss", "--reason", "a test"];

/** Returns the exit codes of a failover without and with the flag. */
async function acceptLoss(agents: RigAgents, sites: readonly RigSiteName[]): Promise<unknown> {
  const waitingSite = await untilOperatorIsNeeded(agents, sites);
  const refused = await agents.runCli(waitingSite, "failover", "--reason", "a test");
  const accepted = await agents.runCli(waitingSite, "failover", ...ACCEPT_LOSS);
  return { exitCodes: [refused.code, accepted.code] };
}

/** Restarts all sites after the primary's disk was rolled back. Returns the rows at each site after `failOver`. */
async function recoverRolledBack(agents: RigAgents, failOver: (primary: RigSiteName) => Promise<unknown>) {
  const primary = await createTable(agents);
  await rollBack(agents, primary, RIG_SITES);
  const [first, second] = standbysOf(primary);
  await Promise.all([primary, first].map(agents.comeBack));
  await until("the failover waits", 90_000, async () => {
    const { recovery } = (await agents.status(primary)) ?? {};
    return recovery?.logShortened === true;
  });
  await agents.comeBack(second);
  await failOver(primary);
  return await rowsAfterFailover(agents, primary);
}

/** Waits until both replicas have applied what the primary has now. */
async function untilReplicasApply(primary: RigSiteName, withinSeconds: number): Promise<void> {
  const position = String(await administer(primary, "SELECT @@gtid_binlog_pos"));
  for (const site of standbysOf(primary))
    assert.equal(await administer(site, `SELECT MASTER_GTID_WAIT('${position}', ${withinSeconds})`), 0, site);
}

async function rowsAfterFailover(agents: RigAgents, primary: RigSiteName) {
  const serving = await agents.untilHealthy(180_000);
  assert.notEqual(serving.primary, primary, "the site with the shortest log was promoted");
  // A synchronous replica has received the transactions, but need not have applied them.
  await untilReplicasApply(serving.primary, 60);
  return await Promise.all(RIG_SITES.map((site) => administer(site, "SELECT COUNT(*) FROM shop.notes")));
}

/** Stops the sites' databases, but not their agents. Returns a function that resumes them. */
async function stallDatabases(agents: RigAgents, sites: readonly RigSiteName[]): Promise<() => void> {
  await untilOperatorIsNeeded(agents, RIG_SITES);
  const pids = await Promise.all(sites.map(async (site) => (await agents.status(site))?.member.pid));
  const signalAll = (name: string) =>
    sites.forEach((site, index) =>
      agents.rigSites.get(site)?.runInBackground(`kill -${name} ${pids[index]}`),
    );
  signalAll("STOP");
  for (const site of sites)
    await until(
      `${site} is stalled`,
      30_000,
      async () => (await agents.status(site))?.recovery?.role === "down",
    );
  return () => signalAll("CONT");
}

const BRIEF_STALL_MS = 3_000;

async function acceptLossDuringBriefStall(agents: RigAgents, primary: RigSiteName): Promise<void> {
  const resume = await stallDatabases(agents, standbysOf(primary));
  const accepted = agents.runCli(primary, "failover", ...ACCEPT_LOSS);
  await until("the failover has begun", 60_000, async () => {
    const { running, last } = (await agents.status(primary))?.recovery?.workflows ?? {};
    return running ?? last ?? null;
  });
  await clock.sleep(BRIEF_STALL_MS);
  resume();
  await accepted;
}

async function acceptLossWithoutOneStandby(agents: RigAgents, primary: RigSiteName): Promise<void> {
  const [stalled] = standbysOf(primary);
  const resume = await stallDatabases(agents, [stalled]);
  const { stdout, stderr } = await agents.runCli(primary, "failover", ...ACCEPT_LOSS);
  assert.match(stdout + stderr, new RegExp(`${stalled} has not reported its log.*epoch \\d+ has begun`, "s"));
  resume();
}

const LATE_ROWS = 3;
const ACKNOWLEDGING_REPLICAS =
  "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'rpl_semi_sync_master_clients'";

/** The primary's agent must be stopped: it commits changes of its own and publishes their positions, which would show the rollback. */
async function rollBackLateRows(agents: RigAgents, primary: RigSiteName): Promise<void> {
  await takeSnapshot(primary);
  const inserts = Array.from({ length: LATE_ROWS }, (_, id) => `INSERT INTO shop.notes VALUES (${id})`);
  await administer(primary, ...inserts);
  await agents.lose(primary);
  await restoreSnapshot(primary);
}

/**
 * The primary loses commits that only one replica has, and that its agent never published. Leaves the primary down, every
 * agent stopped, and automatic failover paused.
 */
async function loseUnpublishedCommits(agents: RigAgents) {
  const primary = await createTable(agents);
  const [behind, ahead] = standbysOf(primary);
  // A replica that is still joining acknowledges nothing, and without its agent it would never start to.
  await until(
    "both replicas acknowledge commits",
    60_000,
    async () => Number(await administer(primary, ACKNOWLEDGING_REPLICAS)) === 2,
  );
  assert.equal((await agents.runCli(primary, "pause", "--reason", "to read the estimate")).code, 0);
  for (const site of [behind, ahead, primary]) await killAgentAndWait(agents, site);
  await administer(behind, "STOP SLAVE IO_THREAD");
  await rollBackLateRows(agents, primary);
  return { primary, behind, ahead };
}

/** The only replica with the lost commits has a write of its own, so it cannot be promoted. */
async function acceptLossOfBarredVoter(agents: RigAgents) {
  const { primary, behind, ahead } = await loseUnpublishedCommits(agents);
  await administer(ahead, `INSERT INTO shop.notes VALUES (${LATE_ROWS})`);
  await Promise.all([agents.comeBack(primary), agents.reviveAgent(behind), agents.reviveAgent(ahead)]);
  await problemAt(agents, ahead, "REPLICA_DIVERGED");
  await until("the estimate shows the rollback", 90_000, async () => {
    const { loss } = (await agents.status(behind))?.recovery ?? {};
    return loss?.words.includes(`${primary} has lost flushed writes`) === true;
  });
  assert.equal((await agents.runCli(primary, "resume")).code, 0);
  return await acceptLoss(agents, RIG_SITES);
}

/** The agent of the only replica with the lost commits returns late. */
async function resumeWithoutVoter(agents: RigAgents) {
  const { primary, behind, ahead } = await loseUnpublishedCommits(agents);
  await Promise.all([agents.comeBack(primary), agents.reviveAgent(behind)]);
  const estimatesMs = await Promise.all(
    [primary, behind].map(async (site) => {
      const estimate = await until(`${site} counts the restarted primary's log`, 120_000, async () => {
        const loss = (await agents.status(site))?.recovery?.loss;
        return loss?.within === true ? loss : null;
      });
      return estimate.ms;
    }),
  );
  assert.equal((await agents.runCli(primary, "resume")).code, 0);
  const whileAway = await servedEpochLoss(agents, directory, [primary, behind]);
  await agents.reviveAgent(ahead);
  await problemAt(agents, ahead, "DIVERGENT_WRITES_UNREVIEWED");
  await agents.untilHealthy(180_000);
  const keptFiles = await listDirectory(join(directory, ahead));
  return {
    estimatesMs,
    whileAway,
    afterRejoin: await servedEpochLoss(agents, directory, RIG_SITES),
    keepsOldData: keptFiles.some((name) => name.startsWith("member-before-")),
  };
}

/** The primary loses commits that no replica has, and that its agent never published. */
async function resumeAsynchronously(agents: RigAgents) {
  const primary = await createTable(agents);
  const standbys = standbysOf(primary);
  for (const site of [...standbys, primary]) await killAgentAndWait(agents, site);
  for (const site of standbys) await administer(site, "STOP SLAVE IO_THREAD");
  await rollBackLateRows(agents, primary);
  await agents.comeBack(primary);
  const loss = await servedEpochLoss(agents, directory, [primary]);
  return { rows: await administer(primary, "SELECT COUNT(*) FROM shop.notes"), loss };
}

/** Until then, `history` gives the loss as unknown in any case. */
async function untilRejoinIsRecorded(site: RigSiteName, epoch: number): Promise<void> {
  await using relay = await startStoreRelay(site);
  await using store = openEtcdStore(rigAddressOf(site), relay.port, { root: "outlast/" });
  await until(`the rejoin of ${site} is recorded`, 30_000, async () => {
    const { entries } = orThrow(await store.read({ prefixes: [""] }, AbortSignal.timeout(10_000)));
    return entries.some(({ key }) => new RegExp(`past/returned/0*${epoch}-${site}$`).test(key));
  });
}

/** A standby takes over without the rows, and the old primary returns from a snapshot that lacks them too. */
async function rejoinRolledBack(agents: RigAgents) {
  const primary = await createTable(agents);
  const standbys = standbysOf(primary);
  await takeSnapshot(primary);
  await untilReplicasApply(primary, 15);
  for (const site of standbys) {
    await killAgentAndWait(agents, site);
    await administer(site, "STOP SLAVE IO_THREAD");
  }
  await insertRows(primary);
  await agents.lose(primary);
  await Promise.all(standbys.map(agents.reviveAgent));
  await acceptLoss(agents, standbys);
  await restoreSnapshot(primary);
  await agents.comeBack(primary);
  const serving = await agents.untilHealthy(180_000);
  await untilRejoinIsRecorded(primary, serving.epoch);
  const { transactions } = await servedEpochLoss(agents, directory, standbys);
  return { rows: await administer(serving.primary, "SELECT COUNT(*) FROM shop.notes"), transactions };
}

const SCENARIOS: Readonly<Record<string, (agents: RigAgents) => Promise<unknown>>> = {
  synchronous: (agents) => recoverRolledBack(agents, () => acceptLoss(agents, RIG_SITES)),
  "stalled-standbys": (agents) =>
    recoverRolledBack(agents, (primary) => acceptLossDuringBriefStall(agents, primary)),
  "silent-standby": (agents) =>
    recoverRolledBack(agents, (primary) => acceptLossWithoutOneStandby(agents, primary)),
  /** The pause lets the replicas reconnect to the old primary before a failover stops their replication. */
  async "rejected-standbys"(agents) {
    const primary = await createTable(agents);
    assert.equal((await agents.runCli(primary, "pause", "--reason", "a test")).code, 0);
    await rollBack(agents, primary, [primary]);
    await agents.comeBack(primary);
    for (const site of standbysOf(primary)) await problemAt(agents, site, "REPLICA_DIVERGED");
    assert.equal((await agents.runCli(primary, "resume")).code, 0);
    return await rowsAfterFailover(agents, primary);
  },
  "late-voter": resumeWithoutVoter,
  "barred-voter": acceptLossOfBarredVoter,
  async asynchronous(agents) {
    const primary = await createTable(agents);
    // The standbys' stores keep running, so the primary keeps its lease.
    for (const site of standbysOf(primary)) {
      await killAgentAndWait(agents, site);
      await administer(site, "STOP SLAVE");
    }
    await rollBack(agents, primary, RIG_SITES);
    await Promise.all(RIG_SITES.map(agents.comeBack));
    return await acceptLoss(agents, RIG_SITES);
  },
  "asynchronous-unnoticed": resumeAsynchronously,
  "asynchronous-rejoin": rejoinRolledBack,
  async "asynchronous-stopped"(agents) {
    const primary = await createTable(agents);
    const standbys = standbysOf(primary);
    // Without its agent the primary commits nothing more, so the replicas stop without a backlog.
    for (const site of [...standbys, primary]) await killAgentAndWait(agents, site);
    await untilReplicasApply(primary, 30);
    for (const site of standbys) await administer(site, "STOP SLAVE");
    await agents.lose(primary);
    await Promise.all(standbys.map(agents.reviveAgent));
    for (const site of standbys) await problemAt(agents, site, "REPLICATION_STOPPED");
    for (const site of standbys) await administer(site, "START SLAVE");
    await until("the replicas report their logs", 30_000, async () =>
      (await Promise.all(standbys.map(agents.status))).every((status) => status?.recovery?.logEpoch != null),
    );
    return await Promise.all(standbys.map((site) => administer(site, "SELECT COUNT(*) FROM shop.notes")));
  },
  async reset(agents) {
    const primary = await createTable(agents);
    await insertRows(primary);
    // Without their agents, the replicas are not reseeded before the primary fails.
    for (const site of standbysOf(primary)) await killAgentAndWait(agents, site);
    await administer(primary, "RESET MASTER");
    await problemAt(agents, primary, "BINLOG_RESET");
    await clock.sleep(2_000); // several lease renewals
    await agents.lose(primary);
    await Promise.all(standbysOf(primary).map(agents.reviveAgent));
    return await acceptLoss(agents, standbysOf(primary));
  },
  /** The second reset keeps the binlog's file name, which the first has set. */
  async "reset-twice"(agents) {
    const primary = await createTable(agents);
    for (const id of [1, 2]) {
      await administer(primary, "RESET MASTER");
      await administer(primary, `INSERT INTO shop.notes VALUES (${id})`);
      // A replica that is being reseeded refuses connections.
      const hasRow = async (site: RigSiteName) =>
        (await administer(site, "SELECT COUNT(*) FROM shop.notes").catch(String)) === id;
      await until("a replica has the row", 3_000, async () =>
        (await Promise.all(standbysOf(primary).map(hasRow))).includes(true),
      );
      for (const site of standbysOf(primary))
        await until(`${site} is reseeded`, 90_000, async () => {
          const { problems = [] } = (await agents.status(site))?.recovery?.readiness ?? {};
          if (problems.some(({ cause }) => cause.includes("binlog skips")))
            await agents.runCli(null, "reinitialise", site, "--reason", "a test");
          return await hasRow(site);
        });
      await agents.untilHealthy(60_000);
      await until("the GTIDs are skipped", 30_000, async () => {
        const { problems = [] } = (await agents.status(primary))?.recovery?.readiness ?? {};
        return !problems.some(({ code }) => code === "BINLOG_RESET");
      });
    }
    return await Promise.all(RIG_SITES.map((site) => administer(site, "SELECT COUNT(*) FROM shop.notes")));
  },
};

function asynchronous(plan: Plan): Plan {
  if (plan.strategy.kind !== "transaction-replication") throw new RangeError(plan.strategy.kind);
  return {
    ...plan,
    strategy: { ...plan.strategy, acknowledgements: 0, trigger: "automatic" },
    objectives: plan.objectives.map((objective) => ({ ...objective, recoveryPointMs: 3_000 })),
  };
}

/** In `rollBackLateRows`, the primary must stay unfenced without its agent until it has been copied and has committed. */
const leaseFactor = ["late-voter", "barred-voter", "asynchronous-unnoticed"].includes(scenario) ? 5 : 1;

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    example: "mariadb-yours",
    change: (plan) => patient(scenario.startsWith("asynchronous") ? asynchronous(plan) : plan, leaseFactor),
  },
  async (agents) => await SCENARIOS[scenario]?.(agents),
);
