// Makes a loaded SQLite database available to a rehearsal's checks, and to the application at its usual path.
import { rm, symlink } from "node:fs/promises";
import { dirname } from "node:path";
import type { ValidationQuery } from "../../../core/backup.ts";
import { type OutlastError, usageError } from "../../../core/outcome.ts";
import { failing, type Problem, warning } from "../../../core/problem.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { SCAN_WITHIN_MS } from "../../backup/dump-file.ts";
import type { CopyServer, CopyServerSpec, TableCount } from "../../backup/rehearsal-contract.ts";
import { queryFailedError } from "../../backup/validation-query.ts";
import { databaseFile, listCopies, quoteName, selectRows, shellCommand, type SqliteCopy } from "./shell.ts";

/** A virtual table has no pages. Its rows, if the file has them, are in ordinary tables. */
const TABLES =
  "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'";
const MISSING_PARENTS = `SELECT DISTINCT child.name, key."table" FROM (${TABLES}) child, pragma_foreign_key_list(child.name) key
  WHERE key."table" COLLATE NOCASE NOT IN (SELECT name FROM sqlite_master);`;
/** With `.stats on`, the shell prints this after each statement, even after one without rows. */
const STATEMENT_END = "Memory Used:";
const FIRST_VALUE = /^\[\{"(?:[^"\\]|\\.)*":("(?:[^"\\]|\\.)*"|[^,}]*)/;

const refusedError = (message: string, query: ValidationQuery): OutlastError =>
  queryFailedError(Object.assign(new Error(message), { code: "SQLITE_ERROR" }), query);

/** The result is that of the last statement. */
async function runQuery(
  copy: SqliteCopy,
  query: ValidationQuery,
  signal: AbortSignal,
): Promise<string | null> {
  const firstRows = String.raw`"$@" | grep -aE '^(\[\{|${STATEMENT_END})'`;
  const shell = shellCommand(copy, ".timeout 60000", ".mode json", ".stats on");
  const { stdout, stderr } = await runCommand(["sh", "-c", firstRows, "sh", ...shell], {
    input: `${query.text}\n;`,
    signal,
    timeoutMs: SCAN_WITHIN_MS,
    killsChildren: true,
  });
  if (stderr !== "") throw refusedError(stderr.trim(), query);
  const value = FIRST_VALUE.exec(stdout.trimEnd().split("\n").at(-2) ?? "")?.[1] ?? "null";
  return value === "null" ? null : value.startsWith('"') ? (JSON.parse(value) as string) : value;
}

async function countTables(copy: SqliteCopy, readsRows: boolean, signal: AbortSignal): Promise<TableCount[]> {
  const names = (await selectRows(copy, `${TABLES} ORDER BY name;`, signal)).flat();
  const statements = names.map((name) => `SELECT count(*) FROM ${quoteName(name)} NOT INDEXED;`);
  const counts = readsRows ? (await selectRows(copy, statements.join("\n"), signal)).flat() : null;
  return names.map((table, index) => ({
    database: copy.database,
    table,
    partitionOf: null,
    rows: counts === null ? null : Number(counts[index]),
  }));
}

async function findCorruption(copy: SqliteCopy, signal: AbortSignal): Promise<Problem[]> {
  const sql = "PRAGMA ignore_check_constraints=ON; PRAGMA integrity_check(1);";
  const [message = ""] = (await selectRows(copy, sql, signal)).flat();
  if (message === "ok") return [];
  return [
    failing(
      "INDEX_CORRUPT",
      `PRAGMA integrity_check failed: ${message.split("\n").at(-1)}`,
      "run it in production; if it passes there, take backups with '.backup' or VACUUM INTO instead of copying a file that is in use",
    ),
  ];
}

const missingTable = (what: string, report = failing): Problem =>
  report(
    "DEPENDENCY_MISSING",
    `${what}, which the backup lacks`,
    "include the table in the backup, or correct the schema in production",
  );

/** SQLite allows a foreign key without its table. A database file is exact, so production lacks that table too. */
async function findMissingTables(
  copy: SqliteCopy,
  isFromScript: boolean,
  signal: AbortSignal,
): Promise<Problem[]> {
  const missing = (await selectRows(copy, MISSING_PARENTS, signal)).map(([child, parent]) =>
    missingTable(`a foreign key of ${child} refers to the table ${parent}`, isFromScript ? failing : warning),
  );
  for (const [view = ""] of await selectRows(
    copy,
    "SELECT name FROM sqlite_master WHERE type = 'view';",
    signal,
  )) {
    const input = `SELECT * FROM ${quoteName(view)} LIMIT 0;`;
    // A view may also call a function that only the application defines, which is no defect.
    const table = /no such table: (.*)/.exec(
      (await runCommand(shellCommand(copy), { input, signal })).stderr,
    )?.[1];
    if (table !== undefined) missing.push(missingTable(`the view ${view} reads the table ${table}`));
  }
  return missing;
}

/** The environment's files are overlays or copies, so the host's file stays. SQLite keeps its journal next to the link's target. */
async function linkAt(path: string, [copy, other]: readonly SqliteCopy[]): Promise<void> {
  if (copy === undefined || other !== undefined)
    throw usageError(
      "the backup has several SQLite databases, but there is only one path",
      path,
      "list each database on its own",
    );
  await makeDirectory(dirname(path));
  await rm(path, { force: true });
  await symlink(databaseFile(copy), path);
}

export async function serveSqliteCopy(spec: CopyServerSpec): Promise<CopyServer> {
  const copies = await listCopies(spec);
  if (typeof spec.path === "string") await linkAt(spec.path, copies);
  return {
    exited: new AbortController().signal,
    async query(query, signal) {
      const copy = copies.find(({ database }) => copies.length === 1 || database === query.database);
      if (copy === undefined) throw refusedError(`there is no database ${query.database}`, query);
      return await runQuery(copy, query, signal);
    },
    async inventory({ readsRows }, signal) {
      const tables: TableCount[] = [];
      for (const copy of copies) tables.push(...(await countTables(copy, readsRows, signal)));
      return { databases: copies.map(({ database }) => database), tables };
    },
    async findDefects({ verifiesIndexes }, signal) {
      const problems: Problem[] = [];
      for (const copy of copies) {
        if (verifiesIndexes) problems.push(...(await findCorruption(copy, signal)));
        problems.push(...(await findMissingTables(copy, spec.isFromDump, signal)));
      }
      return problems;
    },
  };
}
