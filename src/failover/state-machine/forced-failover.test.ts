import assert from "node:assert/strict";
import { test } from "node:test";
import type { EpochRecord } from "../../core/failover/epoch-records.ts";
import { MEMBER_DOWN } from "../agent/member/report.ts";
import { decideFailover } from "./decide.ts";
import { initialFailoverState } from "./site-state.ts";
import { testClusterView, testLease, TWO_SITES_MANUAL } from "./test-records.ts";

const EPOCH = 1_020_001;
const FORCED = { by: "ada", reason: "flood" };

/** Returns what paris, which has no data, writes after london has been silent for a minute in its forced recovery. */
function writeAfterSilence(change: Partial<EpochRecord>) {
  const epoch = {
    epoch: EPOCH,
    phase: "sealing",
    coordinator: "london",
    primary: null,
    after: null,
  } as const;
  const view = testClusterView(5, {
    lease: { value: testLease({ epoch: EPOCH, holder: "london" }), revision: 5 },
    epoch: { value: { ...epoch, acceptedLoss: FORCED, ...change }, revision: 5 },
    opened: {
      value: { epoch: 1, primary: "paris", standbys: [], acknowledgements: 0, degraded: true },
      revision: 5,
    },
  });
  let state = initialFailoverState("paris", TWO_SITES_MANUAL, MEMBER_DOWN, 1);
  for (let nowMs = 0; nowMs < 60_000; nowMs += 100) {
    const decision = decideFailover(state, { kind: "store-read", view, minimumRevision: 0 }, nowMs);
    state = decision.state;
    for (const action of decision.actions) if (action.do === "swap") return action.swap.write;
  }
  return null;
}

test("no other site takes over a forced recovery, because it may have less data or none", () => {
  assert.equal(writeAfterSilence({}), null);
});

test("a forced recovery whose promotion is abandoned returns to its coordinator", () => {
  assert.partialDeepStrictEqual(writeAfterSilence({ phase: "named", primary: "london" }), {
    epoch: { epoch: EPOCH + 1, phase: "sealing", coordinator: "london", acceptedLoss: FORCED },
    lease: { holder: "london" },
  });
});

test("a failover whose loss is bounded by a log position is taken over as usual", () => {
  assert.equal(writeAfterSilence({ acceptedLoss: { ...FORCED, upTo: 9 } })?.epoch?.coordinator, "paris");
});
