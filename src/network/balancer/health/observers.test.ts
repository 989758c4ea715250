import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import { healthReportMaxAgeMs } from "../routing/region-view.ts";
import { withoutFailedAddresses } from "./failed-addresses.ts";
import { isSiteUp, siteVerdicts, reportsByRegion } from "./observers.ts";
import { probeSubjects } from "./probe-subject.ts";
import { newHealthReportStore } from "./report-store.ts";

const full = exampleBalancerPlan();
const { workload: _workload, strategy: _strategy, ...routing } = full;
const plan: RoutingPlan = routing;
const SITES = plan.sites.map(({ name }) => name);

/** `up` lists the sites that the observer finds up. */
const report = (
  observer: string,
  up: readonly string[],
  more: Partial<SiteHealth> = {},
): ReachabilityRow => ({
  region: plan.sites.find(({ name }) => name === observer)?.region ?? "",
  observer,
  sequence: 1,
  startedAt: "2026-01-01T00:00:00Z",
  sites: SITES.map((site) => ({
    site,
    reachable: up.includes(site),
    ableToCommit: up.includes(site),
    because: "checked",
    epoch: null,
    ...more,
  })),
});
const upSites = (sites: readonly SiteHealth[] = []): string[] =>
  sites.filter(isSiteUp).map(({ site }) => site);
const judged = (...rows: ReachabilityRow[]): string[] => upSites(siteVerdicts(SITES, rows));
const NOT_PARIS = ["frankfurt", "london"];

test("a site that only its own observer can reach is down", () => {
  assert.deepEqual(judged(report("paris", SITES), report("london", NOT_PARIS)), NOT_PARIS);
});

test("a broken path between two sites takes neither down, unless the site's own observer agrees", () => {
  const others = [report("frankfurt", SITES), report("london", NOT_PARIS)];
  assert.deepEqual(judged(report("paris", ["paris", "frankfurt"]), ...others), SITES);
  assert.deepEqual(judged(report("paris", NOT_PARIS), ...others), NOT_PARIS);
});

test("an observer that finds nothing up abstains, and a lone observer's view of its own site is marked", () => {
  const verdicts = siteVerdicts(SITES, [report("paris", SITES), report("london", [])]);
  assert.deepEqual(upSites(verdicts), SITES);
  assert.equal(verdicts[0]?.because, "checked (seen only from the site itself)");
});

test("sites that cannot reach each other are all used", () => {
  assert.deepEqual(judged(...SITES.map((site) => report(site, [site]))), SITES);
});

test("with three observers, one that reports anything cannot take a working site down", () => {
  fc.assert(
    fc.property(
      fc.subarray(SITES),
      fc.constantFrom(...SITES),
      fc.subarray(SITES),
      (working, faulty, claimed) => {
        const rows = SITES.map((site) => report(site, site === faulty ? claimed : working));
        const up = judged(...rows);
        assert.ok(working.every((site) => up.includes(site)));
        if (working.length > 0) assert.deepEqual(up, working, "nor keep a failed one up while another works");
        assert.deepEqual(siteVerdicts(SITES, rows.toReversed()), siteVerdicts(SITES, rows));
      },
    ),
    { seed: 47, numRuns: 500 },
  );
});

test("a region uses its gateway's fresh report, and otherwise the joint verdict with its own observer's latency", () => {
  const { observer: _observer, ...gateway } = report("paris", ["london"]);
  const observers = [
    { row: report("paris", SITES, { roundTripMs: 1 }), ageMs: 0 },
    { row: report("london", SITES, { roundTripMs: 3 }), ageMs: 0 },
    { row: report("frankfurt", ["frankfurt"], { roundTripMs: 2 }), ageMs: 60_000 },
  ];
  const fresh = reportsByRegion(plan, [...observers, { row: gateway, ageMs: 0 }]);
  assert.deepEqual(upSites(fresh.get("eu-west")?.row.sites), ["london"]);
  const stale = reportsByRegion(plan, [...observers, { row: gateway, ageMs: 60_000 }]);
  assert.deepEqual(
    plan.regions
      .map(({ name }) => stale.get(name)?.row.sites ?? [])
      .map((sites) => [upSites(sites), sites[0]?.roundTripMs]),
    [
      [SITES, 1],
      [SITES, undefined],
      [SITES, 3],
    ],
  );
});

test("a gradual return and a failed address need more than one of two observers", () => {
  const trouble = { returnShare: 0.2, failedAddresses: ["192.0.2.1"] };
  const paris = (london: Partial<SiteHealth>) => {
    const [verdict] = siteVerdicts(SITES, [
      report("frankfurt", SITES, trouble),
      report("london", SITES, london),
    ]);
    return [verdict?.returnShare, verdict?.failedAddresses];
  };
  assert.deepEqual(paris({}), [undefined, undefined]);
  assert.deepEqual(paris(trouble), [0.2, ["192.0.2.1"]]);
});

test("a failed address is withheld only if another of its family works", () => {
  const targets = new Map([["paris", ["192.0.2.1", "192.0.2.2", "2001:db8::1"]]]);
  const { sites } = report("london", SITES, { failedAddresses: ["192.0.2.1", "2001:db8::1"] });
  assert.deepEqual(withoutFailedAddresses(targets, sites).get("paris"), ["192.0.2.2", "2001:db8::1"]);
});

test("reports of DNS servers are accepted only from the sites of a plan without a workload, and in order", () => {
  const store = newHealthReportStore(plan);
  assert.deepEqual(
    ["paris", "paris", "london", "mars"].map((observer) => store.put(report(observer, SITES), 0)),
    [true, false, true, false],
  );
  assert.equal(newHealthReportStore(full).put(report("paris", SITES), 0), false);
});

test("a sender that restarts with its clock set back is accepted once its last report is stale", () => {
  const store = newHealthReportStore(plan);
  const maxAgeMs = healthReportMaxAgeMs(plan);
  const restarted = { ...report("paris", NOT_PARIS), startedAt: "2025-12-31T23:00:00Z" };
  store.put({ ...report("paris", SITES), sequence: 9 }, 0);
  assert.equal(store.put(restarted, maxAgeMs), false, "it may be a late report of an earlier process");
  assert.equal(store.put(restarted, maxAgeMs + 1), true);
  assert.deepEqual(upSites(store.verdicts(maxAgeMs + 1)), NOT_PARIS);
  assert.equal(store.put(restarted, 3 * maxAgeMs), false, "a repeated report does not become fresh again");
});

test("a result counts only for the addresses and the check that it names", () => {
  const changed = (balancer: Partial<RoutingPlan["balancer"]>): RoutingPlan => ({
    ...plan,
    balancer: { ...plan.balancer, ...balancer },
  });
  const by = (of: RoutingPlan, row: ReachabilityRow): ReachabilityRow => ({
    ...row,
    sites: row.sites.map((health) => ({ ...health, probed: probeSubjects(of).get(health.site) })),
  });
  const gateway = { ...report("frankfurt", SITES), observer: undefined };
  const peers = [report("frankfurt", SITES), report("london", SITES), gateway];
  const upAt = (own: RoutingPlan, sees: readonly string[], others: readonly ReachabilityRow[]) => {
    const store = newHealthReportStore(own);
    for (const row of [by(own, report("paris", sees)), ...others]) store.put(row, 0);
    return [...new Set([...store.byRegion(0).values()].map(({ row }) => upSites(row.sites).sort().join()))];
  };
  const outdated = peers.map((row) => by(plan, row));
  const all = [SITES.toSorted().join()];
  assert.deepEqual(upAt(plan, NOT_PARIS, outdated), all);
  for (const own of [
    changed({ targets: { paris: ["192.0.2.99"] } }),
    changed({ port: 1 }),
    changed({ check: { kind: "http", path: "/other" } }),
  ]) {
    assert.deepEqual(upAt(own, NOT_PARIS, outdated), [NOT_PARIS.join()]);
    assert.deepEqual(upAt(own, SITES, outdated), all);
  }
});
