// Proposes the swap with which the coordinator names the new primary, once no better site is worth waiting for. Pure.
import type { EpochRecord } from "../../core/failover/epoch-records.ts";
import { newLease } from "../../core/failover/lease-timings.ts";
import { choosePrimaryAvoidingImpaired } from "./choose-primary.ts";
import { currentSeals } from "./cluster-view.ts";
import { mayChooseTooEarly } from "./failover-waits.ts";
import { isImpaired, promotableSites } from "./promotable.ts";
import { neighboursOf, sharesRegion } from "./regions.ts";
import { isRestartedPrimaryUnchecked, withRestartChecks } from "./restarted-primary.ts";
import { isForcedRecovery, type ProposedSwap, type SwapContext } from "./swap-context.ts";

/** How long a failover waits for a better site, such as a primary that is restarting, before it promotes an impaired one. */
export const LAST_RESORT_WAIT_MS = 10_000;

function awaitsUnimpairedSite({ state, view, epochRecord, nowMs }: SwapContext): boolean {
  const impairedSeal = state.impairedSeal;
  if (impairedSeal?.epoch === epochRecord.epoch && nowMs - impairedSeal.seenAtMs >= LAST_RESORT_WAIT_MS)
    return false;
  return promotableSites(state.settings.candidateSites, view).some(
    (site) => !isImpaired(site, view) && view.seals[site]?.value.epoch !== epochRecord.epoch,
  );
}

/**
 * With enforced regions, returns the standbys in the old primary's region. They are preferred, because the primary then
 * stays near its clients. A planned handover has its own target.
 */
function neighboursOfOldPrimary({ state, view, epochRecord, synchronousSet }: SwapContext): string[] {
  const { candidateSites, regions } = state.settings;
  if (epochRecord.handedOverAt !== undefined || synchronousSet.degraded === true) return [];
  return neighboursOf(regions, synchronousSet.primary, promotableSites(candidateSites, view));
}

const isWaitRunning = ({ state, nowMs }: SwapContext): boolean =>
  nowMs < (state.failoverWait?.untilMs ?? nowMs);

/** A preferred site may have failed with the primary, so the wait for its seal is short. */
function awaitsSeal(context: SwapContext, sites: readonly string[]): boolean {
  const { view, epochRecord } = context;
  const isUnsealed = (site: string) => view.seals[site]?.value.epoch !== epochRecord.epoch;
  return isWaitRunning(context) && sites.some(isUnsealed);
}

export function namePrimary(context: SwapContext): ProposedSwap | null {
  const { rules, state, view, epochRecord, synchronousSet } = context;
  if (epochRecord.coordinator !== state.site) return null;
  const { candidateSites } = state.settings;
  const hasOwnSeal = view.seals[state.site]?.value.epoch === epochRecord.epoch;
  const runningWorkflow = view.runningWorkflow?.value;
  const switchoverTarget = runningWorkflow?.ended === null ? runningWorkflow.request.to : null;
  // In a handover, wait for this site's own seal. The old primary or another standby may seal first, and would
  // otherwise be chosen.
  const willSeal =
    state.member.role !== "down" || (state.member.isAliveButSlow === true && switchoverTarget === state.site);
  if (epochRecord.after === null && !hasOwnSeal && willSeal) return null;
  if (isForcedRecovery(context) && !hasOwnSeal) return null;
  if (isRestartedPrimaryUnchecked(view) && isWaitRunning(context)) return null;
  const neighbours = neighboursOfOldPrimary(context);
  // Ties go to the switchover's target, whichever site coordinates, and then to the site that received the lease.
  const preferredSites = [
    ...(switchoverTarget === null ? neighbours : [switchoverTarget]),
    ...(epochRecord.after === null ? [epochRecord.coordinator] : []),
    ...candidateSites,
  ];
  const choice = choosePrimaryAvoidingImpaired(
    rules,
    epochRecord,
    synchronousSet,
    currentSeals(view),
    preferredSites,
  );
  if (choice.kind === "wait") return null;
  if (isImpaired(choice.primary, view) && awaitsUnimpairedSite(context)) return null;
  const leavesRegion = !sharesRegion(state.settings.regions, choice.primary, synchronousSet.primary);
  if (switchoverTarget === null && leavesRegion && awaitsSeal(context, neighbours)) return null;
  const betterSites = promotableSites(
    preferredSites.slice(0, preferredSites.indexOf(choice.primary)),
    view,
  ).filter((site) => site !== synchronousSet.primary);
  if (mayChooseTooEarly(state) && awaitsSeal(context, betterSites)) return null;
  const namedRecord: EpochRecord = { ...epochRecord, phase: "named", primary: choice.primary };
  return {
    purpose: "name-primary",
    write: {
      epoch: withRestartChecks(context, namedRecord),
      lease: newLease(epochRecord.epoch, choice.primary, state.settings.timings),
    },
  };
}
