import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import { decideFailover } from "./decide.ts";
import { initialFailoverState, type MemberReport } from "./site-state.ts";
import { testClusterView, testLease } from "./test-records.ts";

const history = [{ branch: 1, upTo: 100 }];
const SEALED: MemberReport = {
  role: "standby",
  sealedEpoch: 2,
  promotedEpoch: null,
  logHistory: history,
  standbysPastPromotion: [],
  synchronousStandbys: [],
  requiredAcknowledgements: 0,
  followedEpoch: null,
};

/** Returns the site that `coordinator` names after each read of the store, in an asynchronous failover from paris. */
function namedSites(
  coordinator: string,
  excessRoundTripMs: number | undefined,
  reads: readonly (readonly [nowMs: number, ...sealedSites: string[]])[],
): (string | null)[] {
  const settings = {
    timings: { ...BASE_LEASE_TIMINGS, excessRoundTripMs },
    candidateSites: ["paris", "frankfurt", "sydney"],
    acknowledgements: 0,
    whenReplicaLost: "block",
    trigger: "automatic",
  } as const;
  const after = { leaseRevision: 3, waitMs: 1_050 };
  const acceptedLoss = { by: "ada", reason: "fire", upTo: 100 };
  let state = initialFailoverState(coordinator, settings, SEALED, 1);
  return reads.map(([nowMs, ...sealedSites], index) => {
    const view = testClusterView(10 + index, {
      lease: { value: testLease({ epoch: 2, holder: coordinator }), revision: 5 },
      epoch: {
        value: { epoch: 2, phase: "sealing", coordinator, primary: null, after, acceptedLoss },
        revision: 5,
      },
      opened: { value: { epoch: 1, primary: "paris", standbys: [], acknowledgements: 0 }, revision: 1 },
      seals: Object.fromEntries(
        sealedSites.map((site) => [site, { value: { site, epoch: 2, history }, revision: 6 }]),
      ),
    });
    const decision = decideFailover(state, { kind: "store-read", minimumRevision: 0, view }, nowMs);
    state = decision.state;
    const swap = decision.actions.find((action) => action.do === "swap")?.swap;
    return swap?.write.epoch?.primary ?? null;
  });
}

test("between distant sites, an asynchronous failover waits one renewal period for a preferred site's seal", () => {
  assert.deepEqual(
    namedSites("sydney", 230, [
      [0, "sydney"],
      [300, "sydney", "frankfurt"],
    ]),
    [null, "frankfurt"],
  );
  assert.deepEqual(
    namedSites("sydney", 230, [
      [0, "sydney"],
      [659, "sydney"],
      [660, "sydney"],
    ]),
    [null, null, "sydney"],
  );
});

test("it does not wait between near sites, for the old primary, or for a later candidate", () => {
  assert.deepEqual(namedSites("sydney", undefined, [[0, "sydney"]]), ["sydney"]);
  assert.deepEqual(namedSites("frankfurt", 230, [[0, "frankfurt"]]), ["frankfurt"]);
});
