import assert from "node:assert/strict";
import { test } from "node:test";
import { siteResponse } from "../../../../test/failover/status/example-responses.ts";
import type { StoreRebuildRequest } from "../../../core/api/agent-workflows.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { FailoverPlan } from "../loop/options.ts";
import type { RebuildDecision } from "./decision.ts";
import { decideForcedRecovery, type MajorityFacts } from "./majority-decision.ts";
import { stateEntries } from "./seed.ts";
import { decideTwoSiteRebuild, type TwoSiteFacts } from "./two-site-decision.ts";

const store = { data: "present", because: "", inContact: false, readAgeMs: 60_000, complaint: null } as const;
const { status } = siteResponse("frankfurt", { store });
assert.ok(status.kind === "known");
const opened = { epoch: 7, primary: "paris", standbys: ["frankfurt"], acknowledgements: 1 };
const common = { status: status.value, copiedEntries: stateEntries({ opened }), at: "2026-01-01T00:00:00Z" };
const operator = { by: "ada", reason: "fire" };

const replacementOf = (decision: RebuildDecision) =>
  "refused" in decision ? assert.fail(decision.refused) : decision.rebuild?.replacement;
const refusalOf = (decision: RebuildDecision) => ("refused" in decision ? decision.refused : "allowed");

const withTwoSites = (facts: Partial<TwoSiteFacts>) =>
  decideTwoSiteRebuild(
    { ...operator, lost: "paris" },
    {
      ...common,
      generation: 2,
      other: null,
      lastSynchronousSet: opened,
      leaseAgeMs: null,
      commitsWithoutStandby: false,
      hasStandbys: true,
      ...facts,
    },
  );
const rival = { identity: { id: "b", generation: 5 }, relation: "newer", isServing: false } as const;

test("one of two sites rebuilds the store as a later generation than either site has", () => {
  assert.equal(replacementOf(withTwoSites({}))?.generation, 3);
  assert.equal(replacementOf(withTwoSites({ other: rival }))?.generation, 6);
});

test("one of two sites keeps a store that answers, and rebuilds none beside a serving site or without a copy", () => {
  assert.equal(replacementOf(withTwoSites({ copiedEntries: "store available" })), undefined);
  assert.match(refusalOf(withTwoSites({ other: { ...rival, isServing: true } })), /^paris is not lost/);
  assert.match(refusalOf(withTwoSites({ copiedEntries: null })), /no replica/);
});

test("one of two sites rebuilds no store if its log lacks the last epoch, unless it will restore a backup", () => {
  const copiedEntries = stateEntries({ opened: { ...opened, epoch: 99 } });
  assert.match(refusalOf(withTwoSites({ copiedEntries })), /any log of the last primary's epoch/);
  assert.equal(refusalOf(withTwoSites({ copiedEntries, hasStandbys: false })), "allowed");
});

const self = { name: "frankfurt" } as FailoverPlan["self"];
const majority: MajorityFacts = {
  ...common,
  plan: { self, voters: [self], hasStandbys: true, timings: BASE_LEASE_TIMINGS },
  others: new Map([
    ["paris", "silent"],
    ["london", "silent"],
  ]),
  hasRival: false,
  promotionObstacle: null,
};
const preview: StoreRebuildRequest = { ...operator, lost: ["paris", "london"] };
const confirmed = { ...preview, workload: "shop" };

test("a recovery is forced only if the request names the workload, and only once", () => {
  assert.equal(replacementOf(decideForcedRecovery(preview, majority, null)), undefined);
  const { recovery } = replacementOf(decideForcedRecovery(confirmed, majority, null)) ?? {};
  assert.partialDeepStrictEqual(recovery, { generation: 2, site: "frankfurt", lost: ["paris", "london"] });
  assert.equal(replacementOf(decideForcedRecovery(confirmed, majority, recovery ?? null)), undefined);
});

test("a forced recovery needs no copy of the store, but every silent site must be declared lost", () => {
  assert.equal(
    replacementOf(decideForcedRecovery(confirmed, { ...majority, copiedEntries: [] }, null))?.kind,
    "found",
  );
  assert.match(
    refusalOf(decideForcedRecovery({ ...confirmed, lost: ["paris"] }, majority, null)),
    /^london does not answer/,
  );
});
