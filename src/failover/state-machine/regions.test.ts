import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { subsetsOf } from "../../../test/plan/analysis/availability-oracle.ts";
import type { EpochRecord } from "../../core/failover/epoch-records.ts";
import { BASE_LEASE_TIMINGS, STANDBY_STALLED_MS } from "../../core/failover/lease-timings.ts";
import { desiredVoters, type SynchronousSetState } from "../agent/lease/synchronous-set-decision.ts";
import { decideFailover } from "./decide.ts";
import { nextTickAtMs } from "./next-tick.ts";
import { SAFETY_RULES } from "./safety-rules.ts";
import { type FailoverEvent, initialFailoverState, type MemberReport } from "./site-state.ts";
import { testClusterView, testLease, testReplication } from "./test-records.ts";

const REGIONS = { paris: "west", orly: "west", frankfurt: "central", hanau: "central" };

const layouts = fc.record({
  regionNumbers: fc.array(fc.nat(2), { minLength: 3, maxLength: 6 }),
  healthy: fc.subarray(["s1", "s2", "s3", "s4", "s5"]),
  current: fc.subarray(["s1", "s2", "s3", "s4", "s5"]),
  impaired: fc.subarray(["s1", "s2", "s3", "s4", "s5"]),
  acknowledgements: fc.integer({ min: 1, max: 2 }),
  whenReplicaLost: fc.constantFrom("block" as const, "continue" as const),
});

test("whatever the layout and the standbys' health, the other regions' seals find every commit", () => {
  const property = fc.property(layouts, (layout) => {
    const { acknowledgements, whenReplicaLost, impaired } = layout;
    const sites = layout.regionNumbers.map((_, index) => `s${index}`);
    const regions = Object.fromEntries(
      layout.regionNumbers.map((region, index) => [`s${index}`, `r${region}`]),
    );
    const survivors = sites.filter((site) => regions[site] !== regions["s0"]);
    fc.pre(survivors.length >= acknowledgements);
    const healthy = layout.healthy.filter((site) => sites.includes(site));
    const standbys = layout.current.filter((site) => sites.includes(site));
    const target = desiredVoters({
      synchronousSet: { epoch: 1, primary: "s0", standbys, acknowledgements },
      replication: testReplication(9, {
        standbys: healthy.map((name) => ({
          name,
          state: "streaming",
          synchronous: true,
          flushed: 9,
          replayed: 9,
        })),
      }),
      progress: Object.fromEntries(
        sites.map((site) => [site, { flushed: 9, sinceMs: healthy.includes(site) ? STANDBY_STALLED_MS : 0 }]),
      ),
      acknowledgements,
      whenReplicaLost,
      regions,
      impaired,
      promotableSites: sites,
      slowToReplay: [],
      maxHealthyLag: 0,
      reloadPosition: null,
      isStoreUpdatePending: false,
      nowMs: STANDBY_STALLED_MS,
    });
    if (whenReplicaLost === "continue") {
      assert.ok(
        target.voters.every((site) => healthy.includes(site)),
        "commits would wait for a lost standby",
      );
      assert.equal(target.acknowledgements > 0, healthy.length > 0);
      if (!survivors.some((site) => healthy.includes(site))) return;
    }
    const commits = subsetsOf(target.voters).filter(({ length }) => length >= target.acknowledgements);
    assert.ok(commits.length > 0);
    for (const holders of commits)
      assert.ok(
        holders.some((site) => survivors.includes(site)),
        holders.join(),
      );
    const seals = survivors.map((site) => ({ site, epoch: 2, history: [{ branch: 1, upTo: 9 }] }));
    const stored = {
      epoch: 1,
      primary: "s0",
      standbys: target.voters,
      acknowledgements: target.acknowledgements,
    };
    assert.ok(SAFETY_RULES.hasEnoughSeals(stored, seals));
  });
  fc.assert(property, { numRuns: 3_000 });
});

test("the neighbour remains a voter until the returning standby acknowledges commits", () => {
  const votersIf = (synchronous: boolean, change: Partial<SynchronousSetState> = {}) =>
    desiredVoters({
      synchronousSet: { epoch: 1, primary: "paris", standbys: ["orly"], acknowledgements: 1 },
      replication: testReplication(9, {
        standbys: [
          { name: "orly", state: "streaming", synchronous: true, flushed: 9, replayed: 9 },
          { name: "hanau", state: "streaming", synchronous, flushed: 9, replayed: 9 },
        ],
      }),
      progress: {},
      acknowledgements: 1,
      whenReplicaLost: "continue",
      regions: REGIONS,
      slowToReplay: [],
      promotableSites: Object.keys(REGIONS),
      maxHealthyLag: 0,
      reloadPosition: null,
      isStoreUpdatePending: false,
      nowMs: 0,
      ...change,
    }).voters;
  for (const change of [{}, { slowToReplay: ["hanau"] }, { impaired: ["hanau"] }, { impaired: ["orly"] }]) {
    assert.deepEqual(votersIf(false, change), ["orly", "hanau"]);
    assert.deepEqual(votersIf(true, change), ["hanau"]);
  }
});

const { renewalMs } = BASE_LEASE_TIMINGS;
const SEALED: MemberReport = {
  role: "standby",
  sealedEpoch: 2,
  promotedEpoch: null,
  logHistory: [{ branch: 1, upTo: 100 }],
  standbysPastPromotion: [],
  synchronousStandbys: [],
  requiredAcknowledgements: 1,
  followedEpoch: null,
};

/** An agent in the failover that follows the silence of paris. `step` returns what it writes to the store or sets in the engine. */
function agentAt(site: string, whenReplicaLost: "block" | "continue", member = SEALED) {
  const settings = {
    timings: BASE_LEASE_TIMINGS,
    candidateSites: Object.keys(REGIONS),
    acknowledgements: 1,
  };
  let state = initialFailoverState(
    site,
    { ...settings, whenReplicaLost, trigger: "automatic", regions: REGIONS },
    member,
    1,
  );
  let revision = 10;
  const step = (nowMs: number, event: FailoverEvent): string[] => {
    const decision = decideFailover(state, event, nowMs);
    state = decision.state;
    return decision.actions.flatMap((action) => {
      if (action.do === "set-standbys") return [`set ${action.standbys.join()}`];
      if (action.do !== "swap") return [];
      const { epoch, opened } = action.swap.write;
      return [opened === undefined ? `name ${epoch?.primary}` : `open with ${opened.standbys.join()}`];
    });
  };
  const read = (nowMs: number, phase: EpochRecord["phase"], logEnds: Readonly<Record<string, number>>) => {
    const primary = phase === "sealing" ? null : site;
    const after = { leaseRevision: 3, waitMs: 1_050 };
    const view = testClusterView((revision += 1), {
      lease: { value: testLease({ epoch: 2, holder: site }), revision: 5 },
      epoch: {
        value: { epoch: 2, phase, coordinator: site, primary, after, acceptedLoss: null },
        revision: 5,
      },
      opened: {
        value: { epoch: 1, primary: "paris", standbys: ["frankfurt", "hanau"], acknowledgements: 1 },
        revision: 1,
      },
      seals: Object.fromEntries(
        Object.entries(logEnds).map(([name, upTo]) => [
          name,
          { value: { site: name, epoch: 2, history: [{ branch: 1, upTo }] }, revision: 6 },
        ]),
      ),
    });
    return step(nowMs, { kind: "store-read", minimumRevision: 0, view });
  };
  return { step, read, nextTickAfter: (nowMs: number) => nextTickAtMs(SAFETY_RULES, state, nowMs) };
}

test("the old primary's neighbour is preferred, but only if it has everything in the other region's seals", () => {
  const choice = (logEnds: Record<string, number>) =>
    agentAt("frankfurt", "block").read(0, "sealing", logEnds);
  assert.deepEqual(choice({ frankfurt: 100, hanau: 100, orly: 100 }), ["name orly"]);
  assert.deepEqual(choice({ frankfurt: 100, hanau: 101, orly: 100 }), ["name hanau"]);
  assert.deepEqual(choice({ frankfurt: 100, orly: 200 }), []);
});

test("a failover waits one renewal interval for the neighbour's seal", () => {
  const otherRegion = { frankfurt: 100, hanau: 100 };
  const [lateSeal, noSeal] = [agentAt("frankfurt", "block"), agentAt("frankfurt", "block")];
  for (const agent of [lateSeal, noSeal]) assert.deepEqual(agent.read(0, "sealing", otherRegion), []);
  assert.deepEqual(lateSeal.read(renewalMs - 1, "sealing", { ...otherRegion, orly: 100 }), ["name orly"]);
  assert.deepEqual(noSeal.step(renewalMs - 1, { kind: "tick" }), []);
  assert.equal(noSeal.nextTickAfter(renewalMs - 1), renewalMs);
  assert.deepEqual(noSeal.step(renewalMs, { kind: "tick" }), ["name frankfurt"]);
});

const promoted = (synchronousStandbys: string[], standbysPastPromotion: string[]): MemberReport => ({
  ...SEALED,
  role: "primary",
  promotedEpoch: 2,
  synchronousStandbys,
  standbysPastPromotion,
});
const reported = (member: MemberReport): FailoverEvent => ({ kind: "member", member });

test("a new primary opens with a standby in another region, however quickly its neighbour follows", () => {
  for (const policy of ["block", "continue"] as const) {
    const agent = agentAt("frankfurt", policy, promoted(["hanau"], ["hanau"]));
    assert.deepEqual(agent.read(0, "named", { frankfurt: 101, hanau: 100, orly: 100 }), []);
    assert.deepEqual(agent.step(50, reported(promoted(["hanau"], ["hanau", "orly"]))), ["set orly"]);
    assert.deepEqual(agent.step(90, reported(promoted(["orly"], ["hanau", "orly"]))), ["open with orly"]);
  }
});

test("if the other region's standby seals but does not follow, whenReplicaLost decides", () => {
  const outcome = (policy: "block" | "continue") => {
    const member = promoted(["orly"], ["hanau"]);
    const agent = agentAt("frankfurt", policy, member);
    agent.read(0, "named", { frankfurt: 101, hanau: 100, orly: 100 });
    return [STANDBY_STALLED_MS - 1, STANDBY_STALLED_MS].map((nowMs) => agent.step(nowMs, reported(member)));
  };
  assert.deepEqual(outcome("block"), [[], []]);
  assert.deepEqual(outcome("continue"), [[], ["set hanau"]]);
});

test("after the loss of a region, continue waits for the neighbour and then opens at once", () => {
  const agent = agentAt("frankfurt", "continue", promoted(["hanau"], []));
  assert.deepEqual(agent.read(0, "named", { frankfurt: 100, hanau: 100 }), []);
  assert.deepEqual(agent.step(40, reported(promoted(["hanau"], ["hanau"]))), ["open with hanau"]);
});
