// Reads rows from a restored PostgreSQL data directory, through an isolated server that is shut down cleanly
// afterwards.
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import type pg from "pg";
import { definiteError, orThrow, type OutlastError } from "../../../../core/outcome.ts";
import { runsInDataDirectory } from "../../adoption/running-server.ts";
import { destroyPostgresqlClient } from "../../target/connect.ts";
import { provisionPostgresql } from "../../provision/provision.ts";
import { shellQuote } from "../../../../core/text/shell-quote.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { readText, fileSize } from "../../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";
import type {
  KeySequence,
  ParentRow,
  RestoredRow,
  RestoredRowSource,
  RowRestoreContext,
} from "../../../backup/row-restore-contract.ts";
import { readBootstrapSuperuser } from "../isolated/shared-catalogs.ts";
import {
  type IsolatedPostgresql,
  postgresqlStartError,
  type IsolatedPostgresqlSpec,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { connectToIsolated } from "../isolated/login.ts";
import { postgresqlRowError } from "./errors.ts";
import * as sql from "./statements.ts";
import { listPostgresqlTables, relationName, sequencesOf } from "./tables.ts";
import { stopAfter } from "../../../backup/stop-after.ts";
import { nothingRestoredError } from "../../../backup/tool-errors.ts";

/** Rows per fetch. Only a key and a digest are fetched for each row, whatever its size. */
const BATCH = 2_000;

const SEQUENCES = `select distinct ${relationName("s.seqrelid")} as name, pg_sequence_last_value(s.seqrelid)::text as at
  from unnest($1::regclass[]) as written(oid), lateral (${sequencesOf("written.oid")}) s
  where pg_sequence_last_value(s.seqrelid) is not null order by 1`;

export async function withRestoredPostgresqlRows<T>(
  folder: string,
  database: string,
  task: RowRestoreContext,
  body: (rows: RestoredRowSource) => Promise<T>,
): Promise<T> {
  const version = (await readText(join(folder, "PG_VERSION")))?.trim() ?? null;
  if (version === null) throw nothingRestoredError("PostgreSQL", folder);
  if ((await fileSize(join(folder, "standby.signal"))) !== null) throw standbyError(folder);
  const pid = Number.parseInt((await readText(join(folder, "postmaster.pid"))) ?? "", 10);
  if (await runsInDataDirectory(pid, await realpath(folder))) throw stillRunningError(folder);
  const { signal } = task;
  const { programs } = orThrow(await provisionPostgresql(version, signal, task));
  return await withServerDirectory(folder, async (own) => {
    const place = { folder, signal, programs, logs: null, admin: await readBootstrapSuperuser(folder) };
    const server = await startIsolatedPostgresql(place, own, {});
    if ("words" in server)
      throw /lock file .* already exists/.test(server.words)
        ? stillRunningError(folder)
        : postgresqlStartError(server.words, folder);
    await using _ = server;
    let client: pg.Client;
    try {
      client = await connectToIsolated(server.connection, database);
      await client.query(sql.SESSION);
      await client.query("begin isolation level repeatable read read only");
    } catch (cause) {
      throw postgresqlRowError(cause, true, `the restored database in ${folder}`);
    }
    const rows = rowsOf(client, folder, (names) =>
      dumpDefinitions(place, server.connection, database, names),
    );
    return await stopAfter(body(rows), task.progress, async () => {
      destroyPostgresqlClient(client);
      await server.stop();
    });
  });
}

/** The two psql meta-commands that pg_dump writes around its statements. */
const PSQL_META_COMMANDS = /^\\(?:un)?restrict \w+$/gm;

/** Returns the definitions of the named tables, from pg_dump. */
async function dumpDefinitions(
  { folder, programs, signal }: IsolatedPostgresqlSpec,
  { host, port, user, options }: IsolatedPostgresql["connection"],
  database: string,
  names: readonly string[],
): Promise<string> {
  const program = join(dirname(programs["postgres"] ?? ""), "pg_dump");
  const argv = [program, "--schema-only", "-h", host, "-p", String(port), "-U", user, "-d", database].concat(
    "--encoding=UTF8", // The dump sets the client encoding of the live session.
    names.flatMap((name) => ["-t", name]),
  );
  const { stdout } = await runCommandOk(asUnprivilegedUser(argv, folder), {
    signal,
    env: { LC_ALL: "C", PGOPTIONS: options },
  });
  return stdout.replaceAll(PSQL_META_COMMANDS, "");
}

const PARTITIONS = `select format('%I.%I', n.nspname, c.relname) as name from pg_partition_tree($1::regclass) tree
  join pg_class c on c.oid = tree.relid join pg_namespace n on n.oid = c.relnamespace where c.oid <> $1::regclass`;

function rowsOf(
  client: pg.Client,
  folder: string,
  dump: (names: readonly string[]) => Promise<string>,
): RestoredRowSource {
  const where = `the restored database in ${folder}`;
  const ask = async <Row extends object>(text: string, ...values: readonly unknown[]): Promise<Row[]> => {
    try {
      return (await client.query<Row & pg.QueryResultRow>(text, [...values])).rows;
    } catch (cause) {
      throw postgresqlRowError(cause, true, where);
    }
  };
  const found = (at: readonly string[]) => {
    const pairs = at.map((each) => each.split(" "));
    return [pairs.map(([relation]) => relation), pairs.map(([, place]) => place)];
  };
  async function* batches<Row extends object>(query: string): AsyncGenerator<readonly Row[]> {
    await ask("close all"); // cursors of an aborted comparison
    await ask(`declare back no scroll cursor for ${query}`);
    // The next batch is fetched while the live server looks up the current one. Its error waits until it is needed.
    const next = () => Promise.allSettled([ask<Row>(`fetch ${BATCH} from back`)]);
    for (let coming = next(); ; ) {
      const [fetched] = await coming;
      if (fetched.status === "rejected") throw fetched.reason;
      if (fetched.value.length === 0) return;
      coming = next();
      yield fetched.value;
    }
  }
  return {
    tables: () => listPostgresqlTables(client, where, "restored"),
    scan: (table, condition) => batches<RestoredRow>(sql.scanDigests(table, condition)),
    async *sortedDigests(table, condition) {
      for await (const rows of batches<{ digest: string }>(sql.sortedDigests(table, condition)))
        yield rows.map(({ digest }) => digest);
    },
    async count(table, condition) {
      const [counted] = await ask<{ rows: number }>(sql.countRows(table, condition));
      return Number(counted?.rows);
    },
    async parents(table, at, query) {
      type Row = Omit<ParentRow, "at"> & { readonly place: number; readonly at: string | null };
      const rows = await ask<Row>(sql.selectParents(table, query), ...found(at));
      return rows.map(({ place, ...row }) => ({
        place,
        parent: row.at === null ? null : { ...row, at: row.at },
      }));
    },
    read: async (table, at) =>
      (await ask<{ whole: string }>(sql.readRows(table), ...found(at))).map(({ whole }) => whole),
    values: async (table, at) =>
      (await ask<{ told: (string | null)[] }>(sql.restoredValues(table), ...found(at))).map(
        ({ told }) => told,
      ),
    async definition(name) {
      const partitions = await ask<{ name: string }>(PARTITIONS, name);
      return [await dump([name, ...partitions.map((each) => each.name)])];
    },
    counters: (tables) =>
      ask<KeySequence>(
        SEQUENCES,
        tables.map(({ name }) => name),
      ),
  };
}

const stillRunningError = (folder: string): OutlastError =>
  definiteError(
    "RESTORED_RUNS",
    4,
    "a server is running on this data directory",
    folder,
    `if this is the restored database, stop its server: pg_ctl stop -D ${shellQuote(folder)}`,
  );

const standbyError = (folder: string): OutlastError =>
  definiteError(
    "RESTORED_IS_STANDBY",
    4,
    "this data directory is a standby",
    folder,
    "restore into another directory without --standby, and pass that directory to --from",
  );
