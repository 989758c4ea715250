// The clients of bench/disturbances, which run in a lab and are the same for both systems.
//
//   node client-role.ts write PREFIX ADDRESS…   writes to whichever site accepts, and prints its progress; after SIGTERM, its report
//   node client-role.ts bulk MB ADDRESS…        makes the primary write MB megabytes of WAL per second
import pg from "pg";
import { POSTGRESQL_PORTS } from "../../src/engines/postgresql/ports.ts";
import { PRIMARY_TIMELINE_SQL } from "../../src/engines/postgresql/wal/timeline-history.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { APPLICATION, weighDown } from "../ballast.ts";

/** All times are CLOCK_MONOTONIC. */
export interface WriterProgress {
  readonly acknowledgedAtMs: number | null;
}

export interface WriterReport {
  readonly acknowledgedAtMs: readonly number[];
  readonly sessions: number;
  /** The sessions that were opened at the first primary, and can no longer write. */
  readonly resets: number;
  /** How often the acknowledgements moved to another site. */
  readonly failovers: number;
  /** Each begins a timeline, also at the same site. */
  readonly promotions: number;
  readonly lost: number;
}

const BUSY_SESSIONS = 4;
const IDLE_SESSIONS = 4;
const WRITE_EVERY_MS = 50;
const RETRY_MS = 100;
const CONNECT_MAX_MS = 2_000;
/** For the sessions that are opened before and after the measurement. */
const UNMEASURED_CONNECT_MAX_MS = 30_000;
const LAST_WRITE_MAX_MS = 3_000;
const PROGRESS_MS = 250;

const [action, argument = "", ...addresses] = process.argv.slice(2);
const printLine = (value: unknown) => process.stdout.write(`${JSON.stringify(value)}\n`);

const acknowledged = new Map<string, number>();
let progress: WriterProgress = { acknowledgedAtMs: null };
let keyCount = 0;
let latestPrimary = "";
let failovers = 0;

/** Returns null unless the site is a primary. Queries have no timeout, so only a server or a fence ends a session. */
async function connectToPrimary(host: string, timeoutMs: number): Promise<pg.Client | null> {
  const options = { host, port: POSTGRESQL_PORTS.readWrite, connectionTimeoutMillis: timeoutMs };
  const client = new pg.Client({ ...options, ...APPLICATION });
  client.on("error", () => undefined); // the next query reports the error
  const isPrimary = await client
    .connect()
    .then(() => client.query<{ standby: boolean }>("SELECT pg_is_in_recovery() AS standby"))
    .then(
      ({ rows }) => rows[0]?.standby === false,
      () => false, // a refusal is a result too
    );
  if (isPrimary) return client;
  await client.end();
  return null;
}

function write(client: pg.Client): Promise<boolean> {
  keyCount += 1;
  const key = `${argument}/${keyCount}`;
  return client.query("INSERT INTO ledger.entries (key, value) VALUES ($1, '')", [key]).then(
    () => {
      progress = { acknowledgedAtMs: clock.nowMs() };
      acknowledged.set(key, clock.nowMs());
      if (client.host !== latestPrimary) failovers += 1;
      latestPrimary = client.host;
      return true;
    },
    () => false, // the caller counts it
  );
}

async function writeUntilFailure(client: pg.Client, signal: AbortSignal): Promise<void> {
  while (!signal.aborted && (await write(client))) await clock.sleep(WRITE_EVERY_MS);
}

/** One of these runs for each site, so that a silent site delays no connection to the next primary. */
async function writeAt(host: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const client = await connectToPrimary(host, CONNECT_MAX_MS);
    if (client !== null) await writeUntilFailure(client, signal).then(() => client.end());
    await clock.sleep(RETRY_MS);
  }
}

async function openSession(hosts: readonly string[]): Promise<pg.Client> {
  for (const host of hosts) {
    const client = await connectToPrimary(host, UNMEASURED_CONNECT_MAX_MS);
    if (client !== null) return client;
  }
  throw new Error(`no primary among ${hosts.join(", ")}`);
}

const timelineOf = async (client: pg.Client): Promise<number> =>
  Number((await client.query<{ id: string }>(`SELECT ${PRIMARY_TIMELINE_SQL} AS id`)).rows[0]?.id);

async function runWriters(): Promise<void> {
  const stop = new AbortController();
  process.once("SIGTERM", () => stop.abort());
  const first = await openSession(addresses);
  latestPrimary = first.host;
  const firstTimeline = await timelineOf(first);
  const others = Array.from({ length: BUSY_SESSIONS + IDLE_SESSIONS - 1 }, () => openSession([first.host]));
  const sessions = [first, ...(await Promise.all(others))];
  for (const session of sessions.slice(0, BUSY_SESSIONS)) void writeUntilFailure(session, stop.signal);
  for (const host of addresses) void writeAt(host, stop.signal);
  while (!stop.signal.aborted) {
    printLine(progress);
    await clock.sleep(PROGRESS_MS, stop.signal);
  }
  const acknowledgedAtMs = [...acknowledged.values()];
  const silence = clock.sleep(LAST_WRITE_MAX_MS).then(() => false);
  const survived = await Promise.all(sessions.map((session) => Promise.race([write(session), silence])));
  const keys = [...acknowledged.keys()];
  const last = await openSession([latestPrimary]);
  const { rowCount } = await last.query("SELECT FROM ledger.entries WHERE key = ANY ($1)", [keys]);
  const report: WriterReport = {
    acknowledgedAtMs,
    sessions: sessions.length,
    resets: survived.filter((hasSurvived) => !hasSurvived).length,
    failovers,
    promotions: (await timelineOf(last)) - firstTimeline,
    lost: keys.length - (rowCount ?? 0),
  };
  // Sessions to a lost site never end.
  process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit());
}

if (action === "write") await runWriters();
else if (action === "bulk") await weighDown(addresses, Number(argument), printLine);
else throw new RangeError(`no action ${action}`);
