import assert from "node:assert/strict";
import { test } from "node:test";
import type { EpochRecord, LeaseRecord, SynchronousSet } from "../../core/failover/epoch-records.ts";
import { newWorkflow, type WorkflowRecord } from "./workflows/advance.ts";
import { AUTOMATIC_REQUESTER } from "./workflows/steps.ts";
import { decideFailover, mayOpenFence } from "./decide.ts";
import { BASE_LEASE_TIMINGS, leaseTimingsOf } from "../../core/failover/lease-timings.ts";
import { LAST_RESORT_WAIT_MS } from "./name-primary.ts";
import { RESTARTED_PRIMARY_WAIT_MS } from "./restarted-primary.ts";
import { SAFETY_RULES } from "./safety-rules.ts";
import {
  type MemberReport,
  initialFailoverState,
  type FailoverAction,
  type FailoverEvent,
  type FailoverState,
} from "./site-state.ts";
import type { ClusterView } from "./cluster-view.ts";
import { testLease } from "./test-records.ts";

const { silenceMs, stuckMs } = BASE_LEASE_TIMINGS;
const SITES = ["paris", "frankfurt", "london"];
const standby: MemberReport = {
  role: "standby",
  sealedEpoch: 1,
  promotedEpoch: null,
  logHistory: [{ branch: 1, upTo: 100 }],
  standbysPastPromotion: [],
  requiredAcknowledgements: 1,
  synchronousStandbys: [],
  followedEpoch: 1,
};
const down: MemberReport = { ...standby, role: "down" };
const firstPrimary: MemberReport = { ...standby, role: "primary", promotedEpoch: 1, followedEpoch: null };
const secondPrimary: MemberReport = { ...standby, role: "primary", sealedEpoch: 2, promotedEpoch: 2 };
const site = (name: string, member: MemberReport = standby, more = {}): FailoverState =>
  initialFailoverState(
    name,
    {
      timings: BASE_LEASE_TIMINGS,
      candidateSites: SITES,
      acknowledgements: 1,
      whenReplicaLost: "block",
      trigger: "automatic",
      ...more,
    },
    member,
    1,
  );
const lease = testLease({ nonce: 9 });
const epoch: EpochRecord = {
  epoch: 1,
  phase: "opened",
  coordinator: "paris",
  primary: "paris",
  after: null,
  acceptedLoss: null,
};
const synchronousSet: SynchronousSet = {
  epoch: 1,
  primary: "paris",
  standbys: ["frankfurt", "london"],
  acknowledgements: 1,
};
interface Parts {
  readonly revision?: number;
  readonly lease?: Partial<LeaseRecord>;
  readonly leaseRevision?: number;
  readonly epoch?: Partial<EpochRecord>;
  readonly paused?: boolean;
  readonly storeId?: string;
  readonly seals?: ClusterView["seals"];
  readonly opened?: Partial<SynchronousSet>;
}
const LONDON_NAMED: Parts = {
  revision: 20,
  leaseRevision: 20,
  lease: { epoch: 2, holder: "london", nonce: 0 },
  epoch: { epoch: 2, phase: "named", primary: "london" },
};
const view = (parts: Parts = {}): FailoverEvent => ({
  kind: "store-read",
  minimumRevision: 0,
  view: {
    storeId: parts.storeId ?? "one",
    revision: parts.revision ?? 10,
    lease: { value: { ...lease, ...parts.lease }, revision: parts.leaseRevision ?? 10 },
    epoch: { value: { ...epoch, ...parts.epoch }, revision: 5 },
    opened: { value: { ...synchronousSet, ...parts.opened }, revision: 5 },
    control: parts.paused === true ? { value: { paused: true, workflow: null }, revision: 3 } : null,
    seals: parts.seals ?? {},
  },
});

/** Applies the events in order and returns the actions that each produced. */
function run(start: FailoverState, events: readonly (readonly [number, FailoverEvent])[]) {
  let state = start;
  const actions: FailoverAction[][] = [];
  for (const [nowMs, event] of events) {
    const decision = decideFailover(state, event, nowMs);
    state = decision.state;
    actions.push([...decision.actions]);
  }
  return { state, actions };
}
const reads = (from: number, to: number, parts: Parts = {}): (readonly [number, FailoverEvent])[] =>
  Array.from({ length: Math.floor((to - from) / 50) + 1 }, (_, at) => [from + at * 50, view(parts)] as const);
const swaps = (actions: readonly FailoverAction[][]) =>
  actions.flat().flatMap((action) => (action.do === "swap" ? [action.swap] : []));
const swapsAfter = (...args: Parameters<typeof run>) => swaps(run(...args).actions);

test("after the failover timeout a new epoch is swapped in, comparing the epoch, lease, synchronous set and pause", () => {
  const { actions } = run(site("london"), reads(0, silenceMs));
  const [take, ...others] = swaps(actions);
  assert.ok(take !== undefined && others.length === 0);
  assert.deepEqual(
    take.compare.map(({ key, revision }) => [key, revision]),
    [
      ["epoch", 5],
      ["lease", 10],
      ["opened", 5],
      ["control", 0],
    ],
  );
  assert.deepEqual(take.write.epoch?.after, { leaseRevision: 10, waitMs: 1_050 });
  assert.equal(take.write.epoch?.primary, null, "the swap names a coordinator, no primary");
  assert.equal(swapsAfter(site("london"), reads(0, silenceMs - 50)).length, 0);
});

test("a renewal from the watch shows that the store is available, so the next reads are not a gap", () => {
  const renewed = view({ revision: 11, leaseRevision: 11 });
  assert.ok(renewed.kind === "store-read");
  const update: FailoverEvent = { kind: "watch-update", view: renewed.view };
  const last = { revision: 11, leaseRevision: 11 };
  const from = (firstReadMs: number) =>
    run(site("london"), [[0, view()], [2_000, update], ...reads(firstReadMs, 2_700, last)]).actions;
  assert.equal(swaps(from(2_300)).length, 1);
  assert.equal(
    swaps(from(2_600)).length,
    0,
    "a later read cannot show that the store was available meanwhile",
  );
});

test("a silence counts only while the store responds, and the holder gets 250 ms after a gap", () => {
  const gap = run(site("london"), [...reads(0, 400), ...reads(2_000, 2_200)]);
  assert.equal(swaps(gap.actions).length, 0);
  assert.equal(swapsAfter(gap.state, reads(2_250, 2_250)).length, 1);
  // Ticks alone never start a failover.
  const ticks = run(site("london"), [
    [0, view()],
    ...[1_000, 2_000, 9_000].map((at) => [at, { kind: "tick" }] as const),
  ]);
  assert.equal(swaps(ticks.actions).length, 0);
});

test("with a manual trigger the last primary resumes by itself, unless its data is gone", () => {
  const takes = (member: MemberReport) =>
    swapsAfter(site("paris", member, { trigger: "human" }), reads(0, silenceMs)).length;
  assert.equal(takes(standby), 1);
  assert.equal(takes({ ...standby, logHistory: [] }), 0);
  assert.equal(takes(down), 0);
});

test("while paused or with a manual trigger no failover starts, but one in progress continues", () => {
  assert.equal(swapsAfter(site("london"), reads(0, 3_000, { paused: true })).length, 0);
  const human = site("london", standby, { trigger: "human" });
  assert.equal(swapsAfter(human, reads(0, 3_000)).length, 0);
  const sealing = {
    paused: true,
    epoch: { epoch: 2, phase: "sealing", coordinator: "frankfurt", primary: null },
  } as const;
  const started = run(
    site("london", down),
    reads(0, 2_000, { ...sealing, lease: { epoch: 2, holder: "frankfurt" } }),
  );
  assert.deepEqual(
    swaps(started.actions).map(({ purpose }) => purpose),
    ["restart-failover"],
  );
  const again = { ...sealing, epoch: { ...sealing.epoch, givenUp: 1 } } as const;
  const left = run(
    site("london", down),
    reads(0, 60_000, { ...again, lease: { epoch: 2, holder: "frankfurt" } }),
  );
  assert.equal(swaps(left.actions).length, 0, "an operator's pause takes precedence");
});

test("each restarted failover gets twice the time, and a primary that is being cloned is not abandoned", () => {
  const attempt = (givenUp: number): Parts => ({
    epoch: { epoch: 2 + givenUp, phase: "named", coordinator: "frankfurt", primary: "frankfurt", givenUp },
    lease: { epoch: 2 + givenUp, holder: "frankfurt" },
  });
  const after = (givenUp: number, ms: number, member: MemberReport = down) =>
    swapsAfter(site("london", member), reads(0, ms, attempt(givenUp)));
  assert.equal(after(0, 2_000)[0]?.write.epoch?.givenUp, 1);
  assert.equal(after(3, 15_000).length, 0);
  assert.equal(after(3, 16_000)[0]?.write.epoch?.givenUp, 4);
  assert.equal(after(40, 64_000).length, 1, "it is never left for good");
  assert.equal(after(0, 60_000, { ...down, cloneSource: "frankfurt" }).length, 0);
  assert.equal(after(0, 2_000, { ...down, cloneSource: "paris" }).length, 1);
});

test("a primary that seals in its own failover was only slow, so the timeout doubles until a real failure", () => {
  const after = { leaseRevision: 8, waitMs: 1_050 };
  const primary: MemberReport = {
    ...secondPrimary,
    standbysPastPromotion: ["frankfurt"],
    synchronousStandbys: ["frankfurt"],
    requiredAcknowledgements: 1,
  };
  const openedWith = (known: number | undefined, sealed: boolean) => {
    const parts: Parts = {
      lease: { epoch: 2, holder: "london" },
      epoch: {
        epoch: 2,
        phase: "named",
        primary: "london",
        coordinator: "london",
        after,
        ...(known === undefined ? {} : { falseAlarms: known }),
      },
      seals: sealed ? { paris: { value: { site: "paris", epoch: 2, history: [] }, revision: 9 } } : {},
    };
    const swapped = swapsAfter(site("london", primary), [[0, view(parts)]]);
    return swapped.find(({ purpose }) => purpose === "open")?.write.epoch?.falseAlarms;
  };
  assert.deepEqual([openedWith(undefined, true), openedWith(1, true)], [1, 2]);
  assert.equal(openedWith(3, false), undefined);
  const takes = (falseAlarms: number, ms: number) =>
    swapsAfter(site("london"), reads(0, ms, { epoch: { falseAlarms } })).length;
  assert.deepEqual([takes(0, 700), takes(1, 1_350), takes(1, 1_400), takes(40, 11_200)], [1, 0, 1, 1]);
});

test("a failover that lost to a late renewal is retried after a short silence, and waits from that renewal", () => {
  const first = run(site("london"), reads(0, silenceMs));
  const [take] = swaps(first.actions);
  assert.ok(take !== undefined);
  const refused: FailoverEvent = {
    kind: "swap",
    nonce: take.nonce,
    response: { kind: "refused", lease: { value: lease, revision: 11 } },
  };
  const again = run(first.state, [[870, refused], ...reads(880, 1_430, { leaseRevision: 11, revision: 11 })]);
  const [second] = swaps(again.actions);
  assert.equal(second?.write.epoch?.after?.leaseRevision, 11);
  assert.equal(again.state.leaseSighting?.firstSeenAtMs, 880);
});

test("the wait starts at the sighting of the expiring lease, or otherwise when the site learns of it", () => {
  const swapped = {
    epoch: { epoch: 2, phase: "opened", primary: "london", after: { leaseRevision: 10, waitMs: 1_050 } },
    lease: { epoch: 2, holder: "london", nonce: 0 },
    leaseRevision: 12,
    revision: 12,
  } as const;
  const synchronousStandbys = ["frankfurt"];
  const promoted: MemberReport = { ...secondPrimary, synchronousStandbys };
  const saw = run(site("london", promoted), [
    [100, view()],
    [1_000, view(swapped)],
  ]).state;
  assert.ok(!mayOpenFence(SAFETY_RULES, saw, 1_149) && mayOpenFence(SAFETY_RULES, saw, 1_150));
  const missed = run(site("london", promoted), [
    [100, view({ leaseRevision: 9, revision: 9 })],
    [1_000, view(swapped)],
  ]).state;
  assert.ok(!mayOpenFence(SAFETY_RULES, missed, 2_049) && mayOpenFence(SAFETY_RULES, missed, 2_050));
});

test("a site that sees a newer epoch closes its fence first, and then seals its member", () => {
  const holding = run(site("paris", firstPrimary), [[0, view()]]);
  assert.equal(holding.state.holder.kind, "holding");
  const taken = view({
    revision: 20,
    leaseRevision: 20,
    lease: { epoch: 2, holder: "london" },
    epoch: { epoch: 2, phase: "sealing", coordinator: "london", primary: null },
  });
  const { actions } = run(holding.state, [[100, taken]]);
  assert.deepEqual(
    actions[0]?.map((action) => action.do),
    ["close", "seal"],
  );
});

/** When the site first tries to begin a failover, if it reads the store every 50 ms. */
function takesAtMs(start: FailoverState, parts: Parts = {}, startedAtMs = 0): number {
  return (
    startedAtMs +
    50 * run(start, reads(startedAtMs, 70_000, parts)).actions.findIndex((each) => swaps([each]).length > 0)
  );
}

test("a silent primary is tolerated for as long as the plan says, without a longer lease", () => {
  const patient = site("london", standby, { timings: leaseTimingsOf({ toleranceMs: 60_000 }) });
  assert.equal(takesAtMs(patient), 60_200);
  assert.equal(swapsAfter(patient, reads(0, 60_200))[0]?.write.epoch?.after?.waitMs, 1_050);
});

test("the tolerance is not waited for if the primary is known not to come back", () => {
  const more = { timings: leaseTimingsOf({ toleranceMs: 60_000 }) };
  assert.equal(takesAtMs(site("paris", standby, more)), 2_000, "its engine has restarted");
  assert.equal(takesAtMs(site("frankfurt", standby, more), { lease: { releasedTo: "london" } }), 2_000);
});

test("a stalled primary gets 200 ms more, once, and only for the lease that was probed", () => {
  const after = (...revisions: number[]) => {
    const stalled = revisions.map((leaseRevision) => [450, { kind: "stalled", leaseRevision }] as const);
    return takesAtMs(run(site("london"), [...reads(0, 450), ...stalled]).state, {}, 500);
  };
  assert.deepEqual([after(), after(9), after(10), after(10, 10)], [700, 700, 900, 900]);
});

test("a released lease is taken by its target at once and without a wait", () => {
  const released = { lease: { releasedTo: "london" }, leaseRevision: 11, revision: 11 };
  const [take] = swapsAfter(site("london"), [[0, view(released)]]);
  assert.equal(take?.purpose, "start-failover");
  assert.equal(take?.write.epoch?.after, null);
  const others = (afterMs: number) => swapsAfter(site("frankfurt"), reads(0, afterMs, released));
  assert.deepEqual(others(stuckMs - 50), [], "nobody renews it, and its target has time");
  assert.equal(others(stuckMs)[0]?.write.epoch?.coordinator, "frankfurt");
});

test("the target of a handover names no primary before its own seal, although the old primary's would suffice", () => {
  const seal = (site: string) => ({
    value: { site, epoch: 2, history: [{ branch: 1, upTo: 500 }] },
    revision: 12,
  });
  const handedOver = (seals: ClusterView["seals"]) =>
    view({
      revision: 13,
      lease: { epoch: 2, holder: "london" },
      epoch: { epoch: 2, phase: "sealing", coordinator: "london", primary: null },
      seals,
    });
  const named = (member: MemberReport, seals: ClusterView["seals"]) =>
    swapsAfter(site("london", member), [[0, handedOver(seals)]]).find(
      ({ purpose }) => purpose === "name-primary",
    )?.write.epoch?.primary;
  const old = { paris: seal("paris") };
  assert.equal(named(standby, old), undefined);
  assert.equal(named(standby, { ...old, london: seal("london") }), "london");
  assert.equal(named(down, old), "paris", "an engine that is gone seals nothing");
});

/** Returns the primary that `coordinator` names during a switchover from paris to london. */
function namedInSwitchover(coordinator: string, member: MemberReport, ends: Record<string, number>) {
  const handedOver = coordinator === "london";
  const event = view({
    revision: 13,
    lease: { epoch: 2, holder: coordinator },
    epoch: {
      epoch: 2,
      phase: "sealing",
      coordinator,
      primary: null,
      ...(handedOver ? { handedOverAt: 500 } : { after: { leaseRevision: 9, waitMs: 1_050 } }),
    },
    seals: Object.fromEntries(
      Object.entries(ends).map(([name, upTo]) => [
        name,
        { value: { site: name, epoch: 2, history: [{ branch: 1, upTo }] }, revision: 12 },
      ]),
    ),
  });
  assert.ok(event.kind === "store-read");
  const request = { kind: "switchover", from: "paris", to: "london", coordinator: "london" } as const;
  const runningWorkflow = { value: newWorkflow("1-a", request, "ada", null), revision: 11 };
  const { actions } = run(site(coordinator, member), [
    [0, { ...event, view: { ...event.view, runningWorkflow } }],
  ]);
  return swaps(actions).find(({ purpose }) => purpose === "name-primary")?.write.epoch?.primary;
}

test("a switchover's target that is replaying or slow waits for its own seal, and one that is gone does not", () => {
  assert.equal(namedInSwitchover("london", { ...down, isAliveButSlow: true }, { frankfurt: 500 }), undefined);
  assert.equal(namedInSwitchover("london", down, { frankfurt: 500 }), "frankfurt");
});

test("if the lease falls silent during a switchover, its target is preferred, but never to a higher log", () => {
  assert.equal(namedInSwitchover("frankfurt", standby, { frankfurt: 500, london: 500 }), "london");
  assert.equal(namedInSwitchover("frankfurt", standby, { frankfurt: 501, london: 500 }), "frankfurt");
});

test("a rolled-back or different store closes the fence until an operator intervenes", () => {
  const holding = run(site("paris", firstPrimary), [[0, view()]]).state;
  const other = decideFailover(holding, view({ storeId: "two", revision: 50 }), 100);
  assert.deepEqual(other.actions, [{ do: "close", epoch: 1 }]);
  assert.match(other.state.distrustReason ?? "", /two/);
  const back = decideFailover(
    holding,
    { ...view({ revision: 4 }), minimumRevision: 10 } as FailoverEvent,
    100,
  );
  assert.match(back.state.distrustReason ?? "", /revision 4/);
  assert.deepEqual(decideFailover(back.state, { kind: "tick" }, 5_000).actions, []);
});

test("a standby does not query the new primary if the seals show that its log is a prefix", () => {
  const seal = (name: string, upTo: number) => ({
    value: { site: name, epoch: 2, history: [{ branch: 1, upTo }] },
    revision: 19,
  });
  const named = (own: number, more: Partial<EpochRecord> = {}) =>
    view({
      revision: 20,
      lease: { epoch: 2, holder: "london" },
      epoch: { epoch: 2, phase: "named", primary: "london", ...more },
      seals: { london: seal("london", 100), frankfurt: seal("frankfurt", own) },
    });
  const sealed = site("frankfurt", { ...standby, sealedEpoch: 2, followedEpoch: null });
  const actionsFor = (event: FailoverEvent) => run(sealed, [[0, event]]).actions.flat();
  const follow = (isPrefixOfPrimary: boolean) => [
    { do: "follow", primary: "london", epoch: 2, isPrefixOfPrimary },
  ];
  assert.deepEqual(actionsFor(named(100)), follow(true));
  assert.deepEqual(actionsFor(named(101)), follow(false));
  // Once the epoch is open the log may have advanced, so the primary must be queried.
  assert.deepEqual(actionsFor(named(100, { phase: "opened" })), follow(false));
});

test("watch updates advance a failover at once, but only a read acts on a silence", () => {
  const watchUpdate = (parts: Parts): FailoverEvent => {
    const event = view(parts);
    assert.ok(event.kind === "store-read");
    return { kind: "watch-update", view: event.view };
  };
  const reads = [0, 200, 400, 600].map((atMs): readonly [number, FailoverEvent] => [atMs, view()]);
  const { state } = run(site("london"), reads);
  assert.deepEqual(swapsAfter(state, [[silenceMs, watchUpdate({})]]), []);
  assert.equal(swapsAfter(state, [[silenceMs, view()]])[0]?.purpose, "start-failover");
  const sealing = watchUpdate({
    revision: 11,
    epoch: { epoch: 2, phase: "sealing", coordinator: "frankfurt", primary: null },
  });
  assert.deepEqual(run(state, [[10, sealing]]).actions.flat(), [{ do: "seal", epoch: 2 }]);
  // An update is ignored if it is from another store, is stale, or arrives before the first read.
  const other = watchUpdate({
    revision: 11,
    storeId: "two",
    epoch: { epoch: 2, phase: "sealing", primary: null },
  });
  assert.deepEqual(run(state, [[10, other]]).actions.flat(), []);
  assert.deepEqual(run(site("london"), [[10, sealing]]).actions.flat(), []);
});

test("a late response to an old read is ignored", () => {
  const state = run(site("london"), [[0, view({ revision: 30, leaseRevision: 30 })]]).state;
  const late = decideFailover(state, view({ revision: 20, leaseRevision: 20 }), 10);
  assert.equal(late.state, state);
});

test("a primary whose engine was restarted does not resume its epoch", () => {
  const restarted: MemberReport = { ...standby, promotedEpoch: null, followedEpoch: null };
  const { state } = run(site("paris", restarted), [[0, view()]]);
  assert.equal(state.holder.kind, "none");
});

test("a new primary waits for standbys to follow, and opens with exactly those", () => {
  const named = view(LONDON_NAMED);
  const promoted: MemberReport = {
    ...secondPrimary,
    synchronousStandbys: ["paris", "frankfurt"],
    followedEpoch: null,
  };
  const { state } = run(site("london", promoted), [[0, named]]);
  const followed = decideFailover(
    state,
    { kind: "member", member: { ...promoted, standbysPastPromotion: ["frankfurt"] } },
    100,
  );
  assert.deepEqual(followed.actions, [{ do: "set-standbys", epoch: 2, standbys: ["frankfurt"] }]);
  const ready = decideFailover(
    followed.state,
    {
      kind: "member",
      member: { ...promoted, standbysPastPromotion: ["frankfurt"], synchronousStandbys: ["frankfurt"] },
    },
    110,
  );
  const [open] = swaps([[...ready.actions]]);
  assert.equal(open?.purpose, "open");
  assert.deepEqual(open?.write.opened, {
    epoch: 2,
    primary: "london",
    standbys: ["frankfurt"],
    acknowledgements: 1,
  });
});

test("a fence opens only once the engine's synchronous set matches the store's, whatever it was at the swap", () => {
  const served = (standbys: readonly string[], revision: number, acknowledgements = 1) =>
    view({
      revision,
      leaseRevision: 20,
      lease: { epoch: 2, holder: "london", nonce: 0 },
      epoch: { epoch: 2, phase: "opened", primary: "london" },
      opened: { epoch: 2, primary: "london", standbys, acknowledgements },
    });
  const member = (synchronousStandbys: readonly string[] | null): MemberReport => ({
    ...secondPrimary,
    synchronousStandbys,
  });
  const after = (...events: FailoverEvent[]) =>
    mayOpenFence(
      SAFETY_RULES,
      run(
        site("london", member(null)),
        events.map((event) => [0, event]),
      ).state,
      0,
    );
  const reports = (names: readonly string[] | null): FailoverEvent => ({
    kind: "member",
    member: member(names),
  });
  assert.equal(after(served(["frankfurt"], 20)), false, "they are being changed");
  assert.equal(after(served(["frankfurt"], 20), reports(["frankfurt"])), true);
  assert.equal(
    after(served(["frankfurt"], 20), reports(["paris"])),
    false,
    "no seal would find a commit that only paris has",
  );
  assert.equal(
    after(served(["frankfurt"], 20), reports(["paris"]), served(["frankfurt", "paris"], 21)),
    true,
  );
  const both = ["frankfurt", "paris"];
  assert.equal(
    after(served(both, 20, 2), reports(both)),
    false,
    "it waits for one of them, and the store counts on two",
  );
  // From then on, the quorum keeper changes both in a safe order.
  assert.equal(after(served(["frankfurt"], 20), reports(["frankfurt"]), reports(null)), true);
});

test("the epoch is not opened while the synchronous set is being changed", () => {
  const named = view(LONDON_NAMED);
  const member = (
    synchronousStandbys: readonly string[] | null,
    ...standbysPastPromotion: string[]
  ): FailoverEvent => ({
    kind: "member",
    member: { ...secondPrimary, synchronousStandbys, standbysPastPromotion },
  });
  const from = run(site("london"), [
    [0, member(["paris", "frankfurt"])],
    [0, named],
    [0, member(["paris", "frankfurt"], "frankfurt")],
  ]);
  assert.deepEqual(from.actions.at(-1), [{ do: "set-standbys", epoch: 2, standbys: ["frankfurt"] }]);
  assert.deepEqual(
    run(from.state, [[1, named]]).actions.flat(),
    [],
    "a stale report must not repeat the request",
  );
  assert.deepEqual(run(from.state, [[1, member(null, "frankfurt", "paris")]]).actions.flat(), []);
  assert.equal(swapsAfter(from.state, [[1, member(["frankfurt"], "frankfurt")]])[0]?.purpose, "open");
});

test("a new primary first names the sites that sealed, or all other sites if none did", () => {
  const seal = (name: string, of: number) => ({
    value: { site: name, epoch: of, history: [{ branch: 1, upTo: 100 }] },
    revision: 19,
  });
  const named = (seals: ClusterView["seals"]) => view({ ...LONDON_NAMED, seals });
  const sealed = site("london", { ...standby, sealedEpoch: 2, followedEpoch: null });
  const names = (seals: ClusterView["seals"]) =>
    run(sealed, [[0, named(seals)]])
      .actions.flat()
      .flatMap((action) => (action.do === "promote" ? action.standbys : []));
  assert.deepEqual(names({ london: seal("london", 2), frankfurt: seal("frankfurt", 2) }), ["frankfurt"]);
  // A seal from an older epoch does not count.
  assert.deepEqual(names({ london: seal("london", 2), frankfurt: seal("frankfurt", 1) }), [
    "paris",
    "frankfurt",
  ]);
});

test("a holder whose engine has exited closes its fence, and then releases its lease", () => {
  const synchronousStandbys = ["frankfurt", "london"];
  const primary: MemberReport = { ...firstPrimary, synchronousStandbys };
  const { state } = run(site("paris", primary), [[0, view()]]);
  const ended: FailoverEvent = { kind: "member", member: { ...standby, followedEpoch: null } };
  const closing = decideFailover(state, ended, 10);
  assert.deepEqual(closing.actions, [{ do: "close", epoch: 1 }]);
  assert.deepEqual(
    decideFailover(closing.state, { kind: "tick" }, 200).actions,
    [],
    "not before it is closed",
  );
  const closed = decideFailover(closing.state, { kind: "closed", epoch: 1, finalPosition: null }, 30);
  const [release] = swaps([[...closed.actions]]);
  assert.equal(release?.write.lease?.releasedTo, "frankfurt");
  assert.equal(release?.write.lease?.releasedAt, undefined, "the seals report its log position");
});

test("it only closes its fence if no automatic failover is allowed", () => {
  const synchronousStandbys = ["frankfurt", "london"];
  const primary: MemberReport = { ...firstPrimary, synchronousStandbys };
  const { state } = run(site("paris", primary, { trigger: "human" }), [[0, view()]]);
  const silent = decideFailover(state, { kind: "member", member: { ...primary, role: "down" } }, 10);
  assert.equal(silent.state.holder.kind, "holding");
  const ended = { ...primary, role: "down", promotedEpoch: null } as const;
  const closed = decideFailover(state, { kind: "member", member: ended }, 10);
  assert.deepEqual(closed.actions, [{ do: "close", epoch: 1 }]);
  assert.equal(closed.state.holder.kind, "none");
  assert.equal(decideFailover(closed.state, view({ revision: 11 }), 20).state.holder.kind, "none");
});

test("a manual failover waits for no silence, but still waits for the old lease to expire", () => {
  const { state } = run(site("london"), [[0, view()]]);
  const acceptedLoss = { by: "ada", reason: "the site has burnt down" };
  const { actions } = decideFailover(
    state,
    { kind: "start-failover", acceptedLoss, leaseRevision: null },
    10,
  );
  const [take] = swaps([[...actions]]);
  assert.equal(take?.purpose, "start-failover");
  assert.deepEqual(take?.write.epoch?.acceptedLoss, acceptedLoss);
  assert.equal(take?.write.epoch?.after?.leaseRevision, 10);
  const holding = run(site("paris", firstPrimary), [[0, view()]]).state;
  assert.deepEqual(
    decideFailover(holding, { kind: "start-failover", acceptedLoss: null, leaseRevision: null }, 10).actions,
    [],
  );
});

test("a failover estimated for one lease revision proceeds only from that revision, and not at a lease holder", () => {
  const actionsFor = (leaseRevision: number | null): FailoverEvent => ({
    kind: "start-failover",
    acceptedLoss: { by: "ada", reason: "flood", upTo: 90 },
    leaseRevision,
  });
  const from = (leaseRevision: number | null) =>
    swapsAfter(site("london"), [
      [0, view()],
      [10, actionsFor(leaseRevision)],
    ]);
  assert.deepEqual(from(9), []);
  for (const revision of [10, null]) {
    const [take] = from(revision);
    assert.equal(take?.purpose, "start-failover");
    assert.deepEqual(take?.write.epoch?.acceptedLoss, { by: "ada", reason: "flood", upTo: 90 });
    assert.deepEqual(take?.write.epoch?.after, { leaseRevision: 10, waitMs: 1_050 });
  }
});

test("a handover records the final log position, even if another site continues the failover", () => {
  const take = (more: Partial<LeaseRecord>) =>
    swapsAfter(site("london", standby), [[0, view({ lease: more })]])[0]?.write.epoch;
  assert.equal(take({ releasedTo: "london", releasedAt: 90 })?.handedOverAt, 90);
  assert.equal(take({ releasedTo: "london", releasedAt: 90 })?.after, null);
  assert.equal(
    take({ releasedTo: "london" })?.handedOverAt,
    undefined,
    "not known: enough seals are waited for",
  );
  const stuck: Parts = {
    epoch: { epoch: 2, phase: "sealing", coordinator: "frankfurt", primary: null, handedOverAt: 90 },
    lease: { epoch: 2, holder: "frankfurt" },
  };
  const late = run(site("london", down), reads(0, 2_000, stuck));
  assert.equal(swaps(late.actions)[0]?.write.epoch?.handedOverAt, 90);
});

test("a failover that lacks seals continues in the next epoch with an accepted loss, and waits for the same lease", () => {
  const after = { leaseRevision: 8, waitMs: 1_050 };
  const sealing = {
    epoch: { epoch: 2, phase: "sealing", coordinator: "frankfurt", primary: null, after },
    lease: { epoch: 2, holder: "frankfurt" },
  } as const;
  const acceptedLoss = { by: "ada", reason: "flood", upTo: 90 };
  const start = site("london", { ...standby, sealedEpoch: 2, role: "down" });
  const started = run(start, [
    [0, view(sealing)],
    [10, { kind: "start-failover", acceptedLoss, leaseRevision: null }],
  ]);
  const [retarget] = swaps(started.actions);
  assert.equal(retarget?.purpose, "restart-failover");
  assert.deepEqual(retarget?.write.epoch, {
    epoch: 3,
    phase: "sealing",
    coordinator: "london",
    primary: null,
    after,
    acceptedLoss,
  });
  const named = { ...sealing, epoch: { ...sealing.epoch, phase: "named", primary: "frankfurt" } } as const;
  const late = run(start, [
    [0, view(named)],
    [10, { kind: "start-failover", acceptedLoss, leaseRevision: null }],
  ]);
  assert.deepEqual(swaps(late.actions), []);
});

test("a silence does not fail over from a primary that continued without standbys", () => {
  const alone = { opened: { standbys: [], acknowledgements: 0 } };
  assert.equal(swapsAfter(site("london"), reads(0, 5_000, alone)).length, 0);
  // A site still takes a lease that was handed over to it.
  const released = { ...alone, lease: { releasedTo: "london" } };
  assert.equal(swapsAfter(site("london"), [[0, view(released)]]).length, 1);
});

test("with two data sites, the survivor opens alone if the plan continues, and waits if it blocks", () => {
  const primary: MemberReport = { ...secondPrimary, synchronousStandbys: ["paris"], followedEpoch: null };
  const named = view({ epoch: { epoch: 2, phase: "named", coordinator: "london", primary: "london" } });
  const two = { candidateSites: ["paris", "london"] };
  const actionsFor = (whenReplicaLost: "block" | "continue", synchronousStandbys: readonly string[]) =>
    run(site("london", { ...primary, synchronousStandbys }, { ...two, whenReplicaLost }), [
      [0, named],
    ]).actions.flat();
  const does = (actions: readonly FailoverAction[]) =>
    actions.flatMap((action): unknown[] =>
      action.do === "set-standbys" ? [action] : action.do === "swap" ? [action.swap.write.opened] : [],
    );
  assert.deepEqual(does(actionsFor("block", ["paris"])), []);
  assert.deepEqual(does(actionsFor("continue", ["paris"])), [{ do: "set-standbys", epoch: 2, standbys: [] }]);
  assert.deepEqual(does(actionsFor("continue", [])), [
    { epoch: 2, primary: "london", standbys: [], acknowledgements: 0 },
  ]);
});

const storedSeal = (name: string, flags: object, sealedEpoch = 2): ClusterView["seals"] => ({
  [name]: { value: { site: name, epoch: sealedEpoch, history: standby.logHistory, ...flags }, revision: 7 },
});

test("a site publishes the flag that its problems call for, and keeps an impairment until it has checked again", () => {
  const published = (member: Partial<MemberReport>, stored: object) =>
    swapsAfter(site("london", { ...standby, ...member }), [
      [0, view({ seals: storedSeal("london", stored, 1) })],
    ]).map(({ write }) => [write.seal?.unpromotable, write.seal?.impaired]);
  assert.deepEqual(published({ promotionLimit: "unpromotable" }, {}), [[true, undefined]]);
  assert.deepEqual(published({ promotionLimit: "impaired" }, {}), [[undefined, true]]);
  assert.deepEqual(published({ promotionLimit: "unchecked" }, { impaired: true }), []);
  assert.deepEqual(published({}, { impaired: true }), [[undefined, undefined]]);
});

test("a failover waits a while for a usable site before it promotes an impaired one", () => {
  const impaired = { impaired: true };
  const london = site("london", { ...standby, sealedEpoch: 2, promotionLimit: "impaired" });
  const standbys = { ...storedSeal("london", impaired), ...storedSeal("frankfurt", impaired) };
  const sealing = (seals: ClusterView["seals"]) =>
    view({
      lease: { epoch: 2, holder: "london" },
      epoch: { epoch: 2, phase: "sealing", coordinator: "london", primary: null },
      seals,
    });
  const named = (atMs: number, seals: ClusterView["seals"]) =>
    swapsAfter(london, [
      [0, sealing(standbys)],
      [atMs, sealing(seals)],
    ]).map(({ write }) => write.epoch?.primary);
  assert.deepEqual(named(LAST_RESORT_WAIT_MS - 1, standbys), []);
  assert.deepEqual(named(LAST_RESORT_WAIT_MS, standbys), ["london"]);
  assert.deepEqual(named(1, { ...standbys, ...storedSeal("paris", {}) }), ["paris"]);
  assert.deepEqual(named(1, { ...standbys, ...storedSeal("paris", impaired, 1) }), ["london"]);
});

const CHECKS_RESTARTS = { restartedPrimaryCheck: "before" };
const sealingAtParis = (seals: ClusterView["seals"], more: Partial<EpochRecord> = {}) =>
  view({
    lease: { epoch: 2 },
    epoch: { epoch: 2, phase: "sealing", primary: null, after: { leaseRevision: 9, waitMs: 1_050 }, ...more },
    seals,
  });

/** The seal that the primary paris writes if its member was in the state `before` when the failover began. */
function sealOfParis(before: MemberReport, settings: object = CHECKS_RESTARTS): ClusterView["seals"] {
  const [swap] = swapsAfter(site("paris", before, settings), [
    [0, sealingAtParis({})],
    [1, { kind: "member", member: { ...standby, sealedEpoch: 2, followedEpoch: null } }],
  ]);
  return { paris: { value: swap?.write.seal ?? assert.fail("no seal"), revision: 7 } };
}

/** The sites that paris names if it sees each set of seals at its time. */
const namedByParis = (steps: readonly (readonly [number, ClusterView["seals"]])[], more = {}) =>
  swapsAfter(
    site("paris", { ...standby, sealedEpoch: 2, followedEpoch: null }, CHECKS_RESTARTS),
    steps.map(([atMs, seals]) => [atMs, sealingAtParis(seals, more)]),
  ).map(({ write }) => write.epoch?.primary);

test("a restarted primary that seals first is not chosen before a voter that has more log", () => {
  const paris = sealOfParis(down);
  const two = { ...paris, ...storedSeal("frankfurt", {}) };
  for (const flags of [{}, { impaired: true }, { doubts: ["incomplete"] }]) {
    const all = { ...two, ...storedSeal("london", { ...flags, history: [{ branch: 1, upTo: 110 }] }) };
    const steps = [paris, two, all].map((seals, index) => [index * 1_000, seals] as const);
    assert.deepEqual(namedByParis(steps), ["london"], JSON.stringify(flags));
  }
  assert.deepEqual(namedByParis([[0, { ...two, ...storedSeal("london", {}) }]]), ["paris"]);
});

test("a restarted primary waits only a while for a voter that is down", () => {
  const paris = sealOfParis(down);
  const namedAt = (atMs: number) =>
    namedByParis([
      [0, paris],
      [atMs, { ...paris, ...storedSeal("frankfurt", {}) }],
    ]);
  assert.deepEqual(namedAt(RESTARTED_PRIMARY_WAIT_MS - 1), []);
  assert.deepEqual(namedAt(RESTARTED_PRIMARY_WAIT_MS), ["paris"]);
});

test("no voter is awaited for a primary that kept running or handed over, or with an engine that does not ask for it", () => {
  assert.deepEqual(namedByParis([[0, sealOfParis(firstPrimary)]]), ["paris"]);
  assert.deepEqual(namedByParis([[0, sealOfParis(down)]], { handedOverAt: 100 }), ["paris"]);
  assert.deepEqual(namedByParis([[0, sealOfParis(down, {})]]), ["paris"]);
});

test("a restarted primary is not chosen if only a voter that cannot be promoted has the longest log", () => {
  const two = { ...sealOfParis(down), ...storedSeal("frankfurt", {}) };
  const namedWith = (upTo: number) =>
    namedByParis([
      [0, { ...two, ...storedSeal("london", { unpromotable: true, history: [{ branch: 1, upTo }] }) }],
    ]);
  assert.deepEqual([namedWith(100), namedWith(110)], [["paris"], []]);
});

/** The record with which paris names a primary, at the latest once the wait is over. */
function namedAfterWait(
  seals: ClusterView["seals"],
  more: Partial<EpochRecord> = {},
  opened = {},
  settings = {},
) {
  const sealing = view({
    lease: { epoch: 2 },
    epoch: { epoch: 2, phase: "sealing", primary: null, after: { leaseRevision: 9, waitMs: 1_050 }, ...more },
    seals,
    opened,
  });
  const swap = swapsAfter(site("paris", { ...standby, sealedEpoch: 2, followedEpoch: null }, settings), [
    [0, sealing],
    [RESTARTED_PRIMARY_WAIT_MS, sealing],
  ]).find(({ purpose }) => purpose === "name-primary");
  return swap?.write.epoch ?? assert.fail("no primary was named");
}

const uncheckedAfterWait: (...args: Parameters<typeof namedAfterWait>) => unknown = (...args) =>
  namedAfterWait(...args).uncheckedVoters;

test("a restarted primary that resumes records the voters that may have more acknowledged writes", () => {
  const two = { ...sealOfParis(down), ...storedSeal("frankfurt", {}) };
  assert.deepEqual(uncheckedAfterWait(two), { london: 1 });
  assert.deepEqual(uncheckedAfterWait({ ...two, ...storedSeal("london", { doubts: ["incomplete"] }) }), {
    london: 1,
  });
  assert.equal(uncheckedAfterWait({ ...two, ...storedSeal("london", {}) }), undefined);
  assert.equal(uncheckedAfterWait(two, {}, { acknowledgements: 2 }), undefined, "frankfurt has every write");
  assert.equal(uncheckedAfterWait(two, { handedOverAt: 100 }), undefined);
  assert.equal(uncheckedAfterWait(sealOfParis(firstPrimary)), undefined);
});

test("an engine that checks a restarted primary afterwards records the voters without waiting for them", () => {
  const afterwards = { restartedPrimaryCheck: "afterwards" };
  const paris = sealOfParis(down, afterwards);
  assert.deepEqual(namedByParis([[0, paris]]), ["paris"]);
  assert.deepEqual(uncheckedAfterWait(paris), { frankfurt: 1, london: 1 });
  const barred = storedSeal("london", { unpromotable: true, history: [{ branch: 1, upTo: 110 }] });
  assert.deepEqual(uncheckedAfterWait({ ...paris, ...storedSeal("frankfurt", {}), ...barred }), {
    london: 1,
  });
  assert.equal(uncheckedAfterWait(sealOfParis(firstPrimary, afterwards)), undefined);
});

test("a restart is unverifiable if the primary may have acknowledged commits that no voter has", () => {
  const standbys = { ...storedSeal("frankfurt", {}), ...storedSeal("london", {}) };
  const isUnverifiable = (before: MemberReport, opened: object, more = {}) =>
    namedAfterWait({ ...sealOfParis(before), ...standbys }, more, opened).unverifiableRestart === true;
  for (const opened of [{ standbys: [], acknowledgements: 0 }, { bypassed: true }]) {
    assert.equal(isUnverifiable(down, opened), true);
    assert.equal(isUnverifiable(firstPrimary, opened), false, "the primary kept running");
    assert.equal(isUnverifiable(down, opened, { handedOverAt: 100 }), false);
  }
  assert.equal(isUnverifiable(down, {}), false);
});

test("a restart is unverifiable if the chosen voter may lack commits that it acknowledged", () => {
  const namedWith = (flags: object) => {
    const london = storedSeal("london", { ...flags, history: [{ branch: 1, upTo: 110 }] });
    const named = namedAfterWait({ ...sealOfParis(down), ...london }, {}, { standbys: ["london"] });
    return [named.primary, named.unverifiableRestart];
  };
  assert.deepEqual(namedWith({ doubts: ["incomplete"] }), ["london", true]);
  assert.deepEqual(namedWith({}), ["london", undefined]);
});

test("a named site that was rolled back to before its seal lets its failover time out", () => {
  const outcomeWith = (sealedEpoch: number) => {
    const { state, actions } = run(
      site("london", { ...standby, sealedEpoch }),
      reads(0, stuckMs, LONDON_NAMED),
    );
    return [state.holder.kind, swaps(actions).some(({ purpose }) => purpose === "restart-failover")];
  };
  assert.deepEqual(outcomeWith(1), ["none", true]);
  assert.deepEqual(outcomeWith(2), ["holding", false]);
  const { state: holding } = run(site("london", { ...standby, sealedEpoch: 2 }), reads(0, 0, LONDON_NAMED));
  const rolledBack = { ...holding, member: { ...standby, sealedEpoch: 1 } };
  const { state: stopped } = run(rolledBack, reads(50, 50, LONDON_NAMED));
  assert.equal(stopped.holder.kind, "none");
  const sealedAgain = { ...stopped, member: holding.member };
  assert.equal(run(sealedAgain, reads(100, 100, LONDON_NAMED)).state.holder.kind, "holding");
});

test("a named site is not promoted if it has less than its seal shows, and lets its failover time out", () => {
  const outcomeWith = (member: Partial<MemberReport>, seal: object = {}) => {
    const named = view({ ...LONDON_NAMED, seals: storedSeal("london", seal) });
    assert.ok(named.kind === "store-read");
    const read = { ...named, view: { ...named.view, flushCounters: { epoch: 1, counters: { london: 5 } } } };
    const { state, actions } = run(
      site("london", { ...standby, sealedEpoch: 2, ...member }),
      reads(0, stuckMs).map(([nowMs]) => [nowMs, read]),
    );
    return {
      holder: state.holder.kind,
      promotes: actions.flat().some((action) => action.do === "promote"),
      restarts: swaps(actions).some(({ purpose }) => purpose === "restart-failover"),
    };
  };
  const yields = { holder: "none", promotes: false, restarts: true };
  const proceeds = { holder: "holding", promotes: true, restarts: false };
  const shorter = { logHistory: [{ branch: 1, upTo: 99 }] };
  assert.deepEqual(outcomeWith(shorter), yields);
  assert.deepEqual(outcomeWith({ logHistory: [{ branch: 0, upTo: 500 }] }), yields);
  assert.deepEqual(outcomeWith(shorter, { replayed: 100 }), yields);
  assert.deepEqual(outcomeWith(shorter, { replayed: 99 }), proceeds, "a restart drops a torn record");
  assert.deepEqual(
    outcomeWith({}, { replayed: 120, doubts: ["shortened"] }),
    proceeds,
    "the loss was accepted",
  );
  assert.deepEqual(outcomeWith({ logHistory: [] }), yields, "the end of its log is unknown");
  assert.deepEqual(outcomeWith({ flushCounter: 4 }), yields);
  assert.deepEqual(outcomeWith({ flushCounter: 5 }), proceeds);
  assert.deepEqual(
    outcomeWith({ flushCounter: 4 }, { doubts: ["reverted"] }),
    proceeds,
    "the loss was accepted",
  );
  assert.deepEqual(outcomeWith({}, { history: [] }), proceeds, "a cold site may have sealed without a log");
  assert.deepEqual(outcomeWith({ ...shorter, role: "primary" }), proceeds, "a promotion drops a torn record");
});

test("a site that has less than it replayed in an earlier attempt of the failover seals as shortened", () => {
  const sealWith = (upTo: number, stored: ClusterView["seals"], member: Partial<MemberReport> = {}) => {
    const sealed = { sealedEpoch: 3, logHistory: [{ branch: 1, upTo }], replayedPosition: upTo, ...member };
    const sealing = view({ epoch: { epoch: 3, phase: "sealing", primary: null }, seals: stored });
    const [swap] = swapsAfter(site("london", { ...standby, ...sealed }), [[0, sealing]]);
    return [swap?.write.seal?.doubts, swap?.write.seal?.replayed];
  };
  const earlier = storedSeal("london", { replayed: 98 });
  assert.deepEqual(sealWith(95, earlier), [["shortened"], 98]);
  assert.deepEqual(sealWith(98, earlier), [undefined, 98], "a restart drops a torn record");
  assert.deepEqual(sealWith(95, earlier, { attachedEpoch: 2 }), [undefined, 95], "it was rewound");
  assert.deepEqual(sealWith(95, storedSeal("london", { replayed: 98 }, 1)), [undefined, 95]);
  const onLaterBranch = storedSeal("london", { history: [{ branch: 2, upTo: 98 }], replayed: 98 });
  assert.deepEqual(sealWith(95, onLaterBranch), [undefined, 95]);
});

test("an epoch that opens after an abandoned failover records the last one that served", () => {
  const fromEpochOf = (epoch: number) => {
    const primary = {
      ...secondPrimary,
      sealedEpoch: epoch,
      promotedEpoch: epoch,
      standbysPastPromotion: ["frankfurt"],
      synchronousStandbys: ["frankfurt"],
      requiredAcknowledgements: 1,
    };
    const named = view({
      lease: { epoch, holder: "london" },
      epoch: { epoch, phase: "named", primary: "london" },
    });
    const swap = swapsAfter(site("london", primary), [[0, named]]).find(({ purpose }) => purpose === "open");
    return (swap?.write.epoch ?? assert.fail("not opened")).fromEpoch;
  };
  assert.deepEqual([fromEpochOf(2), fromEpochOf(3)], [undefined, 1]);
});

test("if positions are too coarse to compare, a restart is unverifiable unless the synchronous peer is chosen", () => {
  const settings = { restartedPrimaryCheck: "none" };
  const namedWith = (upTo: number) => {
    const peer = storedSeal("london", { history: [{ branch: 1, upTo }] });
    const seals = { ...sealOfParis(down, settings), ...peer };
    const named = namedAfterWait(seals, {}, { standbys: ["london"] }, settings);
    return [named.primary, named.unverifiableRestart, named.uncheckedVoters];
  };
  assert.deepEqual(namedWith(100), ["paris", true, undefined]);
  assert.deepEqual(namedWith(110), ["london", undefined, undefined]);
});

test("a handover vouches for a restarted primary only if its log shows that it reaches the handover position", () => {
  const alone = { standbys: [], acknowledgements: 0 };
  assert.equal(namedAfterWait(sealOfParis(down), { handedOverAt: 110 }, alone).unverifiableRestart, true);
  assert.deepEqual(uncheckedAfterWait(sealOfParis(down), { handedOverAt: 110 }), { frankfurt: 1, london: 1 });
  const coarse = { restartedPrimaryCheck: "none" };
  const named = namedAfterWait(sealOfParis(down, coarse), { handedOverAt: 100 }, {}, coarse);
  assert.equal(named.unverifiableRestart, true);
});

test("an unverifiable restart passes to the epoch that restarts its failover, but not to a new failover", () => {
  const inherited = (phase: EpochRecord["phase"]) => {
    const silence = reads(0, 20_000, {
      epoch: { phase, unverifiableRestart: true, restartedVoters: ["london"] },
      seals: storedSeal("frankfurt", {}, 1),
    });
    const [swap] = swapsAfter(site("frankfurt"), silence);
    return [swap?.purpose, swap?.write.epoch?.unverifiableRestart, swap?.write.epoch?.restartedVoters];
  };
  assert.deepEqual(inherited("named"), ["restart-failover", true, ["london"]]);
  assert.deepEqual(inherited("opened"), ["start-failover", undefined, undefined]);
});

test("a first start that is abandoned does not count as a restart", () => {
  const sealing = view({
    lease: { epoch: 2 },
    epoch: { epoch: 2, phase: "sealing", primary: null },
    opened: { epoch: 0 },
  });
  const member = { ...standby, sealedEpoch: 2, followedEpoch: null };
  const [swap] = swapsAfter(site("paris", member, CHECKS_RESTARTS), [[0, sealing]]);
  assert.deepEqual([swap?.purpose, swap?.write.seal?.doubts], ["seal", undefined]);
});

test("later epochs keep the unchecked voters, because one may return after any number of failovers", () => {
  const uncheckedVoters = { london: 1 };
  const silence = reads(0, silenceMs, { epoch: { uncheckedVoters } });
  const request = [1, { kind: "start-failover", acceptedLoss: null, leaseRevision: null }] as const;
  for (const events of [silence, [...silence.slice(0, 1), request]])
    assert.deepEqual(swapsAfter(site("frankfurt"), events)[0]?.write.epoch?.uncheckedVoters, uncheckedVoters);
  assert.deepEqual(uncheckedAfterWait(sealOfParis(firstPrimary), { uncheckedVoters }), uncheckedVoters);
});

test("a voter marks its seal if it has restarted, unless an earlier seal of the failover would show a rollback", () => {
  const doubtsWith = (member: Partial<MemberReport>, stored: ClusterView["seals"] = {}, opened = {}) => {
    const sealing = view({ epoch: { epoch: 3, phase: "sealing", primary: null }, seals: stored, opened });
    const report = { ...standby, sealedEpoch: 3, replayedPosition: 100, ...member };
    const [swap] = swapsAfter(site("london", report), [[0, sealing]]);
    return (swap?.write.seal ?? assert.fail("no seal")).doubts;
  };
  const restarted = { logDoubt: "unverified" } as const;
  assert.deepEqual([doubtsWith({}), doubtsWith(restarted)], [undefined, ["restartedVoter"]]);
  assert.equal(doubtsWith(restarted, {}, { standbys: ["frankfurt"] }), undefined, "it acknowledged nothing");
  assert.equal(doubtsWith(restarted, {}, { epoch: 0 }), undefined);
  assert.equal(doubtsWith(restarted, storedSeal("london", { replayed: 98 })), undefined);
  assert.deepEqual(
    doubtsWith(restarted, storedSeal("london", { replayed: 98, doubts: ["restartedVoter"] })),
    ["restartedVoter"],
  );
  assert.deepEqual(
    doubtsWith(restarted, storedSeal("london", {}, 3)),
    ["restartedVoter"],
    "a volume's seal is written again",
  );
});

test("a failover records a restarted voter unless the sites that kept running have every acknowledged write", () => {
  const standbys = {
    ...storedSeal("frankfurt", {}),
    ...storedSeal("london", { doubts: ["restartedVoter"] }),
  };
  const withoutPrimaryLog = { ...storedSeal("paris", { doubts: ["shortened"] }), ...standbys };
  const doubtsOf = (...args: Parameters<typeof namedAfterWait>) => {
    const { unverifiableRestart, restartedVoters, uncheckedVoters } = namedAfterWait(...args);
    return [unverifiableRestart, restartedVoters, uncheckedVoters];
  };
  const [none, doubted] = [
    [undefined, undefined, undefined],
    [true, ["london"], undefined],
  ];
  const withRestartedPrimary = { ...sealOfParis(down), ...standbys };
  assert.deepEqual(doubtsOf(withoutPrimaryLog), doubted);
  assert.deepEqual(doubtsOf(withRestartedPrimary), doubted);
  assert.deepEqual(doubtsOf({ ...sealOfParis(firstPrimary), ...standbys }), none);
  assert.deepEqual(doubtsOf(withoutPrimaryLog, {}, { acknowledgements: 2 }), none);
  assert.deepEqual(doubtsOf(withRestartedPrimary, { handedOverAt: 100 }), none);
});

test("a holder stops renewing only while a failover may end its epoch, and resumes if that ends", () => {
  const request = { kind: "failover", from: "paris", to: null, coordinator: "london" } as const;
  const swapping = { ...newWorkflow("1-x", request, "ada", "flood"), at: 1, acting: { by: "london" } };
  const during = (value: WorkflowRecord, parts: Parts = {}): FailoverEvent => {
    const read = view(parts);
    assert.ok(read.kind === "store-read");
    return { ...read, view: { ...read.view, runningWorkflow: { value, revision: 9 } } };
  };
  const renewsAfter = (...events: FailoverEvent[]) =>
    run(
      site("paris", firstPrimary),
      events.flatMap((event) => [event, { kind: "tick" } as const]).map((event, at) => [at, event] as const),
    )
      .actions.flat()
      .some((action) => action.do === "renew");
  assert.equal(renewsAfter(during(swapping)), false);
  assert.equal(renewsAfter(during(swapping), view()), true);
  const sealing: Parts = { epoch: { phase: "sealing", primary: null } };
  assert.equal(renewsAfter(during(swapping, sealing)), false);
  assert.equal(renewsAfter(during({ ...swapping, at: 2 }, sealing)), true);
  assert.equal(renewsAfter(during(swapping, { epoch: { phase: "named" } })), true);
  const harmless: Partial<WorkflowRecord>[] = [
    { at: 0 },
    { acting: null },
    { id: "0-x" },
    { requestedBy: AUTOMATIC_REQUESTER },
    { request: { ...request, lastLeaseRevision: 8 } },
    { request: { ...request, isRestart: true } },
    { request: { ...request, from: "frankfurt" } },
  ];
  for (const change of harmless)
    assert.equal(renewsAfter(during({ ...swapping, ...change })), true, JSON.stringify(change));
});
