// Throttles or blocks an asynchronous primary's writers based on the lag of its most advanced standby, to keep the data
// loss of a site failure within the RPO objective R.
//
//   throttle   From a lag of R/2 until it falls to R/10, commits wait for a standby, so writers run at its pace.
//   block      Once the lag exceeds R minus the lease, renewals no longer open the fence. Everything acknowledged until
//              the fence closes is then at most R newer than the standby's position.
import type { WhenBehind } from "../../../core/plan/plan.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export type WriteThrottle = "free" | "slowed" | "stopped";

export interface ThrottleInputs extends LinkDelay {
  /** The replication lag of the most advanced standby. */
  readonly bestStandbyLagMs: number;
  /** The plan's RPO objective for a site failure. */
  readonly rpoObjectiveMs: number;
  /** How long a renewal sent now can keep the fence open. */
  readonly leaseDurationMs: number;
  readonly previousThrottle: WriteThrottle;
}

/** The lag measured for a standby that keeps up: polls are 100 ms apart, and its progress is seen one poll later. */
const CAUGHT_UP_LAG_MS = 300;

export function decideWriteThrottle(
  whenBehind: WhenBehind | null,
  { bestStandbyLagMs, rpoObjectiveMs, leaseDurationMs, previousThrottle, excessRoundTripMs }: ThrottleInputs,
): WriteThrottle {
  if (whenBehind === null) return "free";
  const [startLagMs, stopLagMs, restriction] =
    whenBehind === "throttle"
      ? ([rpoObjectiveMs / 2, rpoObjectiveMs / 10, "slowed"] as const)
      : ([rpoObjectiveMs - leaseDurationMs, (rpoObjectiveMs - leaseDurationMs) / 2, "stopped"] as const);
  const caughtUpLagMs = linkTimeoutMs(CAUGHT_UP_LAG_MS, "message", { excessRoundTripMs });
  return bestStandbyLagMs > (previousThrottle === "free" ? startLagMs : Math.max(stopLagMs, caughtUpLagMs))
    ? restriction
    : "free";
}
