// Chooses the synchronous standbys with which a new primary opens its epoch. Pure.
import { currentSeals } from "./cluster-view.ts";
import { promotableSites } from "./promotable.ts";
import type { SafetyRules } from "./safety-rules.ts";
import { type FailoverState, type StateMachineSettings, whenReplicaLostNow } from "./site-state.ts";

export interface OpeningStandbys {
  /** The standbys that may be in the set. Each has flushed the promotion. */
  readonly allowed: readonly string[];
  readonly minimumCount: number;
}

/**
 * Returns the standbys to configure before a promotion, given those that are `likely` to follow. A wrong guess costs only
 * another reload. The list is never empty, or commits would wait for no standby.
 */
export function predictStandbys(
  rules: Pick<SafetyRules, "eligibleVoters">,
  { candidateSites, acknowledgements, whenReplicaLost, regions }: StateMachineSettings,
  site: string,
  likely: readonly string[],
): string[] {
  const likelyStandbys = candidateSites.filter((other) => other !== site && likely.includes(other));
  const choices = [
    rules.eligibleVoters(regions, site, likelyStandbys),
    ...(whenReplicaLost === "continue" ? [likelyStandbys] : []),
  ];
  return (
    choices.find(({ length }) => length >= Math.max(1, acknowledgements)) ??
    rules.eligibleVoters(regions, site, candidateSites)
  );
}

/** Returns null while the promoted member has to wait for more standbys. */
export function openingStandbys(
  rules: SafetyRules,
  state: FailoverState,
  nowMs: number,
): OpeningStandbys | null {
  const { site, member, settings, failoverWait } = state;
  const { candidateSites, acknowledgements, regions } = settings;
  const following = member.standbysPastPromotion.filter((name) => candidateSites.includes(name));
  const eligible = rules.eligibleVoters(regions, site, following);
  if (whenReplicaLostNow(state) === "block")
    return eligible.length < acknowledgements ? null : { allowed: eligible, minimumCount: acknowledgements };
  if (regions === undefined) return { allowed: following, minimumCount: 0 };

  // "continue" gives up a standby only when it is lost, and not merely because it takes a moment to follow.
  const expected = expectedStandbys(state);
  const expectedEligible = rules.eligibleVoters(regions, site, expected);
  const [present, awaited] =
    eligible.length > 0 || expectedEligible.length > 0 ? [eligible, expectedEligible] : [following, expected];
  const hasWaited = failoverWait !== undefined && nowMs >= failoverWait.untilMs;
  if (present.length < Math.min(acknowledgements, awaited.length) && !hasWaited) return null;
  const allowed = eligible.length > 0 ? eligible : following;
  return { allowed, minimumCount: Math.min(acknowledgements, allowed.length) };
}

/** The standbys that are not known to have failed: they coordinate, have sealed, were voters or have handed over. */
function expectedStandbys({ site, view, settings }: FailoverState): string[] {
  if (view?.epoch == null || view.opened === null) return [];
  const { coordinator, after } = view.epoch.value;
  const { primary: oldPrimary, standbys: oldVoters } = view.opened.value;
  const alive = [
    coordinator,
    ...currentSeals(view).map((seal) => seal.site),
    ...oldVoters,
    ...(after === null ? [oldPrimary] : []),
  ];
  return promotableSites(settings.candidateSites, view).filter(
    (other) => other !== site && alive.includes(other),
  );
}

export const isOpeningSet = (
  standbys: readonly string[],
  { allowed, minimumCount }: OpeningStandbys,
): boolean => standbys.length >= minimumCount && standbys.every((name) => allowed.includes(name));
