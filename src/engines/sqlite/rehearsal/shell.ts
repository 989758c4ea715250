// Runs SQL on a copy with SQLite's command-line shell. A process can be interrupted, which a call into node:sqlite cannot.
import { readdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import type { OutlastError } from "../../../core/outcome.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { SCAN_WITHIN_MS, unreadableDumpError } from "../../backup/dump-file.ts";
import { type CopyLocation, hostCannotTestError } from "../../backup/rehearsal-contract.ts";

/** What an application registers in its own process, or a newer SQLite has. */
const MISSING_ON_HOST =
  /no such (?:module|function|collation sequence|tokenizer): [\w.-]+|unknown function: \w+/;
/** Other messages can quote a row. */
const MESSAGE_WITHOUT_DATA =
  /database disk image is malformed|malformed database schema|file is not a database/;

/** One database file of a copy. */
export interface SqliteCopy extends CopyLocation {
  readonly database: string;
}

const EXTENSION = ".sqlite";

export const databaseFile = ({ dataDirectory, database }: SqliteCopy): string =>
  join(dataDirectory, encodeURIComponent(database) + EXTENSION);

export const listCopies = async (location: CopyLocation): Promise<SqliteCopy[]> =>
  (await readdir(location.dataDirectory))
    .filter((name) => name.endsWith(EXTENSION))
    .map((name) => ({ ...location, database: decodeURIComponent(basename(name, EXTENSION)) }));

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** `setup` has statements or dot-commands that run before the standard input. */
export const shellCommand = (copy: SqliteCopy, ...setup: readonly string[]): string[] => [
  copy.programs["sqlite3"] ?? "sqlite3",
  "-init",
  "/dev/null",
  "-batch",
  "-bail",
  ...setup.flatMap((command) => ["-cmd", command]),
  databaseFile(copy),
];

/** Logs the shell's error output, and returns the error that fits it. */
export async function shellError(copy: SqliteCopy, stderr: string): Promise<OutlastError> {
  await writeFile(join(copy.logDirectory, "log"), stderr);
  const missing = MISSING_ON_HOST.exec(stderr)?.[0];
  if (missing !== undefined)
    return hostCannotTestError(
      `the database needs something that this sqlite3 lacks (${missing})`,
      copy.programs["sqlite3"] ?? "sqlite3",
      "put a build of sqlite3 that has it first on PATH",
    );
  const reason =
    MESSAGE_WITHOUT_DATA.exec(stderr)?.[0] ??
    "the error is printed only to standard error, because it may quote a row";
  return unreadableDumpError(databaseFile(copy), `SQLite cannot read the backup: ${reason}`);
}

/** Returns the rows of all statements, each as the list of its values. Throws DUMP_UNREADABLE or HOST_CANNOT_TEST. */
export async function selectRows(copy: SqliteCopy, sql: string, signal: AbortSignal): Promise<string[][]> {
  const argv = shellCommand(copy, ".mode ascii");
  const { code, stdout, stderr } = await runCommand(argv, { input: sql, signal, timeoutMs: SCAN_WITHIN_MS });
  if (code !== 0) throw await shellError(copy, stderr);
  return stdout
    .split("\x1e")
    .slice(0, -1)
    .map((row) => row.split("\x1f"));
}
