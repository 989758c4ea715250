import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../core/api/site-problem.ts";
import type { Plan } from "../core/plan/plan.ts";
import {
  exampleEtcdPlan,
  etcdSiteResponse,
  examplePostgresPlan,
  withEpochRecord,
  EXAMPLE_SITES,
  silentResponse,
  siteResponse,
} from "../../test/failover/status/example-responses.ts";
import type { SiteResponse } from "../failover/status/site-response.ts";
import { problemsExitCode } from "../core/problem.ts";
import { bypassProblems } from "../failover/agent/lease/bypassed-commits.ts";
import { unprotectedProblems } from "../failover/agent/lease/unprotected-writes.ts";
import { workloadProblems } from "../failover/status/problems.ts";
import { statusLines } from "../failover/status/status-lines.ts";
import { aggregateStatus } from "./status.ts";

const rpoLine = (plan: Plan, ...responses: SiteResponse[]): string | undefined =>
  statusLines(aggregateStatus(plan, responses, { wall: "2026-11-22T10:00:00.000Z" }))
    .find((line) => line.includes("RPO right now"))
    ?.trim();

const objectives = [{ survive: "site", recoveryTimeMs: 5_000, recoveryPointMs: 2_000 }] as const;
const asynchronous = examplePostgresPlan({ objectives }, { acknowledgements: 0 });
const alone = withEpochRecord({ acknowledgements: 0, standbys: [] });
const lagging = siteResponse("paris", {
  ...alone,
  lags: [
    { site: "frankfurt", lagBytes: 10, lagMs: 300, caughtUpAgeMs: 300 },
    { site: "london", lagBytes: 90, lagMs: 4_000, caughtUpAgeMs: 4_000 },
  ],
});

test("synchronous replication and consensus have an RPO of 0", () => {
  assert.equal(
    rpoLine(examplePostgresPlan(), ...EXAMPLE_SITES.map((name) => siteResponse(name))),
    "RPO right now: 0 (synchronous replication); RPO objective: 0",
  );
  assert.match(
    rpoLine(exampleEtcdPlan(), ...EXAMPLE_SITES.map((name) => etcdSiteResponse(name))) ?? "",
    /now: 0 \(.*quorum/,
  );
});

test("with asynchronous replication the RPO is the lag of the best standby that answers", () => {
  assert.equal(
    rpoLine(asynchronous, lagging, siteResponse("frankfurt", alone), siteResponse("london", alone)),
    "RPO right now: up to 300 ms (asynchronous replication: the lag of frankfurt); RPO objective: 2.0 s",
  );
  assert.equal(
    rpoLine(asynchronous, lagging, silentResponse("frankfurt"), siteResponse("london", alone)),
    "RPO right now: up to 4.0 s (asynchronous replication: the lag of london); RPO objective: 2.0 s, EXCEEDED",
  );
});

test("a synchronous plan that continues without standbys does not report an RPO of 0", () => {
  const plan = examplePostgresPlan({}, { whenReplicaLost: "continue" });
  assert.match(
    rpoLine(plan, lagging, silentResponse("frankfurt"), silentResponse("london")) ?? "",
    /now: unknown/,
  );
});

test("without a primary the RPO is the agents' estimate, or unknown", () => {
  const loss = { ms: 700, bytes: 10, lastKnown: null, allowedMs: 2_000, within: true, words: "" };
  const left = (standby: SiteResponse) =>
    rpoLine(asynchronous, silentResponse("paris"), standby, silentResponse("london")) ?? "";
  assert.match(left(siteResponse("frankfurt", { ...alone, loss })), /now: up to 700 ms/);
  assert.match(left(siteResponse("frankfurt", alone)), /now: unknown/);
  assert.match(rpoLine(examplePostgresPlan(), ...EXAMPLE_SITES.map(silentResponse)) ?? "", /now: unknown/);
});

const withLag = (lag: { lagBytes: number; lagMs: number; caughtUpAgeMs: number | null }) =>
  siteResponse("paris", { ...alone, lags: [{ site: "frankfurt", ...lag }] });
const rpoWith = (primary: SiteResponse, standby = siteResponse("frankfurt", alone)) =>
  rpoLine(asynchronous, primary, standby, silentResponse("london")) ?? "";

test("the engine's last measurement does not hide a standby that has stopped flushing", () => {
  assert.match(rpoWith(withLag({ lagBytes: 90, lagMs: 2, caughtUpAgeMs: 4_000 })), /up to 4\.0 s.*EXCEEDED/);
  assert.match(rpoWith(withLag({ lagBytes: 90, lagMs: 2, caughtUpAgeMs: null })), /now: unknown/);
});

test("a standby that has lost its data does not count, although the idle primary remembers no lag", () => {
  const idle = withLag({ lagBytes: 0, lagMs: 0, caughtUpAgeMs: 0 });
  assert.match(rpoWith(idle), /now: 0 /);
  const cloning = siteResponse("frankfurt", { ...alone, copy: { source: "paris", bytes: 1, ofBytes: 9 } });
  assert.match(rpoWith(idle, cloning), /now: unknown/);
  const wiped = siteResponse("frankfurt", alone);
  assert.ok(wiped.status.kind === "known");
  const { value } = wiped.status;
  const status = {
    ...wiped.status,
    value: { ...value, member: { ...value.member, data: "empty" as const } },
  };
  assert.match(rpoWith(idle, { ...wiped, status }), /now: unknown/);
});

test("the RPO is never rounded down", () => {
  const shown = (ms: number) =>
    /up to (.*?) \(/.exec(rpoWith(withLag({ lagBytes: 1, lagMs: ms, caughtUpAgeMs: ms })))?.[1];
  assert.deepEqual([0.2, 2_040, 119_000, 7_140_000].map(shown), ["1 ms", "2.1 s", "1 min 59 s", "119 min"]);
});

test("the RPO of a consensus cluster is unknown if no agent answers", () => {
  assert.match(rpoLine(exampleEtcdPlan(), ...EXAMPLE_SITES.map(silentResponse)) ?? "", /now: unknown/);
});

test("unprotected writes make the RPO and the health unknown, and the remedy has the plan's line", () => {
  const unprotected = ["role app", "table shop.public.carts"];
  const readiness = {
    ageMs: 0,
    problems: unprotectedProblems(unprotected, ["role reports"]).map(siteProblemJson),
  };
  const responses = EXAMPLE_SITES.map((name) =>
    siteResponse(name, { ...withEpochRecord({ unprotected }), ...(name === "paris" ? { readiness } : {}) }),
  );
  const status = aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-11-22T10:00:00.000Z" });
  const problems = workloadProblems(status);
  assert.deepEqual([status.rpo.ms, status.asPromised, problemsExitCode(problems)], [null, null, 5]);
  assert.deepEqual(
    problems.map(({ code }) => code),
    ["RPO_UNKNOWN"],
  );
  assert.ok(
    problems[0]?.next.endsWith('expendable: ["role reports", "role app", "table shop.public.carts"]'),
  );
});

test("commits that may be on no standby make the RPO and the health unknown", () => {
  const problems = bypassProblems({
    epoch: 1,
    primary: "paris",
    standbys: [],
    acknowledgements: 1,
    bypassed: true,
  }).map(siteProblemJson);
  const responses = EXAMPLE_SITES.map((name) =>
    siteResponse(name, name === "paris" ? { readiness: { ageMs: 0, problems } } : {}),
  );
  const status = aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-11-22T10:00:00.000Z" });
  assert.deepEqual([status.rpo.ms, status.asPromised], [null, null]);
});
