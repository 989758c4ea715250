// An application that keeps writing to pgbench's database on whichever server is the primary, and remembers which
// transactions were acknowledged. It shares no code with Outlast.
import assert from "node:assert/strict";
import pg from "pg";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { until } from "../../support/until.ts";

const ACCOUNTS = 100_000;
const INTERVAL_MS = 25;
const TIMEOUT_MS = 3_000;
const PROGRESS_TIMEOUT_MS = 90_000;
const PROGRESS_WRITES = 20;

export const psqlCommand = (sql: string, database = "postgres", options = ""): string =>
  `runuser -u postgres -- psql -XAtq ${options} -c "${sql}" ${database}`;

export const CREATE_PAYMENTS =
  "CREATE TABLE payments (id int PRIMARY KEY); GRANT ALL ON ALL TABLES IN SCHEMA public TO app";

/** Creates the application's role and data on a primary. pg_hba.conf must admit the role `app`. */
export const CREATE_SHOP = [
  psqlCommand("CREATE ROLE app LOGIN PASSWORD 'app-password'"),
  psqlCommand("CREATE DATABASE shop OWNER app"),
  "runuser -u postgres -- pgbench --initialize --quiet shop",
  psqlCommand(CREATE_PAYMENTS, "shop"),
].join(" && ");

const PAY = `WITH payment AS (INSERT INTO payments VALUES ($1))
  UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = $1 % ${ACCOUNTS} + 1`;

/** The input of `assertComplete`. Every payment adds 1 to a balance. */
export const AUDIT_QUERY =
  "SELECT count(*), sum(abalance), (SELECT string_agg(id::text, ',') FROM payments) FROM pgbench_accounts";

export interface LiveClient extends AsyncDisposable {
  /** Waits until one server other than `except` has acknowledged several more writes, and returns its name. */
  nextWrites(except?: string): Promise<string>;
  /** The last error of each server that has had one. */
  errors(): Readonly<Record<string, string>>;
  stop(): Promise<void>;
  /** Checks that psql's output for AUDIT_QUERY has every acknowledged write, and consistent balances. */
  assertComplete(audit: string, where: string): void;
}

/** `addresses` maps the servers' names to their addresses. With `ca`, the client verifies them over TLS. */
export function startLiveClient(addresses: Readonly<Record<string, string>>, ca?: string): LiveClient {
  const acknowledged: { readonly id: number; readonly server: string }[] = [];
  const errors = new Map<string, string>();
  const stopping = new AbortController();
  let lastId = 0;

  const writeUntilError = async (server: string, host: string) => {
    const client = shopClient(host, ca);
    try {
      await client.connect();
      while (!stopping.signal.aborted) {
        const id = (lastId += 1);
        await client.query(PAY, [id]);
        acknowledged.push({ id, server });
        await clock.sleep(INTERVAL_MS);
      }
    } catch (cause) {
      errors.set(server, String(cause));
    } finally {
      client.connection.stream.destroy(); // a lost server would never answer a polite goodbye
    }
  };
  const running = (async () => {
    while (!stopping.signal.aborted) {
      for (const [server, host] of Object.entries(addresses))
        if (!stopping.signal.aborted) await writeUntilError(server, host);
      await clock.sleep(4 * INTERVAL_MS);
    }
  })();
  const stop = () => {
    stopping.abort();
    return running;
  };

  return {
    async nextWrites(except) {
      const from = acknowledged.length;
      const steadyServer = () => {
        const recent = acknowledged.slice(from).slice(-PROGRESS_WRITES);
        const [server = null, other] = new Set(recent.map((write) => write.server));
        return recent.length === PROGRESS_WRITES && other === undefined && server !== except ? server : null;
      };
      return await until("the client writes", PROGRESS_TIMEOUT_MS, steadyServer).catch((cause: unknown) => {
        throw new Error(`the client cannot write: ${JSON.stringify(Object.fromEntries(errors))}`, { cause });
      });
    },
    errors: () => Object.fromEntries(errors),
    stop,
    assertComplete(audit, where) {
      const [accounts, balance, ids = ""] = audit.trim().split("|");
      const present = new Set(ids.split(",").map(Number));
      assert.ok(acknowledged.length > 0);
      assert.deepEqual(
        acknowledged.filter(({ id }) => !present.has(id)),
        [],
        `${where} lacks acknowledged writes`,
      );
      assert.deepEqual([Number(accounts), Number(balance)], [ACCOUNTS, present.size], where);
    },
    [Symbol.asyncDispose]: stop,
  };
}

/** Whether the application can open a session on this server. */
export async function admitsClients(host: string): Promise<boolean> {
  const client = shopClient(host);
  try {
    await client.connect();
    return true;
  } catch {
    return false;
  } finally {
    client.connection.stream.destroy();
  }
}

function shopClient(host: string, ca?: string): pg.Client {
  const client = new pg.Client({
    host,
    port: 5432,
    user: "app",
    password: "app-password",
    database: "shop",
    ...(ca === undefined ? {} : { ssl: { ca, host } }),
    connectionTimeoutMillis: TIMEOUT_MS,
    query_timeout: TIMEOUT_MS,
  });
  client.on("error", () => undefined); // the next query reports the error
  return client;
}
