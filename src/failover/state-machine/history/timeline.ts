// Tracks when one site sees each stage of a change of primary. All times are on that site's monotonic clock. Pure.
import type { TimelineEvent } from "../../../core/api/agent-workflows.ts";
import { currentSeals } from "../cluster-view.ts";
import { lastSignOfLifeMs } from "../grants.ts";
import type { FailoverState } from "../site-state.ts";
import type { DecisionRecord } from "./decision-record.ts";

/** docs/reference/formats.md lists them for users. */
export type TimelineEventName =
  | "last-renewal"
  | "released"
  | "detected"
  | "restarted"
  | "sealed"
  | "chosen"
  | "promoted"
  | "opened"
  | "serving";

export interface Timeline {
  /** The epoch that is being replaced, and its primary. */
  readonly fromEpoch: number;
  readonly from: string;
  /** The latest epoch. It is `fromEpoch` until a change begins. */
  readonly epoch: number;
  /** At most one of each name and site. */
  readonly events: readonly TimelineEvent[];
  /** For how long the lease had been silent when this site tried to begin the next epoch. Null unless it tried, and then won. */
  readonly silentMs: number | null;
}

const BEFORE_SEALS: readonly string[] = [
  "last-renewal",
  "released",
  "detected",
] satisfies TimelineEventName[];

export const hasEvent = ({ events }: Timeline, name: TimelineEventName, site?: string): boolean =>
  events.some((each) => each.event === name && each.site === site);

export const withEvent = (
  timeline: Timeline,
  event: TimelineEventName,
  atMs: number,
  site?: string,
): Timeline =>
  hasEvent(timeline, event, site)
    ? timeline
    : { ...timeline, events: [...timeline.events, { event, ...(site !== undefined && { site }), atMs }] };

/** Returns null unless an epoch is open. */
export function newTimeline({ view }: FailoverState): Timeline | null {
  const record = view?.epoch?.value;
  return record?.phase === "opened" && record.primary !== null
    ? { fromEpoch: record.epoch, from: record.primary, epoch: record.epoch, events: [], silentMs: null }
    : null;
}

function beforeChange(timeline: Timeline, { previous, state, nowMs }: DecisionRecord): Timeline {
  const { view, pendingSwap, leaseSighting } = state;
  if (view?.lease?.revision !== previous.view?.lease?.revision)
    return view?.lease?.value.releasedTo == null
      ? withEvent({ ...timeline, events: [], silentMs: null }, "last-renewal", nowMs)
      : withEvent(timeline, "released", nowMs);
  return pendingSwap?.purpose === "start-failover" && timeline.silentMs === null && leaseSighting !== null
    ? { ...timeline, silentMs: Math.round(pendingSwap.sentAtMs - lastSignOfLifeMs(leaseSighting)) }
    : timeline;
}

/** Returns null if the site has missed the change. The timeline is complete once it has the event "opened". */
export function advanceTimeline(timeline: Timeline, decision: DecisionRecord): Timeline | null {
  const { state, nowMs } = decision;
  const { view, site, member } = state;
  if (view?.epoch == null) return timeline;
  const { epoch, phase, primary, coordinator } = view.epoch.value;
  if (epoch === timeline.fromEpoch) return beforeChange(timeline, decision);
  if (epoch !== timeline.epoch && (phase === "opened" || epoch < timeline.epoch)) return null;
  let next = timeline;
  if (timeline.epoch === timeline.fromEpoch) {
    const hasWon = coordinator === site && epoch === timeline.fromEpoch + 1;
    next = withEvent({ ...next, epoch, silentMs: hasWon ? next.silentMs : null }, "detected", nowMs);
  } else if (epoch !== timeline.epoch) {
    const events = next.events.filter(({ event }) => BEFORE_SEALS.includes(event));
    next = withEvent({ ...next, epoch, events }, "restarted", nowMs);
  }
  for (const seal of currentSeals(view)) next = withEvent(next, "sealed", nowMs, seal.site);
  if (primary !== null) next = withEvent(next, "chosen", nowMs, primary);
  if (member.promotedEpoch === epoch) next = withEvent(next, "promoted", nowMs);
  return phase === "opened" ? withEvent(next, "opened", nowMs) : next;
}

/** Counts from the first event. */
export const relativeEvents = ({ events }: Timeline): TimelineEvent[] =>
  events.map((each) => ({ ...each, atMs: Math.round(each.atMs - (events[0]?.atMs ?? 0)) }));
