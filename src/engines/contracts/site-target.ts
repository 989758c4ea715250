// Defines the test client for one site of a user-managed active/active database (docs/how-to/active-active.md#measure-your-own-database).
//
// The user creates the tables and replicates them like any others, because their conflict resolution is what is measured.
// All runs share the tables: every key and id of a run begins with "RUN-", and `remove` deletes only those rows.
import type { Outcome } from "../../core/outcome.ts";
import type { MeasurementTarget, TargetOptions, TestConnection } from "./target.ts";

export interface SiteSnapshot {
  /** As `SiteConnection.serverId`, for the server that answered this read. */
  readonly serverId: string;
  /** The run's registers. */
  readonly values: ReadonlyMap<string, string>;
}

export interface SiteConnection extends TestConnection {
  /** Differs between any two running servers, even if one is a clone of the other. It may change at a restart. */
  serverId(signal: AbortSignal): Promise<Outcome<string>>;
  /** Reads the server's own copy in one transaction. */
  snapshot(signal: AbortSignal): Promise<Outcome<SiteSnapshot>>;
}

/** Uses only the one server that its URL names. `prepare` creates nothing. */
export interface SiteTarget extends MeasurementTarget {
  connect(signal: AbortSignal): Promise<Outcome<SiteConnection>>;
}

/** Throws OutlastError (exit 2) for invalid options, or for a URL with several hosts. Makes no network requests. */
export type OpenSiteTarget = (options: TargetOptions) => Promise<SiteTarget>;
