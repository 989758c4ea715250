// Reads the names of roles, databases and subscriptions from the files of a data directory, for cases in which no connection is possible.
// The commit log is not consulted, so a result can include a row of a transaction that rolled back. Layouts are those of PostgreSQL 15 to 18.
import { join } from "node:path";
import { readBytes } from "../../../../platform/runtime/files/files.ts";

const PG_AUTHID = 1260;
const PG_DATABASE = 1262;
const PG_SUBSCRIPTION = 6100;
const BOOTSTRAP_SUPERUSER = 10;
const NAME_BYTES = 64;
const PAGE_HEADER_BYTES = 24;
const LP_NORMAL = 1;
/** HEAP_XMAX_INVALID | HEAP_XMAX_LOCK_ONLY (htup_details.h). */
const NOT_DELETED = 0x0880;

/** Shared catalogs move when they are rewritten; pg_filenode.map has pairs of OID and file number after a header of 8 bytes. */
async function catalogFile(dataDirectory: string, oid: number): Promise<Buffer | null> {
  const map = await readBytes(join(dataDirectory, "global", "pg_filenode.map"));
  for (let offset = 8; map !== null && offset < 8 + 8 * map.readInt32LE(4); offset += 8)
    if (map.readUInt32LE(offset) === oid)
      return await readBytes(join(dataDirectory, "global", String(map.readUInt32LE(offset + 4))));
  return null;
}

function* rowsIn(file: Buffer | null): Generator<{ readonly row: Buffer; readonly isLive: boolean }> {
  if (file === null || file.length < PAGE_HEADER_BYTES) return;
  const pageBytes = file.readUInt16LE(18) & 0xff00;
  for (let start = 0; pageBytes > 0 && start + pageBytes <= file.length; start += pageBytes) {
    const page = file.subarray(start, start + pageBytes);
    for (let offset = PAGE_HEADER_BYTES; offset < page.readUInt16LE(12); offset += 4) {
      const pointer = page.readUInt32LE(offset);
      if (((pointer >>> 15) & 3) !== LP_NORMAL) continue;
      const tuple = page.subarray(pointer & 0x7fff, (pointer & 0x7fff) + (pointer >>> 17));
      const isLive = tuple.readUInt32LE(4) === 0 || (tuple.readUInt16LE(20) & NOT_DELETED) !== 0;
      yield { row: tuple.subarray(tuple.readUInt8(22)), isLive };
    }
  }
}

const nameAt = (row: Buffer, offset: number): string =>
  row.toString("utf8", offset, offset + NAME_BYTES).split("\0")[0] ?? "";

const rowsOf = async (dataDirectory: string, oid: number) => [
  ...rowsIn(await catalogFile(dataDirectory, oid)),
];

/** Candidates to try, including earlier names. */
export async function readLoginRoleNames(dataDirectory: string): Promise<string[]> {
  const canLogIn = (await rowsOf(dataDirectory, PG_AUTHID)).filter(
    ({ row }) => row[4 + NAME_BYTES + 4] === 1,
  );
  return [...new Set(canLogIn.map(({ row }) => nameAt(row, 4)))];
}

/** Candidates to try, including earlier names. */
export const readDatabaseNames = async (dataDirectory: string): Promise<string[]> => [
  ...new Set((await rowsOf(dataDirectory, PG_DATABASE)).map(({ row }) => nameAt(row, 4))),
];

/** The strings in pg_database that look like a locale. The byte before a short text has its length, including that byte. */
export async function readDatabaseLocales(dataDirectory: string): Promise<string[]> {
  const texts = (await rowsOf(dataDirectory, PG_DATABASE))
    .filter(({ isLive }) => isLive)
    .map(({ row }) => row.toString("latin1", 4 + NAME_BYTES));
  return texts.flatMap((text) =>
    [...text.matchAll(/[a-z]{2,3}_[A-Z]{2}/g)].map(({ index }) =>
      text.slice(index, index + (text.charCodeAt(index - 1) >> 1) - 1),
    ),
  );
}

/** The role that initdb created, for backups that do not record a superuser. Returns initdb's usual name if the role is not found. */
export async function readBootstrapSuperuser(dataDirectory: string): Promise<string> {
  const versions = (await rowsOf(dataDirectory, PG_AUTHID)).filter(
    ({ row }) => row.readUInt32LE(0) === BOOTSTRAP_SUPERUSER,
  );
  const current = versions.find(({ isLive }) => isLive) ?? versions.at(-1);
  return current === undefined ? "postgres" : nameAt(current.row, 4);
}

export async function readEnabledSubscriptionNames(dataDirectory: string): Promise<string[]> {
  const rows = await rowsOf(dataDirectory, PG_SUBSCRIPTION);
  const enabled = rows.filter(({ row, isLive }) => isLive && row[16 + NAME_BYTES + 4] === 1);
  return [...new Set(enabled.map(({ row }) => nameAt(row, 16)))];
}
