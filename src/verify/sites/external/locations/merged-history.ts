// Merges the histories of all locations into one file: the first machine's own, then the others, moved to its time axis
// and given distinct process IDs. The result is streamed to a new file, which replaces the old one only when it is
// complete.
//
//    history.jsonl ──┐
//    joined/b.jsonl ─┼─► history-whole.jsonl ─► read-back ─► history.jsonl
//    joined/c.json ──┘   (c's history is missing, so its possible writes are unknown)
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import * as z from "zod";
import type { HistoryHeader, HistoryMark, Operation } from "../../../../core/history.ts";
import { readHistory } from "../../../../checkers/history/read.ts";
import { type HistoryWriter, openHistoryWriter } from "../../../../checkers/history/write.ts";
import { type MeasureSettings, measurementSchedule } from "../measurement.ts";
import { recordedOperations } from "../unrecorded-operations.ts";
import {
  forgetLocations,
  type JoinedLocation,
  joinedDirectory,
  joinedLocations,
} from "./participant-files.ts";
import { type ClockAlignment, alignClocks, mergedUncertaintyNs } from "./clock-alignment.ts";
import { mergeMarks } from "./merge-marks.ts";
import { type ScannedHistory, scanParticipantHistory } from "./scan-history.ts";

/**
 * Process IDs from here up belong to no client or read-back. Their operations are regenerated whenever a history is
 * finished.
 */
const FIRST_UNRECORDED = 500_000_000;
/** The time allowed for an operation to be written to disk, in addition to the clients' deadline. */
const UNWRITTEN_MS = 1_000;
/** Unreachable clients may keep writing for as long as the read-back lasts. */
const READ_BACK_MAX_MS = 300_000;

export interface MergedHistory extends Pick<HistoryWriter, "append">, AsyncDisposable {
  readonly header: HistoryHeader;
  /** The joined locations whose histories are not included. */
  readonly missingLocations: readonly string[];
  /** A time by which every included operation had ended, allowing for clock uncertainty. */
  readonly endedByNs: number;
  /** The old file stays in place until this resolves. */
  finish(): Promise<void>;
}

export interface MergedHistoryOptions {
  readonly historyPath: string;
  readonly settings: MeasureSettings;
  readonly appendsOnly: boolean;
  /** Whether the first machine's process was killed, and so may have sent more operations than it recorded. */
  readonly killed: boolean;
  readonly nowNs: (header: HistoryHeader) => number;
  /** Called for every client operation that this process has not yet seen. */
  readonly onOperation: (operation: Operation) => void;
}

interface ReceivedHistory {
  readonly joinedLocation: JoinedLocation;
  readonly path: string;
  readonly scan: ScannedHistory;
  readonly clock: ClockAlignment;
}

const timeOrNull = z.number().int().nullable().catch(null);
const uncertainties = z.record(z.string(), z.number().int().min(0)).catch({});

export async function openMergedHistory(options: MergedHistoryOptions): Promise<MergedHistory> {
  const { historyPath, settings, appendsOnly, killed } = options;
  const ownPath = existsSync(historyPath) ? historyPath : `${historyPath}.gz`;
  const mergedPath = `${historyPath.replace(/\.jsonl$/, "")}-whole.jsonl`;
  const header = await headerOf(ownPath);
  const directory = joinedDirectory(historyPath);
  const mergedUncertainties = uncertainties.parse(header.meta?.["places"]);
  // Skip histories that were merged just before the process was killed. Only their files remain to be removed.
  const locations = (await joinedLocations(directory)).filter(
    ({ location }) => !Object.hasOwn(mergedUncertainties, location),
  );
  const received = await receivedHistoryOf(locations);
  const uncertaintyByLocation = {
    ...mergedUncertainties,
    ...Object.fromEntries(
      received.map(({ joinedLocation, clock }) => [joinedLocation.location, clock.uncertaintyNs]),
    ),
  };
  const uncertaintyNs = mergedUncertaintyNs(Object.values(uncertaintyByLocation));
  await rm(mergedPath, { force: true }); // Left over from a killed attempt.
  const endedNs = killed
    ? timeOrNull.parse(header.meta?.["endedNs"])
    : await lastDueNs(ownPath, settings.location);
  const locationsMeta =
    Object.keys(uncertaintyByLocation).length === 0 ? {} : { places: uncertaintyByLocation };
  const writer = await openHistoryWriter(mergedPath, {
    ...header,
    uncertaintyNs,
    meta: { ...header.meta, ...locationsMeta, ...(endedNs === null ? {} : { endedNs }) },
  });
  let nextProcess = 0;
  let latestNs = 0;
  let unrecordedProcess = FIRST_UNRECORDED;
  const write = (operation: Operation) => {
    const { process, session = 0, invoked, completed = invoked } = operation;
    nextProcess = Math.max(nextProcess, process + 1, session + 1);
    latestNs = Math.max(latestNs, completed);
    writer.append(operation);
  };
  try {
    const marks = await writeOwn();
    for (const history of received) await writeReceived(history);
    const merged = mergeMarks(marks, received);
    for (const mark of merged) writer.mark(mark);
    const missingLocations = locations.filter(({ historyPath: path }) => path === null);
    const endedByNs = Math.max(latestNs + uncertaintyNs + 1, options.nowNs(header));
    for (const location of missingLocations) await writeMissing(location, endedByNs + READ_BACK_MAX_MS * 1e6);
    return {
      append: writer.append,
      header,
      missingLocations: missingLocations.map(({ location }) => location),
      endedByNs,
      async finish() {
        await writer.close();
        await rename(mergedPath, historyPath);
        await forgetLocations(directory, Object.keys(uncertaintyByLocation));
      },
      async [Symbol.asyncDispose]() {
        await writer.close();
        await rm(mergedPath, { force: true }); // Unless it was finished, the file is incomplete.
      },
    };
  } catch (cause) {
    // oxlint-disable-next-line outlast/no-discarded-error -- The original error is thrown.
    await writer.close().catch(() => undefined);
    throw cause;
  }

  async function writeOwn(): Promise<readonly HistoryMark[]> {
    const recorded = recordedOperations(measurementSchedule(settings, appendsOnly), settings.clients);
    const marks: HistoryMark[] = [];
    for await (const batch of readHistory(ownPath)) {
      for (const mark of batch.marks) marks.push(mark);
      for (const operation of batch.operations) {
        if (operation.profile === "read-back" || operation.process >= FIRST_UNRECORDED) continue; // From an earlier attempt.
        if (operation.region === settings.location) recorded.record(operation);
        if (killed) options.onOperation(operation); // Otherwise it was seen when it happened.
        write(operation);
      }
      await writer.drain();
    }
    if (!killed) return marks;
    const sentUntilNs = recorded.latestNs() + (settings.deadlineMs + UNWRITTEN_MS) * 1e6;
    latestNs = Math.max(latestNs, sentUntilNs);
    for (const operation of recorded.unrecorded(sentUntilNs, unrecordedProcess)) {
      unrecordedProcess = operation.process + 1;
      writer.append(operation);
    }
    return marks;
  }

  async function writeReceived({ joinedLocation, path, scan, clock }: ReceivedHistory): Promise<void> {
    const firstProcess = nextProcess;
    const recorded = recordedOf(joinedLocation.location);
    for await (const { operations } of readHistory(path)) {
      for (const operation of operations) {
        recorded.record(operation);
        options.onOperation(operation);
        write(withinRun(shifted(operation, clock, firstProcess), endedNs));
      }
      await writer.drain();
    }
    if (scan.endedCleanly) return;
    const sentUntilNs = recorded.latestNs() + (settings.deadlineMs + UNWRITTEN_MS) * 1e6;
    // The machine's file is not kept, so these operations must persist in the merged history.
    for (const operation of recorded.unrecorded(sentUntilNs, nextProcess))
      write({ ...operation, invoked: joinedLocation.joinedNs });
  }

  /** Records every write that the location may have made, so that the read-back can attribute any that it finds. */
  async function writeMissing({ location, joinedNs }: JoinedLocation, untilNs: number): Promise<void> {
    let written = 0;
    for (const operation of recordedOf(location).unrecorded(untilNs, unrecordedProcess, joinedNs - 1e9)) {
      unrecordedProcess = operation.process + 1;
      writer.append({ ...operation, invoked: joinedNs });
      written += 1;
      if (written % 10_000 === 0) await writer.drain();
    }
  }

  function recordedOf(location: string) {
    return recordedOperations(measurementSchedule({ ...settings, location }, appendsOnly), settings.clients);
  }
}

async function headerOf(path: string): Promise<HistoryHeader> {
  for await (const { header } of readHistory(path)) return header;
  throw new RangeError(`${path} has no header`);
}

async function lastDueNs(path: string, location: string): Promise<number> {
  let lastNs = 0;
  for await (const { operations } of readHistory(path))
    for (const { region, scheduled = 0 } of operations)
      if (region === location && scheduled > lastNs) lastNs = scheduled;
  return lastNs;
}

/**
 * Remote clients learn of the end late, and isolated ones much later. Their extra operations are still checked for data
 * loss, but do not count towards downtime, so that every location is observed until the same time.
 */
function withinRun(operation: Operation, endedNs: number | null): Operation {
  if (endedNs === null || (operation.scheduled ?? 0) <= endedNs) return operation;
  const { scheduled: _scheduled, region: _region, profile: _profile, ...rest } = operation;
  return rest;
}

async function receivedHistoryOf(locations: readonly JoinedLocation[]): Promise<readonly ReceivedHistory[]> {
  const received: ReceivedHistory[] = [];
  for (const joinedLocation of locations) {
    const { historyPath: path } = joinedLocation;
    if (path === null) continue;
    const scan = await scanParticipantHistory(path);
    if (typeof scan === "string") throw new RangeError(`${path}: ${scan}`); // It was validated on arrival.
    const clock = alignClocks(scan.comparisons, scan.firstNs, scan.latestNs);
    if (clock !== null) received.push({ joinedLocation, path, scan, clock });
  }
  return received;
}

const shifted = (
  operation: Operation,
  { toCoordinatorNs }: ClockAlignment,
  firstProcess: number,
): Operation => ({
  ...operation,
  process: operation.process + firstProcess,
  ...(operation.session === undefined ? {} : { session: operation.session + firstProcess }),
  ...(operation.scheduled === undefined ? {} : { scheduled: toCoordinatorNs(operation.scheduled) }),
  invoked: toCoordinatorNs(operation.invoked),
  ...(operation.completed === undefined ? {} : { completed: toCoordinatorNs(operation.completed) }),
});
