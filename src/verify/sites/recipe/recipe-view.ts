// Folds the events of a recipe's lab into its current state. Pure. The state decides how long a drill waits; no
// measurement depends on it. Logs are read one after another, so every entry keeps its time, and the newest wins.
import { type OutlastEvent, eventLocationOf } from "../../../core/event.ts";
import { stoppedBy } from "../lab/lab-view.ts";

type EventOf<Name extends OutlastEvent["event"]> = Extract<OutlastEvent, { event: Name }>;

export interface RecipeView {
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
  /** The clients' location → their recent reports, oldest first. */
  readonly progress: ReadonlyMap<string, readonly EventOf<"load-progress">[]>;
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

/** More than the longest period that a drill asks about: a partition table's final window and a deadline of a minute. */
const REPORTS_KEPT_MAX = 150;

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
    case "load-progress": {
      const reports = [...(view.progress.get(event.region) ?? []), event].slice(-REPORTS_KEPT_MAX);
      return { ...view, progress: new Map([...view.progress, [event.region, reports]]) };
    }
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

/**
 * Returns, for each profile at a location, the share of its requests that succeeded in the last `forMs`. Returns null if
 * the clients have not reported for that long since `sinceNs`.
 */
export function recentSuccess(
  view: RecipeView,
  location: string,
  sinceNs: bigint,
  forMs: number,
): ReadonlyMap<string, number> | null {
  const reports = view.progress.get(location) ?? [];
  const fromNs = atNs(reports.at(-1)) - BigInt(Math.ceil(forMs * 1e6));
  const [first] = reports;
  if (first === undefined || fromNs < sinceNs || fromNs < atNs(first) - BigInt(first.windowMs * 1e6))
    return null;
  const counts = reports.filter((report) => atNs(report) > fromNs).flatMap(({ profiles }) => profiles);
  return new Map(
    [...Map.groupBy(counts, ({ profile }) => profile)].map(([profile, windows]) => {
      const succeeded = windows.reduce((sum, { ok }) => sum + ok, 0);
      const failed = windows.reduce((sum, { fail, unknown }) => sum + fail + unknown, 0);
      return [profile, succeeded === 0 ? 0 : succeeded / (succeeded + failed)];
    }),
  );
}
