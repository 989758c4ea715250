// Describes what a balancer knows about a site: whether it is reachable and whether it can commit, with the reason. An
// open port does not mean that a site can commit.
import type { CommitFailure } from "./commit-failure.ts";

export interface SiteHealthReport {
  /** The name that the site reports at its readiness endpoint. */
  readonly site: string;
  readonly ableToCommit: boolean;
  readonly because: string;
  /** The engine's term (etcd) or the primary's epoch, or null if unknown. */
  readonly epoch: number | null;
  /** The time since the last acknowledged write was sent, or null if there was none. */
  readonly evidenceAgeMs?: number | null;
  /** The site can serve possibly stale reads: it commits, or it is a streaming standby. */
  readonly ableToRead?: boolean | undefined;
  /** The site accepts readers although it has no primary, so its data may be much older than `maximumLag`. */
  readonly isStale?: boolean | undefined;
  /** The generation of the site's epoch, because a standby reports no epoch. Absent means 1. */
  readonly generation?: number | undefined;
  /** 0 … 1: the part of the site's recent client requests that failed. It can stop a gradual return. */
  readonly errorRatio?: number | undefined;
}

export interface ProbeSubject {
  /** The IP addresses or the host name that were probed, sorted. */
  readonly addresses: readonly string[];
  /** A digest of the protocol, the port, the request and the expected response. */
  readonly check: string;
}

export interface SiteHealth {
  readonly site: string;
  /** Absent in a joint verdict. */
  readonly probed?: ProbeSubject | undefined;
  readonly reachable: boolean;
  readonly ableToCommit: boolean;
  readonly because: string;
  readonly epoch: number | null;
  /** From the site's latest response. */
  readonly ableToRead?: boolean | undefined;
  /** The site accepts readers although it has no primary, so its data may be much older than `maximumLag`. */
  readonly isStale?: boolean | undefined;
  /** The generation of the site's epoch, because a standby reports no epoch. Absent means 1. */
  readonly generation?: number | undefined;
  /** The latest probe contradicts this state, but too few probes have done so to change it. */
  readonly unsure?: boolean | undefined;
  /** The median of the last probes. Present if the plan measures latency and enough probes succeeded. */
  readonly roundTripMs?: number | undefined;
  /** The site's position in the observer's order by latency, from 0. Present if the plan measures latency. */
  readonly latencyRank?: number | undefined;
  /** 0 … 1: the part of its share that the site may have. Present during a gradual return. */
  readonly returnShare?: number | undefined;
  /** Errors have stopped the site's gradual return. */
  readonly returnStopped?: boolean | undefined;
  /** The target addresses that failed the latest probe. The site may be up at its other addresses. */
  readonly failedAddresses?: readonly string[] | undefined;
  /** The target addresses of a family to which the observer has no route. */
  readonly uncheckedAddresses?: readonly string[] | undefined;
  /** Present if the site's database failed the latest commit check. Absent in a joint verdict. */
  readonly commitFailure?: CommitFailure | undefined;
  /** Why a gateway cannot reach the site's agent. */
  readonly agentError?: string | undefined;
}

/** One observer's view of all sites: a row of the matrix client region × site. */
export interface ReachabilityRow {
  readonly region: string;
  /** The site whose DNS server ran the probes. Absent if the region's gateway did. */
  readonly observer?: string | undefined;
  /** Increases by one with each row from a gateway process. `startedAt` distinguishes restarts. */
  readonly sequence: number;
  readonly startedAt: string;
  readonly sites: readonly SiteHealth[];
}
