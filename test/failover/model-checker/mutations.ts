// Lists the planted bugs, each one wrong rule, and how to look for its violation: by exhaustive search within small
// bounds, by short walks with few faults, or by long walks with many. A rule without an entry is covered by unit tests
// (src/failover/state-machine/*.test.ts) or is redundant with another rule. See docs/contributing/failover-protocol.md#model-checking.
import {
  advanceWorkflow,
  currentWorkflowStep,
} from "../../../src/failover/state-machine/workflows/advance.ts";
import {
  nextQuorumStep,
  type QuorumState,
  type QuorumVoters,
} from "../../../src/failover/state-machine/quorum.ts";
import { SAFETY_RULES } from "../../../src/failover/state-machine/safety-rules.ts";
import { type Bounds, NO_FAULTS, type PlantedBug, TICK_MS, TOLERANT } from "./model.ts";
import { WORKFLOW_RULES, type WorkflowRules } from "./workflow-walk.ts";

export interface Mutation {
  readonly name: string;
  readonly by: "search" | "walks";
  /** Bounds of the search or of short walks. If null, long walks with many faults are used. */
  readonly bounds: Bounds | null;
  readonly planted: PlantedBug;
  readonly finds: RegExp;
  /** Whether a few seconds are enough to find the violation. */
  readonly quick: boolean;
}

/** A confirm can never be very late, so a single renewal decides the outcome. */
const LONG_FENCE = { ticketMs: TICK_MS, fenceMs: 8 * TICK_MS };

/** An old primary keeps serving long after it was partitioned. */
const LONG_LEASE = { ticketMs: 4 * TICK_MS, fenceMs: 10 * TICK_MS };

/** The fence expires within a few ticks, which reduces the number of states to search. */
const SHORT_FENCE = { ticketMs: TICK_MS, fenceMs: 2 * TICK_MS };

const OUTLIVES_TWO_FAILOVERS = { ticketMs: TICK_MS, fenceMs: 30 * TICK_MS };

const GRANT_BOUNDS = { ...NO_FAULTS, cuts: 1, grants: 1 };

const TWO_EPOCHS = /two epochs served at once/;
const LOST = /acknowledged write is lost/;
const LATE = /late acknowledgement/;
const EPOCH_REGRESSED = /went back|has two primaries/;

export const MUTATIONS: readonly Mutation[] = [
  {
    name: "the ticket is put into the kernel after the renewal succeeded (naive refresh)",
    by: "walks",
    bounds: { ...NO_FAULTS, thaws: 1, delays: 2 },
    planted: { rules: { ticketTiming: "after success" } },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "the kernel refreshes the fence without looking for a ticket",
    by: "walks",
    bounds: null,
    planted: { environment: { ticketIsChecked: false } },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "the fence queues packets during a lapse instead of dropping them",
    by: "search",
    bounds: { ...NO_FAULTS, writes: 1, cuts: 1 },
    planted: { timings: TOLERANT, environment: { lapseDrops: false } },
    finds: LATE,
    quick: true,
  },
  {
    name: "a held connection continues when the fence opens for another epoch",
    by: "search",
    bounds: { ...NO_FAULTS, writes: 1, cuts: 1 },
    planted: { timings: TOLERANT, environment: { resumesOwnEpochOnly: false } },
    finds: LATE,
    quick: true,
  },
  {
    name: "the tolerance lengthens the time in which bytes pass",
    by: "search",
    bounds: { ...NO_FAULTS, cuts: 1 },
    planted: { timings: TOLERANT, environment: { passesLongerBy: 6 } },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "the wait leaves out the life of the ticket",
    by: "walks",
    bounds: { ...NO_FAULTS, cuts: 1, delays: 4 },
    planted: {
      rules: { hasLeaseExpired: ({ waitMs }, sinceMs, nowMs) => nowMs - sinceMs >= waitMs - 4 * TICK_MS },
    },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "no margin, and clocks that drift",
    by: "walks",
    bounds: { ...NO_FAULTS, cuts: 1, drifts: 2, delays: 3 },
    planted: { timings: { ...LONG_FENCE, marginMs: 0 } },
    finds: TWO_EPOCHS,
    quick: false,
  },
  {
    name: "the swap does not compare the lease that was observed",
    by: "search",
    bounds: { ...NO_FAULTS, cuts: 1, losses: 1, delays: 1 },
    planted: {
      timings: SHORT_FENCE,
      rules: {
        comparedKeys: (purpose, site) =>
          SAFETY_RULES.comparedKeys(purpose, site).filter((key) => key !== "lease"),
      },
    },
    finds: TWO_EPOCHS,
    quick: false,
  },
  {
    name: "the wait counts from whatever renewal was seen last",
    by: "walks",
    bounds: { ...NO_FAULTS, cuts: 2, delays: 6 },
    planted: {
      timings: LONG_FENCE,
      rules: { expiryWaitStartMs: (_after, sighting, nowMs) => sighting?.firstSeenAtMs ?? nowMs },
    },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "a grant does not restart the wait for the lease",
    by: "search",
    bounds: GRANT_BOUNDS,
    planted: {
      rules: {
        expiryWaitStartMs: (after, sighting, nowMs) =>
          sighting?.leaseRevision === after.leaseRevision ? sighting.firstSeenAtMs : nowMs,
      },
    },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "a site gives grants although it knows a later epoch",
    by: "search",
    bounds: GRANT_BOUNDS,
    planted: { rules: { mayGrant: () => true } },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "the grant of one site is enough",
    by: "search",
    bounds: { ...GRANT_BOUNDS, cuts: 2 },
    planted: { environment: { needsAllGrants: false } },
    finds: TWO_EPOCHS,
    quick: false,
  },
  {
    name: "the second takeover forgets the wait of the first",
    by: "walks",
    bounds: { ...NO_FAULTS, takeovers: 2, cuts: 2 },
    planted: {
      timings: OUTLIVES_TWO_FAILOVERS,
      rules: {
        leaseToExpire: (record, lease, taker) =>
          record.phase === "opened" ? SAFETY_RULES.leaseToExpire(record, lease, taker) : null,
      },
    },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "a named primary serves before its epoch is opened",
    by: "walks",
    bounds: null,
    planted: {
      rules: { mayServe: (record, site) => record.phase !== "sealing" && record.primary === site },
    },
    finds: /unprotected/,
    quick: true,
  },
  {
    name: "an epoch is opened before any standby has followed",
    by: "walks",
    bounds: null,
    planted: { rules: { isProtected: () => true } },
    finds: /unprotected/,
    quick: true,
  },
  {
    name: "one seal is enough",
    by: "walks",
    bounds: null,
    planted: { rules: { hasEnoughSeals: (_opened, sealed) => sealed.length >= 1 } },
    finds: LOST,
    quick: true,
  },
  {
    name: "the lowest log is chosen",
    by: "walks",
    bounds: null,
    planted: { rules: { isAhead: (a, b) => a < b } },
    finds: LOST,
    quick: true,
  },
  {
    name: "a sealed standby goes on receiving",
    by: "walks",
    bounds: { ...NO_FAULTS, writes: 1, cuts: 2, delays: 2 },
    planted: { environment: { sealStopsReceiver: false } },
    finds: LOST,
    quick: true,
  },
  {
    name: "a restarted standby follows its old primary again",
    by: "walks",
    bounds: { ...NO_FAULTS, writes: 8, cuts: 2, crashes: 1 },
    planted: { timings: LONG_LEASE, environment: { sealIsPersisted: false } },
    finds: LOST,
    quick: false,
  },
  {
    name: "writes are acknowledged before a standby has them",
    by: "walks",
    bounds: null,
    planted: { environment: { waitsForStandbys: false } },
    finds: LOST,
    quick: true,
  },
  {
    name: "a switchover's release does not remove the fence",
    by: "walks",
    bounds: { ...NO_FAULTS, releases: 1, delays: 2 },
    planted: { environment: { closeRemoves: false } },
    finds: TWO_EPOCHS,
    quick: true,
  },
  {
    name: "after a hand-over any one seal is enough, wherever its log ends",
    by: "walks",
    bounds: null,
    planted: { rules: { reachesHandover: () => true } },
    finds: LOST,
    quick: true,
  },
  {
    name: "a lease of one's own is taken for the success of the newest attempt, whatever wrote it",
    by: "walks",
    bounds: null,
    planted: {
      rules: {
        ownRenewalNonce: (lease, site, epoch, nonces) =>
          lease.holder === site && lease.epoch === epoch ? (nonces.at(-1) ?? null) : null,
      },
    },
    finds: TWO_EPOCHS,
    quick: false,
  },
  {
    name: "naming a primary does not compare the epoch",
    by: "walks",
    bounds: null,
    planted: {
      rules: {
        comparedKeys: (purpose, site) =>
          purpose === "name-primary" ? [] : SAFETY_RULES.comparedKeys(purpose, site),
      },
    },
    finds: EPOCH_REGRESSED,
    quick: true,
  },
  {
    name: "opening an epoch does not compare it",
    by: "walks",
    bounds: null,
    planted: {
      rules: {
        comparedKeys: (purpose, site) => (purpose === "open" ? [] : SAFETY_RULES.comparedKeys(purpose, site)),
      },
    },
    finds: EPOCH_REGRESSED,
    quick: true,
  },
  {
    name: "a log counts to its end, whatever branch it is on",
    by: "walks",
    bounds: null,
    planted: { rules: { branchEndPosition: (history) => history.at(-1)?.upTo ?? null } },
    finds: LOST,
    quick: false,
  },
  {
    name: "seals of sites outside the opened set count",
    by: "walks",
    bounds: null,
    planted: {
      rules: {
        hasEnoughSeals: ({ standbys, acknowledgements }, sealed) =>
          sealed.length + acknowledgements > standbys.length,
      },
    },
    finds: LOST,
    quick: false,
  },
  {
    name: "the store forgets a voter before all backends have seen the new names",
    by: "walks",
    bounds: null,
    planted: {
      quorum: (state, target) =>
        nextQuorumStep({ ...state, isReloadPending: false, isFlushed: true }, target),
    },
    finds: LOST,
    quick: false,
  },
  {
    name: "the store forgets a voter before what it alone acknowledged is flushed by others",
    by: "walks",
    bounds: null,
    planted: { quorum: (state, target) => nextQuorumStep({ ...state, isFlushed: true }, target) },
    finds: LOST,
    quick: false,
  },
  {
    name: "voters change while an earlier change may still be carried out",
    by: "search",
    bounds: { ...NO_FAULTS, changes: 2, writes: 1, cuts: 1 },
    planted: {
      timings: SHORT_FENCE,
      requestedAcknowledgements: [1, 2],
      quorum: (state, target) => nextQuorumStep({ ...state, isStoreUpdatePending: false }, target),
    },
    finds: LOST,
    quick: false,
  },
  {
    name: "a standby is named before the store knows it as a voter",
    by: "walks",
    bounds: null,
    planted: { quorum: namesFirst },
    finds: LOST,
    quick: false,
  },
  {
    name: "nobody is waited for before the store says so",
    by: "walks",
    bounds: null,
    planted: {
      allowsEmptySet: true,
      quorum: (state, target) =>
        target.acknowledgements === 0 ? namesFirst(state, target) : nextQuorumStep(state, target),
    },
    finds: LOST,
    quick: false,
  },
  {
    name: "who comes back is enough before it has what was acknowledged without it",
    by: "walks",
    bounds: null,
    planted: {
      allowsEmptySet: true,
      quorum: (state, target) => {
        const alone = state.store.acknowledgements === 0;
        return nextQuorumStep(alone ? { ...state, isFlushed: true } : state, target);
      },
    },
    finds: LOST,
    quick: false,
  },
  {
    name: "a fence is opened without comparing the engine's names with the voters",
    by: "walks",
    bounds: { ...NO_FAULTS, takeovers: 2, releases: 1, crashes: 3, writes: 6, delays: 3 },
    planted: { rules: { quorumCovers: () => true } },
    finds: LOST,
    quick: false,
  },
];

/** Reverses the order of the two updates: the engine's synchronous standbys change before the store's. */
function namesFirst(state: QuorumState, target: QuorumVoters): ReturnType<typeof nextQuorumStep> {
  const { standbys, acknowledgements } = state.engine;
  const same =
    standbys.length === target.voters.length && standbys.every((name) => target.voters.includes(name));
  if (same && acknowledgements === target.acknowledgements) return nextQuorumStep(state, target);
  return {
    do: "set-standbys",
    engine: { standbys: target.voters, acknowledgements: target.acknowledgements },
  };
}

export interface WorkflowMutation {
  readonly name: string;
  readonly rules: WorkflowRules;
  readonly finds: RegExp;
}

/** Planted bugs in the execution of workflows. */
export const WORKFLOW_MUTATIONS: readonly WorkflowMutation[] = [
  {
    name: "a step is performed before the store says that it will",
    rules: {
      ...WORKFLOW_RULES,
      advance: (record, event, agent) => {
        const action = advanceWorkflow(record, event, agent);
        const step = currentWorkflowStep(record);
        return action.do === "persist" && action.next === "perform" && step !== null
          ? { do: "perform", step }
          : action;
      },
    },
    finds: /before the store says/,
  },
  {
    name: "unknown counts as done",
    rules: {
      ...WORKFLOW_RULES,
      advance: (record, event, agent) =>
        event.kind === "performed" && event.result === "unknown"
          ? advanceWorkflow(record, { kind: "checked", completion: { what: "perhaps", by: agent } }, agent)
          : advanceWorkflow(record, event, agent),
    },
    finds: /recorded as done and is not/,
  },
  {
    name: "a record is persisted over one that was not read",
    rules: { ...WORKFLOW_RULES, compares: false },
    finds: /leaps|has ended and was changed|replaces|recorded as done/,
  },
  {
    name: "a second workflow starts beside the first",
    rules: { ...WORKFLOW_RULES, begin: () => "start" },
    finds: /replaces/,
  },
];
