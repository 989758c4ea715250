// Postpones a lab's fault while its clients are failing, as they may while a server warms up.
import { formatSeconds } from "../../../core/text/quantities.ts";
import { type ClientProgress, haveClientsSettled, SETTLED_NS } from "./client-progress.ts";
import type { LabDrillContext } from "./request.ts";
import type { LogWatcher } from "./watch.ts";

const SETTLES_WITHIN_MS = 30_000;

export interface Postponement {
  /** On the monotonic clock. Absent unless the clients settled while the fault was postponed. */
  readonly servedSinceNs?: bigint;
  readonly notes: readonly string[];
  /** Reasons why the run is inconclusive. */
  readonly doubts: readonly string[];
}

export async function postponeFault(
  watch: Pick<LogWatcher<ClientProgress>, "until">,
  { clock, onProgress }: Pick<LabDrillContext, "clock" | "onProgress">,
): Promise<Postponement> {
  if (await watch.until(haveClientsSettled, 0)) return { notes: [], doubts: [] };
  onProgress({ kind: "phase", phase: "postponing the fault, because requests are failing" });
  const sinceMs = clock.nowMs();
  const hasSettled = await watch.until(haveClientsSettled, SETTLES_WITHIN_MS);
  const delay = formatSeconds(clock.nowMs() - sinceMs);
  return hasSettled
    ? {
        servedSinceNs: clock.nowNs() - SETTLED_NS,
        notes: [
          `requests failed before the fault, which was therefore postponed by ${delay}; the RTO leaves those failures out`,
        ],
        doubts: [],
      }
    : {
        notes: [],
        doubts: [
          `requests were still failing after the fault had been postponed by ${delay}; if this machine is too slow for the load, lower --rate`,
        ],
      };
}
