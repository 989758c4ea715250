// Chooses the site to promote from the seals, and reports whether data may be lost. Sites outside the opened set do not
// count towards the required seals. The longest log on the recorded branch wins, with ties broken by preference. After
// a handover the end of the log is known, so one log that reaches it is enough. An unpromotable site is never chosen
// (promotable.ts).
import type {
  EpochRecord,
  SynchronousSet,
  SealRecord,
  LogHistory,
} from "../../core/failover/epoch-records.ts";
import {
  hasDoubt,
  isCompleteLog,
  type LogTrust,
  revertedLast,
  withDoubt,
} from "../../core/failover/log-doubts.ts";
import { usableLogs } from "./promotable.ts";
import type { SafetyRules } from "./safety-rules.ts";

export type PrimaryChoice =
  | {
      readonly kind: "chosen";
      readonly primary: string;
      /** "none" if the sealed logs hold every acknowledged write, or "unknown" if a possible loss was accepted. */
      readonly dataLoss: "none" | "unknown";
    }
  | { readonly kind: "wait"; readonly reason: string };

export function choosePrimary(
  rules: SafetyRules,
  epochRecord: EpochRecord,
  synchronousSet: SynchronousSet,
  storedSeals: readonly SealRecord[],
  preferredSites: readonly string[],
): PrimaryChoice {
  // A voter's longer log shows that a restarted primary has lost the end of its own (restarted-primary.ts). A promotable voter wins anyway.
  const isBarredVoter = ({ site, unpromotable }: SealRecord): boolean =>
    unpromotable === true && synchronousSet.standbys.includes(site);
  const seals = storedSeals.map(
    (seal): SealRecord =>
      hasDoubt(seal, "restarted") && isAheadOfPrimary(rules, synchronousSet, storedSeals, isBarredVoter)
        ? withDoubt(seal, "shortened")
        : seal,
  );
  const { acceptedLoss, handedOverAt: handoverPosition = null } = epochRecord;
  const sealsOnBranch = seals.flatMap((seal) => {
    const endPosition = rules.branchEndPosition(seal.history, synchronousSet.epoch);
    return endPosition === null ? [] : [{ ...seal, endPosition }];
  });
  // A reverted log's position does not show what it lacks, so it is a candidate only if a loss is accepted.
  const intactSeals = sealsOnBranch.filter((seal) => !hasDoubt(seal, "reverted"));
  const sealsPastHandover = intactSeals.filter(
    ({ endPosition, unpromotable }) =>
      unpromotable !== true &&
      handoverPosition !== null &&
      rules.reachesHandover(endPosition, handoverPosition),
  );
  // A restarted MariaDB replica can lack a transaction of one GTID domain, yet lead by those of another. If it is a voter,
  // the old primary's seal is needed anyway.
  const trustedSeals = intactSeals.filter(
    (seal) =>
      !hasDoubt(seal, "incomplete") ||
      seal.site === synchronousSet.primary ||
      synchronousSet.standbys.includes(seal.site),
  );
  const countedSeals = usableLogs(rules, trustedSeals).filter((seal) => !hasDoubt(seal, "shortened"));
  const hasAllWrites = sealsPastHandover.length > 0 || rules.hasEnoughSeals(synchronousSet, countedSeals);
  const promotableSeals = (hasAllWrites ? trustedSeals : sealsOnBranch).filter(
    ({ unpromotable }) => unpromotable !== true,
  );
  if (!hasAllWrites && acceptedLoss === null && synchronousSet.bypassed === true)
    return {
      kind: "wait",
      reason: `${synchronousSet.primary} has not reported its log, and may have acknowledged commits that no standby has`,
    };
  if (!hasAllWrites && acceptedLoss === null)
    return {
      kind: "wait",
      reason: `only ${seals.filter(isCompleteLog).length} of ${[synchronousSet.primary, ...synchronousSet.standbys].join(", ")} stopped replication and reported a complete log: not enough to find every acknowledged write`,
    };
  const rank = ({ site }: { readonly site: string }) => {
    const index = preferredSites.indexOf(site);
    return index < 0 ? preferredSites.length : index;
  };
  // The log past the handover position holds no acknowledged writes, so all sites that reach it are equally good.
  const rankedSeals = (sealsPastHandover.length > 0 ? sealsPastHandover : promotableSeals).toSorted(
    (a, b) => revertedLast(a, b) || rank(a) - rank(b),
  );
  const bestLog = sealsPastHandover.length > 0 ? rankedSeals[0] : longestLog(rules, rankedSeals);
  if (bestLog === undefined) {
    const restoredSeal = seals.find(({ site }) => site === acceptedLoss?.backupAt);
    return restoredSeal === undefined
      ? { kind: "wait", reason: "no site that reported its final log position is on the primary's timeline" }
      : { kind: "chosen", primary: restoredSeal.site, dataLoss: "unknown" };
  }
  const assumedEndPosition = acceptedLoss?.upTo;
  if (
    !hasAllWrites &&
    assumedEndPosition !== undefined &&
    rules.isAhead(assumedEndPosition, bestLog.endPosition)
  )
    return {
      kind: "wait",
      reason: `the most advanced site is at log position ${bestLog.endPosition}, but the data loss was estimated for position ${assumedEndPosition}`,
    };
  if (
    hasDoubt(bestLog, "reverted") &&
    assumedEndPosition !== undefined &&
    !rules.isAhead(bestLog.endPosition, assumedEndPosition)
  )
    return {
      kind: "wait",
      reason: `${bestLog.site} has lost flushed writes, which the estimate of the data loss did not include`,
    };
  return { kind: "chosen", primary: bestLog.site, dataLoss: hasAllWrites ? "none" : "unknown" };
}

/**
 * Like `choosePrimary`, but passes over impaired sites if another site is known to have every acknowledged write, or
 * has as much log. Both attempts are ordinary choices, so the safety rules apply to either result.
 */
export function choosePrimaryAvoidingImpaired(
  rules: SafetyRules,
  epochRecord: EpochRecord,
  synchronousSet: SynchronousSet,
  seals: readonly SealRecord[],
  preferredSites: readonly string[],
): PrimaryChoice {
  const impairedSites = seals.filter((seal) => seal.impaired === true).map(({ site }) => site);
  if (impairedSites.length === 0)
    return choosePrimary(rules, epochRecord, synchronousSet, seals, preferredSites);
  const sealsWithImpairedBarred = seals.map(
    (seal): SealRecord => (seal.impaired === true ? { ...seal, unpromotable: true } : seal),
  );
  const unimpairedChoice = choosePrimary(
    rules,
    epochRecord,
    synchronousSet,
    sealsWithImpairedBarred,
    preferredSites,
  );
  if (
    unimpairedChoice.kind === "chosen" &&
    unimpairedChoice.dataLoss === "none" &&
    !isAheadOfPrimary(rules, synchronousSet, seals, ({ impaired }) => impaired === true)
  )
    return unimpairedChoice;
  const sitesImpairedLast = [
    ...preferredSites.filter((site) => !impairedSites.includes(site)),
    ...impairedSites,
  ];
  return choosePrimary(rules, epochRecord, synchronousSet, seals, sitesImpairedLast);
}

/**
 * Whether a selected site has a longer log than the old primary. If so, that primary may have lost the end of its log, and its
 * seal does not prove that it has every acknowledged write.
 */
function isAheadOfPrimary(
  rules: SafetyRules,
  { epoch, primary }: SynchronousSet,
  seals: readonly SealRecord[],
  isSelected: (seal: SealRecord) => boolean,
): boolean {
  const endsOf = (matches: (seal: SealRecord) => boolean): number[] =>
    seals.filter(matches).flatMap(({ history }) => rules.branchEndPosition(history, epoch) ?? []);
  const [primaryEnd] = endsOf(({ site }) => site === primary);
  return primaryEnd !== undefined && endsOf(isSelected).some((end) => rules.isAhead(end, primaryEnd));
}

interface SiteLogEnd extends LogTrust {
  readonly site: string;
  readonly endPosition: number;
}

const longestLog = (rules: SafetyRules, logEnds: readonly SiteLogEnd[]): SiteLogEnd | undefined =>
  logEnds.reduce<SiteLogEnd | undefined>(
    (bestLog, each) =>
      bestLog === undefined || rules.isAhead(each.endPosition, bestLog.endPosition) ? each : bestLog,
    undefined,
  );

/**
 * Whether `log` is a prefix of `otherLog`. Positions are comparable only within a branch, and a log that has a branch also has
 * that branch's ancestry. An empty log is never a prefix, so its site must be cloned.
 */
export function isLogPrefix(log: LogHistory, otherLog: LogHistory): boolean {
  const lastBranch = log.at(-1);
  if (lastBranch === undefined) return false;
  const sameBranch = otherLog.find(({ branch }) => branch === lastBranch.branch);
  return sameBranch !== undefined && lastBranch.upTo <= sameBranch.upTo;
}
