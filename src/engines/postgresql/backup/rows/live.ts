// The live PostgreSQL database that rows are restored into. Comparisons take no row locks, and all rows are written in
// one transaction.
import type pg from "pg";
import { OutlastError } from "../../../../core/outcome.ts";
import { destroyPostgresqlClient } from "../../target/connect.ts";
import { redactedUrl } from "../../../connection-string/target-url.ts";
import type {
  RowDigest,
  KeySequence,
  RowRestoreContext,
  LiveRowTarget,
  LiveRowMatch,
} from "../../../backup/row-restore-contract.ts";
import { postgresqlRowError, explainPostgresqlRowFailure } from "./errors.ts";
import { listPostgresqlTables } from "./tables.ts";
import * as sql from "./statements.ts";
import { advanceSequences } from "./sequences.ts";
import {
  alterTablesForRestore,
  findTablesWithoutOnConflict,
  type PostgresqlRowQuery,
} from "./table-changes.ts";
import { connectToSource } from "../source.ts";

const DIGEST_BATCH = 10_000;

export async function openLivePostgresqlRows(task: RowRestoreContext): Promise<LiveRowTarget> {
  const { url, signal } = task;
  const displayUrl = redactedUrl(url);
  const client = await connectToSource(task).catch((cause: unknown) => {
    throw cause instanceof OutlastError
      ? new OutlastError(explainPostgresqlRowFailure(cause.failure))
      : cause;
  });
  const abort = () => destroyPostgresqlClient(client);
  signal.addEventListener("abort", abort, { once: true });
  const close = () => {
    signal.removeEventListener("abort", abort);
    destroyPostgresqlClient(client);
  };
  using cleanup = new DisposableStack();
  cleanup.defer(close);
  const query = async <Row extends object>(text: string, values: readonly unknown[] = []) => {
    try {
      return await client.query<Row & pg.QueryResultRow>(text, [...values]);
    } catch (cause) {
      throw postgresqlRowError(cause, true, displayUrl);
    }
  };
  const rowsOf: PostgresqlRowQuery = async <Row extends object>(
    text: string,
    ...values: readonly unknown[]
  ) => (await query<Row>(text, values)).rows;
  const run = <Row extends object>({ text, values }: sql.Statement) => query<Row>(text, values);
  await query(sql.SESSION);
  const [facts] = await rowsOf<{ database: string; encoding: string; standby: boolean; role: string }>(
    `select current_database() as database, current_setting('server_encoding') as encoding, pg_is_in_recovery() as standby,
      current_setting('session_replication_role') as role`,
  );
  if (facts?.encoding === "SQL_ASCII") throw encodingError(displayUrl);
  // As a replica, the session would check no foreign keys, and would fire other triggers than those that are listed.
  if (facts?.role === "replica") await query("set session_replication_role = origin");
  let revertTableChanges = async () => {};
  let withoutOnConflict: ReadonlySet<string> = new Set();
  let counters: readonly KeySequence[] = [];
  cleanup.move();

  return {
    displayUrl,
    database: facts?.database ?? "",
    tables: () => listPostgresqlTables(client, displayUrl, "live"),
    async values(table, key) {
      const { rows } = await run<{ display: (string | null)[] }>(sql.liveValues(table, key));
      return rows[0]?.display ?? [];
    },
    async lookUp(table, keys, lock = false) {
      const { rows: present } = await run<LiveRowMatch>(sql.selectPresent(table, keys, lock));
      const conflicts = present.length < keys.length ? sql.selectUniqueConflicts(table, keys) : null;
      const conflictRows = conflicts === null ? [] : (await run<{ ordinal: number }>(conflicts)).rows;
      return { present, uniqueConflicts: conflictRows.map((each) => each.ordinal) };
    },
    async *sortedDigests(table) {
      await query(`begin read only; declare digests no scroll cursor for ${sql.sortedDigests(table, null)}`);
      const next = () => rowsOf<{ digest: string }>(`fetch ${DIGEST_BATCH} from digests`);
      for (let rows = await next(); rows.length > 0; rows = await next())
        yield rows.map(({ digest }) => digest);
      await query("rollback");
    },
    async begin(options) {
      if (facts?.standby === true) throw readOnlyError(displayUrl);
      await query("begin isolation level read committed");
      revertTableChanges = await alterTablesForRestore(options, rowsOf, displayUrl);
      withoutOnConflict = await findTablesWithoutOnConflict(options.tables, rowsOf);
      counters = options.sequences;
    },
    insert: async (table, rows) =>
      (await run<RowDigest>(sql.insertMissing(table, rows, !withoutOnConflict.has(table.name)))).rows,
    async overwrite(table, rows, writerXids) {
      if (table.settable.length === 0) return [];
      const { rows: locked } = await run<{ ordinal: number; was: string }>(
        sql.lockRows(table, rows, writerXids),
      );
      const lockedRows = locked.map(({ ordinal: at }) => rows[at] ?? "");
      const { rows: written } = await run<RowDigest & { ordinal: number }>(
        sql.overwriteRows(table, lockedRows),
      );
      return written.map(({ ordinal: at, key, digest }) => ({ key, digest, was: locked[at]?.was ?? "" }));
    },
    async remove(table, rows, referencingKeys) {
      const [keys, digests] = [rows.map(({ key }) => key), rows.map(({ digest }) => digest)];
      return (await run(sql.deleteInserted(table, keys, digests, referencingKeys))).rowCount ?? 0;
    },
    async revert(table, rows) {
      const [previous, digests] = [rows.map(({ was }) => was), rows.map(({ digest }) => digest)];
      return (await run(sql.revertOverwritten(table, previous, digests))).rowCount ?? 0;
    },
    async commit() {
      await query("set constraints all immediate");
      await revertTableChanges();
      const notices = await advanceSequences(counters, rowsOf, displayUrl); // Last, because a rollback does not undo it.
      const { command } = await query("commit");
      if (command !== "COMMIT") throw new RangeError(`PostgreSQL responded to COMMIT with ${command}`);
      return notices;
    },
    [Symbol.asyncDispose]: async () => close(),
  };
}

const readOnlyError = (where: string): OutlastError =>
  new OutlastError({
    code: "READ_ONLY",
    definite: true,
    what: "this server is a read-only standby",
    where,
    next: "connect to the primary",
  });

const encodingError = (where: string): OutlastError =>
  new OutlastError({
    code: "DATABASE_ENCODING",
    definite: true,
    what: "the database encoding is SQL_ASCII, so its text values cannot be compared reliably",
    where,
    next: "copy the rows manually with psql: \\copy (select …) to a file, then \\copy from that file",
  });
