// Summarises the journal findings of a long run: all counts, but only the first few operations of each list.
// writes.csv has the complete lists. Pure.
import type { Operation, HistoryHeader } from "../../core/history.ts";
import { APPEND_ACKNOWLEDGED, type JournalColumns } from "../../checkers/columns/journal-columns.ts";
import type { OverwrittenPurchase } from "../../checkers/eventual/divergence.ts";
import type { JournalClassification, JournalFindings } from "../../checkers/journal/classify.ts";

/** The number of entries reported from each list of findings. */
export const REPORTED_FINDINGS_MAX = 20;

export interface TruncatedList<T> {
  readonly total: number;
  readonly first: readonly T[];
}

/** The journal findings with each list truncated. */
export type JournalSummary = JournalFindings<
  TruncatedList<Operation>,
  TruncatedList<Operation>,
  TruncatedList<string>
> & {
  /** The number of appends that were lost, or were read once and later vanished. */
  readonly lostOrVanished: number;
  /** Yields a complete list, without truncation. */
  writes(list: ListedWrites): Generator<ListedWrite>;
  /** Extends a span from the last append acknowledged before it to the first one sent after it, and returns its length. */
  betweenWritesNs(fromNs: number, toNs: number): number;
  hasAcknowledgedBefore(atNs: number): boolean;
};

export const LISTED_WRITES = ["lost", "duplicated", "resurrected", "failedButVisible", "recovered"] as const;
export type ListedWrites = (typeof LISTED_WRITES)[number];

export interface ListedWrite {
  readonly id: string;
  /** In ns since the history's origin; null if the write was never acknowledged. */
  readonly acknowledgedAtNs: number | null;
}

/** `operationAt` looks up an operation by position, and is called only for reported operations. */
export function summarizeJournal(
  { appends }: JournalColumns,
  classification: JournalClassification,
  idAt: (id: number) => string,
  operationAt: (position: number) => Operation,
): JournalSummary {
  const truncate = <T, U>(list: readonly T[], resolve: (one: T) => U): TruncatedList<U> => ({
    total: list.length,
    first: list.slice(0, REPORTED_FINDINGS_MAX).map(resolve),
  });
  const operations = (rows: readonly number[]) =>
    truncate(rows, (row) => operationAt(appends.position[row] as number));
  return {
    ...classification,
    lost: operations(classification.lost),
    duplicated: operations(classification.duplicated),
    recovered: operations(classification.recovered),
    undetermined: operations(classification.undetermined),
    vanished: operations(classification.vanished),
    resurrected: operations(classification.resurrected),
    failedButVisible: operations(classification.failedButVisible),
    missed: operations(classification.missed),
    staleReads: truncate(classification.staleReads, ({ position }) => operationAt(position)),
    acknowledgedAgain: truncate(classification.acknowledgedAgain, idAt),
    foreign: truncate(classification.foreign, idAt),
    lostOrVanished: new Set([...classification.lost, ...classification.vanished]).size,
    betweenWritesNs(fromNs, toNs) {
      let beforeNs: number | undefined;
      let afterNs: number | undefined;
      for (let row = 0; row < appends.outcome.length; row += 1) {
        const invokedNs = appends.invoked[row] as number;
        const completedNs = appends.completed[row] as number;
        if (appends.outcome[row] === APPEND_ACKNOWLEDGED && completedNs < fromNs)
          beforeNs = Math.max(beforeNs ?? completedNs, completedNs);
        if (invokedNs >= toNs) afterNs = Math.min(afterNs ?? invokedNs, invokedNs);
      }
      return (afterNs ?? toNs) - (beforeNs ?? fromNs);
    },
    hasAcknowledgedBefore: (atNs) =>
      appends.outcome.some(
        (outcome, row) => outcome === APPEND_ACKNOWLEDGED && (appends.completed[row] as number) < atNs,
      ),
    *writes(list) {
      for (const row of classification[list])
        yield {
          id: idAt(appends.id[row] as number),
          acknowledgedAtNs:
            appends.outcome[row] === APPEND_ACKNOWLEDGED ? (appends.completed[row] as number) : null,
        };
    },
  };
}

const COLUMNS = "finding,id,acknowledged,ms_after_fault";

const FINDING_LABELS: Readonly<Record<ListedWrites, string>> = {
  lost: "lost",
  duplicated: "duplicated",
  resurrected: "resurrected",
  failedButVisible: "refused but there",
  recovered: "no answer but there",
};

/** Escapes leading characters that a spreadsheet would interpret as a formula. */
const csvCell = (text: string): string => {
  const safe = /^[=+@\-\t\r]/.test(text) ? `'${text}` : text;
  return /[",\n\r]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
};

/**
 * Generates writes.csv for a drill's evidence: one line per lost or otherwise notable write, for whoever has to
 * reconcile them. Yields the CSV lines, or nothing if there are no findings. Times are UTC.
 */
export function* writesCsvLines(
  journal: JournalSummary,
  { origin }: HistoryHeader,
  faultAtNs: number | null,
  overwritten: readonly OverwrittenPurchase[] = [],
): Generator<string> {
  const originMs = Date.parse(origin);
  let isHeaderWritten = false;
  function* linesOf(finding: string, writes: Iterable<ListedWrite>): Generator<string> {
    for (const { id, acknowledgedAtNs } of writes) {
      if (!isHeaderWritten) yield COLUMNS;
      isHeaderWritten = true;
      const at = acknowledgedAtNs === null ? "" : new Date(originMs + acknowledgedAtNs / 1e6).toISOString();
      const msAfterFault =
        acknowledgedAtNs === null || faultAtNs === null
          ? ""
          : ((acknowledgedAtNs - faultAtNs) / 1e6).toFixed(1);
      yield [finding, csvCell(id), at, msAfterFault].join(",");
    }
  }
  for (const list of LISTED_WRITES) yield* linesOf(FINDING_LABELS[list], journal.writes(list));
  yield* linesOf(
    "overwritten",
    overwritten.map(({ key, value, acknowledgedAtNs }) => ({ id: `${key}=${value}`, acknowledgedAtNs })),
  );
}
