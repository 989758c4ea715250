// Analyses a history file of any length: the impact on clients, the fate of their writes, and the verdicts. It needs
// only about 150 bytes per operation.
//
//    bytes → one scan → columns (registers, journal, all operations) → checkers → lines to report → re-read those lines
import type { DrillStatus, SchedulingLateness } from "../../core/results/drill-result.ts";
import type { HistoryHeader, HistoryMark, Operation } from "../../core/history.ts";
import type { JournalColumns } from "../../checkers/columns/journal-columns.ts";
import type { OperationColumns } from "../../checkers/columns/operation-columns.ts";
import type { Verdict } from "../../core/results/verdict.ts";
import { type ErrorColumn, errorCollector } from "../../checkers/history/columns/read-errors.ts";
import { journalCollector } from "../../checkers/history/columns/read-journal.ts";
import { operationCollector } from "../../checkers/history/columns/read-operations.ts";
import { type ScannedRegisters, registerCollector } from "../../checkers/history/columns/read-registers.ts";
import { readOperationsAt, scanHistory } from "../../checkers/history/columns/scan-history.ts";
import { lineScanner } from "../../checkers/history/columns/scan-line.ts";
import { countEpochs, epochsVerdict } from "../../checkers/epochs.ts";
import { classifyJournal, type JournalClassification } from "../../checkers/journal/classify.ts";
import { queueOrderVerdict } from "../../checkers/journal/order.ts";
import { journalVerdict } from "../../checkers/journal/verdict.ts";
import { CHECKER_LIMITS } from "../../checkers/limits.ts";
import { checkRegisters } from "../../checkers/register/linearizable-register.ts";
import { hasUnreadUpdates, lostUpdateTimes } from "../../checkers/register/lost-updates.ts";
import { downgradeForClockSkew } from "../../checkers/clock-skew.ts";
import {
  clientStreamsOf,
  generatorDelay,
  latencyAroundFault,
  type ClientStream,
} from "./clients/requests.ts";
import { type RestoreGap, journalWithoutGap, registersWithoutGap } from "./restore-gap.ts";
import { type JournalSummary, summarizeJournal, REPORTED_FINDINGS_MAX } from "./journal-summary.ts";
import { checkScannedRegisters } from "../../checkers/run/check-register-file.ts";
import { HISTORY_LIMITS } from "../../checkers/history/limits.ts";

/** Times are ns since the history's origin. */
export interface FindingsOptions {
  /** null if there was no fault. */
  readonly faultAt: number | null;
  /** null if the fault was not healed. */
  readonly healAt: number | null;
  /** The time of the heal, if clients may have recovered because of it; null if the fault ended by itself. */
  readonly heldUntil: number | null;
  readonly deadlineMs: number;
  /** Replicas that must be read back individually. With "apart", writes missing from a replica do not count as lost. */
  readonly replicas: readonly string[] | "apart";
  /** The number of sites needed to end an older epoch (checkers/epochs.ts); null if responses carry no epoch. */
  readonly confirmations: number | null;
}

export interface DrillFindings {
  readonly streams: readonly ClientStream[];
  readonly latencyMs: DrillStatus["latencyMs"];
  /** The load generator's scheduling delay in this span. */
  generatorLatenessMs(fromNs: number, toNs: number): SchedulingLateness | null;
  readonly journal: JournalSummary;
  /** When each update of a register that is certainly lost was acknowledged. */
  readonly lostUpdatesAt: readonly number[];
  /** The read-back of an updated register failed, so more updates may be lost. */
  readonly hasUnreadUpdates: boolean;
  /** The verdicts for registers (if any), the journal, its order (if it is a queue), and epochs (if responses carry them). */
  readonly verdicts: readonly Verdict[];
}

/** A history that has been scanned once. Later queries need no second scan of its operations. */
export interface DrillHistory {
  readonly header: HistoryHeader;
  readonly marks: readonly HistoryMark[];
  readonly operations: OperationColumns;
  readonly errors: ErrorColumn;
  /**
   * How many ids of the last linearizable read-back are missing from this replica's last one; null if either read-back
   * is absent.
   */
  lackedBy(replica: string): number | null;
  findings(questions: FindingsOptions): Promise<DrillFindings>;
}

/** In a counterexample, longer reads keep only the reported ids, which demonstrate the same violation. */
const REPORTED_IDS_MAX = 1_000;

interface HistoryRead {
  readonly header: HistoryHeader;
  readonly marks: readonly HistoryMark[];
  /** null if the history has no registers. */
  readonly registers: Verdict | null;
  readonly lostUpdatesAt: readonly number[];
  readonly hasUnreadUpdates: boolean;
  readonly operations: OperationColumns;
  readonly errors: ErrorColumn;
  readonly journal: JournalColumns;
  idAt(id: number): string;
}

/** The register columns can be freed once this returns. */
async function readAndCheckRegisters(path: string, gap: RestoreGap | null): Promise<HistoryRead> {
  const scan = lineScanner();
  const registers = registerCollector(scan);
  const journal = journalCollector(scan);
  const operations = operationCollector(scan);
  const errors = errorCollector(scan);
  const collectors = [registers, journal, operations, errors];
  const marks: HistoryMark[] = [];
  const header = await scanHistory(path, HISTORY_LIMITS, scan, {
    takeScanned(bytes, line) {
      for (const collector of collectors) collector.takeScanned(bytes, line);
    },
    takeDecoded(operation, line) {
      for (const collector of collectors) collector.takeDecoded(operation, line);
    },
    takeMark: (mark) => void marks.push(mark),
  });
  const all = registers.finish(header);
  const found = gap === null ? all : { ...all, rows: registersWithoutGap(all.rows, gap) };
  const columns = operations.finish();
  const appended = journal.finish();
  const lastAppendAt = appended.appends.invoked.reduce(
    (last, at) => Math.max(last, at),
    Number.NEGATIVE_INFINITY,
  );
  // An append-only workload would get a vacuous register verdict.
  const any = columns.groups.some(({ op }) => op === "write" || op === "cas");
  return {
    header,
    marks,
    registers: any ? await registersVerdict(path, found, header) : null,
    lostUpdatesAt: lostUpdateTimes(all, header.uncertaintyNs, lastAppendAt),
    hasUnreadUpdates:
      columns.groups.some(
        ({ profile, outcome, from }) => profile === "read-back" && outcome !== "ok" && from === null,
      ) && hasUnreadUpdates(all, lastAppendAt),
    operations: columns,
    errors: errors.finish(),
    journal: appended,
    idAt: journal.idAt,
  };
}

/**
 * Clock skew between machines can hide that two operations overlap, so a violation must also hold with widened
 * intervals.
 */
async function registersVerdict(
  path: string,
  found: ScannedRegisters,
  { uncertaintyNs }: HistoryHeader,
): Promise<Verdict> {
  const verdict = await checkScannedRegisters(path, found, CHECKER_LIMITS);
  if (uncertaintyNs === 0 || verdict.verdict !== "invalid") return verdict;
  const completed = found.rows.completed.map((at) => at + uncertaintyNs);
  const wide = checkRegisters({ ...found, rows: { ...found.rows, completed } }, CHECKER_LIMITS).verdict;
  return wide.verdict === "invalid" ? verdict : downgradeForClockSkew(verdict, uncertaintyNs);
}

/** The scheduled time of the first operation. Without a fault, recovery is measured from here. */
const firstScheduledAt = ({ scheduled }: OperationColumns): number =>
  scheduled.reduce((first, at) => (at < first ? at : first), Number.POSITIVE_INFINITY);

const NOT_READ: Operation = { process: 0, op: "read", invoked: 0, outcome: "unknown" };

/** The ids of the reported appends, and reported ids that no client appended. */
function reportedIds({ appends }: JournalColumns, found: JournalClassification): ReadonlySet<number> {
  const { lost, duplicated, vanished, failedButVisible, missed, foreign } = found;
  const rows = [lost, duplicated, vanished, failedButVisible, missed].flatMap((list) =>
    list.slice(0, REPORTED_FINDINGS_MAX),
  );
  return new Set([
    ...rows.map((row) => appends.id[row] as number),
    ...foreign.slice(0, REPORTED_FINDINGS_MAX),
  ]);
}

/** Calls `build` twice: first to learn which operations it needs, then with those operations loaded. */
async function withOperations<T>(
  path: string,
  { journal, idAt }: HistoryRead,
  found: JournalClassification,
  build: (operationAt: (place: number) => Operation) => T,
): Promise<T> {
  const asked = new Set<number>();
  const empty = build((place) => {
    asked.add(place);
    return NOT_READ;
  });
  if (asked.size === 0) return empty;
  const lines = [...asked].sort((a, b) => a - b);
  const long = journal.reads.filter(({ ids, place }) => ids.length > REPORTED_IDS_MAX && asked.has(place));
  const emptied = new Set(long.map(({ place }) => place));
  const read = await readOperationsAt(path, lines, HISTORY_LIMITS, emptied);
  const operations = new Map(lines.map((line, index) => [line, read[index] as Operation]));
  const reported = reportedIds(journal, found);
  for (const { ids, place } of long)
    operations.set(place, {
      ...(operations.get(place) as Operation),
      output: Array.from(
        ids.filter((id) => reported.has(id)),
        idAt,
      ),
    });
  return build((place) => operations.get(place) as Operation);
}

/**
 * `gap` is the span missing from a restored backup. The verdicts exclude it, but the counts do not. Throws like
 * `readHistory`.
 */
export async function readDrillHistory(path: string, gap: RestoreGap | null = null): Promise<DrillHistory> {
  const history = await readAndCheckRegisters(path, gap);
  const { header, marks, operations, errors, journal } = history;
  const lastOf = (from: string | null) => journal.reads.findLast((read) => read.from === from);
  return {
    header,
    marks,
    operations,
    errors,
    lackedBy(replica) {
      const [there, here] = [lastOf(null), lastOf(replica)];
      if (there === undefined || here === undefined) return null;
      const has = new Uint8Array(journal.ids);
      for (const id of here.ids) has[id] = 1;
      return there.ids.reduce((lacking, id) => lacking + (has[id] === 1 ? 0 : 1), 0);
    },
    findings: (questions) => findingsOf(path, history, questions, gap),
  };
}

async function findingsOf(
  path: string,
  read: HistoryRead,
  { faultAt, healAt, heldUntil, deadlineMs, replicas, confirmations }: FindingsOptions,
  gap: RestoreGap | null,
): Promise<DrillFindings> {
  const { operations, idAt } = read;
  const apart = replicas === "apart";
  const journal = apart
    ? { ...read.journal, reads: read.journal.reads.filter(({ from }) => from === null), asked: [] }
    : read.journal;
  const history = { ...read, journal };
  const names = apart ? [] : replicas;
  const found = classifyJournal(journal, faultAt, names);
  const checked = gap === null ? journal : journalWithoutGap(journal, gap);
  const held = gap === null ? found : classifyJournal(checked, faultAt, names);
  const epochs = confirmations === null ? null : countEpochs(operations, confirmations);
  const isQueue = checked.reads.some(({ order }) => order !== undefined);
  const results = await withOperations(path, history, found, (operationAt) => ({
    journal: summarizeJournal(journal, found, idAt, operationAt),
    verdicts: [
      journalVerdict(checked, held, { operationAt, idAt }),
      ...(isQueue ? [queueOrderVerdict(checked, read.header.uncertaintyNs, operationAt)] : []),
      ...(epochs === null || confirmations === null
        ? []
        : [epochsVerdict(operations, epochs, confirmations, operationAt)]),
    ],
  }));
  return {
    streams: clientStreamsOf(operations, faultAt ?? firstScheduledAt(operations), deadlineMs, heldUntil),
    latencyMs: latencyAroundFault(operations, faultAt ?? Number.POSITIVE_INFINITY, healAt, deadlineMs),
    generatorLatenessMs: (fromNs, toNs) => generatorDelay(operations, fromNs, toNs),
    journal: results.journal,
    lostUpdatesAt: read.lostUpdatesAt,
    hasUnreadUpdates: read.hasUnreadUpdates,
    verdicts: [...(history.registers === null ? [] : [history.registers]), ...results.verdicts],
  };
}
