// Tests which lines a drill prints by default, by replaying recorded and scripted events.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { EventBody } from "../../../src/core/event.ts";
import { advanceStory, NO_STORY } from "../../../src/verify/sessions/drill-story.ts";
import { liveOutput } from "../../../src/verify/sessions/live-output.ts";
import type { DrillProgress } from "../../../src/verify/sites/contract.ts";
import { waitWithNotice } from "../../../src/verify/sites/lab/watch.ts";
import { FAILOVER_RELEASE, PORT_CHECK_RELEASE, recordedDrill } from "../evidence/recorded-drill.ts";

function linesOf(updates: readonly DrillProgress[]): string[] {
  let story = NO_STORY;
  return updates.flatMap((update) => {
    const step = advanceStory(story, update);
    story = step.story;
    return step.lines.map(({ sinceFaultMs, text }) =>
      sinceFaultMs === null ? text : `+${(sinceFaultMs / 1000).toFixed(2)} s  ${text}`,
    );
  });
}

const ns = (ms: number) => BigInt(Math.round(ms * 1e6));
const fault = (atMs: number): DrillProgress => ({ kind: "fault", description: "Paris lost", atNs: ns(atMs) });
const heal = (atMs: number): DrillProgress => ({ kind: "heal", description: "healed", atNs: ns(atMs) });

/** Returns the updates that the recorded drill would send today. */
async function replay(release: string, leader: string): Promise<DrillProgress[]> {
  const { events, result } = await recordedDrill(release);
  const [faultAtMs = 0, healAtMs = 0] = result.status.marks.map(({ atMs }) => atMs);
  return [
    { kind: "target", targetSite: result.spec.site ?? "", leader },
    ...events.map((event): DrillProgress => {
      if (event.event === "fault-applied") return fault(faultAtMs);
      if (event.event === "fault-healed") return heal(healAtMs);
      return { kind: "event", event: { ...event, at: String(ns(event.atMs)) } };
    }),
  ];
}

const at = (atMs: number, place: string, body: EventBody): DrillProgress => ({
  kind: "event",
  event: { at: String(ns(atMs)), wall: new Date(atMs).toISOString(), component: "test", place, ...body },
});

/** Returns a progress event every 500 ms, for two client types. `failsAt` returns the types that fail. */
const load = (lengthMs: number, failsAt: (atMs: number) => readonly string[]): DrillProgress[] =>
  Array.from({ length: lengthMs / 500 }, (_, index) => (index + 1) * 500).map((atMs) =>
    at(atMs, "here", {
      event: "load-progress",
      region: "here",
      windowMs: 500,
      profiles: ["new-connection", "pool"].map((profile) => {
        const fail = failsAt(atMs).includes(profile) ? 10 : 0;
        return { profile, ok: 10 - fail, fail, unknown: 0, p50Ms: null, p99Ms: null };
      }),
    }),
  );
const BOTH = ["new-connection", "pool"];

test("an epoch that a rebuilt store announces again is no new primary", () => {
  const opened = (atMs: number, epoch: number, primary: string) =>
    at(atMs, "frankfurt", {
      event: "epoch-changed",
      epoch,
      phase: "opened",
      primary,
      coordinator: primary,
    } as EventBody);
  assert.deepEqual(
    linesOf([opened(0, 1, "paris"), fault(1_000), opened(2_000, 1, "paris"), opened(3_000, 2, "frankfurt")]),
    ["+0.00 s  Paris lost", "+2.00 s  frankfurt is the primary (epoch 2)"],
  );
});

test("a PostgreSQL failover prints each milestone once, as the tutorial shows", async () => {
  const lines = linesOf(await replay(FAILOVER_RELEASE, "paris"));
  const failover = [
    "+0.00 s  Paris lost",
    "+0.51 s  gateway/eu-west: paris not reachable: 2 consecutive probes failed: no answer within 200 ms",
    "+0.68 s  requests are failing",
    "+0.78 s  london begins a failover",
    "+1.20 s  frankfurt is the primary (epoch 2)",
    "+1.36 s  gateway/eu-west: now routes to frankfurt",
    "+2.49 s  all clients are served again",
  ];
  assert.deepEqual(lines, [
    "leader in paris; the fault will hit paris",
    "requests are succeeding",
    ...failover,
    "+10.14 s  healed",
  ]);
  assert.ok(readFileSync("docs/tutorials/first-drill.md", "utf8").includes(failover.join("\n ")));
});

test("behind a port check, no route changes and the clients are served only after the heal", async () => {
  assert.deepEqual(linesOf(await replay(PORT_CHECK_RELEASE, "london")).slice(3), [
    "+0.21 s  frankfurt: cannot commit: no write acknowledged within 200 ms",
    "+0.61 s  requests are failing",
    "+3.52 s  healed",
    "+4.06 s  all clients are served again",
  ]);
});

test("--verbose adds each site's events and the clients' results", async (t) => {
  const updates = await replay(FAILOVER_RELEASE, "paris");
  const write = t.mock.method(process.stderr, "write", () => true);
  updates.forEach(liveOutput({ verbose: true }));
  write.mock.restore();
  const output = write.mock.calls.map((call) => String(call.arguments[0])).join("");
  for (const pattern of [
    /eu-north: route 2: /,
    /connections to paris reset/,
    / \d+ ok/,
    /london: cannot commit/,
    /is the primary \(epoch 2\)/,
    /all clients are served again/,
  ])
    assert.match(output, pattern);
});

test("an election is printed once, even if it was logged before the fault was reported", () => {
  const term = (atMs: number, member: string, leader: string) =>
    at(atMs, member, { event: "term-changed", member, term: 2, leader });
  assert.deepEqual(
    linesOf([
      term(900, "london", "paris"),
      term(1_400, "london", "london"),
      fault(1_000),
      term(1_500, "rome", "london"),
    ]),
    ["+0.00 s  Paris lost", "+0.40 s  london is the new leader"],
  );
});

test("problems are printed at any time, and a recurring one only once", () => {
  const error = (site: string, message: string) => at(0, site, { event: "log", level: "error", message });
  const estimate = { from: "paris", ms: 900, bytes: 1, allowedMs: 500, within: false, what: "too much" };
  assert.deepEqual(
    linesOf([
      error("paris", "no response after 200 ms"),
      error("london", "no response after 210 ms"),
      error("london", "disk full"),
      at(0, "london", { event: "loss-judged", ...estimate }),
      at(0, "london", { event: "member-exited", member: "london", code: null, signal: "SIGKILL" }),
    ]),
    [
      "paris: error: no response after 200 ms",
      "london: error: disk full",
      "london: data loss check for failover from paris: too much",
      "london: member london terminated by SIGKILL",
    ],
  );
});

test("a member that is still not ready long after the heal is printed with its reason", () => {
  const readiness = (site: string, ready: boolean) =>
    at(300, site, { event: "readiness-changed", ready, because: "connection refused" });
  const updates = [
    fault(0),
    heal(100),
    readiness("paris", false),
    readiness("rome", false),
    readiness("rome", true),
  ];
  assert.deepEqual(
    linesOf([...updates, ...load(20_000, () => [])]).filter((line) => line.includes("not ready")),
    ["+10.50 s  paris: not ready: connection refused"],
  );
});

test("a long wait reports what it is waiting for, and keeps its time limit", async () => {
  const [waitsMs, updates]: [number[], DrillProgress[]] = [[], []];
  const logs = { until: (_: unknown, withinMs: number) => Promise.resolve(waitsMs.push(withinMs) < 0) };
  const context = {
    signal: new AbortController().signal,
    onProgress: (update: DrillProgress) => void updates.push(update),
  };
  assert.equal(
    await waitWithNotice(
      logs,
      context,
      () => false,
      60_000,
      () => "no leader",
    ),
    false,
  );
  assert.deepEqual([waitsMs, linesOf(updates)], [[20_000, 40_000], ["still waiting: no leader"]]);
});

test("a measurement without a marked fault shows that clients run, fail and recover, and when", (t) => {
  const updates = load(100_000, (atMs) =>
    atMs < 5_000 || atMs > 30_000 ? [] : atMs < 15_000 ? BOTH : ["pool"],
  );
  const recovered = {
    event: "first-success",
    region: "here",
    profile: "new-connection",
    afterFailures: 9,
  } as const;
  updates.splice(29, 0, at(14_800, "here", recovered));
  assert.deepEqual(linesOf(updates), [
    "requests are succeeding",
    "requests are failing",
    "all clients are still failing",
    "pool clients in here are still failing; the others are served",
    "all clients are served again",
    "requests are succeeding: 2 910 so far",
  ]);
  const write = t.mock.method(process.stderr, "write", () => true);
  updates.forEach(liveOutput());
  write.mock.restore();
  assert.deepEqual(
    write.mock.calls.map((call) => /^\d\d:\d\d:(\d\d) /.exec(String(call.arguments[0]))?.[1]),
    ["00", "05", "10", "17", "30", "30"],
  );
});

test("failures that keep recurring are one relapse", () => {
  const updates = load(30_000, (atMs) => (atMs > 2_000 && atMs < 20_000 && atMs % 2_000 === 0 ? BOTH : []));
  assert.deepEqual(linesOf(updates).slice(1), [
    "requests are failing",
    "all clients are served again",
    "requests are failing again",
    "all clients are served again",
  ]);
});

test("a recovery from before the fault is not printed after it", () => {
  const linesWith = (failsAfterFault: readonly number[]) => {
    const updates = load(12_000, (atMs) => ([2_000, 4_000, ...failsAfterFault].includes(atMs) ? BOTH : []));
    const lines = linesOf(updates.toSpliced(12, 0, fault(6_200)));
    return lines.slice(lines.indexOf("+0.00 s  Paris lost") + 1);
  };
  for (const failsAtMs of [6_500, 7_000])
    assert.deepEqual(linesWith([failsAtMs]), [
      `+${((failsAtMs - 6_200) / 1_000).toFixed(2)} s  requests are failing`,
      `+${((failsAtMs - 5_700) / 1_000).toFixed(2)} s  all clients are served again`,
    ]);
});

test("a report about the clients is never dated before the previous one", () => {
  const updates = load(9_000, (atMs) => (atMs >= 2_000 && atMs <= 7_000 ? ["pool"] : []));
  const recovered = { event: "first-success", region: "here", profile: "pool", afterFailures: 9 } as const;
  assert.deepEqual(linesOf([fault(0), ...updates.toSpliced(14, 0, at(6_900, "here", recovered))]).slice(-2), [
    "+7.00 s  pool clients in here are still failing; the others are served",
    "+7.00 s  all clients are served again",
  ]);
});
