// Reports a former primary's divergent writes before they are discarded. They are read from its binlog files while the
// server is stopped.
import { isUtf8 } from "node:buffer";
import { basename, join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { formatMegabytes } from "../../../core/text/units.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { readByteBatches } from "../../../platform/runtime/files/line-files.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { REPORT_BYTES_MAX, describeDivergentCount } from "../../shared/divergent-writes.ts";
import { runEngineTool } from "../../shared/stopped-member.ts";
import {
  type BinlogReader,
  type BinlogTransaction,
  createBinlogReader,
  type BinlogRowChange,
} from "./binlog-reader.ts";
import { MARIADB_TOOL_ENV } from "../data/initialise.ts";
import { type Gtid, gtidText } from "./gtid.ts";
import { listBinlogFiles } from "../data/identity.ts";
import { mariadbBinary } from "../launch.ts";
import { mariadbLayout } from "../layout.ts";

const TRANSACTIONS_MAX = 200_000;
const LINE_BYTES_MAX = 256 * 1024 * 1024;
/** mariadb-binlog prints this unless it fails. In a file that a crash left open, a truncated event counts as the end. */
const END_OF_OUTPUT = "# End of log file";

/** Column names by table, such as "ledger.entries". The columns of an unknown table are numbered. */
export type ColumnsByTable = ReadonlyMap<string, readonly string[]>;

export interface BinlogDivergence {
  readonly transactions: readonly BinlogTransaction[];
  /** Why the list may be incomplete; null if it is complete. */
  readonly remark: string | null;
}

/** Outlast's own tables hold no user data. */
const isOutlastTable = (table: string): boolean => table.startsWith("outlast.");

/** Keeps the transactions that are worth reporting. Pure. */
export const reportableTransactions = (
  transactions: readonly BinlogTransaction[],
): readonly BinlogTransaction[] =>
  transactions.filter(
    ({ rows, statements }) => statements.length > 0 || rows.some(({ table }) => !isOutlastTable(table)),
  );

const values = (row: readonly string[], names: readonly string[] | undefined): string =>
  row
    .map(
      (value, index) => `${names?.length === row.length ? (names[index] ?? "") : `@${index + 1}`}=${value}`,
    )
    .join(" ");

function rowText({ kind, table, before, after }: BinlogRowChange, columns: ColumnsByTable): string {
  const names = columns.get(table);
  switch (kind) {
    case "INSERT":
      return `${table}: INSERT: ${values(after, names)}`;
    case "DELETE":
      return `${table}: DELETE: ${values(before, names)}`;
    case "UPDATE":
      return `${table}: UPDATE: old: ${values(before, names)} new: ${values(after, names)}`;
    default:
      return kind satisfies never;
  }
}

/** Formats the report of divergent writes. Pure. */
export function formatBinlogDivergence(report: {
  readonly member: string;
  readonly timeline: number;
  readonly forkPosition: number;
  readonly primary: string;
  readonly divergence: BinlogDivergence;
  readonly columns: ColumnsByTable;
}): string {
  const { member, timeline, forkPosition, primary, divergence, columns } = report;
  const reportable = reportableTransactions(divergence.transactions);
  return [
    `# Divergent writes on ${member} (timeline ${timeline}, after ${forkPosition}) that were not replicated to ${primary}.`,
    `# ${describeDivergentCount(reportable.length, divergence.remark)}. Clients may have been told that they were committed: 'outlast history' shows whether the failover could lose acknowledged writes.`,
    ...(divergence.remark === null ? [] : [`# ${divergence.remark}`]),
    ...reportable.flatMap(({ gtid, time, rows, statements }) => [
      "",
      `${time}+00  transaction ${gtidText(gtid)}`,
      ...rows.filter(({ table }) => !isOutlastTable(table)).map((row) => `  ${rowText(row, columns)}`),
      ...statements.flatMap((statement) => statement.split("\n").map((line) => `  ${line}`)),
    ]),
    "",
  ].join("\n");
}

/** The four characters of "\x80" to "\xff". */
const ESCAPES = Array.from({ length: 0x80 }, (_, low) =>
  Buffer.from(`\\x${(0x80 + low).toString(16)}`).readUInt32BE(),
);

/** Takes a line with one character per byte. Unless it is UTF-8, its other bytes are escaped as mariadb-binlog escapes control characters. */
function readableLine(latin1: string): string {
  const bytes = Buffer.from(latin1, "latin1");
  if (isUtf8(bytes)) return bytes.toString();
  // A replacement by regular expression would take 50 bytes of memory for each byte of a binary value.
  const escaped = Buffer.allocUnsafe(4 * bytes.length);
  const view = new DataView(escaped.buffer, escaped.byteOffset, escaped.length);
  let length = 0;
  for (let index = 0; index < latin1.length; index += 1) {
    const byte = bytes[index] ?? 0;
    if (byte < 0x80) escaped[length] = byte;
    else view.setUint32(length, ESCAPES[byte - 0x80] ?? 0);
    length += byte < 0x80 ? 1 : 4;
  }
  return escaped.toString("latin1", 0, length);
}

class LineTooLong extends Error {}

const TOO_LARGE = `they exceed ${formatMegabytes(REPORT_BYTES_MAX)}`;

/** Passes the output of mariadb-binlog to the reader. Returns why it was not read to its end, or null if it was. */
export async function readDecodedBinlog(file: string, reader: BinlogReader): Promise<string | null> {
  const refuse = (what: string): never => {
    throw new LineTooLong(what);
  };
  let isComplete = false;
  try {
    // Binary and legacy-encoded values are printed as they are.
    for await (const { bytes } of readByteBatches(file, LINE_BYTES_MAX, refuse))
      for (const line of bytes.toString("latin1").split("\n")) {
        if (reader.isCollecting && reader.collectedLength + line.length > REPORT_BYTES_MAX) return TOO_LARGE;
        isComplete ||= line === END_OF_OUTPUT;
        reader.line(reader.isCollecting ? readableLine(line) : line);
      }
  } catch (cause) {
    if (!(cause instanceof LineTooLong)) throw cause;
    return `a value is too large (${cause.message})`;
  }
  reader.end();
  return isComplete
    ? null
    : "mariadb-binlog stopped early, because a binlog file is unreadable or the disk is full";
}

/** Reads the transactions in a stopped member's binlog for which `isDivergent` is true. */
export async function readBinlogDivergence(
  installed: EngineInstallation,
  member: MemberSpec,
  forkPosition: number,
  isDivergent: (gtid: Gtid, position: number) => boolean,
  signal: AbortSignal,
): Promise<Outcome<BinlogDivergence>> {
  const { datadir } = mariadbLayout(member.memberDirectory);
  const files = await listBinlogFiles(datadir);
  if (files.length === 0)
    return done({ transactions: [], remark: "The divergent writes cannot be listed: there is no binlog." });
  const decodedFile = join(member.memberDirectory, "binary-log.txt");
  // An error shows in the output, which is then incomplete. With --force-read, the tool would print a torn event for ever.
  const argv = [
    "sh",
    "-c",
    'umask 077; to=$1; shift; TZ=UTC "$@" >"$to" || [ -s "$to" ]',
    "sh",
    decodedFile,
    mariadbBinary(installed, "mariadb-binlog"),
    "--no-defaults",
    "--skip-gtid-strict-mode",
    "--base64-output=decode-rows",
    "--verbose",
  ];
  const reader = createBinlogReader(isDivergent, TRANSACTIONS_MAX + 1);
  let incompleteRemark: string | null = null;
  try {
    // The text of all files together may not fit on the disk, and the tool stops at the first one that is damaged.
    for (const file of files) {
      const printed = await runEngineTool([...argv, file], member, MARIADB_TOOL_ENV, signal);
      if (printed.kind !== "done") return printed;
      const cause = await readDecodedBinlog(decodedFile, reader);
      if (cause !== null)
        incompleteRemark = `Some divergent writes cannot be listed: ${cause} (${basename(file)}).`;
      if (cause === TOO_LARGE) break;
    }
    const { transactions, remark } = withCompletenessNote(reader, forkPosition);
    return done({ transactions, remark: remark ?? incompleteRemark });
  } finally {
    await removeTree(decodedFile);
  }
}

/** Adds a remark if the list of transactions is incomplete. Pure. */
export function withCompletenessNote(
  { transactions, startsAfter, encrypted }: Pick<BinlogReader, "transactions" | "startsAfter" | "encrypted">,
  forkPosition: number,
): BinlogDivergence {
  if (encrypted)
    return {
      transactions,
      remark: "The divergent writes cannot be listed: the binlog is encrypted (encrypt_binlog).",
    };
  if (transactions.length > TRANSACTIONS_MAX)
    return {
      transactions: transactions.slice(0, TRANSACTIONS_MAX),
      remark: `Only the first ${TRANSACTIONS_MAX} transactions were read.`,
    };
  if (startsAfter !== null && startsAfter > forkPosition)
    return {
      transactions,
      remark: `The divergent writes between ${forkPosition} and ${startsAfter} cannot be listed: the binlog starts after them.`,
    };
  return { transactions, remark: null };
}
