// Describes what --verbose adds to a drill's progress: one line per event of note, and the clients' results once a second.
import pc from "picocolors";
import { type OutlastEvent, eventLocationOf } from "../../core/event.ts";
import type { DrillProgress } from "../sites/contract.ts";
import { described, isAtGateway, type StoryLine, withoutQuotedResponse } from "./drill-story.ts";

/** Selects the events that are shown live. */
function isShownLive(event: OutlastEvent): boolean {
  switch (event.event) {
    case "connections-reset":
      return event.count > 0;
    case "able-changed":
    case "readiness-changed":
    case "leadership-changed":
    case "start-failed":
    case "member-exited":
    case "member-replaced":
    case "loss-judged":
    case "plane-repaired":
      return true;
    case "term-changed":
      return event.leader !== null;
    case "route-changed":
      return isAtGateway(event);
    case "log":
      return event.level === "error";
    default:
      return false;
  }
}

export type DetailLine = Omit<StoryLine, "topic" | "tone"> & Partial<Pick<StoryLine, "tone">>;

export function verboseDetails(): (update: DrillProgress) => DetailLine[] {
  let faultNs: bigint | null = null;
  let load = NO_LOAD_PROGRESS;
  const readiness = new Map<string, string>();
  const repeatsReadiness = (event: OutlastEvent): boolean => {
    if (event.event !== "readiness-changed") return false;
    const state = `${event.where} ${withoutQuotedResponse(event.because)}`;
    const isRepeated = !event.ready && readiness.get(eventLocationOf(event)) === state;
    readiness.set(eventLocationOf(event), state);
    return isRepeated;
  };
  return (update) => {
    if (update.kind === "fault") faultNs = update.atNs;
    if (update.kind !== "event") return [];
    const { event } = update;
    const sinceFaultMs = faultNs === null ? null : Number((BigInt(event.at) - faultNs) / 1_000_000n);
    const counted = countLoad(load, event);
    load = counted.state;
    if (counted.line !== null) return [{ text: counted.line, sinceFaultMs }];
    return isShownLive(event) && !repeatsReadiness(event) ? [{ ...described(event), sinceFaultMs }] : [];
  };
}

interface Counts {
  readonly ok: number;
  readonly failed: number;
}

interface LoadProgress {
  /** Start of the second that is being counted, ns. */
  readonly sinceNs: bigint | null;
  readonly counts: ReadonlyMap<string, Counts>;
}

const NO_LOAD_PROGRESS: LoadProgress = { sinceNs: null, counts: new Map() };
const SECOND_NS = 1_000_000_000n;

/**
 * Summarises the results of all regions' clients in one line per second, with each region's successes and failures. A
 * pure fold. Returns the next state, and a line if a second is complete.
 */
function countLoad(state: LoadProgress, event: OutlastEvent): { state: LoadProgress; line: string | null } {
  if (event.event !== "load-progress") return { state, line: null };
  const atNs = BigInt(event.at);
  const isSecondComplete = state.sinceNs !== null && atNs - state.sinceNs >= SECOND_NS;
  const base = isSecondComplete ? new Map<string, Counts>() : state.counts;
  const before = base.get(event.region) ?? { ok: 0, failed: 0 };
  const counts = event.profiles.reduce(
    (sum, { ok, fail, unknown }) => ({ ok: sum.ok + ok, failed: sum.failed + fail + unknown }),
    before,
  );
  const next = {
    sinceNs: isSecondComplete || state.sinceNs === null ? atNs : state.sinceNs,
    counts: new Map([...base, [event.region, counts]]),
  };
  return { state: next, line: isSecondComplete ? lineOf(state.counts) : null };
}

const BAR_WIDTH = 10;

function lineOf(counts: ReadonlyMap<string, Counts>): string {
  return [...counts]
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([region, { ok, failed }]) => {
      const share = ok + failed === 0 ? 0 : ok / (ok + failed);
      const okWidth = Math.round(share * BAR_WIDTH);
      const bar = pc.green("█".repeat(okWidth)) + pc.red("░".repeat(BAR_WIDTH - okWidth));
      return `${region} ${bar} ${String(ok).padStart(4)} ok${failed === 0 ? "".padEnd(12) : pc.red(` ${String(failed).padStart(4)} failed`)}`;
    })
    .join("  ");
}
