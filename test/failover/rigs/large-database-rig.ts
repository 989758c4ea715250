// Runs inside the namespaces of test/support/rig/run-rig.ts: fails the primary of a pgbench database of several sizes under
// load, or while the standbys have a backlog to replay.
// Arguments: pgbench's scale factors, the failovers for each, and optionally the backlog in MB.
// Prints the failovers as one JSON line.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { orThrow } from "../../../src/core/outcome.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { createEngine } from "../../../src/strategies/wiring/engine-drivers.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { RIG_SITES, rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import {
  administer,
  type ApplicationWrite,
  createUserDatabases,
  longestGapMs,
  rigMemberDirectory,
  startApplication,
  USER_DATABASE_AGENTS,
  USER_PASSWORD,
} from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

export interface LargeFailover {
  readonly scale: number;
  readonly databaseBytes: number;
  readonly writeGapMs: number;
  /** What `outlast status` predicted just before the fault. */
  readonly predictedMs: number | null;
  /** The largest backlog of a standby at that time. */
  readonly backlogBytes: number;
  readonly rejoinMs: number;
  /** What `outlast status` said about the sites on the way, without the figures. */
  readonly remarks: readonly string[];
}

const [, directory = "", scales = "", runs = "", backlogMb] = process.argv.slice(2);
const WAIT_MS = 1_200_000;
const LOAD_MS = 8_000;
/** Long enough that the start of `outlast status`, which takes a core from replay, is a small part of the measured rate. */
const REPLAY_OBSERVED_MS = 15_000;
const writes: ApplicationWrite[] = [];

const engine = await createEngine("postgresql", {
  cacheDirectory: defaultCacheDirectory(),
  progress: logProgress,
});
const { programs } = orThrow(await engine.provision(null, AbortSignal.timeout(WAIT_MS)));
const PGBENCH = join(dirname(programs["postgres"] ?? ""), "pgbench");
const AT_CLIENT = ["ip", "netns", "exec", "client", "env", `PGPASSWORD=${USER_PASSWORD}`];
const pgbench = (site: RigSiteName, ...args: string[]) =>
  AT_CLIENT.concat(PGBENCH, args, ["-h", rigAddressOf(site), "-U", "app", "shop"]);

/** The three databases and stores share one disk here, so a bulk write can stall them all for longer than the tolerance. */
async function withFailoverPaused(agents: RigAgents, bulkWrite: () => Promise<unknown>): Promise<void> {
  const run = async (verb: string) => {
    const { code, stderr } = await agents.runCli(null, verb);
    assert.equal(code, 0, stderr);
  };
  await run("pause");
  await bulkWrite();
  await runCommandOk(["sync"], { timeoutMs: WAIT_MS });
  await run("resume");
}

/** It uses the local socket, because the fence resets the connections of clients during such a stall. */
const loadTables = (site: RigSiteName, scale: number) =>
  runCommandOk([PGBENCH, "-i", "-I", "dtGvp", "-q", "-s", String(scale), "-U", "postgres", "shop"], {
    timeoutMs: WAIT_MS,
    env: { PGHOST: join(rigMemberDirectory(directory, site), "socket"), PGOPTIONS: "-c role=app" },
  });

const scalar = async (site: RigSiteName, text: string): Promise<number> =>
  Number(Object.values((await administer(directory, site, "shop", text)).rows[0] ?? {})[0]);
const walPosition = (site: RigSiteName) => scalar(site, "SELECT pg_current_wal_lsn() - '0/0'");

async function readStatus() {
  const { stdout } = await runCommand(
    outlastCommand("status", "-f", join(directory, "plan.yaml"), "-o", "json"),
  );
  return JSON.parse(stdout).status;
}

async function untilSettled(agents: RigAgents): Promise<RigSiteName> {
  const { primary } = await agents.untilHealthy(WAIT_MS);
  const position = await walPosition(primary);
  for (const site of RIG_SITES.filter((name) => name !== primary))
    await until(
      `${site} has replayed`,
      WAIT_MS,
      async () => (await scalar(site, "SELECT pg_last_wal_replay_lsn() - '0/0'")) >= position,
      500,
    );
  return (await agents.untilHealthy(WAIT_MS)).primary;
}

async function failOver(agents: RigAgents, primary: RigSiteName, scale: number): Promise<LargeFailover> {
  const databaseBytes = await scalar(primary, "SELECT pg_database_size('shop')");
  const before = await readStatus();
  const statuses = await Promise.all(RIG_SITES.map(agents.status));
  const first = writes.length - 1;
  await agents.lose(primary);
  await until("another site acknowledges", WAIT_MS, () =>
    writes.slice(first).some(({ site }) => site !== primary),
  );
  const writeGapMs = longestGapMs(writes.slice(first));
  await clock.sleep(LOAD_MS / 2); // the new primary diverges

  const returnedAtMs = clock.nowMs();
  await agents.comeBack(primary);
  const remarks = new Set<string>();
  const addRemarks = ({ sites }: { sites: { remark: string | null }[] }) => {
    for (const { remark } of sites) if (remark !== null) remarks.add(remark.replaceAll(/\d[\d.]*/g, "N"));
  };
  addRemarks(before);
  const rejoining = untilSettled(agents);
  while ((await Promise.race([rejoining, clock.sleep(2_000)])) === undefined) addRemarks(await readStatus());
  return {
    scale,
    databaseBytes,
    writeGapMs,
    predictedMs: before.rto?.ms ?? null,
    backlogBytes: Math.max(...statuses.map((each) => each?.recovery?.replay?.backlog ?? 0)),
    rejoinMs: Math.round(clock.nowMs() - returnedAtMs),
    remarks: [...remarks],
  };
}

/** The standbys go on receiving while their startup processes are stopped. An agent would disconnect a standby that is paused. */
async function buildBacklog(agents: RigAgents, primary: RigSiteName, scale: number): Promise<void> {
  const startupProcesses = await Promise.all(
    RIG_SITES.filter((site) => site !== primary).map(async (site) => ({
      site,
      pid: await scalar(site, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"),
    })),
  );
  const signalAll = (signal: string) => {
    for (const { site, pid } of startupProcesses)
      agents.rigSites.get(site)?.runInBackground(`kill -${signal} ${pid}`);
  };
  signalAll("STOP");
  const target = (await walPosition(primary)) + Number(backlogMb) * 1e6;
  await withFailoverPaused(agents, async () => {
    // The sites share the cores and the disk, so the failure of a primary with work in the background would speed up replay.
    await administer(
      directory,
      primary,
      "shop",
      "ALTER TABLE pgbench_accounts SET (autovacuum_enabled = off)",
    );
    for (let step = 0; (await walPosition(primary)) < target; step += 1) {
      const from = (step % scale) * 100_000;
      await administer(
        directory,
        primary,
        "shop",
        `UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid BETWEEN ${from} AND ${from + 100_000}`,
      );
    }
    await administer(directory, primary, "shop", "CHECKPOINT");
  });
  signalAll("CONT");
  await clock.sleep(REPLAY_OBSERVED_MS);
}

async function startLoad(primary: RigSiteName) {
  const load = await startProcess(pgbench(primary, "-n", "-c", "4", "-R", "100", "-T", "600"), {
    stdio: "ignore",
  });
  await clock.sleep(LOAD_MS);
  return load;
}

async function drill(agents: RigAgents): Promise<LargeFailover[]> {
  await createUserDatabases(directory, (await agents.untilHealthy(WAIT_MS)).primary);
  await startApplication((write) => void writes.push(write), "writeAtEachSite");
  const failovers: LargeFailover[] = [];
  for (const scale of scales.split(",").map(Number)) {
    logProgress(`loading scale ${scale}`);
    await withFailoverPaused(agents, async () => {
      await loadTables(await untilSettled(agents), scale);
      await untilSettled(agents);
    });
    for (let run = 0; run < Number(runs); run += 1) {
      const primary = await untilSettled(agents);
      if (backlogMb !== undefined) await buildBacklog(agents, primary, scale);
      const load = backlogMb === undefined ? await startLoad(primary) : null;
      failovers.push(await failOver(agents, primary, scale));
      load?.process.kill("SIGKILL");
    }
  }
  return failovers;
}

await runRigDrill(directory, USER_DATABASE_AGENTS, drill);
