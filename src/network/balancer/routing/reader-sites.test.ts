import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleBalancerPlan } from "../plan-example.ts";
import { chooseReaderSites, sameReaderSites, withoutOutdatedReaders } from "./reader-sites.ts";

const plan = exampleBalancerPlan();
/**
 * One letter each for paris, frankfurt and london: A can commit and serve reads, r only reads, u neither, -
 * unreachable.
 */
const row = (region: string, letters: string) => ({
  region,
  sequence: 1,
  startedAt: "now",
  sites: plan.sites.map(({ name }, at) => ({
    site: name,
    reachable: letters[at] !== "-",
    ableToCommit: letters[at] === "A",
    because: "",
    epoch: 3,
    ableToRead: letters[at] === "A" || letters[at] === "r",
  })),
});
const readers = (rows: Readonly<Record<string, string>>, ageMs = 0) =>
  Object.fromEntries(
    chooseReaderSites(
      plan,
      new Map(
        Object.entries(rows).map(([region, letters]) => [region, { row: row(region, letters), ageMs }]),
      ),
    ),
  );

test("a region's readers go to its nearest standby, and to the primary only if no standby is caught up", () => {
  assert.equal(readers({ "eu-central": "Arr" })["eu-central"], "frankfurt");
  assert.notEqual(readers({ "eu-west": "Arr" })["eu-west"], "paris", "the primary has enough to do");
  assert.equal(readers({ "eu-central": "Auu" })["eu-central"], "paris");
  assert.equal(readers({ "eu-central": "A-r" })["eu-central"], "london");
});

test("a region without its own report uses the others', and is unknown if none is fresh", () => {
  assert.equal(readers({ "eu-north": "Arr" })["eu-central"], "frankfurt");
  assert.deepEqual(readers({ "eu-central": "Arr" }, 60_000), {});
  assert.deepEqual(readers({ "eu-central": "uuu" }), {});
});

test("readers are compared by region and site", () => {
  const at = (site: string) => new Map([["eu-west", site]]);
  assert.equal(sameReaderSites(at("paris"), at("paris")), true);
  assert.equal(sameReaderSites(at("paris"), at("london")), false);
  assert.equal(sameReaderSites(at("paris"), new Map()), false);
});

test("if the plan keeps readers off the primary, they are explicitly refused", () => {
  const balancer = {
    ...plan.balancer,
    readers: { port: 5434, maximumLagMs: 10_000, otherwise: "nobody" },
  } as const;
  const at = (letters: string) =>
    chooseReaderSites(
      { ...plan, balancer },
      new Map([["eu-central", { row: row("eu-central", letters), ageMs: 0 }]]),
    );
  assert.equal(at("Arr").get("eu-central"), "frankfurt");
  assert.equal(at("Auu").get("eu-central"), null);
  assert.equal(chooseReaderSites({ ...plan, balancer }, new Map()).size, 0);
});

test("readers go to a site without a primary only as the last resort, and never to one that a forced recovery left behind", () => {
  const userPlan = { workload: { databases: "yours" }, balancer: {} } as Parameters<
    typeof withoutOutdatedReaders
  >[0];
  const readable = (storeGeneration: number, ...changes: object[]) =>
    withoutOutdatedReaders(
      userPlan,
      changes.map((change) => ({
        site: "",
        because: "",
        epoch: null,
        reachable: true,
        ableToCommit: false,
        ableToRead: true,
        ...change,
      })),
      storeGeneration,
    ).map(({ ableToRead }) => ableToRead);
  assert.deepEqual(readable(1, { isStale: true }, {}), [false, true]);
  assert.deepEqual(readable(1, { isStale: true }, { reachable: false }), [true, true]);
  assert.deepEqual(readable(2, {}, { generation: 2, isStale: true }), [false, true]);
});
