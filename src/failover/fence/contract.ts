// The interface of a fence, which stands between clients and an engine and stops a site that has lost its epoch from
// acknowledging anything. Each driver has its own directory.
//
//   beginEpoch ─► ticket(nonce) ─► renewal of the lease in the store ─► confirm(nonce, epoch) ─► open for F
//                    │ lives for P                                          │ only while that ticket lives
//
// Other sites rely on the fence closing within P + F of the last renewal being sent. The driver enforces that bound
// without help from the calling process, which may freeze at any point.
import type { Failure, Outcome } from "../../core/outcome.ts";
import type { LeaseTimings } from "../../core/failover/epoch-records.ts";

/** P and F of the lease, in ms. */
export interface FenceTimings extends Pick<LeaseTimings, "ticketMs" | "fenceMs"> {
  /**
   * From F until this long after a confirmation, the epoch's packets are dropped. After that, connections are reset.
   * Default: F.
   */
  readonly holdMs?: number;
}

/** Disposing leaves the fence installed and closed. */
export interface Fence extends AsyncDisposable {
  readonly kind: "kernel";
  /** Describes, for operators, the traffic that bypasses this fence as configured. */
  readonly unfencedTraffic: readonly string[];

  /** Assigns new connections to this epoch and accepts only its tickets. It does not open the fence. Idempotent. */
  beginEpoch(epoch: number, signal?: AbortSignal): Promise<Outcome>;
  /** Must be called *before* a renewal is sent. `nonce` is 1 … 2³²−1 and unique within the epoch. */
  ticket(nonce: number): Promise<Outcome>;
  /**
   * Call this after the renewal has succeeded. Fails with FENCE_CONFIRM_REFUSED, opening nothing, if the ticket has
   * expired.
   */
  confirm(nonce: number, epoch: number): Promise<Outcome>;
  /** Closes the fence atomically. No traffic passes or is held until an epoch begins and is confirmed. */
  close(signal?: AbortSignal): Promise<Outcome>;

  /** Replaces the addresses that may replicate. An open fence stays open. */
  setPeers(peers: readonly string[]): Promise<Outcome>;
  /** If P or F changes, clients are held until the next confirmation, so that no lease is longer than its record says. */
  setTimings(timings: FenceTimings): Promise<Outcome>;

  /** Admits this generation's read-only connections for `ttlMs`, and blocks those of other generations permanently. */
  allowReads(generation: number, ttlMs: number, signal?: AbortSignal): Promise<Outcome>;
  /** Blocks read-only connections immediately. Must be called before the local member is promoted. */
  endReads(signal?: AbortSignal): Promise<Outcome>;

  /**
   * Whether a connection from this address to the read-write port has got through the host's firewall, and been refused by
   * the closed fence, in the last 14 s. Returns null during an epoch, or if that cannot be determined yet.
   * Throws OutlastError if the check cannot run.
   */
  hasRefused(address: string): Promise<boolean | null>;

  /** A check cheap enough for every renewal. After FENCE_MISSING or FENCE_CHANGED, the caller must `repair`. */
  check(): Promise<Outcome>;
  /**
   * Compares the whole fence with what was installed (FENCE_MISSING, FENCE_CHANGED), and verifies that it can be
   * changed.
   */
  audit(signal?: AbortSignal): Promise<Outcome>;
  /** Installs the fence again, closed until the next renewal. If that fails, the caller must stop the engine. */
  repair(signal?: AbortSignal): Promise<Outcome>;
  /** Shows with real packets, without touching this fence, that a fence opens and closes on this host. */
  selfTest(signal: AbortSignal): Promise<Outcome>;
  /** FIREWALL_BYPASSED if the fence's ports may be open to machines that the host's firewall refuses, or null. */
  firewallBypassProblem(): Failure | null;
}
