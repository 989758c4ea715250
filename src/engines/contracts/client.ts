// Defines the key-value client through which the ledger uses one member.
import type { Outcome } from "../../core/outcome.ts";
import type { ReplicaQuorum } from "../../core/plan/consistency-level.ts";
import type { MemberAddress } from "./process.ts";

export interface EngineResponse<T> {
  readonly value: T;
  /** The engine's term, or the primary's epoch, in which the response was given. */
  readonly term: number;
  /** The applied position of the responding member: a Raft index or revision. */
  readonly position: number;
}

/** A member's role in an engine in which only the primary commits. */
export interface MemberRole {
  readonly primary: boolean;
  /** The address that a standby streams from; null if it is not streaming. */
  readonly sourceAddress: string | null;
  readonly term: number;
}

/** `linearizable` reads through the quorum. `replica` reads this member's local data, which may be stale. */
export type ReadMode = "linearizable" | "replica";

/**
 * Keys and values are strings. An unanswered write is `unknown`, and `failed` is always definite. The signal ends any
 * wait.
 */
export interface EngineClient extends AsyncDisposable {
  /** Present if only a primary commits. Queries the member itself, which may not know yet that it was replaced. */
  readonly role?: (signal: AbortSignal) => Promise<Outcome<MemberRole>>;
  read(key: string, mode: ReadMode, signal: AbortSignal): Promise<Outcome<EngineResponse<string | null>>>;
  write(key: string, value: string, signal: AbortSignal): Promise<Outcome<EngineResponse<null>>>;
  /**
   * Compares all keys (null means absent) and writes all in one transaction, or none. The value says whether it wrote.
   */
  compareAndSet(
    changes: readonly { readonly key: string; readonly from: string | null; readonly to: string }[],
    signal: AbortSignal,
  ): Promise<Outcome<EngineResponse<boolean>>>;
  /** Lists the keys with the prefix in creation order. `after` is the previous page's `next`. */
  list(
    prefix: string,
    options: { readonly mode: ReadMode; readonly limit: number; readonly after: string | null },
    signal: AbortSignal,
  ): Promise<
    Outcome<
      EngineResponse<{
        readonly entries: readonly { readonly key: string; readonly value: string }[];
        readonly next: string | null;
      }>
    >
  >;
}

/**
 * Creates a client that is bound to one member and never sends a call twice. It is part of this contract rather than
 * the test client's, because it reports what only a member knows: its term, its position and its role. `unfencedReadAddress` is the
 * address at which a site reads its own fenced member. `replicaQuorum` is the plan's consistency level, if the engine has
 * one.
 */
export type MakeEngineClient = (
  member: MemberAddress,
  options?: {
    readonly unfencedReadAddress?: string;
    /** The sites' password file, if the ledger has a password. */
    readonly passwordFile?: string | undefined;
    /** Every request goes to the read-only port. Only PostgreSQL's client supports it. */
    readonly usesReadOnlyPort?: boolean;
    readonly replicaQuorum?: Pick<ReplicaQuorum, "level" | "consistency">;
  },
) => EngineClient;
