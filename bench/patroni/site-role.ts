// Queries the Patroni members' status or runs SQL on one of them, as a process in a lab's client namespace.
//
//   node site-role.ts roles ADDRESS…    one JSON line every 200 ms: address → Patroni's response, or null
//   node site-role.ts prepare ADDRESS   creates the ledger's role, database, table and functions
//   node site-role.ts journal ADDRESS   every ID in the journal, as one JSON line
import pg from "pg";
import { LEDGER_DDL, CREATE_LEDGER_ROLE } from "../../src/engines/postgresql/schema.ts";
import { PRIMARY_TIMELINE_SQL } from "../../src/engines/postgresql/wal/timeline-history.ts";
import { LEDGER_DATABASE } from "../../src/engines/postgresql/layout.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";
import { POSTGRESQL_PORT, REST_PORT, SUPERUSER } from "./settings.ts";

const [action, ...addresses] = process.argv.slice(2);
const printLine = (value: unknown) => process.stdout.write(`${JSON.stringify(value)}\n`);
const PAUSE_MS = 200;
/** Outlast's version of this function fails on a primary without a recorded epoch, and Patroni records none. */
const TERM_IS_TIMELINE = `CREATE OR REPLACE FUNCTION ledger.term() RETURNS bigint LANGUAGE sql VOLATILE AS $$
  SELECT ${PRIMARY_TIMELINE_SQL}
$$`;

async function connected<T>(database: string, use: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = new pg.Client({
    host: addresses[0] ?? "",
    port: POSTGRESQL_PORT,
    user: SUPERUSER,
    database,
  });
  await client.connect();
  try {
    return await use(client);
  } finally {
    await client.end();
  }
}

const queryStatus = (address: string): Promise<unknown> =>
  fetch(`http://${address}:${REST_PORT}/patroni`, { signal: AbortSignal.timeout(2_000) }).then(
    (answer) => answer.json(),
    () => null, // no response is a result too
  );

async function roles(): Promise<never> {
  for (;;) {
    const answers = await Promise.all(addresses.map(queryStatus));
    printLine({
      at: String(systemClock.nowNs()),
      roles: Object.fromEntries(addresses.map((one, at) => [one, answers[at]])),
    });
    await systemClock.sleep(PAUSE_MS);
  }
}

async function prepare(): Promise<void> {
  await connected("postgres", async (client) => {
    await client.query(CREATE_LEDGER_ROLE);
    await client.query(`CREATE DATABASE ${LEDGER_DATABASE}`);
  });
  await connected(LEDGER_DATABASE, async (client) => {
    for (const statement of [...LEDGER_DDL, TERM_IS_TIMELINE]) await client.query(statement);
  });
}

async function journal(): Promise<void> {
  await connected(LEDGER_DATABASE, async (client) => {
    const { rows } = await client.query<{ key: string }>("SELECT key FROM ledger.entries");
    printLine({ keys: rows.map(({ key }) => key) });
  });
}

const actions: Readonly<Record<string, () => Promise<void>>> = { roles, prepare, journal };
await (actions[action ?? ""] ?? (() => Promise.reject(new RangeError(`no action ${action}`))))();
