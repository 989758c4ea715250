// The safety rules of the failover protocol. Each is a small function in one table, so that the model checker
// (test/failover/model-checker) can replace any one with a faulty version and show that it detects the violation. Production
// uses SAFETY_RULES unchanged.
import type {
  EpochRecord,
  LeaseRecord,
  LogHistory,
  SynchronousSet,
  SealRecord,
} from "../../core/failover/epoch-records.ts";
import { hasDoubt } from "../../core/failover/log-doubts.ts";
import { quorumCovers } from "./quorum.ts";
import type { StateKey, SwapPurpose } from "./cluster-view.ts";
import { eligibleVoters } from "./regions.ts";

export interface LeaseSighting {
  readonly leaseRevision: number;
  /** When this agent first saw the revision, on its own monotonic clock. */
  readonly firstSeenAtMs: number;
  /** When this agent last gave the holder a grant (grants.ts). Absent if it has not since `firstSeenAtMs`. */
  readonly grantedAtMs?: number;
}

export interface SafetyRules {
  /**
   * The keys that a swap compares, besides its author's cell. Comparing the lease revision lets the wait start at its
   * sighting.
   */
  readonly comparedKeys: (purpose: SwapPurpose, site: string) => readonly StateKey[];
  /**
   * When the wait for the lease in `after` starts. Only a revision that this agent saw itself allows an earlier start
   * than now, and never one before its last grant.
   */
  readonly expiryWaitStartMs: (
    previousLease: NonNullable<EpochRecord["after"]>,
    sighting: LeaseSighting | null,
    nowMs: number,
  ) => number;
  readonly hasLeaseExpired: (
    previousLease: NonNullable<EpochRecord["after"]>,
    waitStartMs: number,
    nowMs: number,
  ) => boolean;
  /** Whether a site whose latest epoch record is this may give the primary of `epoch` a grant. */
  readonly mayGrant: (epochRecord: EpochRecord, epoch: number) => boolean;
  /** Whether the epoch record allows this site's fence to open. */
  readonly mayServe: (epochRecord: EpochRecord, site: string) => boolean;
  /** The lease that must expire before the next epoch may open. */
  readonly leaseToExpire: (
    epochRecord: EpochRecord,
    lease: { readonly value: LeaseRecord; readonly revision: number },
    coordinator: string,
  ) => EpochRecord["after"];
  /**
   * When the ticket is created. Creating it before sending lets the kernel bound the time from the renewal to the
   * opening.
   */
  readonly ticketTiming: "before sending" | "after success";
  /**
   * Recognises a refusing lease that one of this site's own attempts wrote, whose response was lost. Returns its nonce.
   */
  readonly ownRenewalNonce: (
    lease: LeaseRecord,
    site: string,
    epoch: number,
    pendingNonces: readonly number[],
  ) => number | null;
  /** The log's end position on the branch that the store records, or null if the log lacks that branch. */
  readonly branchEndPosition: (history: LogHistory, branch: number) => number | null;
  /** Whether the sealed logs are certain to hold every write acknowledged under the opened set. */
  readonly hasEnoughSeals: (synchronousSet: SynchronousSet, seals: readonly SealRecord[]) => boolean;
  /** Whether a log that ends at `endPosition` holds everything acknowledged before a handover. */
  readonly reachesHandover: (endPosition: number, handoverPosition: number) => boolean;
  /** Whether a promotable log holds everything in an unpromotable one. */
  readonly containsLog: (promotableEnd: number, unpromotableEnd: number) => boolean;
  readonly isAhead: (a: number, b: number) => boolean;
  /** A site follows only sources of an epoch at least as new as its own seal. */
  readonly mayFollow: (sealedEpoch: number, sourceEpoch: number) => boolean;
  /**
   * Whether enough standbys follow to survive another failure, which must hold before the first write is acknowledged.
   */
  readonly isProtected: (
    synchronousStandbys: readonly string[],
    standbysPastPromotion: readonly string[],
    acknowledgements: number,
  ) => boolean;
  /** Whether the store's voters hold every write that the engine acknowledges. Checked before the fence opens. */
  readonly quorumCovers: typeof quorumCovers;
  /** The standbys that a new primary may open its epoch with. */
  readonly eligibleVoters: typeof eligibleVoters;
}

const COMPARED_KEYS: Readonly<Record<Exclude<SwapPurpose, "seal">, readonly StateKey[]>> = {
  "start-failover": ["epoch", "lease", "opened", "control"],
  "restart-failover": ["epoch", "lease", "control"],
  // The lease is not compared: the failover's leader keeps renewing it, and any other leader changes the epoch.
  "name-primary": ["epoch"],
  open: ["epoch", "opened"],
  release: ["epoch", "lease"],
};

/** If the log has a later branch, this branch ends at the fork. */
function branchEndPosition(history: LogHistory, branch: number): number | null {
  return history.find((part) => part.branch === branch)?.upTo ?? null;
}

export const SAFETY_RULES: SafetyRules = {
  comparedKeys: (purpose, site) => (purpose === "seal" ? ["epoch", `seal/${site}`] : COMPARED_KEYS[purpose]),
  expiryWaitStartMs: (previousLease, sighting, nowMs) =>
    sighting !== null && sighting.leaseRevision === previousLease.leaseRevision
      ? (sighting.grantedAtMs ?? sighting.firstSeenAtMs)
      : nowMs,
  hasLeaseExpired: (previousLease, waitStartMs, nowMs) => nowMs - waitStartMs >= previousLease.waitMs,
  mayGrant: (epochRecord, epoch) => epochRecord.phase === "opened" && epochRecord.epoch === epoch,
  mayServe: (epochRecord, site) => epochRecord.phase === "opened" && epochRecord.primary === site,
  leaseToExpire: (epochRecord, { value, revision }, coordinator) => {
    if (epochRecord.phase !== "opened") return epochRecord.after;
    if (value.releasedTo === coordinator) return null;
    const leaseWaitMs = value.ticketMs + value.fenceMs + value.marginMs;
    return { leaseRevision: revision, waitMs: Math.max(leaseWaitMs, epochRecord.after?.waitMs ?? 0) };
  },
  ticketTiming: "before sending",
  ownRenewalNonce: (lease, site, epoch, pendingNonces) =>
    lease.holder === site && lease.epoch === epoch && pendingNonces.includes(lease.nonce)
      ? lease.nonce
      : null,
  branchEndPosition,
  hasEnoughSeals: ({ epoch, primary, standbys, acknowledgements, bypassed }, seals) => {
    const sealsOnBranch = seals.filter(({ history }) => branchEndPosition(history, epoch) !== null);
    if (sealsOnBranch.some(({ site }) => site === primary)) return true;
    if (bypassed === true) return false;
    const sealedVoterCount = sealsOnBranch.filter(
      (seal) => standbys.includes(seal.site) && !hasDoubt(seal, "incomplete"),
    ).length;
    return acknowledgements > 0 && sealedVoterCount + acknowledgements > standbys.length;
  },
  reachesHandover: (endPosition, handoverPosition) => endPosition >= handoverPosition,
  containsLog: (promotableEnd, unpromotableEnd) => promotableEnd >= unpromotableEnd,
  isAhead: (a, b) => a > b,
  mayFollow: (sealedEpoch, sourceEpoch) => sourceEpoch >= sealedEpoch,
  isProtected: (synchronousStandbys, standbysPastPromotion, acknowledgements) =>
    synchronousStandbys.length >= acknowledgements &&
    synchronousStandbys.every((site) => standbysPastPromotion.includes(site)),
  quorumCovers,
  eligibleVoters,
};
