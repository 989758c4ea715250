// The dumps that bench/rehearsal.ts measures, each with the command that a user would type to load it into a default server.
import { join } from "node:path";
import { orThrow } from "../../src/core/outcome.ts";
import { provisionPostgresql } from "../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk, startProcess } from "../../src/platform/runtime/process.ts";
import { until } from "../../test/support/until.ts";
import { printProgress } from "../../src/platform/runtime/print.ts";

/** A new server with default settings. Disposing of it removes its data. */
export interface DefaultServer extends AsyncDisposable {
  readonly version: string;
  /** Runs one of the engine's client programs against it. */
  run(command: readonly string[]): Promise<unknown>;
  /** Adds about that many megabytes of tables and indexes. */
  fill(sizeMB: number): Promise<unknown>;
}

export interface Subject {
  readonly name: string;
  readonly startServer: (directory: string, signal: AbortSignal) => Promise<DefaultServer>;
  readonly dump: (file: string) => readonly string[];
  readonly peer: (file: string) => readonly string[];
  /** `outlast restore` does not take the dump, so the restore phase of a rehearsal is measured in its place. */
  readonly isRehearsalOnly?: true;
  /** The limits relative to the peer's time. Null: the ratio is only reported. */
  readonly restoreMax: number | null;
  readonly rehearsalMax: number | null;
}

export const COMMAND_WITHIN_MS = 3_600_000;
/** Of a row in any of the tables, with its entries in two indexes. */
const ROW_BYTES = 190;
const TABLE_SHARES = [0.4, 0.3, 0.2, 0.1];

const fillTable = (name: string, rows: number): string =>
  `CREATE TABLE ${name} AS SELECT n::bigint AS id, n::bigint * 7919 % 100003 AS customer, timestamptz '2020-01-01' + n * interval '1 s' AS created,
     (n % 9973 / 100.0)::numeric(10, 2) AS amount, md5(n::text) || ' and the words of an ordinary note' AS note FROM generate_series(1, ${rows}) n;
   ALTER TABLE ${name} ADD PRIMARY KEY (id); CREATE INDEX ON ${name} (customer, created)`;

async function startPostgresql(directory: string, signal: AbortSignal): Promise<DefaultServer> {
  const provisioning = { cacheDirectory: defaultCacheDirectory(), progress: printProgress };
  const { programs, version } = orThrow(await provisionPostgresql(null, signal, provisioning));
  const program = (name: string) => join(programs["postgres"] ?? "", "..", name);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => removeTree(directory));
  const data = join(await makeDirectory(directory), "data");
  const options = { signal, timeoutMs: COMMAND_WITHIN_MS, env: { PGHOST: directory, PGUSER: "postgres" } };
  await runCommandOk(
    asUnprivilegedUser([program("initdb"), "-D", data, "-U", "postgres", "--locale=C.UTF-8", "--no-sync"]),
    options,
  );
  const postgres = asUnprivilegedUser([program("postgres"), "-D", data, "-k", directory, "-h", ""]);
  const server = await startProcess(postgres, { stdio: "ignore" });
  cleanup.defer(() => server.stop(60_000, "SIGINT"));
  const create = [program("psql"), "-Xc", "CREATE DATABASE shop"];
  await until("PostgreSQL has started", 60_000, async () => (await runCommand(create, options)).code === 0);
  const run: DefaultServer["run"] = ([name = "", ...args]) => runCommandOk([program(name), ...args], options);
  async function fill(sizeMB: number): Promise<void> {
    for (const [index, share] of TABLE_SHARES.entries())
      await run([
        "psql",
        "-Xc",
        fillTable(`orders_${index}`, Math.round((share * sizeMB * 1e6) / ROW_BYTES)),
        "shop",
      ]);
  }
  return Object.assign(cleanup.move(), { version: `PostgreSQL ${version}`, run, fill });
}

export const SUBJECTS: readonly Subject[] = [
  {
    name: "postgresql-archive",
    startServer: startPostgresql,
    dump: (file) => ["pg_dump", "--format=custom", "--file", file, "shop"],
    peer: (file) => ["pg_restore", "-j2", "--exit-on-error", "--dbname=shop", file],
    restoreMax: 0.8,
    rehearsalMax: 1,
  },
  {
    name: "postgresql-script",
    startServer: startPostgresql,
    dump: (file) => ["pg_dump", "--file", file, "shop"],
    peer: (file) => ["psql", "-Xq", "--set=ON_ERROR_STOP=1", "-f", file, "shop"],
    restoreMax: null,
    rehearsalMax: 1,
  },
];
