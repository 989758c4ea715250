// What a group of mutually reachable sites can still do when all other sites have failed or are partitioned from it.
// Each strategy answers for a workload that was healthy until then, with every standby caught up.

/**
 * A group of sites that reach each other and no other site. Sites of one kind are interchangeable, so counts describe
 * it.
 */
export interface SiteGroup {
  /** All sites, including witnesses. */
  readonly siteCount: number;
  /** The sites that are not witnesses. */
  readonly dataSiteCount: number;
  /** The data sites that may be the primary, including the primary itself. */
  readonly promotableCount: number;
  /** Present if the strategy `distinguishesRegions`, because counts are then not enough. */
  readonly named?: { readonly sites: readonly string[]; readonly primary: string };
  /** False if the strategy has no primary. */
  readonly hasPrimary: boolean;
  readonly reachesBackups: boolean;
}

/** Why a group cannot write, or cannot do so without an operator. */
export type AvailabilityLimit =
  | "no-majority"
  | "no-promotable-site"
  | "too-few-standbys"
  | "no-backups"
  | "single-voter"
  | "manual-trigger"
  | "restore-needed"
  | "too-few-seals"
  | "loss-above-objective";

export interface GroupCapability {
  /** "continue" needs no new primary, although writes may pause. "failover" is automatic. */
  readonly writes: "continue" | "failover" | "operator" | "none";
  /** What the group serves without an operator. "stale" reads may miss acknowledged writes. */
  readonly reads: "current" | "stale" | "none";
  /**
   * Whether the group may lack writes that were acknowledged before it lost the other sites. With "all", it has neither
   * a replica nor a backup.
   */
  readonly dataLoss: "none" | "possible" | "all";
  /** Null if the group writes without an operator. */
  readonly limit: AvailabilityLimit | null;
  /** What the operator runs. Null unless `writes` is "operator". */
  readonly command: string | null;
}

/** One line of a plan's quorum arithmetic: `needed` of `of` sites must take part. */
export interface QuorumRequirement {
  readonly purpose: "store" | "commit" | "failover";
  readonly needed: number;
  readonly of: number;
  /** A complete sentence without the full stop. */
  readonly description: string;
}

export interface StrategyAvailability {
  /** The sites that the analysis must consider as the primary, the preferred one first. Empty if there is no primary. */
  readonly primaryCandidates: readonly string[];
  readonly quorums: readonly QuorumRequirement[];
  /** Sites are interchangeable only within a region, and the answer also depends on the sites outside each region. */
  readonly distinguishesRegions?: boolean;
  /**
   * For fixed `hasPrimary` and `reachesBackups`, each property of the answer must be a conjunction of lower bounds on the
   * group's counts. src/plan/analysis/availability/tolerance.ts relies on this to avoid trying every subset of sites.
   */
  capabilityOf(group: SiteGroup): GroupCapability;
}
