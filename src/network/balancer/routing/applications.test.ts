import assert from "node:assert/strict";
import { test } from "node:test";
import type { OfferedApplication } from "../../../core/routing/application-offer.ts";
import { routeApplications, type RegionSites } from "./applications.ts";
import { exampleBalancerPlan } from "../plan-example.ts";

const plan = exampleBalancerPlan();
const WEB = "web.example.test";
const at = (address: string, ready = true): readonly OfferedApplication[] => [
  { hostname: WEB, addresses: [address], ready },
];
const inEpoch = (dataEpoch: number, ready = true) => at("a", ready).map((each) => ({ ...each, dataEpoch }));
const region = (committingSites: readonly string[], more: Partial<RegionSites> = {}): RegionSites => ({
  region: "eu-west",
  committingSites,
  isHeld: false,
  reachableSites: ["paris", "frankfurt", "london"],
  ...more,
});
/** Returns the sites that eu-west's clients are routed to, and whether a resolver may cache the answer. */
const routeOf = (sites: RegionSites, offers: Readonly<Record<string, readonly OfferedApplication[]>>) => {
  const found = routeApplications(plan, [sites], new Map(Object.entries(offers)))
    .get(WEB)
    ?.regions.get("eu-west");
  return [Object.keys(found?.weights ?? {}).join(" "), found?.isUncacheable];
};

const cases: readonly [
  string,
  RegionSites,
  Readonly<Record<string, readonly OfferedApplication[]>>,
  string,
  boolean,
][] = [
  [
    "the nearest that can commit",
    region(["paris", "london"]),
    { paris: at("a"), london: at("b") },
    "paris",
    false,
  ],
  [
    "a superseded site is out, however healthy",
    region(["paris"]),
    { paris: inEpoch(1), london: inEpoch(2, false) },
    "london",
    true,
  ],
  ["a site without the data is never chosen", region(["paris"]), { paris: inEpoch(0) }, "", true],
  ["one that can't commit is out", region(["london"]), { paris: at("a"), london: at("b") }, "london", false],
  [
    "one that is not ready is out while a better one is there",
    region(["paris", "london"]),
    { paris: at("a", false), london: at("b") },
    "london",
    false,
  ],
  [
    "one with some ready backends is better than one with none",
    region(["paris", "london"]),
    { paris: at("a", false), london: at("b", false).map((each) => ({ ...each, partlyReady: true })) },
    "london",
    false,
  ],
  [
    "readiness alone takes no site out",
    region(["paris"]),
    { paris: at("a", false), london: at("b") },
    "paris",
    false,
  ],
  [
    "nobody that offers it can commit: one that is reachable",
    region(["frankfurt"], { reachableSites: ["frankfurt", "london"] }),
    { paris: at("a"), london: at("b", false) },
    "london",
    true,
  ],
  [
    "nobody knows who can commit: as before",
    region(["london"], { isHeld: true, reachableSites: [] }),
    { paris: at("a"), london: at("b") },
    "london",
    true,
  ],
  [
    "nothing was ever known: whoever offers it",
    region([], { isHeld: true, reachableSites: [] }),
    { london: at("b") },
    "london",
    true,
  ],
];
for (const [title, sites, offers, wanted, passing] of cases)
  test(title, () => assert.deepEqual(routeOf(sites, offers), [wanted, passing]));

test("an application cannot claim one of the plan's own names, or a name outside its zone", () => {
  const offers = ["ledger.example.test", "ns-paris.example.test", "web.example.org"].map((hostname) => ({
    hostname,
    addresses: ["192.0.2.1"],
    ready: true,
  }));
  assert.equal(routeApplications(plan, [region(["paris"])], new Map([["paris", offers]])).size, 0);
});

test("with a commit check, an excluded site is no fallback, and a held route does not outrank readiness", () => {
  const commitCheck = { urls: {}, passwordFile: null };
  const offers = new Map(Object.entries({ paris: at("a", false), london: at("b") }));
  const sitesOf = (sites: RegionSites) => {
    const routed = routeApplications(
      { ...plan, balancer: { ...plan.balancer, commitCheck } },
      [sites],
      offers,
    );
    return Object.keys(routed.get(WEB)?.regions.get("eu-west")?.weights ?? {});
  };
  assert.deepEqual(sitesOf(region(["frankfurt"], { excludedSites: ["paris", "london"] })), []);
  assert.deepEqual(sitesOf(region(["frankfurt"], { excludedSites: ["london"] })), ["paris"]);
  assert.deepEqual(sitesOf(region(["paris"], { isHeld: true })), ["london"]);
});
