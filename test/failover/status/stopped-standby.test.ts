import assert from "node:assert/strict";
import { test } from "node:test";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { examplePostgresPlan, siteResponse } from "./example-responses.ts";

function statusIfLondonIs(state: "running" | "stopped") {
  const london = siteResponse("london", { role: "down" });
  assert.ok(london.status.kind === "known");
  const { value } = london.status;
  const status = { ...london.status, value: { ...value, member: { ...value.member, state } } };
  const responses = [siteResponse("paris"), siteResponse("frankfurt"), { ...london, status }];
  return aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-01-01T00:00:00Z" });
}

test("a stopped standby does not count while the primary still lists it, but one that is replaying does", () => {
  assert.equal(statusIfLondonIs("stopped").asPromised, false);
  assert.equal(statusIfLondonIs("running").asPromised, true);
});
