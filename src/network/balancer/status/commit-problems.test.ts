import assert from "node:assert/strict";
import { test } from "node:test";
import { severityOf } from "../../../core/problem.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import { commitProblems, splitBrainProblems } from "./commit-problems.ts";

const example = exampleBalancerPlan();
const commitCheck = { urls: {}, passwordFile: null, singlePrimary: true } as const;
const plan = { ...example, balancer: { ...example.balancer, commitCheck } };
const commitFailure = { code: "COMMIT_CHECK_READ_ONLY", cause: "", remedy: "", frontEndPasses: true };

const up = (site: string) => ({ site, reachable: true, ableToCommit: true, because: "", epoch: null });
const downButCommits = (site: string) => ({ ...up(site), reachable: false, ableToCommit: false });
const failsToCommit = (site: string) => ({ ...downButCommits(site), commitFailure });
const primaries = (...reports: readonly ReturnType<typeof up>[][]) =>
  splitBrainProblems(
    plan,
    reports.map((sites) => ({ sites })),
  ).map(({ where }) => where);

test("a second primary is split brain even if its front-end is down", () => {
  assert.deepEqual(primaries([up("a"), downButCommits("b"), failsToCommit("c")]), ["a", "b"]);
});

test("two primaries are split brain even if no observer reaches both", () => {
  assert.deepEqual(primaries([up("a"), failsToCommit("b")], [failsToCommit("a"), up("b")]), ["a", "b"]);
});

test("a switchover that only one observer has seen is not split brain", () => {
  assert.deepEqual(primaries([up("a"), failsToCommit("b")], [failsToCommit("a"), downButCommits("b")]), []);
});

test("several writable sites are healthy only if the plan says that they should be", () => {
  const severityWith = (keys: object) =>
    splitBrainProblems(
      { ...plan, balancer: { ...plan.balancer, commitCheck: { urls: {}, passwordFile: null, ...keys } } },
      [{ sites: [up("a"), up("b")] }],
    ).map(severityOf)[0];
  assert.deepEqual([{ singlePrimary: true }, {}, { singlePrimary: false }].map(severityWith), [
    "failing",
    "unknown",
    undefined,
  ]);
});

test("a standby is a problem only if no database commits, whatever the front-ends do", () => {
  const health = failsToCommit("london");
  const counts = [up, downButCommits, failsToCommit].map(
    (state) =>
      commitProblems("london", [{ from: "a", health }], [{ sites: [state("paris"), health] }]).length,
  );
  assert.deepEqual(counts, [0, 0, 1]);
});
