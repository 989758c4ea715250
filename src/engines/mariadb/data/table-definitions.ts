// Lists the stored generated columns of a stopped member from its table definition files, since its server may not start any more.
//
// The layout is that of TABLE_SHARE::init_from_binary_frm_image in MariaDB's sql/table.cc.
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory } from "../../../platform/runtime/files/files.ts";
import type { NamedTable } from "../backup/binlog/rebuilt-tables.ts";
import { tableKeyOf } from "../backup/findings/watched-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";

const SUFFIX = ".frm";
const MAGIC = 0x01fe;
const VIEW_START = "TYPE=VIEW\n";
const HEADER_BYTES = 64;
/** CHECK TABLE updates these bytes after an upgrade. */
const SERVER_VERSION_AT = [51, 55];
const FORM_INFO_BYTES = 288;
const FIELD_BYTES = 17;
/** Where the form information has the sizes of the sections that precede the expressions: screens, names, enumerations and comments. */
const SECTION_SIZES_AT = [260, 268, 274, 284];
const [FIELD_COUNT_AT, EXPRESSIONS_SIZE_AT] = [258, 286];
/** MariaDB 10.1 and MySQL store generated columns in other ways. */
const EXPRESSIONS_VERSION = 11;
const EXPRESSIONS_HEADER_BYTES = 16;
const EXPRESSION_HEADER_BYTES = 6;
const STORED_COLUMN = 1;

function parse(file: Buffer): string[] | null {
  if (file.readUInt16LE(0) !== MAGIC) return null;
  const formInfo = file.readUInt32LE(HEADER_BYTES + file.readUInt16LE(4));
  const sizeAt = (offset: number) => file.readUInt16LE(formInfo + offset);
  if (sizeAt(EXPRESSIONS_SIZE_AT) === 0) return [];
  const fieldsEnd = formInfo + FORM_INFO_BYTES + sizeAt(FIELD_COUNT_AT) * FIELD_BYTES;
  const start = SECTION_SIZES_AT.reduce((sum, offset) => sum + sizeAt(offset), fieldsEnd);
  const end = start + sizeAt(EXPRESSIONS_SIZE_AT);
  if (file.readUInt8(2) < EXPRESSIONS_VERSION || end > file.length) return null;
  const names: string[] = [];
  let offset = start + EXPRESSIONS_HEADER_BYTES;
  while (offset < end) {
    const nameStart = offset + EXPRESSION_HEADER_BYTES;
    const nameEnd = nameStart + file.readUInt8(offset + 5);
    if (file[offset] === STORED_COLUMN) names.push(file.toString("utf8", nameStart, nameEnd));
    offset = nameEnd + file.readUInt16LE(offset + 3);
  }
  return offset === end ? names : null;
}

/** Takes the content of a .frm file. Returns null if it is damaged, or has generated columns in an old format. Pure. */
export function storedColumnsOf(file: Buffer): string[] | null {
  if (file.toString("latin1", 0, VIEW_START.length) === VIEW_START) return [];
  try {
    return parse(file);
  } catch (cause) {
    if (cause instanceof RangeError) return null;
    throw cause;
  }
}

export interface DefinedTable extends NamedTable {
  /** Null if they are unknown. */
  readonly columns: readonly string[] | null;
}

/** Has the table's file names. */
export interface DefinitionFile extends DefinedTable {
  /** Null if the file cannot be read. */
  readonly checksum: string | null;
}

async function decodeFileName(name: string, query: MariadbRowQuery): Promise<string> {
  if (!name.includes("@")) return name;
  // The server appends @@@ to the device names of Windows.
  const hex = Buffer.from(name.replace(/@@@$/, "")).toString("hex");
  const [row] = await query(`SELECT CONVERT(CONVERT(X'${hex}' USING filename) USING utf8mb4) AS name`);
  return typeof row?.["name"] === "string" ? row["name"] : name;
}

/** A failing disk is a reason to clone, so it must not prevent that. */
function nullIfUnreadable(cause: NodeJS.ErrnoException): null {
  if (cause.syscall === undefined) throw cause;
  return null;
}

/** `query` may read any server, which only decodes names. */
export const decodeFileNames = async (file: NamedTable, query: MariadbRowQuery): Promise<NamedTable> => ({
  database: await decodeFileName(file.database, query),
  table: await decodeFileName(file.table, query),
});

/** The checksum changes whenever the server writes the definition again, which it does for every rebuild, because each has a new UUID. */
export async function readDefinitionFile(
  datadir: string,
  { database, table }: NamedTable,
): Promise<DefinitionFile> {
  const file = await readFile(join(datadir, database, table + SUFFIX)).catch(nullIfUnreadable);
  if (file === null) return { database, table, columns: null, checksum: null };
  const [start, end] = SERVER_VERSION_AT;
  const checksum = createHash("sha256")
    .update(file.subarray(0, start))
    .update(file.subarray(end))
    .digest("hex");
  return { database, table, columns: storedColumnsOf(file), checksum };
}

/** Stands for the tables of a directory that cannot be read. */
export const unknownDefinitions = (database = "*"): DefinitionFile => ({
  database,
  table: "*",
  columns: null,
  checksum: null,
});

async function readDatabase(datadir: string, database: string): Promise<DefinitionFile[]> {
  const names = await listDirectory(join(datadir, database)).catch((cause: NodeJS.ErrnoException) =>
    cause.code === "ENOTDIR" ? [] : nullIfUnreadable(cause),
  );
  if (names === null) return [unknownDefinitions(database)];
  const files: DefinitionFile[] = [];
  for (const name of names.filter((each) => each.endsWith(SUFFIX))) {
    const file = await readDefinitionFile(datadir, { database, table: name.slice(0, -SUFFIX.length) });
    if (file.columns?.length !== 0) files.push(file);
  }
  return files;
}

/** Returns the tables that have or may have stored columns. They include the copies that an interrupted ALTER TABLE has left. */
export async function readDefinitionFiles(datadir: string): Promise<DefinitionFile[]> {
  const entries = await listDirectory(datadir).catch(nullIfUnreadable);
  if (entries === null) return [unknownDefinitions()];
  const files: DefinitionFile[] = [];
  for (const database of entries.filter((name) => name !== "lost+found"))
    files.push(...(await readDatabase(datadir, database)));
  return files;
}

/** `query` may read any server, which only decodes names. */
export async function readStoredDefinitions(
  datadir: string,
  query: MariadbRowQuery,
): Promise<DefinedTable[]> {
  const tables: DefinedTable[] = [];
  for (const file of await readDefinitionFiles(datadir))
    tables.push({ ...(await decodeFileNames(file, query)), columns: file.columns });
  return tables;
}

/** A key depends only on the part before the first character that is not ASCII, and that part can be decoded without a server. */
const decodeAsciiPart = (name: string): string =>
  name
    .replace(/@@@$/, "")
    .replace(/@(00[0-7][\da-f])?/g, (_, hex?: string) =>
      String.fromCharCode(hex === undefined ? 0xff : Number.parseInt(hex, 16)),
    );

/** Returns the `tableKeyOf` of the table that has these file names. */
export const tableKeyOfFile = ({ database, table }: NamedTable): string =>
  tableKeyOf({ database: decodeAsciiPart(database), table: decodeAsciiPart(table) });
