import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS, newLease } from "../../../core/failover/lease-timings.ts";
import { decideFailover } from "../../state-machine/decide.ts";
import { type FailoverEvent, initialFailoverState } from "../../state-machine/site-state.ts";
import { MEMBER_DOWN } from "../member/report.ts";
import { newGrantor } from "./grantor.ts";

function standby() {
  const settings = {
    timings: BASE_LEASE_TIMINGS,
    candidateSites: ["a", "b"],
    acknowledgements: 0,
    whenReplicaLost: "block",
    trigger: "human",
  } as const;
  let state = initialFailoverState("b", settings, MEMBER_DOWN, 1);
  const dispatch = (event: FailoverEvent) => {
    const previous = state;
    state = decideFailover(state, event, 0).state;
    grantor.observe({ previous, state });
  };
  const grantor = newGrantor(() => ({ state: () => state, dispatch }));
  return {
    ...grantor,
    see(...revisions: number[]) {
      const epoch = {
        epoch: 1,
        phase: "opened",
        coordinator: "a",
        primary: "a",
        after: null,
        acceptedLoss: null,
      } as const;
      for (const revision of revisions) {
        const lease = { value: newLease(1, "a", BASE_LEASE_TIMINGS), revision };
        const records = {
          lease,
          epoch: { value: epoch, revision: 1 },
          opened: null,
          control: null,
          seals: {},
        };
        dispatch({ kind: "store-read", view: { storeId: "s", revision, ...records }, minimumRevision: 0 });
      }
    },
  };
}

const REQUEST = { storeId: "s", epoch: 1, nonce: 8, isServing: true };
const publishedAt = (afterNonce: number) => ({
  epoch: 1,
  site: "a",
  sentAtMs: 0,
  closesAtMs: 0,
  samples: [],
  grants: { afterNonce, lossMs: null },
});

test("a restarted agent gives no grant, and assumes earlier ones, until it has seen two renewals", () => {
  const site = standby();
  site.see(1, 1, 2);
  assert.deepEqual([site.grant(REQUEST), site.grantsAfter(publishedAt(7))], [false, "unknown"]);
  assert.equal(site.grantsAfter({ ...publishedAt(7), grants: undefined }), "no");
  site.see(3);
  assert.deepEqual([site.grantsAfter(publishedAt(7)), site.grant(REQUEST)], ["no", true]);
});

test("a grant counts in the estimate until a renewal that was sent no earlier is stored", () => {
  const site = standby();
  site.see(1, 2, 3);
  site.grant(REQUEST);
  site.see(4);
  assert.deepEqual(
    [7, 8].map((nonce) => site.grantsAfter(publishedAt(nonce))),
    ["yes", "no"],
  );
});

test("no grant is given for another store or epoch, or between an estimate and the next renewal", () => {
  const site = standby();
  site.see(1, 2, 3);
  assert.equal(site.grant({ ...REQUEST, storeId: "other" }), false);
  assert.equal(site.grant({ ...REQUEST, epoch: 2 }), false);
  site.withhold(3);
  assert.equal(site.grant(REQUEST), false);
  site.see(4);
  assert.equal(site.grant(REQUEST), true);
});
