// Decides which status each scheduled event has on a new primary. A replica marks every event that it creates or alters
// SLAVESIDE_DISABLED, so the status follows from the predecessor's record and the statements after it. Pure.
import { applyEventStatement, scheduledEventKey } from "../backup/restore/event-statement.ts";
import type { RecentBinlog } from "./recent-binlog.ts";

export interface RecordedEvent {
  readonly db: string;
  readonly name: string;
  /** ENABLED, DISABLED or SLAVESIDE_DISABLED. */
  readonly status: string;
  readonly modifiedSecond: number;
  /** A further change may have the same `modifiedSecond`. */
  readonly isJustModified: boolean;
}

export interface ScheduledEvent extends RecordedEvent {
  /** Null for a recurring event. */
  readonly dueSecond: number | null;
}

export interface EventHistory {
  /** Null if the predecessor ran an earlier release. */
  readonly recorded: readonly RecordedEvent[] | null;
  /** The status according to what an earlier release records. */
  readonly assumedStatus: (event: ScheduledEvent) => string;
  readonly binlog: RecentBinlog;
  /** This server was also the last primary. */
  readonly isRestart: boolean;
}

export interface EventDecision<Event> {
  readonly event: Event;
  readonly status: string;
  /** Why the operator has to check the event, which does not run meanwhile. */
  readonly doubt: string | null;
}

const keyOf = ({ db, name }: RecordedEvent): string => scheduledEventKey(db, name);
const exactKeyOf = ({ db, name }: RecordedEvent): string => JSON.stringify([db, name]);

/** Returns a function that gives the status of an event on the former primary, or undefined if it is unknown. */
function formerStatuses(
  events: readonly ScheduledEvent[],
  { recorded, assumedStatus, binlog }: EventHistory,
) {
  const records = new Map(recorded?.map((record) => [exactKeyOf(record), record]));
  const isUnchanged = (event: ScheduledEvent) =>
    records.get(exactKeyOf(event))?.modifiedSecond === event.modifiedSecond;
  const baseline: readonly RecordedEvent[] =
    recorded === null
      ? events.map((event) => ({ ...event, status: assumedStatus(event) }))
      : binlog.gap === null
        ? recorded
        : events
            .filter(isUnchanged)
            .flatMap((event) => records.get(exactKeyOf(event)) ?? [])
            .filter(({ isJustModified }) => !isJustModified);
  const initial = new Map(baseline.map((event) => [exactKeyOf(event), event.status]));
  const replayed = new Map(baseline.map((event) => [keyOf(event), event.status]));
  const statements = binlog.statements.filter(({ text }) => /\bevent\b/i.test(text));
  const altered = new Set(
    statements.map(({ database, text }) => applyEventStatement(replayed, database, text)),
  );
  const eventsByKey = Map.groupBy(events, keyOf);
  return (event: ScheduledEvent): string | undefined => {
    const key = keyOf(event);
    // Statements are matched without regard to case, which database names can differ in.
    if (altered.has(key)) return eventsByKey.get(key)?.length === 1 ? replayed.get(key) : undefined;
    const isUnexplained = recorded !== null && !isUnchanged(event) && statements.length > 0;
    return isUnexplained ? undefined : initial.get(exactKeyOf(event));
  };
}

export function decideEventStatuses<Event extends ScheduledEvent>(
  events: readonly Event[],
  history: EventHistory,
): EventDecision<Event>[] {
  const { binlog, isRestart } = history;
  const formerStatusOf = formerStatuses(events, history);
  return events.map((event) => {
    // Replication sets neither of these statuses, but another primary's scheduler may have completed an enabled event.
    if (event.status === "DISABLED" || (event.status === "ENABLED" && isRestart))
      return { event, status: event.status, doubt: null };
    const status = formerStatusOf(event) ?? (event.status === "ENABLED" ? "ENABLED" : undefined);
    if (status === undefined)
      return {
        event,
        status: event.status,
        doubt: `its status is unknown, because ${binlog.gap ?? "the statement that changed it was not recognised"}`,
      };
    // The scheduler binlogs only what an event writes. If nothing was written since it became due, it has had no effect.
    const mayHaveRun =
      status === "ENABLED" && event.dueSecond !== null && event.dueSecond <= binlog.lastWriteSecond;
    return mayHaveRun
      ? { event, status: "DISABLED", doubt: "it may already have run" }
      : { event, status, doubt: null };
  });
}
