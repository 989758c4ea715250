// Keeps the recent reports of a lab's load generators, and tells from them whether the clients are served. Pure. This
// decides how long a drill waits, and whether it had a warm-up.
import { AVAILABILITY_DEFAULTS } from "../../../checkers/availability/availability.ts";
import type { OutlastEvent } from "../../../core/event.ts";
import { isClientFailing, WARMED_UP_NS } from "../../drills/clients/before-fault.ts";
import { PROGRESS_MS } from "../../load/run-load.ts";
import type { DrillCriteria } from "../contract.ts";

type ProgressReport = Extract<OutlastEvent, { event: "load-progress" }>;

export interface ClientProgress {
  /** The clients' location → their recent reports, oldest first. */
  readonly progress: ReadonlyMap<string, readonly ProgressReport[]>;
}

/** More than the longest period that a drill asks about: a partition table's final window and a deadline of a minute. */
const REPORTS_KEPT_MAX = 150;

const atNs = (report: ProgressReport | undefined): bigint => BigInt(report?.at ?? 0);

export function withProgressReport<View extends ClientProgress>(view: View, report: ProgressReport): View {
  const reports = [...(view.progress.get(report.region) ?? []), report].slice(-REPORTS_KEPT_MAX);
  return { ...view, progress: new Map([...view.progress, [report.region, reports]]) };
}

/** Returns each profile's totals in the reports after `fromNs`. */
function countsByProfile(reports: readonly ProgressReport[], fromNs: bigint) {
  const counts = reports.filter((report) => atNs(report) > fromNs).flatMap(({ profiles }) => profiles);
  return [...Map.groupBy(counts, ({ profile }) => profile)].map(([profile, windows]) => ({
    profile,
    succeeded: windows.reduce((sum, { ok }) => sum + ok, 0),
    failed: windows.reduce((sum, { fail, unknown }) => sum + fail + unknown, 0),
  }));
}

/** Longer than the period that `failingBeforeFault` examines, because a server that is warming up has good and bad seconds. */
export const SETTLED_NS = 2_000_000_000n;

const failingProfiles = (reports: readonly ProgressReport[], fromNs: bigint): string[] =>
  countsByProfile(reports, fromNs).flatMap(({ profile, succeeded, failed }) =>
    isClientFailing(failed, succeeded + failed) ? [profile] : [],
  );

/** Whether a fault could be injected now without making the drill inconclusive. By default, all requests count. */
export const haveClientsSettled = ({ progress }: ClientProgress, profiles?: readonly string[]): boolean =>
  [...progress.values()]
    .flatMap((reports) => failingProfiles(reports, atNs(reports.at(-1)) - SETTLED_NS))
    .every((profile) => profiles?.includes(profile) === false);

/** Whether the clients of every location have been served for a while at some time. Reports that were dropped may show that. */
export const haveClientsBeenServed = ({ progress }: ClientProgress): boolean =>
  [...progress.values()].every((reports) => {
    const hasSuccess = ({ profiles }: ProgressReport) => profiles.some(({ ok }) => ok > 0);
    let servedSinceNs = atNs(reports[0]);
    for (const [index, report] of reports.entries()) {
      const isFailing = failingProfiles(reports.slice(0, index + 1), atNs(report) - SETTLED_NS).length > 0;
      if (isFailing || !hasSuccess(report)) servedSinceNs = atNs(report);
      if (atNs(report) - servedSinceNs >= WARMED_UP_NS) return true;
    }
    return reports.length === REPORTS_KEPT_MAX;
  });

/**
 * Returns, for each profile at a location, the share of its requests that succeeded in the last `forMs`. Returns null if
 * the clients have not reported for that long since `sinceNs`.
 */
export function recentSuccess(
  view: ClientProgress,
  location: string,
  sinceNs: bigint,
  forMs: number,
): ReadonlyMap<string, number> | null {
  const reports = view.progress.get(location) ?? [];
  const fromNs = atNs(reports.at(-1)) - BigInt(Math.ceil(forMs * 1e6));
  const [first] = reports;
  if (first === undefined || fromNs < sinceNs || fromNs < atNs(first) - BigInt(first.windowMs * 1e6))
    return null;
  return new Map(
    countsByProfile(reports, fromNs).map(({ profile, succeeded, failed }) => [
      profile,
      succeeded === 0 ? 0 : succeeded / (succeeded + failed),
    ]),
  );
}

/**
 * The checker's window begins at the first request after a failure and ends at the last one of the run. Requests are up to two
 * intervals apart, so the reports must cover more than the window.
 */
const EDGE_INTERVALS = 4;
const EDGES_MAX_MS = 10_000;

const edgesMs = (ratePerSecond: number): number =>
  Math.min(EDGES_MAX_MS, (EDGE_INTERVALS * 1_000) / ratePerSecond);

/** How long the clients must run after an outage until their reports show the recovery. */
export const recoveryShownAfterMs = (ratePerSecond: number): number =>
  AVAILABILITY_DEFAULTS.windowMs + edgesMs(ratePerSecond) + PROGRESS_MS;

/** Whether no client that counts towards the RTO has failed in the latest window that the checker needs to see. */
export const areCountedClientsServed = (
  view: ClientProgress,
  regions: readonly string[],
  excluded: DrillCriteria["excludedFromRto"],
  sinceNs: bigint,
  ratePerSecond: number,
): boolean =>
  regions.every((region) => {
    if (excluded.regions.includes(region)) return true;
    // Successes in the edges alone must not count.
    return [0, edgesMs(ratePerSecond)].every((extraMs) => {
      const shares = recentSuccess(view, region, sinceNs, AVAILABILITY_DEFAULTS.windowMs + extraMs);
      return (
        shares !== null &&
        [...shares].every(([profile, share]) => share === 1 || excluded.profiles.includes(profile))
      );
    });
  });
