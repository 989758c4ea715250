// Finds the last position in each archive batch at which the source may have had a dependent column (setting-free.ts) that the plan does
// not accept. A status then needs only the records to know whether a replay from a base backup would be unverified.
import { once } from "node:events";
import { type BackupRecord, UNLISTED_TABLES } from "../../../core/backup.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { SpoolTask } from "../../backup/contract.ts";
import { isTableDdl } from "../backup/binlog/statement-changes.ts";
import type { BinlogStatement } from "../backup/binlog/statements.ts";
import { type ExaminedSource, examineSource } from "../backup/findings/examine-source.ts";
import {
  columnsInStatement,
  type FoundColumns,
  listDependentColumns,
  noColumnNames,
} from "./dependent-columns.ts";
import { entriesInUse, unacceptedColumns } from "./setting-free.ts";

/** The list opens every table of the server. It continues in the background after a batch has stopped waiting for it. */
const [LIST_TIMEOUT_MS, LIST_WAIT_MS] = [600_000, 10_000];
/** A list is read again after this multiple of its duration, because DDL with sql_log_bin = 0 is not in the binlog. A batch waits less for that. */
const [LIST_AGE_FACTOR, RENEWAL_WAIT_MS] = [20, 1_000];
/** The other values of `BackupRecord.storedTables`. Release 0.1.0 also wrote checksums of the tables' names, which do not show whether any is dependent. */
const [NO_STORED, SOME_STORED] = ["none", "listed"];

type ColumnFindings = Pick<
  BackupRecord,
  "lastGeneratedWrite" | "generatedTable" | "storedTables" | "expendable"
>;

export interface BatchColumns {
  /** Call it for each statement in order. Returns whether the statement may hide a dependent column, because no list precedes it. */
  track(statement: Pick<BinlogStatement, "database" | "text"> & { readonly position: number }): boolean;
  end(): Promise<ColumnFindings>;
}

/** Disposal ends a list that is being read. */
export interface ArchiveWatch extends Disposable {
  /** Lists the source's columns if they are unknown or the list is old. */
  refresh(): Promise<void>;
  isListed(): boolean;
  /** `examined` is the record up to whose end the statements have been tracked already. */
  beginBatch(batch: Pick<BackupRecord, "from" | "to">, examined: BackupRecord | undefined): BatchColumns;
}

export function watchArchivedColumns(
  source: ExaminedSource,
  { expendable, signal }: Pick<SpoolTask, "expendable" | "signal">,
): ArchiveWatch {
  const names = noColumnNames();
  const firstUnaccepted = (columns: readonly string[] = []) => unacceptedColumns(columns, expendable)[0];
  let listed: FoundColumns | null = null;
  let expiresAtMs = Number.NEGATIVE_INFINITY;
  let reading: { readonly stop: AbortController; readonly result: Promise<FoundColumns | null> } | null =
    null;
  /** The end of the first batch that began with a list. `names` covers every statement after it. */
  let observedFrom = Number.POSITIVE_INFINITY;
  /** A column that the last batch saw. A list is newer than the end of its batch, so the DDL that removed it may lie in the next one. */
  let carried: string | undefined;

  function startReading() {
    const [stop, startedMs] = [new AbortController(), clock.nowMs()];
    const result = examineSource(source, LIST_TIMEOUT_MS, AbortSignal.any([signal, stop.signal]), (query) =>
      listDependentColumns(query, names),
    );
    // The next refresh awaits the result, and throws its error.
    const setExpiry = () => {
      expiresAtMs = clock.nowMs() + LIST_AGE_FACTOR * (clock.nowMs() - startedMs);
    };
    void result.then(setExpiry, setExpiry);
    return { stop, result };
  }

  async function refresh(): Promise<void> {
    const isNeeded = reading === null && listed === null;
    if (isNeeded || clock.nowMs() >= expiresAtMs) reading ??= startReading();
    if (reading === null) return;
    const { result } = reading;
    const found = await withTimeout(isNeeded ? LIST_WAIT_MS : RENEWAL_WAIT_MS, signal, (bounded) =>
      Promise.race([result, once(bounded, "abort").then(() => "pending" as const)]),
    );
    if (found !== "pending") [listed, reading] = [found ?? listed, null];
  }

  function beginBatch(
    { from, to }: Pick<BackupRecord, "from" | "to">,
    examined: BackupRecord | undefined,
  ): BatchColumns {
    const { lastGeneratedWrite = 0, generatedTable = "", storedTables = UNLISTED_TABLES } = examined ?? {};
    if (listed !== null) observedFrom = Math.min(observedFrom, to);
    const remaining = lastGeneratedWrite + 1 === examined?.to ? firstUnaccepted([generatedTable]) : undefined;
    let seen = firstUnaccepted(listed?.dependent);
    // A record keeps the finding of the batch that it supersedes, if that lies in its own range.
    let findings: ColumnFindings = lastGeneratedWrite > from ? { lastGeneratedWrite, generatedTable } : {};
    let [hasStored, isOutdated] = [false, false];
    const mark = (position: number, name: string | undefined) => {
      if (name !== undefined) findings = { lastGeneratedWrite: position, generatedTable: name };
    };
    return {
      track(statement) {
        if (!isTableDdl(statement.text)) return false;
        const found = columnsInStatement(statement, names);
        seen = firstUnaccepted(found.dependent) ?? seen;
        hasStored ||= found.hasStored;
        // Any DDL may be the one that removes the column.
        const name = seen ?? remaining ?? carried;
        mark(statement.position, name);
        isOutdated ||= name !== undefined;
        const mayHide = (found.isAlter && found.hasStored) || (found.redefines && storedTables !== NO_STORED);
        return mayHide && statement.position < observedFrom;
      },
      async end() {
        if (isOutdated) {
          reading?.stop.abort();
          [listed, reading] = [null, null];
        }
        await refresh();
        const current = listed === null ? (seen ?? remaining) : firstUnaccepted(listed.dependent);
        mark(to - 1, current);
        carried = current ?? seen;
        // A restore accepts only what its base backup accepts, so a status needs the entries that this batch relies on.
        const earlier = examined !== undefined && examined.to > from ? (examined.expendable ?? []) : [];
        const used = new Set([...earlier, ...entriesInUse(names.stored, expendable)]);
        if (used.size > 0) findings = { ...findings, expendable: [...used] };
        if (listed === null && storedTables !== NO_STORED && storedTables !== SOME_STORED)
          return { ...findings, storedTables: UNLISTED_TABLES };
        // A list that has not been renewed may lack the columns of earlier batches.
        hasStored ||= (listed?.hasStored ?? storedTables === SOME_STORED) || names.inputs.size > 0;
        return { ...findings, storedTables: hasStored ? SOME_STORED : NO_STORED };
      },
    };
  }

  return {
    refresh,
    beginBatch,
    isListed: () => listed !== null,
    [Symbol.dispose]: () => reading?.stop.abort(),
  };
}
