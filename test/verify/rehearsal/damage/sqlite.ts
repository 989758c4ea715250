// The SQLite source of the generator of damaged backups.
import { join } from "node:path";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type BackupFormat, provisionEngine, type SourceDatabase, TABLES } from "./source.ts";

const WAL_HEADER_BYTES = 32;
const FRAME_BYTES = 24 + 4_096;
const FORMATS: readonly BackupFormat[] = [
  {
    name: "file with its WAL",
    script: 'cp "$SOURCE" backup; cp "$SOURCE-wal" backup-wal',
    isChecksummed: (file) => file.endsWith("-wal"),
    // The result is the database at an earlier commit.
    conceals: ({ kind, file, at }) =>
      file.endsWith("-wal") &&
      (kind === "cut" ? (at - WAL_HEADER_BYTES) % FRAME_BYTES === 0 : kind !== "change"),
  },
  { name: ".dump", script: 'sqlite3 -readonly "$SOURCE" .dump >backup' },
  { name: ".backup", script: 'sqlite3 -readonly "$SOURCE" ".backup backup"' },
  {
    name: ".backup, gzip",
    script: 'sqlite3 -readonly "$SOURCE" ".backup copy"; gzip <copy >backup; rm copy',
  },
  { name: ".dump, gzip", script: 'sqlite3 -readonly "$SOURCE" .dump | gzip >backup' },
];

export async function startSqliteSource(_host: string, directory: string): Promise<SourceDatabase> {
  const { server: sqlite3, PATH } = await provisionEngine("sqlite");
  const file = join(directory, "shop.db");
  const tables = Object.entries(TABLES).map(
    ([
      table,
      rows,
    ]) => `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, body TEXT); CREATE INDEX ${table}_body ON ${table} (body);
      INSERT INTO ${table} SELECT value, hex(sha3(value)) FROM generate_series(1, ${rows});`,
  );
  // The last transactions stay in the WAL.
  const updates = Object.keys(TABLES).map((table) => `UPDATE ${table} SET body = lower(body) WHERE id < 30;`);
  const input = [...tables, "PRAGMA journal_mode=WAL;", ".dbconfig no_ckpt_on_close on", ...updates].join(
    "\n",
  );
  await runCommandOk([sqlite3, "-bail", file], { input });
  const selects = Object.keys(TABLES).map((table) => `SELECT * FROM ${table} ORDER BY id;`);
  const digestQuery = `SELECT hex(sha3_query('${selects.join("")} SELECT name FROM sqlite_master ORDER BY 1'))`;
  return {
    address: null,
    env: { PATH, SOURCE: file },
    formats: FORMATS,
    digestQuery,
    digest: (await runCommandOk([sqlite3, "-readonly", file, digestQuery])).stdout.trim(),
    [Symbol.asyncDispose]: () => removeTree(directory),
  };
}
