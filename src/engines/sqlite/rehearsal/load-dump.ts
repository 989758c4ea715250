// Recognises a SQLite database file or the script of `.dump`, and turns it into the copy's database file.
import { open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import {
  type DumpFile,
  pipedInto,
  SCAN_WITHIN_MS,
  scanDump,
  truncatedDumpError,
  unreadableDumpError,
} from "../../backup/dump-file.ts";
import type { DumpHeader, DumpLoadTask, LoadedDump } from "../../backup/rehearsal-contract.ts";
import { databaseFile, selectRows, shellCommand, shellError } from "./shell.ts";
import { hasIgnoredCommit } from "./wal.ts";

const MAGIC = "SQLite format 3\0";
const SCRIPT_START = /^(?:\/\*.*\*\/\r?\n)*(?:PRAGMA foreign_keys=OFF;\r?\n)?BEGIN TRANSACTION;\r?\n/;
/** A script is one transaction. If the shell cannot read a table, it writes a comment and goes on. */
const SCRIPT_LINES = String.raw`^(BEGIN TRANSACTION;|COMMIT;|ROLLBACK; -- due to errors|/\*{4,} (CORRUPTION )?ERROR)`;
/** SQLite's own name for the database in a file. Unlike the file's name, it is the same every night. */
const ONLY_DATABASE = "main";
const SIDE_FILE = /-(?:wal|shm|journal)$/;
const BULK_SETTINGS = [
  ".dbconfig defensive off", // A script writes virtual tables directly into the schema.
  "PRAGMA journal_mode=OFF",
  "PRAGMA synchronous=OFF",
  "PRAGMA cache_size=-65536",
];

/** Pure. Every version reads the file format, but scripts from 3.50 on can call a new function. */
export function recogniseSqliteDump(head: Buffer): DumpHeader | null {
  if (head.toString("latin1", 0, MAGIC.length) === MAGIC)
    return { format: "physical", version: null, database: null };
  if (!SCRIPT_START.test(head.toString("latin1", 0, 1_024))) return null;
  return {
    format: "script",
    version: /[(,]unistr\('/.test(head.toString("latin1")) ? "3.50" : null,
    database: null,
  };
}

/** Returns the only file of a directory, apart from SQLite's own side files. */
async function onlyFile(directory: string): Promise<string | null> {
  const entries = await readdir(directory, { withFileTypes: true });
  const [only, other] = entries.filter(({ name }) => !SIDE_FILE.test(name));
  return only?.isFile() === true && other === undefined ? join(directory, only.name) : null;
}

export async function recogniseSqliteDirectory(directory: string): Promise<DumpHeader | null> {
  const path = await onlyFile(directory);
  if (path === null) return null;
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(MAGIC.length));
  return recogniseSqliteDump(buffer);
}

async function loadScript(task: DumpLoadTask, signal: AbortSignal): Promise<void> {
  const { file } = task;
  const [scan, load] = await Promise.allSettled([
    scanDump(file.path, pipedInto(file, ["cat"]), SCRIPT_LINES, signal),
    runCommand(pipedInto(file, shellCommand(task, ...BULK_SETTINGS)), { signal, timeoutMs: SCAN_WITHIN_MS }),
  ]);
  if (scan.status === "rejected") throw scan.reason;
  if (load.status === "rejected") throw load.reason;
  if (scan.value.some((line) => /^(?:ROLLBACK|\/\*)/.test(line)))
    throw unreadableDumpError(file.path, "the script records that .dump could not read the whole database");
  if (scan.value.at(-1) !== "COMMIT;") throw truncatedDumpError(file.path);
  if (load.value.code !== 0) throw await shellError(task, load.value.stderr);
}

async function copyDatabase(file: DumpFile, target: string, signal: AbortSignal): Promise<void> {
  for (const suffix of ["", "-wal", "-journal"]) {
    if ((await stat(file.path + suffix).catch(ifMissing(null))) === null) continue;
    const source = suffix === "" ? file : { path: file.path + suffix, decompressor: null };
    const argv = pipedInto(source, ["sh", "-c", 'cat >"$0"', target + suffix]);
    const { code, stderr } = await runCommand(argv, { signal, timeoutMs: SCAN_WITHIN_MS });
    if (code !== 0 || stderr !== "") throw unreadableDumpError(file.path, stderr.trim().split("\n")[0] ?? "");
  }
}

async function loadDatabase(task: DumpLoadTask, signal: AbortSignal): Promise<void> {
  const isDirectory = (await stat(task.file.path)).isDirectory();
  const file = {
    ...task.file,
    path: (isDirectory ? await onlyFile(task.file.path) : null) ?? task.file.path,
  };
  const target = databaseFile(task);
  await copyDatabase(file, target, signal);
  const { size } = await stat(target);
  // SQLite deletes the log after the checkpoint, but it stays readable through this handle.
  await using wal = await open(`${target}-wal`).catch(ifMissing(null));
  const [checkpoint, pageSize] = await selectRows(task, "PRAGMA wal_checkpoint; PRAGMA page_size;", signal);
  const pageBytes = Number(pageSize?.[0]);
  // SQLite notices missing pages, but fills a partial one with zeros.
  if (size % pageBytes !== 0)
    throw unreadableDumpError(file.path, "the database file is truncated: it ends within a page");
  if (wal !== null && (await hasIgnoredCommit(wal, pageBytes, Math.max(0, Number(checkpoint?.[1])))))
    throw unreadableDumpError(
      `${file.path}-wal`,
      "the write-ahead log is truncated or damaged, and SQLite would silently discard its last transactions",
    );
}

export async function loadSqliteDump(task: DumpLoadTask, signal: AbortSignal): Promise<LoadedDump> {
  const { following = [] } = task;
  for (const part of following.length === 0 ? [{ ...task, database: ONLY_DATABASE }] : [task, ...following])
    await (part.header.format === "script" ? loadScript : loadDatabase)({ ...task, ...part }, signal);
  return { additions: [] };
}
