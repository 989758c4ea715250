// Runs inside the namespaces of test/support/rig/run-rig.ts: all three sites are cut off from each other, while a superuser
// reads from each site's read-only port. One standby's agent is frozen on the way. Prints one JSON line.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, setRigPartition } from "../../support/rig/sites.ts";
import { administer, USER_DATABASE_AGENTS, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const [, directory = "", staleness = ""] = process.argv.slice(2);
const READERS = { port: 5434, maximumLagMs: 5_000, otherwise: "primary" } as const;
const QUERY_TIMEOUT_MS = 1_000;

function withReadOnlyService(example: Plan): Plan {
  const { strategy, balancer, ...plan } = withUserDatabases(example);
  const changed = { ...strategy, readOnlyWithoutQuorumMs: Number(staleness) } as Plan["strategy"];
  return { ...plan, strategy: changed, balancer: { ...balancer, readers: READERS } };
}

async function connect(site: RigSiteName): Promise<pg.Client | null> {
  const client = new pg.Client({
    host: rigAddressOf(site),
    port: READERS.port,
    user: "boss",
    password: "secret",
    database: "postgres",
    connectionTimeoutMillis: QUERY_TIMEOUT_MS,
    query_timeout: 3 * QUERY_TIMEOUT_MS,
  });
  client.on("error", () => undefined); // the next query reports the error
  return await client.connect().then(
    () => client,
    () => null,
  );
}

/** Reads on one connection until that fails. Returns when the last successful read was sent. */
async function lastReadAtMs(client: pg.Client): Promise<number> {
  for (let lastMs = 0; ; await clock.sleep(100)) {
    const sentAtMs = clock.nowMs();
    if ((await client.query("SELECT count(*) FROM notes").catch(() => null)) === null) return lastMs;
    lastMs = sentAtMs;
  }
}

async function setPartition(isCut: boolean): Promise<void> {
  await setRigPartition(["paris"], ["frankfurt", "london"], isCut);
  await setRigPartition(["frankfurt"], ["london"], isCut);
}

async function drill(agents: RigAgents): Promise<unknown> {
  const { primary } = await agents.untilHealthy(120_000);
  await administer(
    directory,
    primary,
    "postgres",
    "CREATE ROLE boss SUPERUSER LOGIN PASSWORD 'secret'",
    "CREATE TABLE notes (id int)",
  );
  const readerAt = async (site: RigSiteName) => {
    const client = await until(`${site} accepts readers`, 30_000, () => connect(site));
    await until(`${site} has the table`, 30_000, () => client.query("TABLE notes").catch(() => null));
    return client;
  };
  const clients = await Promise.all([readerAt("paris"), readerAt("frankfurt"), readerAt("london")]);
  const [atPrimary, atFrozen, atStandby] = clients.map(lastReadAtMs);
  await setPartition(true);
  const cutAtMs = clock.nowMs();

  await clock.sleep(READERS.maximumLagMs + 2_000);
  const newcomer = await connect("london");
  const writeErrors: unknown[] = [];
  for (const text of ["INSERT INTO notes VALUES (1)", "BEGIN READ WRITE", "SET transaction_read_only = off"])
    writeErrors.push(
      await newcomer?.query(text).then(
        () => null,
        (cause: { code: string }) => cause.code,
      ),
    );
  const isPrimaryClosed = (await connect("paris")) === null;
  const { stdout: statusText } = await runCommand(
    outlastCommand("status", "-f", join(directory, "plan.yaml")),
  );

  const signalAgent = (name: string) =>
    agents.rigSites
      .get("frankfurt")
      ?.runInBackground(`kill -${name} ${readFileSync(join(directory, "frankfurt.pid"), "utf8").trim()}`);
  signalAgent("STOP");
  const frozenAtMs = clock.nowMs();
  const readsAfterFreezeMs = ((await atFrozen) ?? 0) - frozenAtMs;
  const standbyReadsForMs = ((await atStandby) ?? 0) - cutAtMs;
  const isClosedAfterwards = (await connect("london")) === null;

  signalAgent("CONT");
  await setPartition(false);
  const healed = await agents.untilHealthy(120_000);
  await readerAt(healed.primary === "london" ? "frankfurt" : "london");
  const primaryReadsForMs = ((await atPrimary) ?? 0) - cutAtMs;
  return {
    primary,
    primaryReadsForMs,
    isPrimaryClosed,
    writeErrors,
    statusText,
    readsAfterFreezeMs,
    standbyReadsForMs,
    isClosedAfterwards,
  };
}

await runRigDrill(directory, { ...USER_DATABASE_AGENTS, change: withReadOnlyService }, drill);
