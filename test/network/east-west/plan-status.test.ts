// Tests how the members' reports become the status of a plan's tunnel, and how a measured path is judged.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TunnelLinkStatus, TunnelPath, TunnelStatus } from "../../../src/core/api/tunnel.ts";
import { done, orThrow, type Outcome } from "../../../src/core/outcome.ts";
import { areLinked, canonicalEndpoint } from "../../../src/network/east-west/member.ts";
import { assessEastWest } from "../../../src/network/east-west/plan/assess.ts";
import { formatEastWestStatus } from "../../../src/network/east-west/plan/format.ts";
import {
  planMember,
  planMembers,
  requireEastWest,
} from "../../../src/network/east-west/plan/plan-members.ts";
import { pathProblems, plannedPath } from "../../../src/network/east-west/plan/verify.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { formatMetrics } from "../../../src/core/api/metrics-text.ts";
import { ERROR_CATALOGUE } from "../../../src/core/errors/catalogue.ts";
import { problemsExitCode } from "../../../src/core/problem.ts";
import { tunnelMetrics } from "../../../src/network/east-west/status.ts";
import { connectedCondition } from "../../../src/deploy/kubernetes/site/link-conditions.ts";

const plan = requireEastWest(await loadPlan("examples/east-west.yaml"));
const SITES = ["paris", "frankfurt", "london"];
const problem = (code: string) => ({ code, what: `${code} happened`, where: "here", next: "repair it" });

const UP = { state: "up", roundTripMs: 10, publicKey: "key", problem: null } as const;
const LOST = {
  state: "down",
  roundTripMs: null,
  publicKey: "key",
  problem: problem("TUNNEL_NO_RESPONSE"),
} as const;
const NEVER_SEEN = { ...LOST, publicKey: null };
const SILENT: Outcome<TunnelStatus> = {
  kind: "unknown",
  failure: { ...problem(""), code: "TUNNEL_UNAVAILABLE", definite: false },
};

type LinkState = Pick<TunnelLinkStatus, "state" | "roundTripMs" | "publicKey" | "problem">;

/** By default, the links to sites are up, and no other member has ever joined. */
function report(
  name: string,
  links: Record<string, LinkState> = {},
  own: Partial<TunnelStatus> = {},
): Outcome<TunnelStatus> {
  const self = planMember(plan, name);
  return done({
    network: plan.name,
    member: name,
    address: self.address,
    state: "active",
    implementation: "wireguard-go",
    publicKey: "key",
    keyCreatedAt: "2026-01-01T00:00:00.000Z",
    incarnation: "1",
    mtu: plan.eastWest.mtu,
    configuredEndpoint: canonicalEndpoint(self),
    rotateKeysEveryMs: plan.eastWest.rotateKeysEveryMs,
    problem: null,
    links: planMembers(plan)
      .filter((peer) => areLinked(self, peer))
      .map(({ name: peer, address, kind }) => ({
        peer,
        address,
        endpoint: null,
        configuredEndpoint: canonicalEndpoint(planMember(plan, peer)),
        lastHandshakeAt: null,
        receivedBytes: 0,
        sentBytes: 0,
        ...(links[peer] ?? (kind === "site" ? UP : NEVER_SEEN)),
      })),
    ...own,
  });
}

const assess = (reports: Record<string, Outcome<TunnelStatus>> = {}) =>
  assessEastWest(
    plan,
    new Map(Object.entries({ ...Object.fromEntries(SITES.map((site) => [site, report(site)])), ...reports })),
  );

const summary = (reports: Record<string, Outcome<TunnelStatus>>) => {
  const { healthy, problems } = assess(reports);
  return [healthy, ...problems.map(({ where, otherEnd, code }) => `${where} ${otherEnd ?? "-"} ${code}`)];
};

test("gateways that were never deployed and hosts that are switched off do not count", () => {
  const status = assess({ paris: report("paris", { "host/admin": LOST }) });
  assert.equal(status.healthy, true);
  assert.deepEqual(
    status.members.map(({ name }) => name),
    SITES,
  );
  assert.equal(status.links.length, 3);
});

test("a gateway that has joined must have a link to every site", () => {
  assert.deepEqual(summary({ paris: report("paris", { "gateway/eu-west": UP }) }), [
    false,
    "frankfurt gateway/eu-west TUNNEL_NO_RESPONSE",
    "london gateway/eu-west TUNNEL_NO_RESPONSE",
  ]);
});

test("a link is as bad as its worse end reports", () => {
  const degraded = { ...UP, state: "degraded", problem: problem("TUNNEL_MTU_EXCEEDED") } as const;
  const status = assess({ london: report("london", { paris: degraded }) });
  assert.deepEqual(
    status.links.map(({ state }) => state),
    ["up", "degraded", "up"],
  );
  assert.match(
    formatEastWestStatus(status),
    /NOT HEALTHY, 2 of 3 links up\n\nPROBLEM on london: .*\(TUNNEL_MTU_EXCEEDED\)\n {2}remedy: repair it/,
  );
});

test("a site that does not answer leaves the health unknown, unless a link to it is down", () => {
  assert.deepEqual(summary({ london: SILENT }), [null, "london - TUNNEL_UNAVAILABLE"]);
  assert.equal(assess({ london: SILENT, paris: report("paris", { london: LOST }) }).healthy, false);
  assert.equal(assessEastWest(plan, new Map()).healthy, null);
});

test("a retired member reports that, and not each of its links", () => {
  const retired = report("paris", { london: LOST }, { state: "retired", problem: problem("TUNNEL_RETIRED") });
  assert.deepEqual(summary({ paris: retired }), [false, "paris - TUNNEL_RETIRED"]);
});

test("a member that runs with another plan is a problem", () => {
  for (const own of [
    { mtu: 1420 },
    { links: [] },
    { address: "198.19.0.1" },
    { rotateKeysEveryMs: 1 },
    { configuredEndpoint: "192.0.2.1:7420" },
  ])
    assert.deepEqual(summary({ paris: report("paris", {}, own) }), [false, "paris - EAST_WEST_PLAN_DIFFERS"]);
  // The service reads the installed copy of the plan, so a restart alone changes nothing.
  const [outdated] = assess({ paris: report("paris", {}, { mtu: 1420 }) }).problems;
  assert.match(outdated?.next ?? "", /'outlast install'.*'systemctl restart outlast-eastwest'/);
});

test("a member with an outdated endpoint of a peer is a problem, but a gateway pod may have its own for its site", () => {
  const podPlan = { ...plan, eastWest: { ...plan.eastWest, gatewayPods: 1 } };
  const differences = (member: string, peer: string) => {
    const { address } = planMember(podPlan, member);
    const status = orThrow(report("gateway/eu-west"));
    const links = status.links.map((link) =>
      link.peer === peer ? { ...link, configuredEndpoint: "192.0.2.1:7420" } : link,
    );
    return assessEastWest(podPlan, new Map([[member, done({ ...status, member, address, links })]]))
      .problems.filter(({ code }) => code === "EAST_WEST_PLAN_DIFFERS")
      .map(({ what }) => what)
      .join();
  };
  assert.match(
    differences("gateway/eu-west", "paris"),
    /the endpoint of paris is 192\.0\.2\.1:7420 instead of/,
  );
  assert.match(differences("gateway/paris/0", "london"), /the endpoint of london/);
  assert.doesNotMatch(differences("gateway/paris/0", "paris"), /endpoint/);
});

test("a member that still admits a machine that was removed from the plan is a problem", () => {
  const { links } = orThrow(report("paris"));
  const removed = links.slice(0, 1).map((link) => ({ ...link, peer: "host/stolen" }));
  const paris = report("paris", {}, { links: [...links, ...removed] });
  assert.deepEqual(summary({ paris }), [false, "paris - EAST_WEST_PLAN_DIFFERS"]);
  assert.match(assess({ paris }).problems[0]?.what ?? "", /still admits host\/stolen/);
});

test("a path is judged by the plan's loss, round trip and MTU", () => {
  const planned = (one: string, other: string) =>
    plannedPath(plan, planMember(plan, one), planMember(plan, other));
  assert.equal(planned("gateway/eu-west", "london")?.roundTripMs, 12);
  assert.equal(planned("paris", "host/admin"), null);
  const good: TunnelPath = { sent: 10, received: 10, roundTripMs: 10.4, mtu: 1420, largestPacketBytes: 1420 };
  const judge = (path: Partial<TunnelPath>, peer = "london") =>
    pathProblems(["paris", peer], { ...good, ...path }, planned("paris", peer))
      .map(({ code, next }) => `${code}: ${next}`)
      .join("\n");
  assert.equal(judge({ received: 9, roundTripMs: 17.5 }), "");
  assert.equal(judge({ roundTripMs: 300 }, "host/admin"), "");
  assert.match(judge({ roundTripMs: 17.6 }), /^EAST_WEST_ROUND_TRIP_EXCEEDED/);
  assert.match(judge({ received: 7 }), /^EAST_WEST_PROBES_LOST/);
  assert.match(judge({ received: 0, roundTripMs: null, largestPacketBytes: null }), /^EAST_WEST_PROBES_LOST/);
  assert.match(judge({ largestPacketBytes: 1360 }), /^TUNNEL_MTU_EXCEEDED: set spec\.eastWest\.mtu to 1360/);
  assert.match(judge({ largestPacketBytes: 1200 }), /^TUNNEL_MTU_EXCEEDED: raise the MTU .* by 80 bytes/);
});

test("a site that this machine cannot query is listed, and not only counted as unknown", () => {
  const { problems } = assessEastWest(plan, new Map([["paris", report("paris")]]));
  assert.deepEqual(
    problems.map(({ where, severity = "failing" }) => `${where} ${severity}`),
    ["frankfurt unknown", "london unknown"],
  );
});

test("every problem of a member or a link arrives at the text, exit code, metrics and condition", () => {
  const metricsOf = (own: TunnelStatus) => formatMetrics(tunnelMetrics(own, 0));
  assert.doesNotMatch(metricsOf(orThrow(report("paris", { "host/admin": LOST }))), /outlast_problem/);
  for (const code of ERROR_CATALOGUE.keys())
    for (const paris of [
      report("paris", {}, { problem: problem(code) }),
      report("paris", { london: { ...LOST, problem: problem(code) } }),
    ]) {
      const status = assess({ paris });
      assert.deepEqual([status.healthy, problemsExitCode(status.problems)], [false, 1]);
      assert.ok(formatEastWestStatus(status).includes(`(${code})`));
      assert.ok(metricsOf(orThrow(paris)).includes(`subject="tunnel",code="${code}",severity="failing"`));
      assert.ok(connectedCondition(plan, "paris", orThrow(paris)).message.includes(code));
    }
});
