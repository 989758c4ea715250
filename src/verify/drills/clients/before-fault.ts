// Finds the clients that were already failing when a fault was injected. Their outage says nothing about the fault. Pure.
import type { HistoryMark } from "../../../core/history.ts";
import { outageSpans } from "./outages.ts";
import { type ClientRequests, requestsSince } from "./requests.ts";

/** Short enough to leave out the start of the clients, even if the baseline lasts only two seconds. */
const WINDOW_NS = 1e9;
const FAILED_SHARE_MAX = 0.1;

/** The name of the event that a lab marks if a warm-up postponed its fault. */
export const WARM_UP_END = "end of the warm-up";

export const warmUpEndNs = (marks: readonly HistoryMark[]): number | undefined =>
  marks.find(({ mark, name }) => mark === "event" && name === WARM_UP_END)?.at;

/** A client that has been served for this long is no longer warming up. */
export const WARMED_UP_NS = 5e9;

/** Returns when the client's first `WARMED_UP_NS` of service began. A single failed request does not interrupt them. */
function servedSinceNs(client: ClientRequests): number {
  let sinceNs = client.at[0] ?? 0;
  for (const { fromNs, toNs, firstIndex, endIndex } of outageSpans(client, [])) {
    if (fromNs - sinceNs >= WARMED_UP_NS) break;
    if (endIndex - firstIndex > 1) sinceNs = toNs;
  }
  return sinceNs;
}

/** Leaves out the requests before `endNs`. A client that had warmed up by then loses only those of its own warm-up. */
export const withoutWarmUp = (clients: readonly ClientRequests[], endNs: number): ClientRequests[] =>
  clients
    .map((client) => {
      const sinceNs = servedSinceNs(client);
      return requestsSince(client, sinceNs + WARMED_UP_NS <= endNs ? sinceNs : endNs);
    })
    .filter(({ at }) => at.length > 0);

/** A single late response on a busy machine is tolerated. */
export const isClientFailing = (failedCount: number, endedCount: number): boolean =>
  failedCount > 1 && failedCount > endedCount * FAILED_SHARE_MAX;

/**
 * Returns a reason why the run is inconclusive, or none. Only the requests that ended or expired just before the fault
 * count, because one that was still in flight may have failed because of it. `completed` is the history's column, in ns.
 */
export function failingBeforeFault(
  clients: readonly Pick<ClientRequests, "region" | "profile" | "at" | "ok" | "historyRow">[],
  completed: ArrayLike<number>,
  faultAtNs: number,
  deadlineMs: number,
): string[] {
  const failing = clients.flatMap(({ region, profile, at, ok, historyRow }) => {
    let endedCount = 0;
    let failedCount = 0;
    for (let index = 0; index < at.length && (at[index] as number) < faultAtNs; index += 1) {
      const expiredAt = (at[index] as number) + deadlineMs * 1e6;
      const completedAt = completed[historyRow[index] as number] as number;
      const endedAt = completedAt < expiredAt ? completedAt : expiredAt; // NaN if it never completed
      if (endedAt < faultAtNs - WINDOW_NS || endedAt >= faultAtNs) continue;
      endedCount += 1;
      if (ok[index] === 0) failedCount += 1;
    }
    return isClientFailing(failedCount, endedCount)
      ? [`${failedCount} of ${endedCount} ${profile} requests in ${region}`]
      : [];
  });
  return failing.length === 0
    ? []
    : [
        `clients were already failing before the fault (${failing.join(", ")} in the last second); correct the cause, or raise --before or --deadline`,
      ];
}
