// Defines what a product needs for the balancer's commit check, which asks whether one instance of a database that
// Outlast does not run can commit (docs/how-to/balancer.md).
//
// A driver talks only to the URL's host, waits for the product's quorum acknowledgement, and leaves nothing that grows:
// neither data, nor sessions that wait at the server after their client has given up.
import type { Outcome } from "../../core/outcome.ts";
import type { CommitFailureCode } from "../../core/routing/commit-failure.ts";
import type { TargetOptions } from "./target.ts";

export interface CommitSessionOptions {
  /** The URL has one host, and the password. */
  readonly target: TargetOptions;
  /** Names the one record that the session overwrites. No other checker writes it. */
  readonly record: string;
  /** Limits the waits at the server, in whole milliseconds. It is shorter than the check's timeout. */
  readonly serverWaitMs: number;
}

export interface CommitAcknowledgement {
  /** The server is known to have waited for no replica, so it would also pass while it is isolated. */
  readonly isLocalOnly: boolean;
}

export interface CommitSession {
  /** Writes the record once. `value` differs from call to call. Never rejects, and returns when the signal aborts. */
  commit(value: string, signal: AbortSignal): Promise<Outcome<CommitAcknowledgement>>;
  isClosed(): boolean;
  /** Called only while no write is in flight. */
  end(): void;
}

export interface CommitCheckDriver {
  /** Throws OutlastError for invalid options or unreadable files. Returns when the signal aborts. */
  connect(options: CommitSessionOptions, signal: AbortSignal): Promise<Outcome<CommitSession>>;
  /** The meaning of the product's own error codes. Those that all clients share need no entry. */
  readonly failureCodes: Readonly<Record<string, CommitFailureCode>>;
  /** Returns what an administrator must run so that this user may write the record. */
  setUp(user: string): string;
}
