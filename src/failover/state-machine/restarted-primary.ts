// Makes a failover compare a restarted primary's log with its voters' logs before it relies on that primary's seal. Pure.
//
// A rollback that ends above the published position does not show at the primary (reverted.ts), but a voter then has the
// longer log. The wait is bounded, because a primary that has only lost power must be able to resume without a failed voter.
// A voter that was not compared is recorded as unchecked, and the data loss is unknown until that voter rejoins. If no
// voter could show a rollback, as with asynchronous replication, the loss stays unknown. The same holds if the failover
// relies on a voter that has restarted too, because that voter may have been rolled back itself.
import type {
  EpochRecord,
  RestartedPrimaryCheck,
  SynchronousSet,
} from "../../core/failover/epoch-records.ts";
import { hasDoubt, hasRestarted, isCompleteLog, type LogDoubt } from "../../core/failover/log-doubts.ts";
import { type ClusterView, currentSeals } from "./cluster-view.ts";
import { replayedBySeal } from "./reverted.ts";
import type { FailoverState } from "./site-state.ts";
import type { SwapContext } from "./swap-context.ts";

export const RESTARTED_PRIMARY_WAIT_MS = 10_000;

/** Must see the failover before the member is sealed, because that restarts a primary too. */
export function recordSurvivingPrimary(state: FailoverState): FailoverState {
  const { settings, view, member } = state;
  if (settings.restartedPrimaryCheck === undefined || view?.epoch?.value.phase === "opened") return state;
  const openedEpoch = view?.opened?.value.epoch;
  return member.promotedEpoch === openedEpoch ? { ...state, survivedEpoch: openedEpoch } : state;
}

/** Whether this site is the last primary, and since it served, its engine has restarted, or its agent has during the failover. */
function isRestartedPrimary({ site, settings, view, member, survivedEpoch }: FailoverState): boolean {
  const opened = view?.opened?.value;
  if (settings.restartedPrimaryCheck === undefined || opened?.primary !== site) return false;
  // Epoch 0 precedes the first start, so it has no acknowledged writes.
  return opened.epoch !== 0 && opened.epoch !== survivedEpoch && opened.epoch !== member.promotedEpoch;
}

/** Whether this site is a voter that has restarted and not caught up. An earlier seal of the same failover would show a rollback. */
function isRestartedVoter(state: FailoverState): boolean {
  const { site, view, member } = state;
  const opened = view?.opened?.value;
  if (member.logDoubt !== "unverified" || opened === undefined || opened.epoch === 0) return false;
  const wasSealedBeforeRestart =
    replayedBySeal(state) > 0 && !hasDoubt(view?.seals[site]?.value, "restartedVoter");
  return opened.acknowledgements > 0 && opened.standbys.includes(site) && !wasSealedBeforeRestart;
}

export function restartDoubt(state: FailoverState): LogDoubt | null {
  if (isRestartedVoter(state)) return "restartedVoter";
  if (!isRestartedPrimary(state)) return null;
  return state.settings.restartedPrimaryCheck === "before" ? "restarted" : "restartedWithoutWait";
}

/** Whether a restarted primary has sealed before one of its voters. After a handover, the end of the log is known anyway. */
export function isRestartedPrimaryUnchecked(view: ClusterView): boolean {
  if (view.epoch?.value.handedOverAt !== undefined) return false;
  const seals = currentSeals(view);
  const voters = view.opened?.value.standbys ?? [];
  return (
    seals.some((seal) => hasDoubt(seal, "restarted") && !hasDoubt(seal, "shortened")) &&
    voters.some((voter) => !seals.some(({ site }) => site === voter))
  );
}

/** Whether the voters' logs together have every acknowledged write, and can be compared with the primary's. */
export const canVotersShowRollback = (
  check: RestartedPrimaryCheck | undefined,
  { acknowledgements, bypassed }: SynchronousSet,
): boolean => check !== "none" && acknowledgements > 0 && bypassed !== true;

/** Records why the chosen site may lack acknowledged writes if a restarted site was rolled back. */
export function withRestartChecks(
  { rules, state, view, synchronousSet }: SwapContext,
  namedRecord: EpochRecord,
): EpochRecord {
  const seals = currentSeals(view);
  if (!seals.some(hasRestarted)) return namedRecord;
  const check = state.settings.restartedPrimaryCheck;
  const { epoch, standbys } = synchronousSet;
  const voters = check === "none" ? standbys.filter((site) => site === namedRecord.primary) : standbys;
  const endOf = (site: string | null) =>
    rules.branchEndPosition(seals.find((seal) => seal.site === site)?.history ?? [], epoch);
  const { handedOverAt: handoverPosition } = namedRecord;
  const isPositionProof = check !== "none" || namedRecord.primary !== synchronousSet.primary;
  if (
    handoverPosition !== undefined &&
    isPositionProof &&
    rules.reachesHandover(endOf(namedRecord.primary) ?? 0, handoverPosition)
  )
    return namedRecord;
  const isAhead = (voter: string) => rules.isAhead(endOf(voter) ?? 0, endOf(namedRecord.primary) ?? 0);
  const checkedSeals = seals.filter(
    (seal) =>
      [...voters, synchronousSet.primary].includes(seal.site) &&
      isCompleteLog(seal) &&
      endOf(seal.site) !== null &&
      !isAhead(seal.site),
  );
  const provingSeals = checkedSeals.filter((seal) => !hasRestarted(seal));
  if (rules.hasEnoughSeals(synchronousSet, provingSeals)) return namedRecord;
  const restartedVoters = seals.filter((seal) => hasDoubt(seal, "restartedVoter")).map(({ site }) => site);
  // The chosen site never rejoins, so nothing can show later what an incomplete log there had acknowledged.
  const isIncompleteVoterChosen = seals.some(
    (seal) => seal.site === namedRecord.primary && voters.includes(seal.site) && !isCompleteLog(seal),
  );
  const isVerifiable =
    canVotersShowRollback(check, synchronousSet) && !isIncompleteVoterChosen && restartedVoters.length === 0;
  const entries = voters
    .filter((voter) => voter !== namedRecord.primary && !checkedSeals.some(({ site }) => site === voter))
    .map((voter) => [voter, epoch] as const);
  return {
    ...namedRecord,
    ...(entries.length === 0
      ? {}
      : { uncheckedVoters: { ...namedRecord.uncheckedVoters, ...Object.fromEntries(entries) } }),
    ...(isVerifiable ? {} : { unverifiableRestart: true }),
    ...(restartedVoters.length === 0 ? {} : { restartedVoters }),
  };
}

/** Whether this site has yet to rejoin as an unchecked voter. `joinedEpoch` is the last epoch that it followed or led. */
export function isUncheckedVoter({ site, view }: FailoverState, joinedEpoch: number): boolean {
  const uncheckedEpoch = view?.epoch?.value.uncheckedVoters?.[site];
  return uncheckedEpoch !== undefined && joinedEpoch <= uncheckedEpoch;
}

/** Whether the local log may lack commits that it acknowledged, so that being a prefix of the primary's proves nothing. */
export function mayLackAcknowledgedWrites({ site, view, member }: FailoverState): boolean {
  const ownSeal = view === null ? undefined : currentSeals(view).find((seal) => seal.site === site);
  if (member.logDoubt === "unverified") return true;
  return ownSeal === undefined ? member.logDoubt === "incomplete" : !isCompleteLog(ownSeal);
}
