// Defines a world, the simulated global state around the production decision functions. Each site has a kernel fence, a
// member with its log, an agent, links to the store and a clock that may drift. All of it is immutable data.
import { newLease } from "../../../src/core/failover/lease-timings.ts";
import type { BypassedCommits } from "../../../src/failover/agent/lease/bypassed-commits.ts";
import type { EngineSynchronousSet, QuorumVoters } from "../../../src/failover/state-machine/quorum.ts";
import { eligibleVoters } from "../../../src/failover/state-machine/regions.ts";
import {
  type MemberReport,
  initialFailoverState,
  type FailoverAction,
  type FailoverState,
} from "../../../src/failover/state-machine/site-state.ts";
import type { FailoverSwap, ClusterView } from "../../../src/failover/state-machine/cluster-view.ts";
import { type Bounds, type FaultBudget, type Model, siteName, TICK_MS } from "./model.ts";

export interface Message {
  /** "quorum" changes the voters. The agent does not wait for its reply, but learns the outcome by reading. */
  readonly kind: "renewal" | "swap" | "quorum";
  readonly nonce: number;
  readonly swap: FailoverSwap;
}

export interface Reply {
  readonly swapped: boolean;
  /** The lease's revision after the swap. */
  readonly revision: number;
  readonly lease: ClusterView["lease"];
}

export interface Link {
  readonly message: Message;
  /** Null while the message is in flight to the store. */
  readonly reply: Reply | null;
}

/**
 * Each site has one link to the store for renewals and one for all other swaps. A link carries one message at a time.
 */
export type LinkName = "renewals" | "swaps";

export interface Source {
  readonly epoch: number;
  readonly site: number;
}

export interface WorldMember {
  readonly role: MemberReport["role"];
  readonly sealedEpoch: number;
  readonly promotedEpoch: number | null;
  readonly following: Source | null;
  /** The source that the member would follow after a restart. */
  readonly configured: Source | null;
  /** Writes are numbered 1, 2, …. The start of a branch is its negated epoch. */
  readonly log: readonly number[];
  /**
   * `named` is the engine's current synchronous set. Backends that have not seen the reload may still use one in
   * `older`.
   */
  readonly named: EngineSynchronousSet;
  readonly older: readonly EngineSynchronousSet[];
  /** The log's length when all backends had seen the newest set, or null if they have not yet. */
  readonly seenAt: number | null;
  /** The voters that an operator has requested, or null. */
  readonly wanted: QuorumVoters | null;
  /** Whether a change of the voters was sent and the store has not been read since it completed. */
  readonly unsettled: boolean;
  readonly unpromotable?: NonNullable<Model["unpromotable"]>;
  /** The number of writes at the end of the log that a restart discards. Absent if there are none. */
  readonly unapplied?: number | undefined;
  /** The member has restarted with a source, and has not caught up with a serving primary since. */
  readonly incomplete?: true | undefined;
  /** What the primary's agent remembers of bypassed commits. */
  readonly bypassed?: BypassedCommits | undefined;
  /** The log's length when the agent last saw that the store records them. */
  readonly bypassRecordedAt?: number | undefined;
}

export interface WorldSite {
  readonly up: boolean;
  readonly frozen: boolean;
  /** Whether the site is partitioned from the store. */
  readonly cut: boolean;
  /** Null if the site is down. */
  readonly agent: FailoverState | null;
  /** Actions that were still pending when the agent froze. */
  readonly queue: readonly FailoverAction[];
  readonly renewals: Link | null;
  readonly swaps: Link | null;
  /** The request for grants that is in progress, with a bit mask of the sites that have given one. */
  readonly grants?: { readonly nonce: number; readonly epoch: number; readonly givenBy: number } | undefined;
  readonly member: WorldMember;
  /** Deadlines on this site's own clock, in ticks. */
  readonly tickets: readonly { readonly nonce: number; readonly until: number }[];
  readonly fence: readonly { readonly epoch: number; readonly until: number }[];
  /** The agent has closed all epochs up to this one. Their confirms are ignored for as long as this agent runs. */
  readonly barred: number;
  /** The site's monotonic clock, in ticks. */
  readonly clock: number;
  /** Ticks by which the clock is ahead of true time. */
  readonly ahead: number;
  /** A nonce that this site has never used. */
  readonly nextNonce: number;
}

/**
 * A client's write. Its response belongs to the connection, and the connection to the epoch. The model never resets
 * connections; a reset only removes acknowledgements, so the model covers every tolerance.
 */
export interface Write {
  readonly epoch: number;
  readonly site: number;
  /** The engine has written its response to the socket, where it stays even if the engine is demoted. */
  readonly answered: boolean;
  /** The response has reached the client. */
  readonly acknowledged: boolean;
  /** A newer epoch served before the response reached the client. */
  readonly overtaken: boolean;
}

export interface World {
  readonly store: ClusterView;
  readonly sites: readonly WorldSite[];
  readonly left: FaultBudget;
  readonly writes: readonly Write[];
}

export const at = <T>(items: readonly T[], index: number): T => {
  const item = items[index];
  if (item === undefined) throw new RangeError(`nothing at ${index}`);
  return item;
};

export const replaced = <T>(items: readonly T[], index: number, item: T): T[] => {
  const next = items.slice();
  next[index] = item;
  return next;
};

const namesOf = ({ sites }: Bounds): string[] => Array.from({ length: sites }, (_, index) => siteName(index));

const candidatesOf = ({ bounds, unpromotable }: Model): string[] =>
  namesOf(bounds).filter((name) => name !== "b" || unpromotable !== "by plan");

export function freshAgent(model: Model, index: number, site: WorldSite): FailoverState {
  const settings = {
    timings: model.timings,
    candidateSites: candidatesOf(model),
    acknowledgements: 1,
    whenReplicaLost: "block" as const,
    trigger: "automatic" as const,
    ...(model.regions === undefined ? {} : { regions: model.regions }),
  };
  return initialFailoverState(siteName(index), settings, reportOf(site.member, []), site.nextNonce);
}

export function reportOf(member: WorldMember, standbysPastPromotion: readonly string[]): MemberReport {
  const logHistory: { branch: number; upTo: number }[] = [];
  for (const [position, entry] of member.log.entries()) {
    if (entry > 0) continue;
    const last = logHistory.at(-1);
    // A second promotion in the same epoch, after an engine crash, continues the same branch, as in the engines' own
    // records.
    if (last?.branch === -entry) continue;
    if (last !== undefined) last.upTo = position;
    logHistory.push({ branch: -entry, upTo: position + 1 });
  }
  const last = logHistory.at(-1);
  if (last !== undefined) last.upTo = member.log.length;
  return {
    role: member.role,
    sealedEpoch: member.sealedEpoch,
    promotedEpoch: member.promotedEpoch,
    logHistory,
    standbysPastPromotion,
    synchronousStandbys: member.named.standbys,
    requiredAcknowledgements: member.named.acknowledgements,
    followedEpoch: member.following?.epoch ?? null,
    ...(member.unpromotable === "delayed by hand" ? { isDelayed: true } : {}),
    ...(member.incomplete === true && member.role === "standby" ? { logDoubt: "incomplete" } : {}),
  };
}

/**
 * Returns a bit mask of the sites that stream from the primary and have flushed its latest promotion. Failed or sealed
 * sites do not count.
 */
export function flushedBy(sites: readonly WorldSite[], index: number): number {
  const { promotedEpoch, log } = at(sites, index).member;
  if (promotedEpoch === null) return 0;
  const position = log.lastIndexOf(-promotedEpoch);
  let bits = 0;
  for (let other = 0; other < sites.length; other += 1) {
    const { up, member } = at(sites, other);
    const streams = up && member.following?.site === index && member.following.epoch === promotedEpoch;
    if (other !== index && streams && position >= 0 && member.log[position] === -promotedEpoch)
      bits |= 1 << other;
  }
  return bits;
}

/** Returns the length of the common prefix of two logs. */
export function commonLength(a: readonly number[], b: readonly number[]): number {
  let length = 0;
  while (length < a.length && length < b.length && a[length] === b[length]) length += 1;
  return length;
}

export const STORE_ID = "s";

/** The initial state: epoch 1 is open at the first site, and the others follow it and have its branch. */
export function initialWorld(model: Model): World {
  const { bounds, timings } = model;
  const names = namesOf(bounds);
  const standbys = eligibleVoters(model.regions, "a", candidatesOf(model));
  const lease = newLease(1, "a", timings);
  const store: ClusterView = {
    storeId: STORE_ID,
    revision: 1,
    lease: { value: lease, revision: 1 },
    epoch: {
      value: { epoch: 1, phase: "opened", coordinator: "a", primary: "a", after: null, acceptedLoss: null },
      revision: 1,
    },
    opened: { value: { epoch: 1, primary: "a", standbys, acknowledgements: 1 }, revision: 1 },
    control: null,
    seals: {},
  };
  const sites = names.map((_, index): WorldSite => {
    const source = index === 0 ? null : { epoch: 1, site: 0 };
    const site: WorldSite = {
      up: true,
      frozen: false,
      cut: false,
      agent: null,
      queue: [],
      renewals: null,
      swaps: null,
      member: {
        role: index === 0 ? "primary" : "standby",
        sealedEpoch: 1,
        promotedEpoch: index === 0 ? 1 : null,
        following: source,
        configured: source,
        log: [-1],
        named: { standbys: index === 0 ? standbys : [], acknowledgements: 1 },
        older: [],
        seenAt: index === 0 ? 1 : null,
        wanted: null,
        unsettled: false,
        ...(index === 1 && model.unpromotable !== null ? { unpromotable: model.unpromotable } : {}),
      },
      tickets: [],
      fence: [],
      barred: 0,
      clock: 0,
      ahead: 0,
      nextNonce: 1,
    };
    return { ...site, agent: freshAgent(model, index, site) };
  });
  const { sites: _sites, takeovers: _takeovers, ...left } = bounds;
  return { store, sites, left, writes: [] };
}

/** In a reduced world, a placeholder for a view that equals the current store. */
export const CURRENT: ClusterView = {
  storeId: "",
  revision: 0,
  lease: null,
  epoch: null,
  opened: null,
  control: null,
  seals: {},
};

/** The empty synchronous set of a member that is not a primary. */
export const NO_STANDBYS: EngineSynchronousSet = { standbys: [], acknowledgements: 1 };

export const nowMs = ({ clock }: WorldSite): number => clock * TICK_MS;

/** Whether the site's fence currently passes packets of this epoch. */
export const isOpen = ({ up, fence, clock }: WorldSite, epoch: number): boolean =>
  up && fence.some((each) => each.epoch === epoch && each.until > clock);
