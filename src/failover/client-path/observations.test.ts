import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProbeReport, ProbeTarget } from "../../core/api/client-path.ts";
import {
  blockedPortProblems,
  isProbeDue,
  nextObservation,
  type Observation,
  outsideResults,
} from "./observations.ts";

const TARGET: ProbeTarget = { service: "read-write", port: 5432, epoch: 7, token: "a" };
const SITE = { kind: "site", name: "london" } as const;
const GATEWAY = { kind: "gateway", name: "gateway/eu-west" } as const;
const REPLY = { failure: null };
const DROPPED = { failure: "connection timed out" };

const after = (
  observer: ProbeReport["observer"],
  ...results: Partial<ProbeReport["results"][number]>[]
): Observation[] => {
  let last: Observation | undefined;
  for (const result of results)
    last = nextObservation(last, observer, { ...TARGET, ...REPLY, hasReached: false, ...result }, 0);
  return last === undefined ? [] : [last];
};
const severities = (observations: readonly Observation[], served = [TARGET]) =>
  blockedPortProblems(observations, served, "10.0.0.1").map(({ severity = "failing" }) => severity);

test("a site that was never admitted is no problem, and tries again only every 30 s or in a new epoch", () => {
  const seen = after(SITE, DROPPED, DROPPED);
  assert.deepEqual(severities(seen), []);
  assert.deepEqual(outsideResults(seen, TARGET, 0), {
    reachedFrom: [],
    blockedFrom: [],
    notAdmitted: ["london"],
  });
  assert.deepEqual(
    [isProbeDue(seen[0], 7, 29_000), isProbeDue(seen[0], 7, 30_000), isProbeDue(seen[0], 8, 0)],
    [false, true, true],
  );
});

test("a blocked probe is a problem if it got through before, here or at another site, or comes from a gateway", () => {
  assert.deepEqual(severities(after(SITE, REPLY, DROPPED, DROPPED)), ["failing"]);
  assert.deepEqual(severities(after(SITE, DROPPED, { ...DROPPED, hasReached: true })), ["failing"]);
  assert.deepEqual(severities(after(GATEWAY, DROPPED, DROPPED)), ["failing"]);
});

test("a failure counts only if the next probe confirms it in the same epoch", () => {
  assert.deepEqual(severities(after(GATEWAY, DROPPED)), []);
  assert.deepEqual(severities(after(GATEWAY, DROPPED, REPLY, DROPPED)), []);
  assert.deepEqual(
    severities(after(GATEWAY, DROPPED, { ...DROPPED, epoch: 8 }), [{ ...TARGET, epoch: 8 }]),
    [],
  );
});

test("a blocked port remains a warning after the primary has moved, until a probe decides", () => {
  const next = { ...TARGET, epoch: 9, token: "c" };
  const blocked = [REPLY, DROPPED, DROPPED];
  assert.deepEqual(severities(after(SITE, ...blocked), []), ["warning"]);
  assert.deepEqual(severities(after(SITE, ...blocked), [next]), ["warning"]);
  assert.deepEqual(severities(after(SITE, ...blocked, { ...next, ...DROPPED }), [next]), ["failing"]);
  assert.deepEqual(severities(after(SITE, ...blocked, { ...next, ...REPLY }), [next]), []);
});

test("a reply vouches for 10 s, and only for its own epoch", () => {
  const reachedFrom = (target: ProbeTarget, nowMs: number) =>
    outsideResults(after(SITE, REPLY), target, nowMs).reachedFrom;
  assert.deepEqual(
    [reachedFrom(TARGET, 10_000), reachedFrom(TARGET, 10_001), reachedFrom({ ...TARGET, epoch: 8 }, 0)],
    [["london"], [], []],
  );
});
