import assert from "node:assert/strict";
import { test } from "node:test";
import { newWorkflow } from "./advance.ts";
import type { LossReviewRecord } from "./history-records.ts";
import { failoverHistory } from "./history.ts";
import { withLossReviews } from "./loss-review.ts";
import { AUTOMATIC_REQUESTER } from "./steps.ts";

interface Failover {
  /** Who accepted a loss. Absent if the standbys had every acknowledged write. */
  readonly by?: string;
  /** Absent if the failover has no workflow in the history. */
  readonly estimate?: { readonly ms: number | null; readonly bytes: number | null };
  /** Absent if the old primary has not returned. */
  readonly divergent?: number;
}

const at = (minute: number): string => `2026-11-22T10:0${minute}:00.000Z`;
const REQUEST = { kind: "failover", from: "paris", to: null, coordinator: "london" } as const;

function historyOf({ by, estimate, divergent }: Failover, rpoMs: number, reviews: LossReviewRecord[] = []) {
  const assessment = { allowedMs: rpoMs, within: false, complete: false, primaryAnswers: false };
  const loss = estimate && {
    ...assessment,
    estimate: { ...estimate, lastKnown: null },
    highest: null,
    leaseRevision: 1,
  };
  const workflow = {
    ...newWorkflow("1-x", REQUEST, by ?? "", "fire"),
    ended: "done",
    askedAt: at(1),
    proofs: [{ what: "", by: "london", loss }],
  } as const;
  const acceptedLoss = by === undefined ? null : { by, reason: "fire" };
  const entries = failoverHistory({
    workflows: estimate === undefined ? [] : [workflow],
    openedEpochs: [
      { epoch: 1, at: at(0), from: null, to: "paris", acceptedLoss: null },
      { epoch: 2, at: at(2), from: "paris", to: "london", acceptedLoss },
    ],
    rejoins:
      divergent === undefined ? [] : [{ site: "paris", epoch: 2, at: at(3), divergent, what: "rewound" }],
  });
  return withLossReviews(entries, reviews, rpoMs);
}
const needsReview = (failover: Failover, rpoMs: number, reviews: LossReviewRecord[] = []): boolean =>
  historyOf(failover, rpoMs, reviews).some((entry) => entry.needsReview === true);

test("a loss beyond the objective needs a review once the estimate or a rejoin shows it", () => {
  const unknown = { ms: null, bytes: null };
  assert.equal(needsReview({ by: "ada", estimate: unknown }, 0), false);
  assert.equal(needsReview({ by: "ada", estimate: unknown, divergent: 0 }, 0), false);
  assert.equal(needsReview({ by: "ada", estimate: unknown, divergent: 3 }, 0), true);
  assert.equal(needsReview({ by: "ada", estimate: { ms: 5_001, bytes: 80 } }, 5_000), true);
});

test("commits that were never acknowledged, and a loss within the objective, need no review", () => {
  assert.equal(needsReview({ divergent: 3 }, 0), false);
  assert.equal(needsReview({ by: "ada", estimate: { ms: 5_000, bytes: 80 }, divergent: 3 }, 5_000), false);
  assert.equal(needsReview({ by: AUTOMATIC_REQUESTER, divergent: 3 }, 5_000), false);
});

test("a review covers the epochs that it names, and is listed with its author and reason", () => {
  const review = { epochs: [2], at: at(4), by: "bob", person: null, reason: "orders entered again" };
  const failover = { by: "ada", divergent: 3 };
  assert.equal(needsReview(failover, 0, [{ ...review, epochs: [1] }]), true);
  assert.equal(needsReview(failover, 0, [review]), false);
  assert.partialDeepStrictEqual(historyOf(failover, 0, [review]).at(-1), {
    kind: "review",
    by: "bob",
    why: "orders entered again",
  });
});

function failoverWith(unprotected: string[], emptiesTables: boolean, rpoMs: number, divergent = 0) {
  const entries = failoverHistory({
    workflows: [],
    openedEpochs: [
      { epoch: 1, at: at(0), from: null, to: "paris", acceptedLoss: null },
      { epoch: 2, at: at(2), from: "paris", to: "london", acceptedLoss: null, unprotected },
    ],
    rejoins: [{ site: "paris", epoch: 2, at: at(3), divergent, what: "rewound" }],
    emptiesTables,
  });
  return withLossReviews(entries, [], rpoMs).at(-1) ?? assert.fail();
}

test("an emptied table needs a review whatever the objective, because its rows may have any age", () => {
  for (const rpoMs of [0, 5_000])
    assert.partialDeepStrictEqual(failoverWith(["role app", "table shop.public.carts"], true, rpoMs), {
      needsReview: true,
      emptiedTables: ["table shop.public.carts"],
    });
  assert.equal(failoverWith(["role app"], true, 0).needsReview, undefined);
  assert.equal(failoverWith(["table shop.carts"], false, 0).needsReview, undefined);
});

test("an unprotected table does not turn a commit in progress into a known loss", () => {
  const { reallyLost, needsReview } = failoverWith(["table shop.carts"], false, 0, 1);
  assert.deepEqual([reallyLost, needsReview], [null, undefined]);
  assert.equal(failoverWith(["role app", "table shop.carts"], false, 0, 1).needsReview, true);
});
