// The estimate of `outlast failover --dry-run`, and the state that `--if-state` compares.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  failoverStateOf,
  lastOpenedEpoch,
  type LossPreview,
  previewFailover,
} from "../../../src/failover/client/estimate-failover.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import {
  examplePostgresPlan,
  silentResponse,
  siteResponse,
  withEpochRecord,
} from "../status/example-responses.ts";

type Change = Parameters<typeof siteResponse>[1];

const EXPIRED = { leaseAgeMs: 9_000 };
const NO_QUORUM: Change = {
  ...EXPIRED,
  store: { data: "present", because: "", inContact: false, readAgeMs: 9_000, complaint: null },
};
const withoutParis = (change: Change) => [
  silentResponse("paris"),
  siteResponse("frankfurt", change),
  siteResponse("london", change),
];
const summary = (preview: LossPreview) =>
  "refused" in preview
    ? `refused: ${preview.refused}`
    : `${preview.needsLossAccepted ? "acceptance" : preview.needsReason ? "reason" : "nothing"}: ${preview.expectedLoss}`;

test("the state changes with a promotion, the primary's return and a site's failure, but not while seals are awaited", () => {
  const sealing = withoutParis({
    ...EXPIRED,
    ...withEpochRecord({ epoch: 9, phase: "sealing", primary: null }),
  });
  assert.equal(failoverStateOf(withoutParis(EXPIRED)), "epoch-7/down/frankfurt,london");
  assert.equal(failoverStateOf(sealing), "epoch-7/down/frankfurt,london");
  assert.equal(failoverStateOf(withoutParis({})), "epoch-7/serving/frankfurt,london");
  assert.equal(
    failoverStateOf(withoutParis({ ...EXPIRED, ...withEpochRecord({ epoch: 8 }) })),
    "epoch-8/down/frankfurt,london",
  );
  const restarted = [silentResponse("paris"), siteResponse("london", { primaryship: null })];
  assert.equal(failoverStateOf(restarted), "epoch-7/down/london");
  assert.deepEqual([withoutParis({}), sealing, restarted].map(lastOpenedEpoch), [7, 8, 7]);
});

test("with a quorum, the agents' estimate decides which acknowledgements are needed", () => {
  const preview = (responses: readonly SiteResponse[]) =>
    summary(
      previewFailover(
        examplePostgresPlan(),
        responses,
        aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-01-01T00:00:00Z" }),
      ),
    );
  const loss = (within: boolean) => ({
    ...EXPIRED,
    loss: { ms: 300, bytes: 1, lastKnown: null, allowedMs: 0, within, words: "300 ms" },
  });
  assert.equal(preview(withoutParis(loss(true))), "nothing: 300 ms");
  assert.match(preview(withoutParis(loss(false))), /^acceptance: 300 ms/);
  assert.match(preview(withoutParis(EXPIRED)), /^nothing: unknown/);
  assert.match(
    preview(withoutParis({})),
    /^reason: paris is still serving, and a switchover would lose nothing/,
  );
  assert.match(
    preview(withoutParis(withEpochRecord({ unprotected: ["table shop.public.carts"] }))),
    /a switchover would be refused, because it would empty the unlogged table shop.public.carts;/,
  );
  const broken = { unpromotable: true } as const;
  assert.match(
    preview(withoutParis(broken)),
    /^refused: paris is serving, and no other site can be promoted/,
  );
  assert.match(preview(withoutParis(broken).with(1, siteResponse("frankfurt"))), /^reason: /);
  assert.match(preview(withoutParis({ applyDelayMs: 60_000 })), /^refused: paris is serving/);
  assert.match(preview(withoutParis({ markedUnpromotable: true })), /^refused: paris is serving/);
  assert.match(preview(withoutParis({ role: "down" })), /^refused: paris is serving/);
  assert.match(preview(withoutParis({ distrust: "fenced by an operator" })), /^refused: paris is serving/);
  assert.match(preview(withoutParis(NO_QUORUM)), /^refused: .* add --lost paris /);
});
