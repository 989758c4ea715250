// Runs two PostgreSQL servers that subscribe to each other, set up by hand as a DBA would. Outlast runs neither, and
// the test tables are created with the manual's statements. Triggers that are not replicated keep an audit trail, from
// which the overwritten updates can be found without Outlast's history or checkers.
import { readFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import pg from "pg";
import { orThrow } from "../../../src/core/outcome.ts";
import { provisionPair } from "../../../src/engines/postgresql/pair/provision.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { blocksOf } from "../../docs/markdown.ts";
import { NET } from "../../support/loopback.ts";
import { createCluster } from "../../support/postgresql-template.ts";
import { eventually } from "../../support/until.ts";
import { type EmulatedMachines, startEmulatedMachines } from "./machines.ts";

export const LOGICAL_PAIR_PASSWORD = "apple-pie-7";
const DIVERGENCE_GUIDE = readFileSync("docs/how-to/active-active.md", "utf8");
export const MACHINES = [1, 2] as const;
const PORT = 5432;
type Row = Readonly<Record<string, unknown>>;

const LAST_WRITE_WINS = `
ALTER TABLE outlast_measure.registers ADD COLUMN changed_at timestamptz NOT NULL DEFAULT clock_timestamp();
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed_at := clock_timestamp(); RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE UPDATE ON outlast_measure.registers FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE FUNCTION newest_wins() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN IF (NEW.changed_at, NEW.value) < (OLD.changed_at, OLD.value) THEN RETURN NULL; END IF; RETURN NEW; END $$;
CREATE TRIGGER newest_wins BEFORE UPDATE ON outlast_measure.registers FOR EACH ROW EXECUTE FUNCTION newest_wins();
ALTER TABLE outlast_measure.registers ENABLE REPLICA TRIGGER newest_wins`;

/** Records each local update, and each row's final value when the row is deleted. */
const AUDIT = `
CREATE TABLE audit (key text, old_value text, new_value text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
  BEGIN INSERT INTO public.audit VALUES (OLD.key, OLD.value, NEW.value); RETURN NULL; END $$;
CREATE TRIGGER audit_update AFTER UPDATE ON outlast_measure.registers FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER audit_delete AFTER DELETE ON outlast_measure.registers FOR EACH ROW EXECUTE FUNCTION audit();
ALTER TABLE outlast_measure.registers ENABLE ALWAYS TRIGGER audit_delete`;

export interface AuditEntry {
  readonly key: string;
  readonly from: string;
  /** null for a delete. */
  readonly to: string | null;
}

export interface LogicalPair extends AsyncDisposable {
  readonly machines: EmulatedMachines;
  host(machine: number): string;
  socketFile(machine: number): string;
  url(host: string): string;
  /** Runs in the database shop, through the server's Unix socket, so it also works during a partition. */
  sql(machine: number, text: string): Promise<readonly Row[]>;
  sqlAtBoth(text: string): Promise<void>;
  /** Returns the entries for accounts since the last call. */
  takeAudit(machine: number): Promise<readonly AuditEntry[]>;
  /** Waits until an order inserted at each site has reached the other. */
  waitForReplication(): Promise<void>;
}

export async function startLogicalPair(net: number): Promise<LogicalPair> {
  const { programs } = orThrow(
    await provisionPair(null, AbortSignal.timeout(300_000), {
      cacheDirectory: defaultCacheDirectory(),
      progress: (line) => void process.stderr.write(`${line}\n`),
    }),
  );
  await using resources = new AsyncDisposableStack();
  const machines = resources.use(await startEmulatedMachines(MACHINES.length));
  const sockets = (machine: number) => join(machines.root, `s${machine}`);
  const socketFile = (machine: number) => join(sockets(machine), `.s.PGSQL.${PORT}`);
  const host = (machine: number) => `127.${NET}.${net}.${machine}`;
  const sql = async (machine: number, text: string, database = "shop") => {
    const client = new pg.Client({ host: sockets(machine), port: PORT, user: "admin", database });
    client.on("error", () => undefined); // the server may stop while the client is connected
    await client.connect();
    try {
      return [await client.query<Row>(text)].flat().at(-1)?.rows ?? [];
    } finally {
      await client.end();
    }
  };
  const sqlAtBoth = async (text: string) => {
    for (const machine of MACHINES) await sql(machine, text);
  };
  let orderCount = 0;
  const waitForReplication = async () => {
    for (const machine of MACHINES) await sql(machine, `INSERT INTO orders VALUES (${++orderCount})`);
    for (const machine of MACHINES) {
      const hasAll = async () => (await sql(machine, "SELECT FROM orders")).length === orderCount;
      await eventually(`machine ${machine} has every order`, 120_000, hasAll, 100);
    }
  };

  for (const machine of MACHINES) {
    const data = join(machines.root, `data${machine}`);
    await mkdir(sockets(machine));
    // Both are copies of one template, so they share their system identifier, as clones do.
    await createCluster(programs["initdb"] ?? "initdb", data, [
      "-U",
      "admin",
      "-A",
      "trust",
      "--locale=C",
      "-E",
      "UTF8",
    ]);
    await writeFile(
      join(data, "pg_hba.conf"),
      "local all admin trust\nlocal all app scram-sha-256\nhost all admin 10.98.0.0/24 trust\n",
    );
    const settings = [
      `listen_addresses=${machines.address(machine)}`,
      `unix_socket_directories=${sockets(machine)}`,
      "wal_level=logical",
      "wal_retrieve_retry_interval=200ms",
      "fsync=off",
      "shared_buffers=32MB",
    ];
    const argv = [programs["postgres"] ?? "postgres", "-D", data, ...settings.flatMap((one) => ["-c", one])];
    await machines.launch(machine, `postgres${machine}`, argv);
    await eventually(`machine ${machine} starts`, 60_000, () => sql(machine, "SELECT", "postgres"), 50);
    await sql(machine, "CREATE DATABASE shop", "postgres");
    await sql(
      machine,
      `CREATE ROLE app LOGIN PASSWORD '${LOGICAL_PAIR_PASSWORD}'; CREATE TABLE orders (id int PRIMARY KEY); CREATE PUBLICATION shop FOR TABLE orders`,
    );
    await machines.door(machine, host(machine), PORT, socketFile(machine));
  }
  for (const machine of MACHINES)
    await sql(
      machine,
      `CREATE SUBSCRIPTION shop CONNECTION 'host=${machines.address(3 - machine)} user=admin dbname=shop' PUBLICATION shop WITH (origin = none, copy_data = false)`,
    );
  const [createTables = "", ...replicateTables] = blocksOf(DIVERGENCE_GUIDE, "sql");
  for (const text of [createTables, LAST_WRITE_WINS, AUDIT, ...replicateTables]) await sqlAtBoth(text);
  await waitForReplication();

  const owned = resources.move();
  return {
    machines,
    host,
    socketFile,
    url: (toHost) => `postgres://app:${LOGICAL_PAIR_PASSWORD}@${toHost}/shop?sslmode=disable`,
    sql,
    sqlAtBoth,
    waitForReplication,
    takeAudit: async (machine) =>
      (await sql(machine, "DELETE FROM audit WHERE key ~ 'account' RETURNING *")).map((row) => ({
        key: row["key"] as string,
        from: row["old_value"] as string,
        to: row["new_value"] as string | null,
      })),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
