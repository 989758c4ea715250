import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { virtualClock } from "../../../../test/support/virtual-time.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { StoreClient } from "../store/client.ts";
import { withLeaseExtended } from "./lease-extension.ts";

const HANDOVER_MS = 2_000;

/** Returns the times at which the store renewed the lease. */
async function renewalsWith(silentMembers: readonly number[]): Promise<number[]> {
  const clock = virtualClock();
  let revision = 1;
  const renewals: number[] = [];
  const state = {
    site: "paris",
    holder: { kind: "releasing", epoch: 1 },
    view: { lease: { revision, value: { epoch: 1, holder: "paris", releasedTo: null } } },
    settings: { timings: BASE_LEASE_TIMINGS },
    distrustReason: null,
  };
  const context = {
    authors: { renewals: "paris" },
    decisions: { state: () => state },
    signal: new AbortController().signal,
    clock,
    storeClient: {
      async attempt(...[, , { compare }, memberIndex, deadline]: Parameters<StoreClient["attempt"]>) {
        if (silentMembers.includes(memberIndex % 3)) {
          await once(deadline, "abort");
          return { kind: "unknown" };
        }
        assert.equal(compare[0]?.revision, revision);
        renewals.push(clock.nowMs());
        return { kind: "swapped", revision: (revision += 1) };
      },
    },
  };
  await withLeaseExtended(context as never, () => clock.sleep(HANDOVER_MS));
  return renewals.filter((atMs) => atMs < HANDOVER_MS);
}

for (const silentMembers of [[], [0], [0, 1]])
  test(`with ${silentMembers.length} silent store members, only the first renewal is late`, async () => {
    const { retryMs, renewalMs } = BASE_LEASE_TIMINGS;
    const expected = Array.from(
      { length: 10 },
      (_, index) => silentMembers.length * retryMs + index * renewalMs,
    );
    assert.deepEqual(await renewalsWith(silentMembers), expected);
  });
