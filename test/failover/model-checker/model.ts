// Defines the model: its bounds, its decision rules and the behaviour of the environment. One tick is P/2, half a
// ticket's lifetime.
import type { LeaseTimings } from "../../../src/core/failover/epoch-records.ts";
import type { trackBypassedCommits } from "../../../src/failover/agent/lease/bypassed-commits.ts";
import { nextQuorumStep } from "../../../src/failover/state-machine/quorum.ts";
import type { EnforcedRegions } from "../../../src/failover/state-machine/regions.ts";
import { SAFETY_RULES, type SafetyRules } from "../../../src/failover/state-machine/safety-rules.ts";

export const TICK_MS = 200;

/** The environment (kernel, member and data path). Bugs can be planted in it, one at a time. */
export interface ModelEnvironment {
  /** A confirm refreshes the fence only while its ticket is unexpired. */
  readonly ticketIsChecked: boolean;
  /** A seal survives a restart of the member. */
  readonly sealIsPersisted: boolean;
  /** The receiver is stopped before the position is reported. */
  readonly sealStopsReceiver: boolean;
  /** A write is acknowledged only when the required standbys have flushed it. */
  readonly waitsForStandbys: boolean;
  /** "close" removes ticket and fence before it is reported. */
  readonly closeRemoves: boolean;
  /** During a lapse packets are dropped, so a response leaves only if TCP retransmits it through an open fence. */
  readonly lapseDrops: boolean;
  /** A held connection continues only when the fence opens for the epoch in which it began. */
  readonly resumesOwnEpochOnly: boolean;
  /** Extra ticks for which the tolerance keeps the fence open. */
  readonly passesLongerBy: number;
  /** Grants replace a renewal only if every other site has given one. */
  readonly needsAllGrants: boolean;
}

export const MODEL_ENVIRONMENT: ModelEnvironment = {
  ticketIsChecked: true,
  sealIsPersisted: true,
  sealStopsReceiver: true,
  waitsForStandbys: true,
  closeRemoves: true,
  lapseDrops: true,
  resumesOwnEpochOnly: true,
  passesLongerBy: 0,
  needsAllGrants: true,
};

/** The fault budget: how many more times each event may occur. */
export interface FaultBudget {
  /** Crashes of an agent, a primary's engine or a whole site. Each is followed by a restart. */
  readonly crashes: number;
  readonly thaws: number;
  /** Total clock drift, in ticks. */
  readonly drifts: number;
  readonly writes: number;
  /** Switchovers requested by an operator. */
  readonly releases: number;
  /** Changes of the set of synchronous standbys. */
  readonly changes: number;
  /** Lost messages. */
  readonly losses: number;
  /** Partitions between a site and the store. Each may heal at any time. */
  readonly cuts: number;
  /** Total delay of messages and reads outside partitions, in ticks. */
  readonly delays: number;
  /** Renewals for which the holder asks the other sites for grants. */
  readonly grants: number;
}

export interface Bounds extends FaultBudget {
  readonly sites: number;
  readonly takeovers: number;
}

export const NO_FAULTS: Bounds = {
  sites: 3,
  takeovers: 1,
  crashes: 0,
  thaws: 0,
  drifts: 0,
  writes: 0,
  releases: 0,
  changes: 0,
  losses: 0,
  cuts: 0,
  delays: 0,
  grants: 0,
};

export interface Model {
  readonly bounds: Bounds;
  readonly rules: SafetyRules;
  readonly environment: ModelEnvironment;
  readonly timings: LeaseTimings;
  readonly quorum: typeof nextQuorumStep;
  /**
   * Numbers of acknowledgements that may be requested from all other sites together. If null, any set of voters may be
   * requested.
   */
  readonly requestedAcknowledgements: readonly number[] | null;
  /** Whether an empty synchronous set may be requested too (whenReplicaLost: continue). */
  readonly allowsEmptySet: boolean;
  /**
   * Why site b must not be promoted, or null if it may be. A manually delayed standby is still a voter when the
   * exploration begins.
   */
  readonly unpromotable: "delayed by hand" | "by plan" | null;
  /** Whether a standby's restart discards the entries that it has acknowledged but not applied, as in MariaDB. */
  readonly discardsUnappliedLog: boolean;
  /** How the agent tracks commits that bypass the standbys (bypass-step.ts), or null if no commit does. */
  readonly bypass: typeof trackBypassedCommits | null;
  readonly regions: EnforcedRegions;
}

export interface PlantedBug {
  readonly rules?: Partial<SafetyRules>;
  readonly environment?: Partial<ModelEnvironment>;
  readonly timings?: Partial<LeaseTimings>;
  readonly quorum?: typeof nextQuorumStep;
  readonly requestedAcknowledgements?: readonly number[];
  readonly allowsEmptySet?: boolean;
  readonly unpromotable?: Model["unpromotable"];
  readonly discardsUnappliedLog?: boolean;
  readonly bypass?: typeof trackBypassedCommits;
  readonly regions?: EnforcedRegions;
}

/**
 * P is 2 ticks and F is 3. The margin is exactly the drift that the bounds allow (`modelOf`). The silence and the
 * failover timeout are as short as possible: they exist for availability, and short values make safety depend on the
 * rules alone.
 */
export const TIMINGS: LeaseTimings = {
  ticketMs: 2 * TICK_MS,
  fenceMs: 3 * TICK_MS,
  marginMs: 0,
  renewalMs: TICK_MS,
  retryMs: TICK_MS,
  silenceMs: 2 * TICK_MS,
  stuckMs: 2 * TICK_MS,
  proofOfLifeMs: 1e9,
};

/** A tolerance that outlasts the lease: the primary commits during a lapse, before any standby is sealed. */
export const TOLERANT = { silenceMs: 6 * TICK_MS };

export const modelOf = (bounds: Bounds, planted: PlantedBug = {}): Model => ({
  bounds,
  rules: { ...SAFETY_RULES, ...planted.rules },
  environment: { ...MODEL_ENVIRONMENT, ...planted.environment },
  timings: { ...TIMINGS, marginMs: bounds.drifts * TICK_MS, ...planted.timings },
  quorum: planted.quorum ?? nextQuorumStep,
  requestedAcknowledgements: planted.requestedAcknowledgements ?? null,
  allowsEmptySet: planted.allowsEmptySet ?? false,
  unpromotable: planted.unpromotable ?? null,
  discardsUnappliedLog: planted.discardsUnappliedLog ?? false,
  bypass: planted.bypass ?? null,
  regions: planted.regions,
});

export const siteName = (index: number): string => String.fromCharCode(97 + index);
export const siteIndex = (name: string): number => name.charCodeAt(0) - 97;

/** Converts a bit mask of sites to their names. */
export const namesIn = (bits: number, sites: number): string[] =>
  Array.from({ length: sites }, (_, index) => index)
    .filter((index) => (bits & (1 << index)) !== 0)
    .map(siteName);
