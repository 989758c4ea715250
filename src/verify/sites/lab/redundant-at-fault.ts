// Postpones a lab drill's fault while the sites have lost their redundancy under load, because the drill would then measure something else.
import { formatSeconds } from "../../../core/text/quantities.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { DrillProgress } from "../contract.ts";
import type { LogWatcher } from "./watch.ts";

const REDUNDANT_WITHIN_MS = 30_000;

/** `obstacleIn` returns null if the sites are redundant. `doubts` make the run inconclusive. */
export async function waitForRedundancy<View>(
  watch: Pick<LogWatcher<View>, "currentView" | "until">,
  obstacleIn: (view: View) => string | null,
  { clock, onProgress }: { readonly clock: Clock; readonly onProgress: (update: DrillProgress) => void },
): Promise<{ readonly notes: readonly string[]; readonly doubts: readonly string[] }> {
  const obstacle = obstacleIn(watch.currentView());
  if (obstacle === null) return { notes: [], doubts: [] };
  onProgress({ kind: "phase", phase: `postponing the fault: ${obstacle}` });
  const sinceMs = clock.nowMs();
  await watch.until((view) => obstacleIn(view) === null, REDUNDANT_WITHIN_MS);
  const delay = formatSeconds(clock.nowMs() - sinceMs);
  const remaining = obstacleIn(watch.currentView());
  if (remaining === null)
    return { notes: [`the fault was postponed by ${delay} to wait for redundancy: ${obstacle}`], doubts: [] };
  const doubt = `the sites were still not redundant after the fault had been postponed by ${delay} (${remaining}); remove that cause, which may be a load that is too high for this machine`;
  return { notes: [], doubts: [doubt] };
}
