// What a run's history file says of it, however long it was: what clients had, what became of their writes, and the verdicts. The
// same as client-view.ts, trust.ts and the judges say of the history in memory, in some 150 bytes an operation.
//
//   bytes → one scan → columns of registers, journal and all operations → judges → places of what is told → those lines again
import type { DrillStatus, Lateness } from "../domain/drill.ts";
import type { HistoryHeader, Mark, Operation } from "../domain/history.ts";
import type { JournalColumns } from "../domain/journal-columns.ts";
import type { OperationColumns } from "../domain/operation-columns.ts";
import type { Verdict } from "../domain/verdict.ts";
import { HISTORY_LIMITS } from "../history/read.ts";
import { type ErrorColumn, errorTaker } from "../history/read-errors.ts";
import { journalTaker } from "../history/read-journal.ts";
import { operationTaker } from "../history/read-operations.ts";
import { type RegisterHistory, registerTaker } from "../history/read-registers.ts";
import { readOperationsAt, scanHistory } from "../history/scan-history.ts";
import { lineScan } from "../history/scan-line.ts";
import { countEpochs, judgeEpochRows } from "../judges/epochs.ts";
import { countRows, type JournalRows } from "../judges/journal-rows.ts";
import { judgeJournalRows } from "../judges/judge-journal.ts";
import { LIMITS } from "../judges/limits.ts";
import { judgeRegisters } from "../judges/linearizable-register.ts";
import { hiddenByClocks } from "../judges/uncertain-clocks.ts";
import { clientStreamsOf, generatorLatenessOf, latencyAroundOf } from "./client-columns.ts";
import type { ClientStream } from "./client-view.ts";
import { type Forgotten, journalWithout, registersWithout } from "./forgotten.ts";
import { type JournalSummary, summarize, TOLD_MAX } from "./journal-summary.ts";
import { withWitness } from "./register-witness.ts";

/** Times are ns since the history's origin. */
export interface DrillQuestions {
  /** null: there was none. */
  readonly faultAt: number | null;
  /** null: not healed. */
  readonly healAt: number | null;
  /** The heal, where it may be what clients recovered by; null: the fault was over by itself. */
  readonly heldUntil: number | null;
  readonly deadlineMs: number;
  /** Those that must have been read back by name; "apart": what a replica lacks is not lost. */
  readonly replicas: readonly string[] | "apart";
  /** So many sites end an older epoch (judges/epochs.ts); null: answers carry none. */
  readonly confirmations: number | null;
}

export interface DrillFindings {
  readonly streams: readonly ClientStream[];
  readonly latencyMs: DrillStatus["latencyMs"];
  /** How much later than scheduled the clients sent, in that span. */
  generatorLatenessMs(fromNs: number, toNs: number): Lateness | null;
  readonly journal: JournalSummary;
  /** Registers, where there are any; journal; epochs, where answers carry them. */
  readonly verdicts: readonly Verdict[];
}

/** A history that was read once: what it is asked for later costs no second reading of its operations. */
export interface DrillHistory {
  readonly header: HistoryHeader;
  readonly marks: readonly Mark[];
  readonly operations: OperationColumns;
  readonly errors: ErrorColumn;
  /** Of the last whole read-back of each: how many ids of the linearizable one this replica lacks; null: one is missing. */
  lackedBy(replica: string): number | null;
  findings(questions: DrillQuestions): Promise<DrillFindings>;
}

/** A witness with more ids than these holds only those that are told about: it shows the same. */
const IDS_TOLD_MAX = 1_000;

interface HistoryRead {
  readonly header: HistoryHeader;
  readonly marks: readonly Mark[];
  /** null: there are none. */
  readonly registers: Verdict | null;
  readonly operations: OperationColumns;
  readonly errors: ErrorColumn;
  readonly journal: JournalColumns;
  idAt(id: number): string;
}

/** What the columns of registers take is free again when this is over. */
async function readAndJudgeRegisters(path: string, forgotten: Forgotten | null): Promise<HistoryRead> {
  const scan = lineScan();
  const registers = registerTaker(scan);
  const journal = journalTaker(scan);
  const operations = operationTaker(scan);
  const errors = errorTaker(scan);
  const takers = [registers, journal, operations, errors];
  const marks: Mark[] = [];
  const header = await scanHistory(path, HISTORY_LIMITS, scan, {
    takeScanned(bytes, line) {
      for (const taker of takers) taker.takeScanned(bytes, line);
    },
    takeDecoded(operation, line) {
      for (const taker of takers) taker.takeDecoded(operation, line);
    },
    takeMark: (mark) => void marks.push(mark),
  });
  const all = registers.finish(header);
  const found = forgotten === null ? all : { ...all, rows: registersWithout(all.rows, forgotten) };
  const columns = operations.finish();
  // What only appends and lists has an empty verdict on registers, which says nothing.
  const any = columns.groups.some(({ op }) => op === "write" || op === "cas");
  return {
    header,
    marks,
    registers: any ? await registersVerdict(path, found, header) : null,
    operations: columns,
    errors: errors.finish(),
    journal: journal.finish(),
    idAt: journal.idAt,
  };
}

/** Clocks of several machines may hide that two operations overlap: then a violation has to stand without them, too. */
async function registersVerdict(
  path: string,
  found: RegisterHistory,
  { uncertaintyNs }: HistoryHeader,
): Promise<Verdict> {
  const judged = await withWitness(path, found, judgeRegisters(found, LIMITS), LIMITS);
  if (uncertaintyNs === 0 || judged.verdict !== "invalid") return judged;
  const completed = found.rows.completed.map((at) => at + uncertaintyNs);
  const wide = judgeRegisters({ ...found, rows: { ...found.rows, completed } }, LIMITS).verdict;
  return wide.verdict === "invalid" ? judged : hiddenByClocks(judged, uncertaintyNs);
}

/** When the first operation was due: without a fault clients recovered from nothing since then. */
const beganAt = ({ scheduled }: OperationColumns): number =>
  scheduled.reduce((first, at) => (at < first ? at : first), Number.POSITIVE_INFINITY);

const NOT_READ: Operation = { process: 0, op: "read", invoked: 0, outcome: "unknown" };

/** Ids of the appends that are told about, and those that nobody appended. */
function idsTold({ appends }: JournalColumns, found: JournalRows): ReadonlySet<number> {
  const { lost, duplicated, vanished, failedButVisible, missed, foreign } = found;
  const rows = [lost, duplicated, vanished, failedButVisible, missed].flatMap((list) =>
    list.slice(0, TOLD_MAX),
  );
  return new Set([...rows.map((row) => appends.id[row] as number), ...foreign.slice(0, TOLD_MAX)]);
}

/** Calls `tell` twice: to hear which operations it asks for, and with them. */
async function withOperations<T>(
  path: string,
  { journal, idAt }: HistoryRead,
  found: JournalRows,
  tell: (operationAt: (place: number) => Operation) => T,
): Promise<T> {
  const asked = new Set<number>();
  const empty = tell((place) => {
    asked.add(place);
    return NOT_READ;
  });
  if (asked.size === 0) return empty;
  const lines = [...asked].sort((a, b) => a - b);
  const long = journal.reads.filter(({ ids, place }) => ids.length > IDS_TOLD_MAX && asked.has(place));
  const emptied = new Set(long.map(({ place }) => place));
  const read = await readOperationsAt(path, lines, HISTORY_LIMITS, emptied);
  const operations = new Map(lines.map((line, index) => [line, read[index] as Operation]));
  const told = idsTold(journal, found);
  for (const { ids, place } of long)
    operations.set(place, {
      ...(operations.get(place) as Operation),
      output: Array.from(
        ids.filter((id) => told.has(id)),
        idAt,
      ),
    });
  return tell((place) => operations.get(place) as Operation);
}

/** `forgotten`: what a restored backup did not have; its verdicts leave it out, its counts do not. Throws as readHistory does. */
export async function readDrillHistory(
  path: string,
  forgotten: Forgotten | null = null,
): Promise<DrillHistory> {
  const history = await readAndJudgeRegisters(path, forgotten);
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
    findings: (questions) => findingsOf(path, history, questions, forgotten),
  };
}

async function findingsOf(
  path: string,
  read: HistoryRead,
  { faultAt, healAt, heldUntil, deadlineMs, replicas, confirmations }: DrillQuestions,
  forgotten: Forgotten | null,
): Promise<DrillFindings> {
  const { operations, idAt } = read;
  const apart = replicas === "apart";
  const journal = apart
    ? { ...read.journal, reads: read.journal.reads.filter(({ from }) => from === null), asked: [] }
    : read.journal;
  const history = { ...read, journal };
  const names = apart ? [] : replicas;
  const found = countRows(journal, faultAt, names);
  const judged = forgotten === null ? journal : journalWithout(journal, forgotten);
  const held = forgotten === null ? found : countRows(judged, faultAt, names);
  const epochs = confirmations === null ? null : countEpochs(operations, confirmations);
  const told = await withOperations(path, history, found, (operationAt) => ({
    journal: summarize(journal, found, idAt, operationAt),
    verdicts: [
      judgeJournalRows(judged, held, { operationAt, idAt }),
      ...(epochs === null || confirmations === null
        ? []
        : [judgeEpochRows(operations, epochs, confirmations, operationAt)]),
    ],
  }));
  return {
    streams: clientStreamsOf(operations, faultAt ?? beganAt(operations), deadlineMs, heldUntil),
    latencyMs: latencyAroundOf(operations, faultAt ?? Number.POSITIVE_INFINITY, healAt, deadlineMs),
    generatorLatenessMs: (fromNs, toNs) => generatorLatenessOf(operations, fromNs, toNs),
    journal: told.journal,
    verdicts: [...(history.registers === null ? [] : [history.registers]), ...told.verdicts],
  };
}
