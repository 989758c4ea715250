// Postpones a lab's fault while its clients are failing, as they may while a server warms up.
import { formatSeconds } from "../../../core/text/quantities.ts";
import {
  type ClientProgress,
  haveClientsBeenServed,
  haveClientsSettled,
  SETTLED_NS,
} from "./client-progress.ts";
import type { LabDrillContext } from "./request.ts";
import type { LogWatcher } from "./watch.ts";

const SETTLES_WITHIN_MS = 30_000;

export interface Postponement {
  /** On the monotonic clock. Absent unless a warm-up ended while the fault was postponed. */
  readonly servedSinceNs?: bigint;
  readonly notes: readonly string[];
  /** Reasons why the run is inconclusive. */
  readonly doubts: readonly string[];
}

/** Requests outside `profiles`, such as the bank's transfers, postpone the fault too, but may be refused at any time. */
export async function postponeFault(
  watch: Pick<LogWatcher<ClientProgress>, "until">,
  profiles: readonly string[],
  { clock, onProgress }: Pick<LabDrillContext, "clock" | "onProgress">,
): Promise<Postponement> {
  if (await watch.until(haveClientsSettled, 0)) return { notes: [], doubts: [] };
  const isWarmingUp = !(await watch.until(haveClientsBeenServed, 0));
  onProgress({ kind: "phase", phase: "postponing the fault, because requests are failing" });
  const sinceMs = clock.nowMs();
  const hasSettled =
    (await watch.until(haveClientsSettled, SETTLES_WITHIN_MS)) ||
    (await watch.until((view) => haveClientsSettled(view, profiles), 0));
  const delay = formatSeconds(clock.nowMs() - sinceMs);
  if (!hasSettled)
    return {
      notes: [],
      doubts: [
        `requests were still failing after the fault had been postponed by ${delay}; if this machine is too slow for the load, lower --rate`,
      ],
    };
  const note = `requests failed before the fault, which was therefore postponed by ${delay}`;
  return isWarmingUp
    ? {
        servedSinceNs: clock.nowNs() - SETTLED_NS,
        notes: [`${note}; the RTO leaves out the failures of clients that were still warming up`],
        doubts: [],
      }
    : { notes: [note], doubts: [] };
}
