// A report leads with the worst thing that happened, and says nothing that did not happen.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import { parseObjectives } from "../../../src/cli/options/objective.ts";
import type { Operation } from "../../../src/core/history.ts";
import { parseDrillResult } from "../../../src/verify/evidence/result-schema.ts";
import { drillWarnings } from "../../../src/verify/evidence/text/warnings.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { MEASUREMENT_CLIENT_KINDS } from "../../../src/verify/sites/external/measurement.ts";
import {
  DEADLINE_MS,
  type ScriptedOutcome,
  type ScriptedRequest,
  type RunScript,
  scriptedRun,
} from "./scripted-run.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-worst-first-"));
after(() => rm(root, { recursive: true }));

const run = (script: RunScript) => scriptedRun(root, script);
const within = ({ atMs }: ScriptedRequest, fromS: number, toS: number) =>
  atMs >= fromS * 1000 && atMs < toS * 1000;
const firstLine = (text: string) => text.split("\n")[0] ?? "";
const REFUSED: ScriptedOutcome = { error: "NO_CONNECTION", message: "connect ECONNREFUSED 10.0.0.1:5432" };
const READ_ONLY: ScriptedOutcome = {
  error: "SQLSTATE_25006",
  message: "cannot execute INSERT in a read-only transaction",
};

test("outages of 1 s and 12 s miss an RTO of 8 s, and both are listed with their cause", async () => {
  const { result, exitCode, text, page, junit } = await run({
    lengthMs: 30_000,
    marks: [
      ["fault", 3_000],
      ["fault", 10_000],
    ],
    objective: "recovery 8s, loss 0",
    fate: (request) => (within(request, 3, 4) ? REFUSED : within(request, 10, 22) ? READ_ONLY : undefined),
  });
  assert.equal(exitCode, 1);
  assert.match(
    firstLine(text),
    /^RTO 12\.0 s \(the longest of 2 outages\), write gap 12\.\d s\. RPO 0 s: 0 of /,
  );
  assert.match(text, /^recovery time \(RTO\) +8\.00 s +12\.0 s +missed$/m);
  for (const report of [text, page, junit]) {
    assert.match(report, /14:05:03 \(\+0\.0 s\) +1\.0\d s .* fault 1; NO_CONNECTION: connect ECONNREFUSED/);
    assert.match(report, /14:05:10 \(\+7\.0 s\) +12\.0 s .* fault 2; SQLSTATE_25006: cannot execute INSERT/);
  }
  assert.match(junit, /<property name="RTO" value="12\.0 s"\/>\n +<property name="RPO" value="0 s: /);
  // The released field still describes the first fault.
  assert.ok((result.status.recoveryTimeMs.worst ?? Infinity) < 1_000);
  assert.equal(parseDrillResult(JSON.stringify(result)).kind, "result");
});

const stuckPools = (objective: string): RunScript => ({
  lengthMs: 20_000,
  clients: MEASUREMENT_CLIENT_KINDS,
  marks: [["fault", 4_000]],
  objective,
  fate: (request) =>
    request.op === "append" && within(request, 4, request.profile === "new-connection" ? 6 : 20)
      ? READ_ONLY
      : undefined,
});

test("pools that never recover lead the report, which is not green although the objective is met", async () => {
  const { exitCode, text, page, html, junit } = await run(stuckPools("recovery 10s, loss 0"));
  assert.equal(exitCode, 0);
  assert.match(firstLine(text), /^The pool and pool-no-timeout clients did not recover\. RTO /);
  assert.match(text, /^Result +Met, but pool and pool-no-timeout clients did not recover$/m);
  assert.match(page, /Objective met, but pool and pool-no-timeout clients did not recover/);
  assert.doesNotMatch(html, /class="badge met"/);
  assert.match(
    junit,
    /name="all clients recovered">\n +<failure message="pool and pool-no-timeout clients did not recover"/,
  );
});

test("'pools' applies the RTO objective, or a separate limit, to connection pools", async () => {
  const stuck = await run(stuckPools("pools, recovery 10s"));
  assert.equal(stuck.exitCode, 1);
  assert.match(stuck.text, /^pool recovery time +10\.0 s +did not recover +missed$/m);
  const slow = (objective: string) =>
    run({
      ...stuckPools(objective),
      fate: (request) => (within(request, 4, request.profile === "pool" ? 16 : 6) ? REFUSED : undefined),
    });
  assert.equal((await slow("rto 10s, pools")).exitCode, 1);
  const patient = await slow("rto 10s, pools 15s");
  assert.equal(patient.exitCode, 0);
  assert.match(firstLine(patient.text), /Outage of pool clients: 12\.0 s\./);
});

test("the write gap includes the time that successful requests spent waiting", async () => {
  // No primary from 5 s to 6.4 s. Requests wait for it, and fail only if that takes longer than their deadline.
  const { text, result } = await run({
    lengthMs: 12_000,
    ratePerSecond: 50,
    marks: [["fault", 5_000]],
    fate: (request) => (within(request, 5, 6.4) ? { tookMs: 6_400 - request.atMs } : undefined),
  });
  assert.match(firstLine(text), /^RTO 0\.4 s, write gap 1\.4 s\./);
  assert.deepEqual(
    result.status.errors?.map(({ code }) => code),
    ["LATE_ANSWER"],
  );
  assert.doesNotMatch(text, /Brown-out/i);
});

test("the RPO is given in seconds and in writes, and one lost write misses an RPO of 0 s", async () => {
  const { text, page, html } = await run({
    lengthMs: 16_000,
    marks: [["fault", 8_000]],
    fate: (request) =>
      within(request, 3.7, 8) ? { lost: true } : within(request, 8, 11) ? REFUSED : undefined,
  });
  assert.match(firstLine(text), / RPO 4\.3 s: 28 of \d+ acknowledged writes lost\./);
  assert.match(page, /Recovery point \(RPO\) 4\.3 s 28 of /);
  assert.match(html, /class="badge open warning">! Measured: writes were lost/);
  let lost = 0;
  const one = await run({
    lengthMs: 12_000,
    marks: [["fault", 2_000]],
    objective: "loss 0s",
    fate: (request) =>
      request.op === "append" && request.atMs > 3_000 && (lost += 1) === 1 ? { lost: true } : undefined,
  });
  assert.equal(one.exitCode, 1);
  assert.match(firstLine(one.text), /RPO under 0\.01 s: 1 of /);
});

test("errors are grouped by code and message, and server messages are escaped", async () => {
  const nasty = "<b>no</b>\u001b[2J\nway";
  const { result, text, html } = await run({
    lengthMs: 14_000,
    marks: [["fault", 3_000]],
    fate(request) {
      if (within(request, 3, 5)) return { error: "HTTP_503", message: `request ${request.atMs} was shed` };
      if (within(request, 5, 6)) return { error: "HTTP_503", message: nasty };
      return within(request, 6, 6.5) ? { error: "DEADLINE" } : undefined;
    },
  });
  assert.deepEqual(
    result.status.errors?.map((group) => [
      group.code,
      group.count,
      group.messageVaries,
      Math.floor(group.firstAtMs / 100),
      Math.floor(group.lastAtMs / 100),
    ]),
    [
      ["HTTP_503", 20, true, 30, 49],
      ["HTTP_503", 10, false, 50, 59],
      ["DEADLINE", 5, false, 60, 64],
    ],
  );
  assert.match(text, /^DEADLINE +5 .* no response before the deadline$/m);
  assert.match(text, / <b>no<\/b> \[2J way$/m);
  assert.doesNotMatch(html.replace(/<script.*/s, ""), /<b>no/);
});

test("errors are all counted even if there are too many kinds to list", async () => {
  const letters = (atMs: number) =>
    String(Math.round(atMs)).replaceAll(/\d/g, (digit) => "abcdefghij"[Number(digit)] ?? "");
  const { result } = await run({
    lengthMs: 20_000,
    ratePerSecond: 50,
    fate: (request) => (within(request, 2, 14) ? { error: letters(request.atMs), message: "no" } : undefined),
  });
  const { errors = [] } = result.status;
  assert.equal(
    errors.reduce((sum, { count }) => sum + count, 0),
    600,
  );
  assert.deepEqual([errors.length, errors[0]?.code], [255, "OTHER"]);
});

test("a brown-out is reported without failures, but writes that are always slower than reads are not one", async () => {
  const slow = await run({
    lengthMs: 40_000,
    marks: [["fault", 5_000]],
    fate: (request) => (request.op === "append" && within(request, 5, 38) ? { tookMs: 600 } : undefined),
  });
  assert.match(
    firstLine(slow.text),
    /^RTO 0 s, .* Brown-out for 3[23]\.\d s: latency 600 ms instead of 5\.0 ms\.$/,
  );
  assert.match(slow.page, /Brown-outs .* 600 ms 5\.0 ms new-connection clients/);
  const fitful = await run({
    lengthMs: 30_000,
    fate: ({ atMs }) => (atMs > 10_000 && atMs % 2_000 < 1_000 ? { tookMs: 900 } : undefined),
  });
  assert.match(firstLine(fitful.text), /Brown-out for 1[89]\.\d s: latency 900 ms/);
  const usual = await run({ lengthMs: 20_000, fate: ({ op }) => ({ tookMs: op === "append" ? 120 : 1 }) });
  assert.doesNotMatch(usual.text, /brown-out/i);
});

test("a second fault that lasts until its heal proves no RTO", async () => {
  const { exitCode, text } = await run({
    lengthMs: 25_000,
    marks: [
      ["fault", 3_000],
      ["heal", 8_000],
      ["fault", 12_000],
      ["heal", 17_000],
    ],
    objective: "recovery 30s",
    fate: (request) => (within(request, 3, 4) || within(request, 12, 17) ? REFUSED : undefined),
  });
  assert.equal(exitCode, 5);
  assert.match(firstLine(text), /^RTO 5\.0 s \(the longest of 2 outages, until the fault was healed\)/);
});

test("a heal that is marked just after it took effect proves no RTO either", async () => {
  const healedAt = (atMs: number) =>
    run({
      lengthMs: 16_000,
      marks: [
        ["fault", 3_000],
        ["heal", atMs],
      ],
      objective: "recovery 40s",
      fate: (request) => (within(request, 3, 8) ? REFUSED : undefined),
    });
  assert.deepEqual([(await healedAt(8_300)).exitCode, (await healedAt(11_000)).exitCode], [5, 0]);
});

test("an uncounted outage beyond the RTO objective, or a failed command, is a warning", async () => {
  const base = {
    lengthMs: 24_000,
    clients: MEASUREMENT_CLIENT_KINDS,
    marks: [["fault", 3_000]],
    objective: "recovery 3s",
  } as const;
  const pools = await run({
    ...base,
    fate: (request) => (within(request, 3, request.profile === "pool" ? 18 : 4) ? REFUSED : undefined),
  });
  assert.match(pools.text, /^Result +Met, but the outage of pool clients exceeds the RTO objective$/m);
  const stalled = await run({
    ...base,
    ratePerSecond: 50,
    objective: "recovery 500ms",
    fate: (request) => (within(request, 3, 3.95) ? { tookMs: 3_950 - request.atMs } : undefined),
  });
  assert.equal(stalled.exitCode, 5);
  assert.deepEqual(drillWarnings(stalled.result), [
    "the write gap exceeds the RTO objective",
    "no request failed, so no recovery was measured",
  ]);
  const unhealed = await run({
    ...base,
    failedCommands: [{ command: "heal", exitCode: 3 }],
    fate: () => undefined,
  });
  assert.match(
    unhealed.text,
    /^Result +Met, but the --heal command failed with exit code 3; no request failed, so no recovery was measured$/m,
  );
  assert.match(unhealed.text, /^Note +no request failed; check that the fault took effect$/m);
  assert.match(unhealed.junit, /name="the heal command succeeded">\n +<failure /);
  assert.deepEqual([pools.exitCode, unhealed.exitCode], [0, 0]);
  for (const { html } of [pools, stalled, unhealed]) assert.doesNotMatch(html, /class="badge met"/);
});

test("a fault that no client noticed exits with 0, but is not shown as a proven recovery", async () => {
  const base = { lengthMs: 10_000, marks: [["fault", 3_000]], objective: "rto 5s" } as const;
  const { exitCode, text, html } = await run({ ...base, fate: () => undefined });
  assert.equal(exitCode, 0);
  assert.match(text, /^Result +Met, but no request failed, so no recovery was measured$/m);
  assert.doesNotMatch(html, /class="badge met"/);
  let failuresLeft = 1;
  const stray = await run({
    ...base,
    fate: (request) => (within(request, 5, 6) && failuresLeft-- > 0 ? REFUSED : undefined),
  });
  assert.equal(stray.exitCode, 0);
  assert.match(stray.text, /^Result +Met, but only isolated requests failed, so no recovery was measured$/m);
  const noticed = await run({ ...base, fate: (request) => (within(request, 3, 4) ? REFUSED : undefined) });
  assert.match(noticed.text, /^Result +Met$/m);
});

test("a pool with one bad connection in ten is not green, whatever its last requests return", async () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const random = seededRandom(seed);
    const { html } = await run({
      lengthMs: 30_000,
      clients: ["new-connection", "pool"],
      marks: [["fault", 3_000]],
      objective: "recovery 10s",
      fate: ({ profile, op, atMs }) =>
        profile === "pool" && op === "append" && atMs > 3_000 && random.next() < 0.1 ? READ_ONLY : undefined,
    });
    assert.match(
      html,
      /Objective met, but pool clients (did not recover|may not have recovered)/,
      `seed ${seed}`,
    );
  }
});

test("each loss is measured up to the fault or outage that follows it", async () => {
  const lostOr = (lost: (request: ScriptedRequest) => boolean) => (request: ScriptedRequest) =>
    lost(request) ? { lost: true } : within(request, 5, 7) || within(request, 30, 36) ? REFUSED : undefined;
  const rpo = async (lost: (request: ScriptedRequest) => boolean, marks: RunScript["marks"] = []) => {
    const { result, exitCode, junit } = await run({
      lengthMs: 42_000,
      ratePerSecond: 20,
      marks,
      objective: "rpo 3s",
      fate: lostOr(lost),
    });
    assert.equal(/failures="0"/.test(junit), exitCode === 0);
    return [Math.round((result.status.rpoMs ?? Number.NaN) / 1_000), exitCode];
  };
  const both = [
    ["fault", 5_000],
    ["fault", 30_000],
  ] as const;
  assert.deepEqual(await rpo((request) => within(request, 4, 5)), [1, 0]);
  assert.deepEqual(await rpo((request) => within(request, 4, 5) || within(request, 28, 30), both), [2, 0]);
  assert.deepEqual(await rpo((request) => within(request, 19, 20), both), [11, 1]);
  // As after a restore from a backup: everything since some point is gone, whatever outages there were since.
  assert.deepEqual(await rpo((request) => within(request, 2, 5) || within(request, 7, 30)), [28, 1]);
});

test("a known outage is still shown if the run ends too soon after a later fault", async () => {
  const { text, exitCode } = await run({
    lengthMs: 20_000,
    marks: [
      ["fault", 3_000],
      ["fault", 18_500],
    ],
    objective: "recovery 8s",
    fate: (request) => (within(request, 3, 13) ? REFUSED : undefined),
  });
  assert.equal(exitCode, 1);
  assert.match(firstLine(text), /^RTO at least 10\.0 s/);
  assert.match(text, /^recovery time \(RTO\) +8\.00 s +at least 10\.0 s +missed$/m);
});

test("an objective that would drop or misread a limit is refused", () => {
  for (const text of ["loss 0, rpo 5s", "recovery 5s, rto 9s", "rpo 30", "pools"])
    assert.throws(() => parseObjectives(text), /repeats|invalid objective/, text);
  assert.deepEqual(parseObjectives("RPO 0").loss, { unit: "writes", most: 0 });
});

test("an uneventful run reports no fault, heal, restore, replica or prediction", async () => {
  const { text, page, exitCode } = await run({
    lengthMs: 6_000,
    objective: "recovery 5s",
    fate: () => undefined,
  });
  assert.equal(exitCode, 5);
  assert.match(firstLine(text), /^RTO not measured \(no fault was marked\)/);
  const body = page.replace(/How it was measured.*/s, "");
  for (const report of [text, body])
    assert.doesNotMatch(report, /the fault|heal|restor|replica|predict|unknown/i);
  assert.doesNotMatch(page, /outlast drill run/);
});

test("a consistency violation takes two lines in the terminal, and its counterexample is in the report", async () => {
  const at = (process: number, ms: number) => ({
    process,
    invoked: ms * 1e6 + 123_456,
    completed: ms * 1e6 + 2_345_678,
  });
  const more: Operation[] = [
    { ...at(9_001, 1_000), op: "write", key: "x", input: "old", outcome: "ok" },
    { ...at(9_002, 2_000), op: "write", key: "x", input: "new", outcome: "ok" },
    { ...at(9_003, 3_000), op: "read", key: "x", output: "old", outcome: "ok" },
  ];
  const { text, page } = await run({
    lengthMs: 6_000,
    marks: [["fault", 2_000]],
    fate: () => undefined,
    more,
  });
  assert.match(
    text,
    /^Violation +Not linearizable: clients saw values of the key x [^\n]*\.\n +The counterexample is in report\.html\.\nLoad/m,
  );
  assert.match(text, /^Result +Measured: consistency was violated$/m);
  assert.match(page, /Counterexample .* read x and got &quot;old&quot;/s);
  for (const report of [text, page]) assert.doesNotMatch(report, /\d\.\d{4}/);
});

/** Returns one client's longest run of failed requests, up to the next success. Infinity if its last request failed. */
function longestFailure(operations: readonly Operation[]): number {
  let longest = 0;
  let since: number | null = null;
  for (const { scheduled = 0, completed = 0, outcome } of operations) {
    if (outcome !== "ok" || completed - scheduled > DEADLINE_MS * 1e6) since ??= scheduled;
    else if (since !== null) [longest, since] = [Math.max(longest, scheduled - since), null];
  }
  return since === null ? longest / 1e6 : Infinity;
}

function longestWriteGap(operations: readonly Operation[]): number {
  const acknowledged = operations.filter(({ op, outcome }) => op === "append" && outcome === "ok");
  const times = acknowledged.map(({ completed = 0 }) => completed / 1e6).sort((a, b) => a - b);
  return Math.max(0, ...times.slice(1).map((time, index) => time - (times[index] ?? 0)));
}

const second = fc.integer({ min: 0, max: 400 }).map((tenths) => tenths / 10);
const troubles = fc.array(
  fc.record({
    fromS: second,
    forS: fc.oneof(fc.constantFrom(0.05, 0.3, 1), second),
    profiles: fc.subarray<string>([...MEASUREMENT_CLIENT_KINDS], { minLength: 1 }),
    regions: fc.subarray(["paris", "rome"], { minLength: 1 }),
    kind: fc.constantFrom("down", "down", "read-only", "late", "flapping"),
  }),
  { maxLength: 6 },
);
const generated = fc.record({
  troubles,
  clients: fc.subarray([...MEASUREMENT_CLIENT_KINDS], { minLength: 1 }),
  regions: fc.constantFrom(["paris"], ["paris", "rome"]),
  marks: fc.array(fc.tuple(fc.constantFrom("fault", "fault", "heal"), second), { maxLength: 5 }),
  ratePerSecond: fc.constantFrom(2, 2, 10, 10, 10, 55),
  limitS: fc.integer({ min: 1, max: 20 }),
});

test("the headline is never better than the worst outage that a simple calculation finds", async () => {
  const seen = { met: 0, missed: 0, several: 0, stuck: 0 };
  const property = fc.asyncProperty(generated, async ({ troubles: all, marks, limitS, ...load }) => {
    const { result, operations, text, html, junit, exitCode } = await run({
      ...load,
      lengthMs: 45_000,
      marks: marks.map(([mark, atS]) => [mark, atS * 1000] as const).sort((a, b) => a[1] - b[1]),
      objective: `recovery ${limitS}s`,
      fate(request) {
        for (const { fromS, forS, profiles, regions, kind } of all) {
          const hit = profiles.includes(request.profile) && regions.includes(request.region);
          if (!hit || !within(request, fromS, fromS + forS)) continue;
          if (kind === "down" || (kind === "flapping" && request.atMs % 700 < 400)) return REFUSED;
          if (kind === "read-only" && request.op === "append") return READ_ONLY;
          if (kind === "late") return { tookMs: 1_500 };
        }
        return undefined;
      },
    });
    const streams = Object.values(
      Object.groupBy(operations.slice(0, -1), (one) => `${one.region} ${one.profile}`),
    );
    const own = streams.flatMap((stream) => (stream === undefined ? [] : [stream]));
    const counted = load.clients.includes("new-connection")
      ? own.filter(([first]) => first?.profile === "new-connection")
      : own;
    const worstMs = Math.max(...counted.map(longestFailure));
    const { rtoMs, writeGapMs, recoveryTimeMs } = result.status;
    const shown = /RTO (?:([\d.]+) s|(at least|unknown|not measured))/.exec(firstLine(text));
    assert.ok(shown !== null, text);

    assert.ok((rtoMs ?? Infinity) >= worstMs - 0.01, `${rtoMs} < ${worstMs}`);
    if (shown[1] !== undefined)
      assert.ok(Number(shown[1]) * 1000 >= worstMs - 50, `${shown[0]} < ${worstMs}`);
    if (shown[2] === "not measured") assert.equal(worstMs, 0);
    if (worstMs > limitS * 1000 + 0.01) assert.equal(exitCode, 1, text);
    assert.ok((writeGapMs?.worst ?? 0) >= Math.max(...counted.map(longestWriteGap)) - 0.01);
    // The upper bound spans all faults: from a mark up to 2 s early until the first request after the last fault.
    const spanS =
      Math.max(0, ...all.map(({ fromS, forS }) => fromS + forS)) -
      Math.min(45, ...all.map(({ fromS }) => fromS));
    assert.ok((rtoMs ?? 0) <= (all.length === 0 ? 0 : (spanS + 2.5) * 1000), text);
    if (own.some((stream) => longestFailure(stream) === Infinity)) {
      seen.stuck += 1;
      for (const report of [firstLine(text), html, junit]) assert.match(report, /did not recover/);
      assert.doesNotMatch(html, /class="badge met"/);
      assert.doesNotMatch(junit, /failures="0"/);
    }
    seen.met += Number(exitCode === 0);
    seen.missed += Number(exitCode === 1);
    seen.several += Number((rtoMs ?? 0) > (recoveryTimeMs.worst ?? Infinity) + 1_000);
  });
  await fc.assert(property, {
    seed: 20_261_226,
    numRuns: 80,
  });
  for (const [name, count] of Object.entries(seen))
    assert.ok(count >= 3, `only ${count} runs were "${name}"`);
});

test("a final outage caused by a late load generator is inconclusive, and a real one misses the RTO", async () => {
  const exitCodeWith = async (first: (request: ScriptedRequest) => boolean, last: ScriptedOutcome) => {
    const { exitCode } = await run({
      lengthMs: 16_000,
      marks: [
        ["fault", 2_000],
        ["heal", 12_000],
      ],
      objective: "rto 300s",
      fate: (request) => (within(request, 13, 16) ? last : first(request) ? REFUSED : undefined),
    });
    return exitCode;
  };
  const notSent: ScriptedOutcome = { error: "NOT_SENT", lateMs: 1_500 };
  assert.equal(await exitCodeWith((request) => within(request, 2, 3), notSent), 5);
  assert.equal(await exitCodeWith((request) => within(request, 2, 3), REFUSED), 1);
  assert.equal(await exitCodeWith((request) => within(request, 2, 13), REFUSED), 1);
});
