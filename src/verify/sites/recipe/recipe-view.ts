// Folds the events of a recipe's lab into its current state. Pure. The state decides how long a drill waits; no
// measurement depends on it. Logs are read one after another, so every entry keeps its time, and the newest wins.
import { type OutlastEvent, eventLocationOf } from "../../../core/event.ts";
import { type ClientProgress, withProgressReport } from "../lab/client-progress.ts";
import { stoppedBy } from "../lab/lab-view.ts";

type EventOf<Name extends OutlastEvent["event"]> = Extract<OutlastEvent, { event: Name }>;

export interface RecipeView extends ClientProgress {
  readonly hadFault: boolean;
  /** Site → its member's latest report. */
  readonly readiness: ReadonlyMap<string, EventOf<"readiness-changed">>;
  /** "SITE/PROCESS" → the latest report on whether it leads. */
  readonly leadership: ReadonlyMap<string, EventOf<"leadership-changed">>;
  /** Site → the latest exit of one of its processes, or failure of a step. */
  readonly failures: ReadonlyMap<string, EventOf<"member-exited" | "start-failed">>;
  /** Site → the latest fault that stopped all its processes, which voids its earlier reports. */
  readonly stopped: ReadonlyMap<string, EventOf<"fault-applied">>;
  /** "HOST/PROCESS" → the latest start or exit of a lab process. */
  readonly processes: ReadonlyMap<string, EventOf<"process-started" | "process-exited">>;
}

export const EMPTY_RECIPE_VIEW: RecipeView = {
  hadFault: false,
  readiness: new Map(),
  leadership: new Map(),
  failures: new Map(),
  stopped: new Map(),
  processes: new Map(),
  progress: new Map(),
};

const atNs = (event: Pick<OutlastEvent, "at"> | undefined): bigint => BigInt(event?.at ?? 0);

const withNewest = <E extends OutlastEvent>(
  map: ReadonlyMap<string, E>,
  key: string,
  event: E,
): ReadonlyMap<string, E> => (atNs(map.get(key)) > atNs(event) ? map : new Map([...map, [key, event]]));

export function applyRecipeEvent(view: RecipeView, event: OutlastEvent): RecipeView {
  switch (event.event) {
    case "readiness-changed":
      return { ...view, readiness: withNewest(view.readiness, eventLocationOf(event), event) };
    case "leadership-changed":
      return {
        ...view,
        leadership: withNewest(view.leadership, `${event.site}/${event.process ?? ""}`, event),
      };
    case "member-exited":
    case "start-failed":
      return { ...view, failures: withNewest(view.failures, eventLocationOf(event), event) };
    case "fault-applied":
      return {
        ...view,
        hadFault: true,
        stopped: stoppedBy(event).reduce((all, site) => withNewest(all, site, event), view.stopped),
      };
    case "process-started":
    case "process-exited":
      return { ...view, processes: withNewest(view.processes, event.process, event) };
    case "load-progress":
      return withProgressReport(view, event);
    default:
      return view;
  }
}

const isCurrent = (view: RecipeView, site: string, report: OutlastEvent): boolean =>
  atNs(report) > atNs(view.stopped.get(site));

export function isMemberReady(view: RecipeView, site: string): boolean {
  const report = view.readiness.get(site);
  return report?.ready === true && isCurrent(view, site, report);
}

export interface LeaderClaim {
  readonly site: string;
  readonly sinceNs: bigint;
}

/**
 * Returns the sites that claim to lead, the newest claim first. A leader that is partitioned may not know that it was
 * replaced. With `process`, the leaders of that process's own group are returned.
 */
export const leaderClaims = (view: RecipeView, process: string | null = null): LeaderClaim[] =>
  [...view.leadership.values()]
    .filter((report) => report.leads && report.process === process && isCurrent(view, report.site, report))
    .map((report) => ({ site: report.site, sinceNs: atNs(report) }))
    .sort((a, b) => Number(b.sinceNs - a.sinceNs));
