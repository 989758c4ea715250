// Selects the lines that a drill prints by default: its phases, the few events that explain the outage, each once
// however many sites report it, and whatever went wrong. A pure fold.
import { type OutlastEvent, eventLocationOf } from "../../core/event.ts";
import { describeEvent, type EventTone } from "../evidence/text/events.ts";
import type { DrillProgress } from "../sites/contract.ts";
import {
  type ClientReport,
  type ClientStory,
  clientsAtFault,
  followClients,
  NO_CLIENT_STORY,
  timeMsOf,
} from "./client-story.ts";

/**
 * "routine": a step that every drill has, or the clients' status. "outage": the fault, the recovery and the heal.
 * "notice": a problem, a long wait, or anything else that is particular to this run.
 */
export type StoryTopic = "routine" | "outage" | "notice";

export interface StoryLine {
  readonly topic: StoryTopic;
  readonly text: string;
  readonly tone: EventTone | "fault";
  /** Null for a phase, and before the fault. */
  readonly sinceFaultMs: number | null;
  /** RFC 3339. Set on reports about the clients, because in a measurement the fault may never be marked. */
  readonly wall?: string;
}

export interface DrillStory {
  readonly faultAtMs: number | null;
  readonly healAtMs: number | null;
  readonly targetSite: string | null;
  readonly leader: string | null;
  /** The last epoch that was opened. A rebuilt store announces it again, although its primary may be down. */
  readonly epoch: number | null;
  /** Region → the sites that its gateway routes to. */
  readonly routes: ReadonlyMap<string, string>;
  /** The keys of the milestones and problems that have been printed. */
  readonly printed: ReadonlySet<string>;
  /** The latest events before the fault was reported. Applying a fault takes time, so some may be its effects. */
  readonly recentEvents: readonly OutlastEvent[];
  /** Location → why a recipe's member is not ready, until that is printed. */
  readonly notReady: ReadonlyMap<string, OutlastEvent>;
  readonly clients: ClientStory;
}

export const NO_STORY: DrillStory = {
  faultAtMs: null,
  healAtMs: null,
  targetSite: null,
  leader: null,
  epoch: null,
  routes: new Map(),
  printed: new Set(),
  recentEvents: [],
  notReady: new Map(),
  clients: NO_CLIENT_STORY,
};

interface Step {
  readonly story: DrillStory;
  readonly lines: readonly StoryLine[];
}

/** A line that is printed only if no earlier line had its key. */
interface KeyedLine extends Pick<StoryLine, "topic" | "text" | "tone"> {
  readonly key: string;
}

const RECENT_EVENTS_MAX = 100;
/** A member that restarts after the heal is expected not to be ready for a while. */
const NOT_READY_PRINTED_AFTER_MS = 10_000;

export function described(event: OutlastEvent): Pick<StoryLine, "text" | "tone"> {
  const { text, tone } = describeEvent({ atMs: 0, ...event });
  return { text: `${eventLocationOf(event)}: ${text}`, tone };
}

export const isAtGateway = (event: OutlastEvent): boolean => eventLocationOf(event).startsWith("gateway/");

/** Returns the site that the event names as the workload's leader. The leader of the agents' own store is not one. */
function leaderIn(event: OutlastEvent): string | null {
  if (event.event === "term-changed") return event.member === eventLocationOf(event) ? event.leader : null;
  return event.event === "leadership-changed" && event.leads && event.process === null ? event.site : null;
}

function isDetection({ targetSite }: DrillStory, event: OutlastEvent): boolean {
  if (event.event === "able-changed") return !event.able;
  if (event.event === "readiness-changed") return !event.ready;
  if (event.event !== "site-health-changed" || !isAtGateway(event)) return false;
  return !event.reachable || (!event.able && event.site === targetSite);
}

function milestoneOf(story: DrillStory, event: OutlastEvent): KeyedLine | null {
  const milestone = (key: string, text: string): KeyedLine => ({
    key,
    topic: "outage",
    text,
    tone: "change",
  });
  if (isDetection(story, event))
    return story.healAtMs === null ? { key: "detection", topic: "outage", ...described(event) } : null;
  const leader = leaderIn(event);
  if (leader !== null)
    return leader === story.leader ? null : milestone("leader", `${leader} is the new leader`);
  switch (event.event) {
    case "leadership-changed":
      return event.leads
        ? milestone("process leader", `${event.site} is the new leader of ${event.process}`)
        : null;
    case "epoch-changed":
      if (event.phase === "sealing") return milestone("failover", `${event.coordinator} begins a failover`);
      return event.phase === "opened" && event.primary !== null && event.epoch !== story.epoch
        ? milestone(`epoch ${event.epoch}`, `${event.primary} is the primary (epoch ${event.epoch})`)
        : null;
    case "route-changed": {
      const moved = event.groups.find(
        ({ region, sites }) => sites.length > 0 && sites.join(", ") !== story.routes.get(region),
      );
      return moved === undefined || event.held || !isAtGateway(event)
        ? null
        : milestone("route", `${eventLocationOf(event)}: now routes to ${moved.sites.join(", ")}`);
    }
    default:
      return null;
  }
}

function isProblem(event: OutlastEvent): boolean {
  switch (event.event) {
    case "log":
      return event.level === "error";
    case "member-exited":
      return event.code !== 0; // An agent stops its member cleanly in order to rewind it.
    case "start-failed":
    case "member-replaced":
    case "loss-judged":
    case "plane-repaired":
      return true;
    default:
      return false;
  }
}

function problemOf(event: OutlastEvent): KeyedLine | null {
  if (!isProblem(event)) return null;
  const line = described(event);
  // An error that recurs, or that several sites report, differs only in its location and its figures.
  const message = line.text.slice(eventLocationOf(event).length).replaceAll(/\b\d[\d.]*/g, "N");
  return {
    key: event.event === "loss-judged" ? `${event.within}${message}` : message,
    topic: "notice",
    ...line,
  };
}

const sinceFault = ({ faultAtMs }: DrillStory, atMs: number): number | null =>
  faultAtMs === null ? null : atMs - faultAtMs;

function printOnce(story: DrillStory, line: KeyedLine | null, atMs: number): Step {
  if (line === null || story.printed.has(line.key)) return { story, lines: [] };
  const { key, ...rest } = line;
  return {
    story: { ...story, printed: new Set(story.printed).add(key) },
    lines: [{ ...rest, sinceFaultMs: sinceFault(story, atMs) }],
  };
}

/** Prints the event if it is a milestone, and remembers the leader and the routes. */
function followRecovery(story: DrillStory, event: OutlastEvent): Step {
  const atMs = timeMsOf(event);
  const isAfterFault = story.faultAtMs !== null && atMs >= story.faultAtMs;
  // The return of a healed site explains nothing, unless clients are waiting for it.
  const explainsOutage = isAfterFault && (story.healAtMs === null || story.clients.outage !== null);
  const step = printOnce(story, explainsOutage ? milestoneOf(story, event) : null, atMs);
  const routes =
    event.event === "route-changed" && isAtGateway(event)
      ? new Map([
          ...story.routes,
          ...event.groups.map(({ region, sites }) => [region, sites.join(", ")] as const),
        ])
      : story.routes;
  const epoch = event.event === "epoch-changed" && event.phase === "opened" ? event.epoch : story.epoch;
  return { ...step, story: { ...step.story, routes, epoch, leader: leaderIn(event) ?? story.leader } };
}

/** Defers events until the fault is reported, when it is known which of them came after it. */
function deferUntilFault(story: DrillStory, event: OutlastEvent): Step {
  const [oldest, ...others] = story.recentEvents;
  if (oldest === undefined || story.recentEvents.length < RECENT_EVENTS_MAX)
    return { story: { ...story, recentEvents: [...story.recentEvents, event] }, lines: [] };
  return followRecovery({ ...story, recentEvents: [...others, event] }, oldest);
}

/** A probe that keeps failing in the same way is printed once, even if the response that it quotes changes. */
export const withoutQuotedResponse = (because: string): string => because.split(/, got |: /, 1).join("");

/** Prints why a member is not ready, once the drill has been waiting for it for a while after the heal. */
function followReadiness(story: DrillStory, event: OutlastEvent): Step {
  const notReady = new Map(story.notReady);
  if (event.event === "readiness-changed") {
    if (event.ready) notReady.delete(eventLocationOf(event));
    else notReady.set(eventLocationOf(event), event);
  }
  const atMs = timeMsOf(event);
  const next = { ...story, notReady };
  if (story.healAtMs === null || atMs - story.healAtMs < NOT_READY_PRINTED_AFTER_MS)
    return { story: next, lines: [] };
  return inTurn(next, [...notReady], (current, [location, cause]) => {
    const reason = cause.event === "readiness-changed" ? withoutQuotedResponse(cause.because) : "";
    return printOnce(current, { key: `${location} ${reason}`, topic: "notice", ...described(cause) }, atMs);
  });
}

const CLIENT_REPORTS = {
  running: { topic: "routine", tone: "good" },
  failing: { topic: "routine", tone: "bad" },
  "still-failing": { topic: "routine", tone: "bad" },
  "failing-again": { topic: "outage", tone: "bad" },
  served: { topic: "outage", tone: "good" },
} as const satisfies Record<ClientReport["kind"], Pick<StoryLine, "topic" | "tone">>;

function followLoad(story: DrillStory, event: OutlastEvent): Step {
  const { story: clients, report } = followClients(story.clients, event);
  if (report === null) return { story: { ...story, clients }, lines: [] };
  const { topic, tone } = CLIENT_REPORTS[report.kind];
  const sinceFaultMs = sinceFault(story, timeMsOf(report.time));
  const { text, time } = report;
  return {
    story: { ...story, clients },
    lines: [{ topic: sinceFaultMs === null ? "routine" : topic, tone, text, sinceFaultMs, wall: time.wall }],
  };
}

function inTurn<T>(story: DrillStory, items: readonly T[], step: (story: DrillStory, item: T) => Step): Step {
  return items.reduce<Step>(
    (before, item) => {
      const after = step(before.story, item);
      return { story: after.story, lines: [...before.lines, ...after.lines] };
    },
    { story, lines: [] },
  );
}

function followEvent(story: DrillStory, event: OutlastEvent): Step {
  const isFromClients = event.event === "load-progress" || event.event === "first-success";
  const followSites = story.faultAtMs === null ? deferUntilFault : followRecovery;
  const followProblems = (current: DrillStory) => printOnce(current, problemOf(event), timeMsOf(event));
  return inTurn(
    story,
    [isFromClients ? followLoad : followSites, followProblems, followReadiness],
    (current, follow) => follow(current, event),
  );
}

const describeTarget = ({ leader, targetSite }: Extract<DrillProgress, { kind: "target" }>): string =>
  `leader in ${leader ?? "no site"}; the fault will hit ${targetSite}`;

/** Returns the next state, and the lines to print for this update. */
export function advanceStory(story: DrillStory, update: DrillProgress): Step {
  switch (update.kind) {
    case "phase": {
      const topic = update.isRoutine === true ? "routine" : "notice";
      return { story, lines: [{ topic, text: update.phase, tone: "plain", sinceFaultMs: null }] };
    }
    case "target":
      return {
        story: { ...story, targetSite: update.targetSite, leader: update.leader },
        lines: [{ topic: "routine", text: describeTarget(update), tone: "plain", sinceFaultMs: null }],
      };
    case "fault": {
      const atFault: DrillStory = {
        ...story,
        faultAtMs: timeMsOf({ at: String(update.atNs) }),
        healAtMs: null,
        printed: new Set(),
        recentEvents: [],
        clients: clientsAtFault(story.clients),
      };
      const { story: next, lines } = inTurn(atFault, story.recentEvents, followRecovery);
      const line: StoryLine = { topic: "outage", text: update.description, tone: "fault", sinceFaultMs: 0 };
      return { story: next, lines: [line, ...lines] };
    }
    case "heal": {
      const healAtMs = timeMsOf({ at: String(update.atNs) });
      const sinceFaultMs = sinceFault(story, healAtMs);
      return {
        story: { ...story, healAtMs },
        lines: [{ topic: "outage", text: update.description, tone: "change", sinceFaultMs }],
      };
    }
    case "event":
      return followEvent(story, update.event);
    default:
      return update satisfies never;
  }
}
