import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReachabilityRow } from "../../../../core/routing/health.ts";
import { exampleBalancerPlan } from "../../plan-example.ts";
import { sitesWithoutCommit } from "./excluded-sites.ts";

const example = exampleBalancerPlan();
const plan = { ...example, balancer: { ...example.balancer, commitCheck: { urls: {}, passwordFile: null } } };
const SITES = ["paris", "frankfurt", "london"];
const commitFailure = { code: "COMMIT_CHECK_LOGIN_REFUSED", cause: "", remedy: "", frontEndPasses: true };

const row = (...committing: readonly string[]): ReachabilityRow => ({
  region: "eu-west",
  sequence: 1,
  startedAt: "",
  sites: SITES.map((site) => ({
    site,
    reachable: committing.includes(site),
    ableToCommit: committing.includes(site),
    because: "",
    epoch: null,
    ...(committing.includes(site) ? {} : { commitFailure }),
  })),
});

test("a site is excluded unless some observer commits through it", () => {
  assert.deepEqual(sitesWithoutCommit(plan, [row("paris"), row("frankfurt"), row()], true), ["london"]);
});

test("if no database passes, all sites are excluded only while the server has no route to keep", () => {
  assert.deepEqual(sitesWithoutCommit(plan, [row()], true), []);
  assert.deepEqual(sitesWithoutCommit(plan, [], true), []);
  assert.deepEqual(sitesWithoutCommit(plan, [row()], false), SITES);
});

test("without a commit check, no site is excluded", () => {
  assert.deepEqual(sitesWithoutCommit(example, [], false), []);
});

test("a site that is still up is not excluded for one failed probe", () => {
  const { sites, ...rest } = row(...SITES);
  const slowAtParis = sites.map((each) => (each.site === "paris" ? { ...each, commitFailure } : each));
  assert.deepEqual(sitesWithoutCommit(plan, [{ ...rest, sites: slowAtParis }], true), []);
});
