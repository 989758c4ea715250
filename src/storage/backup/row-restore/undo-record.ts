// The undo record of a row restore. It holds each restored row's key and digest, and the previous values of overwritten
// rows. The record is flushed to disk before the transaction commits.
//
//   record.json   the database and the tables
//   1.jsonl …     one file for each table, in the order in which they were written
import { join } from "node:path";
import * as z from "zod";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import {
  makeDirectory,
  OWNER_ONLY,
  readText,
  removeTree,
  fileSize,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import { openLineWriter, readLineBatches } from "../../../platform/runtime/files/line-files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import type {
  RowDigest,
  MatchedTable,
  OverwrittenRow,
} from "../../../engines/backup/row-restore-contract.ts";

const FORMAT = "outlast-put-back=1";
const HEADER_FILE = "record.json";
const LINE_MAX = 2 ** 30;

const names = z.array(z.string()).readonly();
const headerSchema = z.object({
  format: z.literal(FORMAT),
  into: z.string(),
  at: z.string(),
  tables: z
    .array(
      z.object({
        name: z.string(),
        key: names,
        columns: names,
        settable: names,
        shape: names,
        types: z.record(z.string(), z.string()).readonly().optional(),
        uniques: z.array(names).readonly(),
        isAlone: z.boolean(),
      }),
    )
    .readonly(),
});
export type UndoRecordHeader = z.output<typeof headerSchema>;
const lineSchema = z.union([
  z.tuple([z.string(), z.string()]),
  z.tuple([z.string(), z.string(), z.string()]),
]);

/** The file is complete once this is disposed of. */
export interface UndoTableWriter extends AsyncDisposable {
  add(rows: readonly (RowDigest | OverwrittenRow)[]): Promise<void>;
}

export interface UndoRecordWriter {
  readonly directory: string;
  table(table: MatchedTable): Promise<UndoTableWriter>;
  /** Flushes the whole record to disk. */
  flush(): Promise<void>;
  /** Deletes the record after a rollback. */
  discard(): Promise<void>;
}

export async function openUndoRecord(
  directory: string,
  header: Omit<UndoRecordHeader, "format">,
  signal: AbortSignal,
): Promise<UndoRecordWriter> {
  if ((await fileSize(directory)) !== null) throw notEmptyError(directory);
  try {
    await makeDirectory(directory, 0o700);
    await writeFileAtomic(
      join(directory, HEADER_FILE),
      `${JSON.stringify({ format: FORMAT, ...header })}\n`,
      OWNER_ONLY,
    );
  } catch (cause) {
    throw asUndoRecordError(cause, directory);
  }
  return {
    directory,
    async table({ name }) {
      const index = header.tables.findIndex((each) => each.name === name);
      const lines = await openLineWriter(fileOf(directory, index));
      return {
        async add(rows) {
          for (const row of rows)
            lines.write(JSON.stringify([row.key, row.digest, ...("was" in row ? [row.was] : [])]));
          await lines.drain();
        },
        [Symbol.asyncDispose]: () => lines.close(),
      };
    },
    flush: () => syncFileSystem(directory, signal),
    discard: () => removeTree(directory),
  };
}

/** Translates a file system error into RECORD_NOT_WRITTEN, and returns other errors unchanged. */
export const asUndoRecordError = (cause: unknown, where: string): unknown =>
  typeof (cause as NodeJS.ErrnoException).errno !== "number"
    ? cause
    : new OutlastError({
        code: "RECORD_NOT_WRITTEN",
        definite: true,
        what: `no rows were restored, because the undo record could not be written: ${errorMessage(cause)}`,
        where,
        next: "choose a writable directory with free space: --record DIRECTORY",
        cause,
      });

const fileOf = (directory: string, index: number): string => join(directory, `${index + 1}.jsonl`);

export async function readUndoRecordHeader(directory: string): Promise<UndoRecordHeader> {
  const text = await readText(join(directory, HEADER_FILE));
  const parsed = headerSchema.safeParse(text === null ? null : jsonOf(text));
  if (parsed.success) return parsed.data;
  throw definiteError(
    "NO_RECORD",
    2,
    "the directory does not contain an undo record",
    directory,
    "specify the undo record directory that 'outlast restore-rows' printed when it finished",
  );
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return null; // The caller reports invalid JSON like any other text that is not a record.
  }
}

/** `index` is the table's index in record.json. */
export async function* readUndoRows(
  directory: string,
  index: number,
): AsyncGenerator<readonly (RowDigest | OverwrittenRow)[]> {
  const file = fileOf(directory, index);
  if ((await fileSize(file)) === null) return;
  const refuse = (): never => {
    throw damagedError(file);
  };
  for await (const { lines } of readLineBatches(file, LINE_MAX, refuse))
    yield lines.map((text) => {
      const { data, success } = lineSchema.safeParse(jsonOf(text));
      if (!success) throw damagedError(file);
      const [key, digest, was] = data;
      return was === undefined ? { key, digest } : { key, digest, was };
    });
}

const damagedError = (where: string): OutlastError =>
  new OutlastError({
    code: "RECORD_DAMAGED",
    definite: true,
    what: "the undo record is incomplete or corrupt, so nothing was undone",
    where,
    next: "restore the file from a backup of this host",
  });

const notEmptyError = (where: string): OutlastError =>
  definiteError(
    "RECORD_EXISTS",
    2,
    "the path for the undo record already exists",
    where,
    "choose another directory for the undo record: --record DIRECTORY",
  );
