// Times the waits of a failover. The last two apply with enforced regions (docs/adr/0071). Pure.
//
//   the coordinator, for the voters' seals      RESTARTED_PRIMARY_WAIT_MS from a restarted primary's seal
//   the coordinator, for a preferred seal       like the next, between distant sites (`mayChooseTooEarly`)
//   the coordinator, for a neighbour's seal     one renewal interval, which starts again with every other seal
//   the new primary, for standbys to follow     STANDBY_STALLED_MS; with "block" the wait has no end, and is not timed
import { STANDBY_STALLED_MS } from "../../core/failover/lease-timings.ts";
import { currentSeals } from "./cluster-view.ts";
import { isRestartedPrimaryUnchecked, RESTARTED_PRIMARY_WAIT_MS } from "./restarted-primary.ts";
import { type FailoverState, whenReplicaLostNow } from "./site-state.ts";
import { linkTimeoutMs, renewalPeriodMs } from "../../core/failover/link-timings.ts";

/** With an estimated loss, the first seal can be enough, and a distant site's may arrive before that of a preferred one. */
export const mayChooseTooEarly = ({ view, settings }: Pick<FailoverState, "view" | "settings">): boolean =>
  settings.timings.excessRoundTripMs !== undefined && view?.epoch?.value.acceptedLoss?.upTo !== undefined;

function currentWait({
  site,
  view,
  member,
  settings,
}: FailoverState): { name: string; lengthMs: number } | null {
  if (view?.epoch == null) return null;
  const { epoch, phase, coordinator } = view.epoch.value;
  const isChoosing = phase === "sealing" && coordinator === site;
  if (isChoosing && isRestartedPrimaryUnchecked(view))
    return { name: `epoch ${epoch}, restarted primary`, lengthMs: RESTARTED_PRIMARY_WAIT_MS };
  if (isChoosing && (settings.regions !== undefined || mayChooseTooEarly({ view, settings })))
    return {
      name: `epoch ${epoch}, ${currentSeals(view).length} seals`,
      lengthMs: renewalPeriodMs(settings.timings),
    };
  if (
    settings.regions !== undefined &&
    phase === "named" &&
    member.promotedEpoch === epoch &&
    whenReplicaLostNow({ settings, view }) === "continue"
  )
    return {
      name: `epoch ${epoch}, promoted`,
      lengthMs: linkTimeoutMs(STANDBY_STALLED_MS, "session", settings.timings),
    };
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
