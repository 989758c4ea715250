import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import { type MemberLogEnd, logsNeededForRebuild, rebuildEpochFromLogs } from "./epoch-from-logs.ts";

const settings = {
  candidateSites: ["paris", "frankfurt", "london"],
  acknowledgements: 1,
  whenReplicaLost: "block",
  timings: BASE_LEASE_TIMINGS,
} as const;
const log = (site: string, epoch: number, position: number, sealedEpoch = epoch): MemberLogEnd => ({
  site,
  epoch,
  position,
  sealedEpoch,
});
const record = (logs: readonly MemberLogEnd[], known: number) => {
  const rebuilt = rebuildEpochFromLogs(logs, known, settings, "paris");
  return rebuilt === null || "refused" in rebuilt
    ? rebuilt
    : [rebuilt.epoch?.epoch, rebuilt.opened?.epoch, rebuilt.opened?.primary];
};

test("a store that has every epoch is left unchanged", () => {
  assert.equal(record([log("paris", 2, 50), log("london", 2, 40)], 2), null);
});

test("the longest log of the newest epoch is recorded, and no epoch number is reused", () => {
  assert.deepEqual(record([log("paris", 1, 90), log("frankfurt", 3, 50), log("london", 3, 60)], 1), [
    3,
    3,
    "london",
  ]);
  assert.deepEqual(record([log("paris", 3, 90, 5), log("frankfurt", 3, 50)], 1), [5, 3, "paris"]);
});

test("too few logs are refused, because they may lack acknowledged writes", () => {
  const refused = record([log("paris", 3, 90)], 1);
  assert.match(
    refused !== null && "refused" in refused ? refused.refused : "",
    /log positions of 2 sites .* only 1 reported one$/,
  );
  assert.equal(logsNeededForRebuild({ ...settings, whenReplicaLost: "continue" }), 3);
  assert.equal(logsNeededForRebuild({ ...settings, acknowledgements: 0 }), 3);
});
