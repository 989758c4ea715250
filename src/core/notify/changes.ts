// Decides what a notification has to say, by comparing the present problems with those that were reported. Pure.
//
//   seen for `settleMs` in all ──► began        absent for `settleMs` ──► ended
//   began again within `flapMs` of its end ──► flapping: it ends only once it has been absent for `flapMs`
//   after three messages with events within `flapMs`, further events wait, and are told together
import { type Problem, type ProblemJson, problemJson } from "../problem.ts";
import type { NotifiedEvent, NotifiedProblem } from "./message.ts";

export interface Observation {
  readonly problems: readonly Problem[];
  /** The latest ones, oldest first. */
  readonly events: readonly NotifiedEvent[];
  readonly cost: string;
  /** An event is about to happen, so one message can tell it all. */
  readonly isSettling?: boolean;
  /** `problems` may be incomplete, so none that was reported has ended, or none of those that the function selects. */
  readonly keepsReported?: boolean | ((problem: ProblemJson) => boolean);
}

export interface NotifyTiming {
  readonly settleMs: number;
  readonly flapMs: number;
}

interface ReportedProblem {
  readonly problem: ProblemJson;
  readonly state: "open" | "flapping" | "ended";
  readonly serial: number;
  /** Wall time, as everywhere here, because it outlasts the process. */
  readonly atMs: number;
}

/** What a channel has been told. The sites of a cluster merge theirs (src/core/api/told.ts). */
export interface Reported {
  /** Counts messages. It begins with the time in seconds, so that a lost state repeats no message's ID. */
  readonly serial: number;
  /** Earlier events are no news. */
  readonly sinceMs: number;
  readonly events: readonly string[];
  /** When the latest messages with events were written. */
  readonly eventsToldMs: readonly number[];
  readonly problems: Readonly<Record<string, ReportedProblem>>;
}

interface Sighting {
  readonly problem: ProblemJson;
  readonly isPresent: boolean;
  readonly presentMs: number;
  /** When it last appeared or disappeared. */
  readonly changedMs: number;
  readonly returns: number;
}

export interface Sightings {
  readonly atMs: number;
  readonly settlingSinceMs: number | null;
  readonly problems: ReadonlyMap<string, Sighting>;
}

/** A problem that has not been reported is forgotten after this long. */
const FORGET_MS = 60_000;
const SETTLING_MAX_MS = 60_000;
/** An event takes along the changes that have lasted this long. */
const WITH_EVENT_MS = 2_000;
/** An observation has at most this many, so that none is lost while they wait. */
export const EVENTS_MAX = 100;
const EVENT_MESSAGES_MAX = 3;
const ENDED_MAX = 200;

export const nothingReported = (nowMs: number): Reported => ({
  serial: Math.floor(nowMs / 1_000),
  sinceMs: nowMs,
  events: [],
  eventsToldMs: [],
  problems: {},
});

const keyOf = ({ code, severity, place }: ProblemJson): string => JSON.stringify([code, severity, place]);
const isOpen = (entry: ReportedProblem | undefined): entry is ReportedProblem =>
  entry !== undefined && entry.state !== "ended";

export function sight(
  previous: Sightings | null,
  observation: Observation,
  reported: Reported,
  nowMs: number,
): Sightings {
  const present = new Map(observation.problems.map(problemJson).map((problem) => [keyOf(problem), problem]));
  const open = Object.entries(reported.problems).flatMap(([key, entry]) =>
    isOpen(entry) ? [[key, entry.problem] as const] : [],
  );
  const earlier = [...(previous?.problems ?? [])].map(([key, { problem }]) => [key, problem] as const);
  const { keepsReported = false } = observation;
  const isKept = typeof keepsReported === "boolean" ? () => keepsReported : keepsReported;
  const problems = new Map<string, Sighting>();
  for (const [key, problem] of new Map([...open, ...earlier, ...present])) {
    const [last, isPresent] = [
      previous?.problems.get(key),
      present.has(key) || (isKept(problem) && isOpen(reported.problems[key])),
    ];
    const changedMs = last?.isPresent === isPresent ? Math.min(last.changedMs, nowMs) : nowMs;
    const entry = reported.problems[key];
    const isDone = entry?.state === "ended" && entry.atMs >= changedMs;
    if (!isPresent && !isOpen(entry) && (isDone || nowMs - changedMs >= FORGET_MS)) continue;
    const elapsedMs = last?.isPresent === true ? Math.max(0, nowMs - (previous?.atMs ?? nowMs)) : 0;
    const returns = (last?.returns ?? 0) + Number(isPresent && last?.isPresent === false);
    problems.set(key, {
      problem,
      isPresent,
      changedMs,
      returns,
      presentMs: (last?.presentMs ?? 0) + elapsedMs,
    });
  }
  return {
    atMs: nowMs,
    problems,
    settlingSinceMs: observation.isSettling === true ? (previous?.settlingSinceMs ?? nowMs) : null,
  };
}

export interface Changes {
  readonly events: readonly NotifiedEvent[];
  readonly began: readonly NotifiedProblem[];
  readonly ended: readonly NotifiedProblem[];
  /** What the message's ID is derived from. */
  readonly identity: readonly unknown[];
  /** Applies once the message is delivered. */
  readonly reported: Reported;
}

/** Null if nothing has changed. */
export function changesSince(
  reported: Reported,
  sightings: Sightings,
  recent: readonly NotifiedEvent[],
  { settleMs, flapMs }: NotifyTiming,
): Changes | null {
  const { atMs, settlingSinceMs } = sightings;
  if (settlingSinceMs !== null && atMs - settlingSinceMs < SETTLING_MAX_MS) return null;
  const isHeld =
    reported.eventsToldMs.filter((toldMs) => Math.abs(atMs - toldMs) < flapMs).length >= EVENT_MESSAGES_MAX;
  const events = recent.filter(
    ({ id, at }) => !isHeld && Date.parse(at) >= reported.sinceMs && !reported.events.includes(id),
  );
  const waitMs = events.length > 0 ? Math.min(WITH_EVENT_MS, settleMs) : settleMs;
  // An event's message says that all is well again, so a problem that comes back after it must be news.
  const quietMs = events.length > 0 ? waitMs : flapMs;
  const serial = reported.serial + 1;
  const [began, ended]: [NotifiedProblem[], NotifiedProblem[]] = [[], []];
  const changed: Record<string, ReportedProblem> = {};
  for (const [key, { problem, isPresent, presentMs, changedMs, returns }] of sightings.problems) {
    const entry = reported.problems[key];
    const wasOpen = isOpen(entry);
    if (!wasOpen && isPresent && presentMs >= waitMs) {
      const isBack =
        returns > 0 || atMs - (reported.problems[key]?.atMs ?? Number.NEGATIVE_INFINITY) < flapMs;
      changed[key] = {
        problem,
        serial,
        atMs,
        state: isBack ? "flapping" : "open",
      };
      began.push({ ...problem, returns });
    } else if (wasOpen && !isPresent && atMs - changedMs >= (entry.state === "flapping" ? quietMs : waitMs)) {
      changed[key] = { problem, serial, atMs, state: "ended" };
      ended.push({ ...problem, returns });
    }
  }
  if (events.length + Object.keys(changed).length === 0) return null;
  const ids = events.map(({ id }) => id);
  const identity = ids.length > 0 ? ids : [serial, ...Object.keys(changed).toSorted()];
  return {
    events,
    began,
    ended,
    identity,
    reported: mergeReported(reported, {
      ...reported,
      serial,
      events: ids,
      eventsToldMs: ids.length > 0 ? [atMs] : [],
      problems: changed,
    }),
  };
}

/** Of each problem, the later report counts. */
export function mergeReported(one: Reported, other: Reported): Reported {
  const entries = [one, other]
    .flatMap(({ problems }) => Object.entries(problems))
    .toSorted(([, a], [, b]) => a.serial - b.serial || a.atMs - b.atMs);
  const latest = [...new Map(entries)].toSorted(([, a], [, b]) => a.serial - b.serial);
  return {
    serial: Math.max(one.serial, other.serial),
    sinceMs: Math.min(one.sinceMs, other.sinceMs),
    events: [...new Set([...one.events, ...other.events])].slice(-2 * EVENTS_MAX),
    eventsToldMs: [...new Set([...one.eventsToldMs, ...other.eventsToldMs])]
      .toSorted((a, b) => a - b)
      .slice(-EVENT_MESSAGES_MAX),
    problems: Object.fromEntries([
      ...latest.filter(([, entry]) => !isOpen(entry)).slice(-ENDED_MAX),
      ...latest.filter(([, entry]) => isOpen(entry)),
    ]),
  };
}
