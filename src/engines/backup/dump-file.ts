// Reads a database dump as people keep it: a file, possibly compressed, or the directory of `pg_dump --format=directory`.
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { runCommand } from "../../platform/runtime/process.ts";

export interface DumpFile {
  readonly path: string;
  /** The program that decompresses it; null if it is not compressed. */
  readonly decompressor: string | null;
}

/** By the first bytes of a file, in hexadecimal. */
const DECOMPRESSORS = {
  "1f8b": "gzip",
  "28b52ffd": "zstd",
  "502a4d18": "zstd", // pzstd begins with a skippable frame
  "425a68": "bzip2",
  fd377a585a00: "xz",
  "04224d18": "lz4",
  "02214c18": "lz4",
} as const;
const TABLE_OF_CONTENTS = "toc.dat";
/** pg_dumpall states its version only after all roles. */
const HEAD_BYTES = 2 * 1024 * 1024;
export const SCAN_WITHIN_MS = 24 * 3_600_000;
const SCAN_OUTPUT_MAX_BYTES = 256 * 1024 * 1024;
/** The error of psql or pg_restore. */
const ERROR_MESSAGE =
  /^(?:(?:psql:\S* |pg_restore: error: .*?)?ERROR: +|(?:psql:\S* |pg_restore: )error: )(.*)/m;
/** Other messages can quote a row, which must not appear in a report. */
const MESSAGE_WITHOUT_DATA =
  /^(?:extension |invalid (?:locale|LC_|command \\(?:un)?restrict)|unsupported version|could not (?:open|read|access|load|find block|uncompress|extend)|(?:collation|database|function|role|schema|tablespace|type) .* (?:does not exist|already exists)$)/;

/** Pure. Returns null unless the log's first error certainly contains no user data. */
export function reportableLoadError(log: string): string | null {
  const message = ERROR_MESSAGE.exec(log)?.[1] ?? "";
  return MESSAGE_WITHOUT_DATA.test(message) ? message : null;
}

/** Pure. Takes the first bytes of a file, and returns null if it is not compressed. */
export const decompressorOf = (head: Buffer) =>
  Object.entries(DECOMPRESSORS).find(([start]) => head.toString("hex", 0, 8).startsWith(start))?.[1] ?? null;

/** sh has no pipefail. A decompressor finds damage only at the end of the file, so what the consumer leaves is read too. */
const DECOMPRESS_INTO = `program=$1; shift; exec 4>&1
code=$({ { "$program" -dc <"$0" 3>&- 4>&-; echo $? >&3; } | { "$@" && cat >/dev/null; } 3>&- >&4 4>&-; } 3>&1) || exit
exit "$code"`;

/** Pure. A command that pipes the decompressed file into `consumer`. It exits with the consumer's code, or else the decompressor's. */
export const pipedInto = ({ path, decompressor }: DumpFile, consumer: readonly string[]): string[] => [
  "sh",
  "-c",
  decompressor === null ? 'shift; exec "$@" <"$0"' : DECOMPRESS_INTO,
  path,
  decompressor ?? "",
  ...consumer,
];

export const unreadableDumpError = (path: string, reason: string): OutlastError =>
  definiteError("DUMP_UNREADABLE", 1, reason, path, "check the job that writes the dump, and take a new one");

/** Reads the start of a decompressed file, which messages call `name`. Throws DUMP_UNREADABLE if it is empty. */
export async function readFirstBytes(
  { path, decompressor }: DumpFile,
  count: number,
  signal: AbortSignal,
  name = "the dump",
): Promise<Buffer> {
  const reader = decompressor === null ? ["cat"] : [decompressor, "-dc"];
  const { stdout, stderr } = await runCommand(
    ["sh", "-c", `"$@" <"$0" | head -c ${count} | base64`, path, ...reader],
    { signal },
  );
  if (stdout !== "") return Buffer.from(stdout, "base64");
  throw unreadableDumpError(
    name,
    stderr.trim() === "" ? `${name} is empty` : `${name} cannot be read: ${stderr.trim()}`,
  );
}

export async function readDumpHead(file: DumpFile, signal: AbortSignal): Promise<Buffer> {
  const path = (await stat(file.path)).isDirectory() ? join(file.path, TABLE_OF_CONTENTS) : file.path;
  const bytes = await readFirstBytes({ ...file, path }, HEAD_BYTES, signal);
  refuseConvertedScript(file.path, bytes.toString("latin1"));
  return bytes;
}

/** The database's client could not load such a script in a real recovery, so it is not converted here. */
function refuseConvertedScript(path: string, head: string): void {
  if (head.startsWith("\xff\xfe") || head.startsWith("\xfe\xff"))
    throw definiteError(
      "DUMP_UNREADABLE",
      1,
      "the file is encoded in UTF-16, as after a redirection with > in Windows PowerShell, and the database's client cannot load it",
      path,
      "take a new dump with 'pg_dump --file' or 'mariadb-dump --result-file'",
    );
  if (/^(?:--|\/\*)[^\n]*$/.test(head) && head.includes("\r"))
    throw unreadableDumpError(
      path,
      "the script's lines end with carriage returns alone, and the database's client cannot load it",
    );
}

/** Returns the lines of the command's output that match an extended regular expression. Throws DUMP_UNREADABLE if anything reports an error. */
export async function scanDump(
  path: string,
  producer: readonly string[],
  pattern: string,
  signal: AbortSignal,
): Promise<string[]> {
  const argv = ["sh", "-c", '"$@" | grep -aE -e "$0"', pattern, ...producer];
  const { stdout, stderr } = await runCommand(argv, {
    signal,
    timeoutMs: SCAN_WITHIN_MS,
    outputMaxBytes: SCAN_OUTPUT_MAX_BYTES,
  });
  if (stderr.trim() !== "") throw unreadableDumpError(path, stderr.trim().split("\n")[0] ?? "");
  return stdout.split(/\r?\n/).filter((line) => line !== "");
}

/** A client loads a truncated script without an error if it ends between two statements or inside the data of a table. */
export const truncatedDumpError = (path: string): OutlastError =>
  unreadableDumpError(path, "the dump is truncated: it lacks the closing lines that a finished dump has");
