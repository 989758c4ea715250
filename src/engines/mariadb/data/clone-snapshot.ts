// Opens the snapshot from which a clone is dumped. Unlike a backup, a clone refuses no table, because the cluster may
// have no other way to regain a standby:
//
//   non-transactional tables         are locked before the snapshot starts, and read before the lock is released
//   rows that are stored elsewhere   are left out, because loading them would write to that other place
//   history by transaction ID        is left out, because it refers to the source's own transactions
//   stored generated columns         are computed again in UTC, and compared by checksum after the load (changed-columns.ts)
//   invalid views                    are written as files (invalid-views.ts)
//   prepared XA transactions         are replayed from the source's binlog (clone-dump.ts)
import { createReadStream, createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { OutlastError, orThrow } from "../../../core/outcome.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import {
  DUMP_SESSION,
  type DumpSnapshot,
  type DumpSource,
  openDumpSnapshot,
} from "../backup/base/consistent-snapshot.ts";
import { listStoredColumns, type StoredColumn } from "../backup/base/stored-columns.ts";
import { type ColumnChecksum, readColumnChecksum } from "../backup/base/column-checksums.ts";
import { type DumpedTable, dumpTableRows } from "../backup/base/table-rows.ts";
import { dumpTableKey } from "../backup/restore/resume-dump.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { destroyMysqlConnection, queryMysql } from "../target/connect.ts";
import { readInvalidViews } from "./invalid-views.ts";

export interface CloneSnapshot extends DumpSnapshot {
  /** Grows as the tables are read. */
  readonly inexactData: readonly string[];
  /** The checksums of the stored generated columns. Grows likewise. */
  readonly checksums: readonly ColumnChecksum[];
}

/** The engines whose rows mariadb-dump leaves out too. */
const STORED_ELSEWHERE = /^(?:MRG_MyISAM|FEDERATED|CONNECT|OQGRAPH|SPIDER|SPHINX|BLACKHOLE)$/i;
const LOCK_WAIT_S = 30;

const keyOf = ({ database, name }: DumpedTable): string => dumpTableKey(database, name);
const needsLock = ({ database, engine, isTransactional }: DumpedTable): boolean =>
  database !== "mysql" && !isTransactional && !STORED_ELSEWHERE.test(engine);

/** The files of the non-transactional tables are left in the source's directory. */
export async function openCloneSnapshot(
  source: DumpSource,
  expectSilence: () => void,
  signal: AbortSignal,
): Promise<CloneSnapshot> {
  const files = new Map<string, string>();
  const inexactData: string[] = [];
  const checksums: ColumnChecksum[] = [];
  let checksummed: readonly StoredColumn[] = [];
  const checksummedOf = ({ database, name }: DumpedTable) =>
    checksummed.filter((stored) => stored.database === database && stored.table === name);

  /** `query` must see the rows that were dumped. */
  async function recordChecksums(table: DumpedTable, query: MariadbRowQuery): Promise<void> {
    for (const stored of checksummedOf(table)) {
      const column = { ...stored, isVersioned: table.isVersioned };
      checksums.push({ ...column, checksum: await readColumnChecksum(column, query) });
    }
  }

  /** A write that is waiting for the lock would block any other connection's read, so the lock's holder reads. */
  async function underLock<T>(tables: readonly DumpedTable[], start: () => Promise<T>): Promise<T> {
    files.clear();
    checksums.length = 0;
    checksummed = await listStoredColumns(source.query);
    if (checksummed.length > 0) expectSilence(); // Each checksum scans a table, here and after the load, and writes nothing.
    const locked = tables.filter(needsLock);
    if (locked.length === 0) return await start();
    const client = await source.connect();
    const close = () => destroyMysqlConnection(client);
    signal.addEventListener("abort", close, { once: true });
    try {
      const names = locked.map(
        ({ database, name }) => `${quoteMariadbIdentifier(database)}.${quoteMariadbIdentifier(name)} READ`,
      );
      const query: MariadbRowQuery = async (text) =>
        orThrow(await queryMysql(client, { text }, signal, source.displayName)).rows;
      await query(DUMP_SESSION);
      const text = `LOCK TABLES ${names.join(", ")} WAIT ${LOCK_WAIT_S}`;
      const lockResult = await queryMysql(client, { text }, signal, source.displayName);
      if (lockResult.kind !== "done")
        throw new OutlastError({
          ...lockResult.failure,
          what: `cannot lock the non-transactional tables for a clone: ${lockResult.failure.what}`,
          next: "try again when they are not being written, or convert them with ALTER TABLE … ENGINE=InnoDB",
        });
      const started = await start();
      for (const table of locked) {
        const file = join(source.temporaryDirectory, `table-${files.size}.sql`);
        await pipeline(dumpTableRows(table, client), createWriteStream(file, { mode: OWNER_ONLY }), {
          signal,
        });
        files.set(keyOf(table), file);
        await recordChecksums(table, query);
      }
      return started;
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }

  const snapshot = await openDumpSnapshot(source, signal, {
    aroundStart: underLock,
    omittedViews: readInvalidViews,
    afterRows: recordChecksums,
  });
  async function* inserts(table: DumpedTable): AsyncGenerator<Buffer> {
    if (STORED_ELSEWHERE.test(table.engine)) return;
    const name = `${table.database}.${table.name}`;
    const file = files.get(keyOf(table));
    if (file !== undefined) return yield* createReadStream(file);
    const hasForeignHistory = table.columns.some(
      ({ type, period }) => Number(period) === 1 && type === "bigint",
    );
    if (hasForeignHistory) inexactData.push(`the history of ${name}`);
    const withoutHistory = {
      isVersioned: false,
      columns: table.columns.filter(({ period }) => Number(period) !== 1),
    };
    const isPlain = !hasForeignHistory && table.zoneDependentColumns.length === 0;
    yield* snapshot.inserts(
      isPlain ? table : { ...table, zoneDependentColumns: [], ...(hasForeignHistory ? withoutHistory : {}) },
    );
  }
  return { ...snapshot, inserts, inexactData, checksums };
}
