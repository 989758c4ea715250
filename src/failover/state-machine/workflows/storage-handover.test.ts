import assert from "node:assert/strict";
import { test } from "node:test";
import { warning } from "../../../core/problem.ts";
import {
  type HandoverCandidate,
  handoverCandidates,
  NO_SERVICE,
  recordService,
  type ServiceRecord,
} from "./storage-handover.ts";

const MINUTE_MS = 60_000;

const standby = (name: string, change: Partial<HandoverCandidate> = {}): HandoverCandidate => ({
  name,
  problems: [],
  isFenced: false,
  lagBytes: 0,
  meetsSyncRequirement: true,
  isVerified: true,
  hasFailedAsPrimary: false,
  ...change,
});
const names = (standbys: readonly HandoverCandidate[], service = NO_SERVICE, requiredStandbyCount = 0) =>
  handoverCandidates({ problems: [], service, requiredStandbyCount }, standbys).map(({ name }) => name);
const after = (...probes: readonly [Parameters<typeof recordService>[1], number][]): ServiceRecord =>
  probes.reduce((record, [probe, minute]) => recordService(record, probe, minute * MINUTE_MS), NO_SERVICE);

test("a standby whose checks have no recent result is no candidate", () => {
  assert.deepEqual(names([standby("b", { isVerified: false }), standby("c")]), ["c"]);
});

test("a site remembers a failure as the primary until it works as the primary again", () => {
  assert.equal(after(["failed", 0], ["not primary", 1], ["not primary", 600]).hasFailed, true);
  assert.equal(after(["failed", 0], ["not primary", 1], ["sound", 2]).hasFailed, false);
});

test("the role returns to a site that failed only from a primary that had worked for ten minutes", () => {
  const former = [standby("a", { hasFailedAsPrimary: true })];
  assert.deepEqual(names(former, after(["failed", 0], ["failed", 600])), []);
  assert.deepEqual(names(former, after(["sound", 0], ["sound", 9], ["failed", 9], ["failed", 600])), []);
  assert.deepEqual(
    names(former, after(["sound", 0], ["failed", 6], ["sound", 7], ["sound", 12], ["failed", 12])),
    [],
  );
  assert.deepEqual(
    names(former, after(["sound", 0], ["sound", 60], ["not primary", 61], ["failed", 62])),
    [],
  );
  assert.deepEqual(names(former, after(["sound", 0], ["sound", 10], ["failed", 10])), ["a"]);
});

test("a candidate needs enough other standbys that could acknowledge its commits", () => {
  const withOther = (change: Partial<HandoverCandidate>) =>
    names([standby("b"), standby("c", { isVerified: false, ...change })], NO_SERVICE, 1);
  const unreachable = { ...warning("CHECK_FAILED", "", ""), peer: { site: "b", part: "engine" } } as const;
  assert.deepEqual(withOther({}), ["b"]);
  for (const change of [
    { lagBytes: null },
    { problems: null },
    { problems: [unreachable] },
    { promote: "never" },
    { applyDelayMs: MINUTE_MS },
  ] as const)
    assert.deepEqual(withOther(change), [], JSON.stringify(change));
});
