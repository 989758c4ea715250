// Streams through a joined machine's history once, to validate it and to extract its origin and clock comparisons.
import * as z from "zod";
import type { HistoryMark, Operation } from "../../../../core/history.ts";
import { readHistory } from "../../../../checkers/history/read.ts";
import type { ClockComparison } from "./clock-alignment.ts";
import { CLOCK_MARK, ENDED_MARK, locationSchema } from "./messages.ts";

export interface ScannedHistory {
  readonly location: string;
  readonly run: string;
  readonly comparisons: readonly ClockComparison[];
  /** The fault and heal markers recorded on that machine. */
  readonly marks: readonly HistoryMark[];
  readonly firstNs: number;
  readonly latestNs: number;
  /** False if its process was killed, and so may have sent more operations than it recorded. */
  readonly endedCleanly: boolean;
}

const PROCESS_MAX = 100_000_000;

const joinedMeta = z.object({
  joined: z
    .object({ place: locationSchema, run: z.string().max(40) })
    .transform(({ place: location, run }) => ({ location, run })),
});
const clockDetail = z.object({
  offsetNs: z.number().int(),
  uncertaintyNs: z.number().int().min(0),
});

/** Returns a string with the reason if the history cannot be merged. Throws HISTORY_INVALID with the file and line. */
export async function scanParticipantHistory(path: string): Promise<ScannedHistory | string> {
  let origin: z.output<typeof joinedMeta>["joined"] | null = null;
  const comparisons: ClockComparison[] = [];
  const faultMarks: HistoryMark[] = [];
  let firstNs = Number.POSITIVE_INFINITY;
  let latestNs = 0;
  let endedCleanly = false;
  for await (const { header, operations, marks } of readHistory(path)) {
    if (origin === null) {
      const meta = joinedMeta.safeParse(header.meta);
      if (!meta.success) return "the file is not the history of a joined machine";
      origin = meta.data.joined;
    }
    for (const operation of operations) {
      if (!isOfLocation(operation, origin.location))
        return `the history contains operations that no client of ${origin.location} sent`;
      firstNs = Math.min(firstNs, operation.scheduled ?? operation.invoked);
      latestNs = Math.max(latestNs, operation.completed ?? operation.invoked);
    }
    for (const mark of marks) {
      if (mark.mark !== "event") faultMarks.push(mark);
      else if (mark.name === ENDED_MARK) endedCleanly = true;
      else if (mark.name === CLOCK_MARK) {
        const detail = clockDetail.safeParse(mark.detail);
        if (!detail.success) return "the history's clock offset measurements are malformed";
        comparisons.push({ atNs: mark.at, ...detail.data });
      }
    }
  }
  if (origin === null) return "the history is empty";
  if (comparisons.length === 0)
    return "the history has no measurement of the clock offset from the first machine";
  return {
    ...origin,
    comparisons,
    marks: faultMarks,
    firstNs: Math.min(firstNs, latestNs),
    latestNs,
    endedCleanly,
  };
}

const isOfLocation = ({ region, process, session = 0, profile }: Operation, location: string): boolean =>
  region === location &&
  profile !== "read-back" &&
  process >= 0 &&
  process < PROCESS_MAX &&
  session >= 0 &&
  session < PROCESS_MAX;
