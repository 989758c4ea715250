// Describes what each site could do during a network partition, compared with the product's documentation, and each
// request's latency without a partition. Measured by `outlast drill partition-table` (docs/how-to/drills.md).

/** The request types: a write, the product's default read, and a local, possibly stale read. */
export const PARTITION_REQUEST_KINDS = ["write", "read", "read-here"] as const;
export type PartitionRequestKind = (typeof PARTITION_REQUEST_KINDS)[number];

/** The conditions under which one side of a partition is served. All must hold. */
export interface AvailabilityClaim {
  /** The side needs more than half of the sites. */
  readonly majority: boolean;
  /** The number of data sites that the side needs. */
  readonly members: number;
  /** The side needs a primary that can commit: the one from before the partition, or one promoted without an operator. */
  readonly primary?: true;
  /** The side needs a data site that is not its primary. "automatic" means that a majority promotes one, even if it cannot commit. */
  readonly standby?: "automatic" | "manual";
  /** Reads only: a response contains every previously acknowledged write. */
  readonly fresh?: true;
  /** The documentation page that makes the claim, with its version. */
  readonly source: string;
}

/** A product's documented guarantees at one consistency level. */
export interface LevelClaims {
  /** The product's own name for the level. */
  readonly name: string;
  readonly claims: Readonly<Record<PartitionRequestKind, AvailabilityClaim>>;
}

/** One network partition. Sites can reach only the sites on their own side. */
export interface NetworkPartition {
  readonly sides: readonly (readonly string[])[];
  /** The leader before the partition, or null if there is none. */
  readonly leader: string | null;
}

/**
 * "unsteady": the side was served only partly at the end. "untried": there were too few attempts to tell.
 */
export type PartitionAvailability = "yes" | "no" | "unsteady" | "untried";

export interface PartitionCell {
  readonly side: readonly string[];
  readonly level: string;
  readonly question: PartitionRequestKind;
  readonly claimed: { readonly served: boolean; readonly fresh: boolean; readonly source: string };
  readonly served: PartitionAvailability;
  /** The time from the partition to the first response, or null if there was none. */
  readonly firstAfterMs: number | null;
  /** The time from the partition to the last request that was answered, or null if none was. */
  readonly lastAfterMs: number | null;
  readonly tries: number;
  readonly answered: number;
  /** Responses that lacked a write acknowledged before the request. */
  readonly stale: number;
  /** Null if unknown. */
  readonly asClaimed: boolean | null;
}

export interface PartitionFindings extends NetworkPartition {
  readonly fromAtMs: number;
  readonly toAtMs: number;
  readonly cells: readonly PartitionCell[];
}

/** Latency without a partition. */
export interface PartitionLatency {
  /** The client's site. */
  readonly site: string;
  readonly level: string;
  readonly question: PartitionRequestKind;
  /** The site that usually responded fastest, or null if none responded. */
  readonly by: string | null;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly tries: number;
}

export interface PartitionTable {
  /** The interval between a client's attempts of the same kind, which is the resolution of the times in a cell. */
  readonly everyMs?: number;
  readonly cuts: readonly PartitionFindings[];
  /** Describes the partitions that were not tested, or null if all were. */
  readonly leftOut: string | null;
  readonly latency: readonly PartitionLatency[];
  /** One sentence per difference. */
  readonly differences: readonly string[];
}

/** The display name of a consistency level. Stored names appear in histories and in JSON, and cannot change. */
export const consistencyLevelLabel = (level: string): string =>
  level === "each by itself" ? "asynchronous" : level;
