// Times the two waits of a failover with enforced regions (docs/adr/0071). Pure.
//
//   the coordinator, for a neighbour's seal     one renewal interval, which starts again with every other seal
//   the new primary, for standbys to follow     STANDBY_STALLED_MS; with "block" the wait has no end, and is not timed
import { STANDBY_STALLED_MS } from "../../core/failover/lease-timings.ts";
import { currentSeals } from "./cluster-view.ts";
import { type FailoverState, whenReplicaLostNow } from "./site-state.ts";

function currentWait({
  site,
  view,
  member,
  settings,
}: FailoverState): { name: string; lengthMs: number } | null {
  if (settings.regions === undefined || view?.epoch == null) return null;
  const { epoch, phase, coordinator } = view.epoch.value;
  if (phase === "sealing" && coordinator === site)
    return {
      name: `epoch ${epoch}, ${currentSeals(view).length} seals`,
      lengthMs: settings.timings.renewalMs,
    };
  if (
    phase === "named" &&
    member.promotedEpoch === epoch &&
    whenReplicaLostNow({ settings, view }) === "continue"
  )
    return { name: `epoch ${epoch}, promoted`, lengthMs: STANDBY_STALLED_MS };
  return null;
}

export function recordFailoverWait(state: FailoverState, nowMs: number): FailoverState {
  const wait = currentWait(state);
  if (wait?.name === state.failoverWait?.name) return state;
  return {
    ...state,
    failoverWait: wait === null ? undefined : { name: wait.name, untilMs: nowMs + wait.lengthMs },
  };
}
