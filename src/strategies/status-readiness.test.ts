import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../core/api/site-problem.ts";
import { failing, type Problem, warning } from "../core/problem.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  silentResponse,
  siteResponse,
} from "../../test/failover/status/example-responses.ts";
import { isBeingVerified } from "../failover/status/readiness.ts";
import type { SiteResponse } from "../failover/status/site-response.ts";
import { statusLines } from "../failover/status/status-lines.ts";
import { aggregateStatus } from "./status.ts";

const checked = (
  name: Parameters<typeof siteResponse>[0],
  problems: Problem[] = [],
  ageMs: number | null = 900,
) => siteResponse(name, { readiness: { ageMs, problems: problems.map(siteProblemJson) } });
const joined = (...responses: SiteResponse[]) =>
  aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-11-22T10:00:00.000Z" });
const summary = (...responses: SiteResponse[]) => {
  const { asPromised, conditions, sites } = joined(...responses);
  return [asPromised, conditions[2]?.reason, sites.map(({ canTakeOver }) => canTakeOver).join(" ")];
};
const missing = failing("PROGRAM_UNUSABLE", "pg_rewind is missing", "install it");

test("only a standby that has recently passed its checks can take over", () => {
  const others = [checked("paris"), checked("frankfurt")];
  assert.deepEqual(summary(...others, checked("london")), [true, "StandbyReady", "no yes yes"]);
  for (const ageMs of [null, 10_001]) {
    const responses = [...others, checked("london", [], ageMs)];
    assert.deepEqual(summary(...responses), [null, "NotVerified", "no yes unknown"]);
    assert.equal(isBeingVerified(joined(...responses)), true);
  }
});

test("a blocking problem on any site fails the status, and a warning does not", () => {
  const low = warning("DISK_LOW", "little space", "add some");
  assert.deepEqual(summary(checked("paris"), checked("frankfurt", [low]), checked("london")), [
    true,
    "StandbyReady",
    "no yes yes",
  ]);
  assert.deepEqual(summary(checked("paris"), checked("frankfurt", [missing]), checked("london")), [
    false,
    "ReadinessCheckFails",
    "no no yes",
  ]);
  assert.deepEqual(summary(checked("paris", [missing]), checked("frankfurt"), checked("london")), [
    false,
    "StandbyReady",
    "no yes yes",
  ]);
});

test("blocking problems lead the output, once for all sites that have them", () => {
  const lines = statusLines(
    joined(checked("paris", [missing]), checked("frankfurt"), checked("london", [missing])),
  );
  assert.deepEqual(lines.slice(1, 3), [
    "  PROBLEM on paris, london: pg_rewind is missing (PROGRAM_UNUSABLE)",
    "    remedy: install it",
  ]);
});

test("an unreachable peer counts against a site only while that peer is running", () => {
  const peer = { site: "london", part: "store" } as const;
  const frankfurt = checked("frankfurt", [{ ...warning("PEER_UNREACHABLE", "no route", "open it"), peer }]);
  assert.deepEqual(summary(checked("paris"), frankfurt, checked("london")), [
    false,
    "ReadinessCheckFails",
    "no no yes",
  ]);
  const { sites } = joined(checked("paris"), frankfurt, silentResponse("london"));
  assert.deepEqual(
    sites.map(({ problems }) => problems.map(({ code }) => code)),
    [[], [], ["AGENT_SILENT"]],
  );
});

test("a site whose plan differs in acknowledgeFrom fails the status, whichever plan the status has", () => {
  const sites = examplePostgresPlan().sites.map((site) =>
    site.name === "paris" ? site : { ...site, region: "east" },
  );
  const peerReady = (strategy: Parameters<typeof examplePostgresPlan>[1], enforcing: readonly string[]) => {
    const responses = EXAMPLE_SITES.map((site) =>
      siteResponse(site, enforcing.includes(site) ? { neighbours: [] } : {}),
    );
    const status = aggregateStatus(examplePostgresPlan({ sites }, strategy), responses, {
      wall: "2026-11-22T10:00:00Z",
    });
    return `${status.asPromised} ${status.conditions[2]?.message}`;
  };
  const enforced = { acknowledgeFrom: "other-regions", whenReplicaLost: "continue" } as const;
  assert.match(peerReady(enforced, EXAMPLE_SITES), /^true/);
  assert.match(peerReady({}, []), /^true/);
  assert.match(peerReady(enforced, ["paris", "frankfurt"]), /^false .* on london lacks/);
  assert.match(peerReady({}, ["paris", "frankfurt"]), /^false .* on frankfurt has/);
});

test("a forced recovery is suggested if the lost majority has been reinstalled, but not before the first start", () => {
  const store = { because: "", readAgeMs: null, complaint: null };
  const empty = (["paris", "frankfurt"] as const).map((site) =>
    siteResponse(site, { store: { ...store, data: "empty" } }),
  );
  const advice = (id: string | null) =>
    joined(...empty, siteResponse("london", { store: { ...store, data: "present", id } })).next.join();
  assert.match(advice("1"), /--lost paris,frankfurt/);
  assert.doesNotMatch(advice(null), /--lost/);
});
