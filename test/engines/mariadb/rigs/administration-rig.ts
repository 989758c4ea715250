// Runs inside the namespaces of test/support/rig/run-rig.ts: ordinary administration and mistakes on a MariaDB cluster
// with real agents. Prints one JSON line for each part.
import { readlink } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../../support/rig/agents.ts";
import { runRigDrill } from "../../../support/rig/rig-drill.ts";
import { type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";
import { patient } from "../../../support/rig/patient-plan.ts";
import { problemAt, rootSessions, standbysOf } from "./rig-sites.ts";

const [, , directory = ""] = process.argv.slice(2);
const { connect, administer } = rootSessions(directory);

async function globalLock(agents: RigAgents) {
  const before = await agents.untilHealthy(240_000);
  const dump = await connect(before.primary);
  await dump.query("FLUSH TABLES WITH READ LOCK");
  await problemAt(agents, before.primary, "WRITES_LOCKED");
  await dump.end();
  return { before, after: await agents.untilHealthy(60_000) };
}

/** A prepared XA transaction that the binlog lacks makes the clone fail. A database that is not replicated identifies the old data. */
async function reinitialise(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  const [standby] = standbysOf(primary);
  await administer(standby, "SET sql_log_bin = 0", "CREATE DATABASE old_data");
  const attempt = async () => {
    const { code, stdout, stderr } = await agents.runCli(null, "reinitialise", standby, "--reason", "a test");
    await agents.untilHealthy(60_000);
    const hasOldData = (await administer(standby, "SHOW DATABASES LIKE 'old_data'")) !== undefined;
    return { code, output: stdout + stderr, hasOldData };
  };
  await administer(primary, "CREATE DATABASE shop", "CREATE TABLE shop.notes (id INT PRIMARY KEY)");
  await administer(
    primary,
    "SET sql_log_bin = 0",
    "XA START 'x'",
    "INSERT INTO shop.notes VALUES (1)",
    "XA END 'x'",
    "XA PREPARE 'x'",
  );
  const failed = await attempt();
  await administer(primary, "SET sql_log_bin = 0", "XA ROLLBACK 'x'");
  await administer(primary, "INSERT INTO shop.notes VALUES (1)");
  return { failed, repeated: await attempt() };
}

/** The preferred standby writes after the primary has failed, so only its seal can reveal that. */
async function ownWrites(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  const [stray, other] = standbysOf(primary);
  const everywhere = () =>
    Promise.all(RIG_SITES.map((site) => administer(site, "SELECT GROUP_CONCAT(id) FROM shop.notes")));
  await agents.lose(primary);
  await administer(stray, "SET gtid_domain_id = 7, gtid_seq_no = 5000", "INSERT INTO shop.notes VALUES (2)");
  await until("another site serves", 90_000, async () => {
    const all = await Promise.all([stray, other].map(agents.status));
    return all.some((each) => each?.recovery?.fenceOpenFor != null);
  });
  await agents.comeBack(primary);
  return { other, next: (await agents.untilHealthy(90_000)).primary, rows: await everywhere() };
}

const statusText = async () =>
  (await runCommand(outlastCommand("status", "-f", join(directory, "plan.yaml")), { timeoutMs: 30_000 }))
    .stdout;

/** An update of a row that only the primary has stops the replay on every replica. */
async function stoppedReplicas(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  const standbys = standbysOf(primary);
  const reinitialiseOne = async (site: RigSiteName) => {
    const { code, stdout, stderr } = await agents.runCli(null, "reinitialise", site, "--reason", "a test");
    return { code, output: stdout + stderr };
  };
  async function stopReplay(id: number) {
    // A replica that joins the synchronous set reconnects, which clears its error for a moment.
    await until("both replicas confirm commits", 60_000, async () => {
      const streams =
        "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE COMMAND = 'Binlog Dump' AND USER LIKE 'replica-%'";
      return Number(await administer(primary, streams)) === 2 ? true : null;
    });
    await administer(primary, "SET sql_log_bin = 0", `INSERT INTO shop.notes VALUES (${id})`);
    await administer(primary, `UPDATE shop.notes SET id = -id WHERE id = ${id}`);
    for (const site of standbys) await problemAt(agents, site, "REPLICATION_STOPPED");
  }
  await stopReplay(70);
  await administer(standbys[1], "STOP SLAVE IO_THREAD");
  const alone = await reinitialiseOne(standbys[0]);
  await administer(standbys[1], "START SLAVE IO_THREAD");
  const attempts: (typeof alone)[] = [];
  // The only synchronous standby is refused until the other one has been reinitialised.
  const pending = new Set(standbys);
  await until("both replicas are reinitialised", 120_000, async () => {
    for (const site of pending) {
      const attempt = await reinitialiseOne(site);
      if (attempt.output.includes("would be left")) continue;
      attempts.push(attempt);
      pending.delete(site);
    }
    return pending.size === 0 ? true : null;
  });
  await agents.untilHealthy(60_000);

  // After a crash, the same primary is chosen again and waits for a standby.
  await stopReplay(80);
  await until("the status tolerates no further loss", 30_000, async () =>
    /tolerates the loss of 0 more/.exec(await statusText()),
  );
  const { code, stdout, stderr } = await agents.runCli(
    null,
    "failover",
    "--depose-primary",
    "--reason",
    "a test",
  );
  process.kill(await serverPidOf(primary), "SIGKILL");
  await until("the primary waits for a standby", 60_000, async () =>
    /step 'protect'/.exec(await statusText()),
  );
  for (const site of standbys) attempts.push(await reinitialiseOne(site));
  await agents.untilHealthy(60_000);
  const rows = await Promise.all(
    RIG_SITES.map((site) => administer(site, "SELECT SUM(id) FROM shop.notes WHERE id < 0")),
  );
  return { alone, attempts, failover: { code, output: stdout + stderr }, rows };
}

/** The PID file has the ID in the site's own namespace, so the server is found by its working directory. */
async function serverPidOf(site: RigSiteName): Promise<number> {
  for (const pid of await listDirectory("/proc"))
    if ((await readlink(`/proc/${pid}/cwd`).catch(() => null)) === join(directory, site, "member", "data"))
      return Number(pid);
  throw new Error(`${site} has no running server`);
}

/** The standbys' servers are frozen, so the primary cannot confirm that they have the cancelled commit. */
async function cancelledCommit(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  const standbys = standbysOf(primary);
  const frozen = await Promise.all(standbys.map(serverPidOf));
  for (const pid of frozen) process.kill(pid, "SIGSTOP");
  const waiting =
    "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'";
  const id = await until("a commit waits", 10_000, async () => (await administer(primary, waiting)) ?? null);
  await administer(primary, `KILL QUERY ${Number(id)}`);
  await problemAt(agents, primary, "COMMITTED_UNACKNOWLEDGED");
  await agents.lose(primary);
  for (const pid of frozen) process.kill(pid, "SIGCONT");
  const loss = await until("the failover waits", 60_000, async () => {
    const { recovery } = (await agents.status(standbys[0])) ?? {};
    return recovery?.fenceOpenFor != null ? "none" : (recovery?.loss ?? null);
  });
  const forced = await agents.runCli(standbys[0], "failover", "--allow-data-loss", "--reason", "a test");
  return { waited: loss !== "none", forced: forced.code, output: forced.stdout + forced.stderr };
}

await runRigDrill(
  directory,
  { frontend: false, listRole: [], example: "mariadb-yours", change: patient },
  async (agents, report) => {
    report({ globalLock: await globalLock(agents) });
    report({ reinitialise: await reinitialise(agents) });
    report({ ownWrites: await ownWrites(agents) });
    report({ stoppedReplicas: await stoppedReplicas(agents) });
    return { cancelledCommit: await cancelledCommit(agents) };
  },
);
