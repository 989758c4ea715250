// What the status page leads with, how it draws lag, and that it never shows an old value as current.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { failing } from "../../../src/core/problem.ts";
import { withProblems } from "../../../src/storage/backup/catalogue/status.ts";
import { externalCode } from "../../../src/core/outcome.ts";
import { pageFindings } from "../../../src/failover/status/page/findings.ts";
import { lagChart } from "../../../src/failover/status/page/sections.ts";
import { cacheOnDemand } from "../../../src/failover/status/page/live-page.ts";
import { renderStatusPage } from "../../../src/failover/status/page/page.ts";
import { type StatusPageSnapshot, STALE_AFTER_MS } from "../../../src/failover/status/page/snapshot.ts";
import { statusLines } from "../../../src/failover/status/status-lines.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import {
  exampleEtcdPlan,
  etcdSiteResponse,
  examplePostgresPlan,
  withEpochRecord,
  silentResponse,
  siteResponse,
  EXAMPLE_SITES,
} from "../status/example-responses.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";

const at = "2026-01-01T00:00:00.000Z";
const checked = { readiness: { ageMs: 100, problems: [] } };
const snapshotOf = (answers: readonly SiteResponse[], plan = examplePostgresPlan()): StatusPageSnapshot => ({
  status: aggregateStatus(plan, answers, { wall: at }),
  at,
  ageMs: 0,
  lags: [],
  backups: null,
  events: null,
});
const HEALTHY = snapshotOf(EXAMPLE_SITES.map((name) => siteResponse(name, checked)));
const BACKUPS = {
  copies: 3,
  latest: at,
  ageMs: 120_000,
  recoveryPointMs: 300_000,
  provenAt: null,
  provenAgeMs: null,
  proofEveryMs: null,
  problems: [],
};
function worstOf(snapshot: StatusPageSnapshot): string {
  const [worst] = pageFindings(snapshot);
  return worst === undefined ? "healthy" : `${worst.severity}: ${worst.title}`;
}

test("a healthy workload has no findings, whatever its strategy", () => {
  assert.equal(worstOf(HEALTHY), "healthy");
  const etcd = snapshotOf(
    EXAMPLE_SITES.map((name) => etcdSiteResponse(name)),
    exampleEtcdPlan(),
  );
  assert.match(renderStatusPage(etcd), /<h1>All objectives are met/);
});

test("an outage comes before a blocking problem, and that before a warning", () => {
  const problem = (severity: "blocking" | "warning") => ({
    readiness: {
      ageMs: 100,
      problems: [{ code: externalCode("X"), severity, cause: "cause", remedy: "remedy" }],
    },
  });
  const warns = siteResponse("frankfurt", problem("warning"));
  const blocks = siteResponse("london", problem("blocking"));
  const [paris, london] = [siteResponse("paris", checked), siteResponse("london", checked)];
  assert.equal(worstOf(snapshotOf([paris, warns, london])), "warning: Warning at frankfurt");
  assert.equal(worstOf(snapshotOf([paris, warns, blocks])), "failing: Problem at london");
  const closed = siteResponse("paris", { ...checked, fenceOpenFor: null });
  assert.equal(worstOf(snapshotOf([closed, warns, blocks])), "failing: The database accepts no writes");
});

test("the page is not green if anything is unknown, old or paused", () => {
  assert.equal(worstOf(snapshotOf(EXAMPLE_SITES.map(silentResponse))), "unknown: No agent answers");
  assert.equal(worstOf({ ...HEALTHY, ageMs: STALE_AFTER_MS + 1 }), "unknown: Status is out of date");
  assert.match(worstOf({ ...HEALTHY, status: { ...HEALTHY.status, asPromised: false } }), /^failing/);
  assert.match(worstOf({ ...HEALTHY, status: { ...HEALTHY.status, asPromised: null } }), /^unknown/);
  const paused = snapshotOf(
    EXAMPLE_SITES.map((name) => siteResponse(name, { ...checked, ...withEpochRecord({ paused: true }) })),
  );
  assert.ok(pageFindings(paused).some(({ title }) => title === "Automatic failover is paused"));
});

test("backups show their age, and count for the verdict", () => {
  const known = (problems: string[]): StatusPageSnapshot => ({
    ...HEALTHY,
    backups: {
      kind: "known",
      value: withProblems(
        BACKUPS,
        problems.map((cause) => failing("BACKUP_RPO_EXCEEDED", cause, "")),
      ),
      ageMs: 0,
    },
  });
  assert.match(renderStatusPage(known([])), /fact good"><dt>Backup age<\/dt><dd class="figure">2 min/);
  assert.equal(worstOf(known([])), "healthy");
  assert.equal(worstOf(known(["too old"])), "failing: Backups miss their objectives");
  assert.match(worstOf({ ...HEALTHY, backups: { kind: "unknown", reason: "" } }), /^unknown/);
});

test("the page says that a failover's data loss is unknown, but not a bootstrap's", () => {
  const pageWith = (kind: string) => {
    const entry = { at, kind, by: "ada", person: null, why: null, from: null, to: "london", epoch: 2 };
    const result = { outcome: "done", because: null, predictedLoss: null, reallyLost: null, steps: [] };
    const events = {
      kind: "known",
      ageMs: 0,
      value: [{ ...entry, ...result }],
    } as StatusPageSnapshot["events"];
    return renderStatusPage({ ...HEALTHY, events });
  };
  assert.match(pageWith("failover"), /data loss: unknown/);
  assert.doesNotMatch(pageWith("founding"), /data loss: unknown/);
});

test("unknown lag and missed polls are gaps in the chart", () => {
  const sample = (seconds: number, ms: number | null) => ({
    ageMs: seconds * 1_000,
    lagMs: new Map(ms === null ? [] : [["london", ms]]),
  });
  const samples = [sample(60, 0), sample(57, 200), sample(54, null), sample(51, 100), sample(0, 0)];
  const paths = [...lagChart(EXAMPLE_SITES, samples).html.matchAll(/ d="([^"]*)"/g)].map((match) => match[1]);
  assert.deepEqual(paths, ["M0.0 96.0h0L50.0 4.0M150.0 50.0h0M1000.0 96.0h0"]);
});

test("a cached value is reused, and expires even if its refresh hangs", async () => {
  let nowMs = 0;
  let loads = 0;
  const load = () => ((loads += 1) === 1 ? Promise.resolve("first") : new Promise<string>(() => undefined));
  const get = cacheOnDemand(load, 1_000, { ...systemClock, nowMs: () => nowMs });
  assert.deepEqual(await get(), { kind: "known", value: "first", ageMs: 0 });
  nowMs = 2_000;
  assert.deepEqual(await get(), { kind: "known", value: "first", ageMs: 2_000 });
  nowMs = 3_000;
  assert.equal((await get()).kind, "unknown");
  assert.equal(loads, 2);
});

test("the page and the text give the lag in the unit that the plan's replication counts", () => {
  const lags = [{ site: "frankfurt", lagBytes: 2, lagMs: 40, caughtUpAgeMs: 40 }];
  const answers = EXAMPLE_SITES.map((name) => siteResponse(name, { lags }));
  for (const [example, amount] of [
    ["postgresql-witness", "2 bytes"],
    ["mariadb-synchronous", "2 transactions"],
    ["volume", "size unknown"],
  ] as const) {
    const parsed = parsePlan(readFileSync(`examples/${example}.yaml`, "utf8"), example);
    assert.ok("plan" in parsed);
    const snapshot = snapshotOf(answers, parsed.plan);
    const text = statusLines(snapshot.status).join("\n");
    assert.ok(text.includes(`lag of frankfurt: ${amount}, 40 ms`), text);
    assert.ok(text.includes(`, lag ${amount}, 40 ms`), text);
    assert.ok(renderStatusPage(snapshot).includes(`40 ms, ${amount}`), example);
    assert.equal(snapshot.status.lag?.bytes, 2);
  }
});

test("only an operation that was completed counts as the last verification", () => {
  for (const ended of ["done", "refused", "cancelled"] as const) {
    const last = { id: "1", kind: "reinitialise", step: null, proofs: [], ended, endedBecause: null };
    const answers = EXAMPLE_SITES.map((name) => siteResponse(name, { workflows: { running: null, last } }));
    assert.equal(snapshotOf(answers).status.lastProof?.startsWith("reinitialise"), ended === "done", ended);
  }
});

test("a switchover is not the last verification if its old primary serves", () => {
  const counts = ["london", "paris"].map((from) => {
    const last = {
      id: "1",
      kind: "switchover",
      step: null,
      proofs: [],
      ended: "done" as const,
      endedBecause: null,
      from,
    };
    const answers = EXAMPLE_SITES.map((name) => siteResponse(name, { workflows: { running: null, last } }));
    return snapshotOf(answers).status.lastProof?.startsWith("switchover");
  });
  assert.deepEqual(counts, [true, false]);
});
