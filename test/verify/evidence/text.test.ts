// Tests a drill's summary sentence, its tables and its output for CI systems.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DrillResult, DrillStatus } from "../../../src/core/results/drill-result.ts";
import { blankStatus } from "../../../src/verify/evidence/blank-status.ts";
import { drillText, runsSummary, runsTable } from "../../../src/verify/evidence/text/drill-table.ts";
import { drillHeadline } from "../../../src/verify/evidence/text/headline.ts";
import { drillJunitXml } from "../../../src/verify/evidence/junit.ts";
import { formatCount, formatDuration, formatShortDuration } from "../../../src/core/text/quantities.ts";
import { parseDrillResult } from "../../../src/verify/evidence/result-schema.ts";
import { drillResultList } from "../../../src/verify/evidence/summary.ts";
import { sampleDrill } from "./sample-drill.ts";
import { escapeXml } from "../../../src/verify/evidence/junit-xml.ts";

const withStatus = (change: Partial<DrillStatus>): DrillResult => {
  const { result } = sampleDrill();
  return { ...result, status: { ...result.status, ...change } };
};
/** As earlier releases stored it: `counted` is the worst of the counted clients. */
const recovered = (counted: number | null, others: Record<string, number | null> = {}) => ({
  recoveryTimeMs: {
    worst: counted,
    worstAt: { region: "asia", profile: "kernel" },
    byRegion: { asia: { kernel: counted }, "eu-west": others },
  },
  outages: [],
});

test("a drill is summarised in a headline", () => {
  const result = withStatus({
    ...recovered(912),
    writeGapMs: { worst: 1_210, allClients: 1_100 },
    acknowledgedWrites: 4_812,
  });
  assert.equal(
    drillHeadline(result),
    "Paris lost. RTO 0.9 s, write gap 1.2 s. RPO 0 s: 0 of 4 812 acknowledged writes lost. Linearizable.",
  );
});

test("writes overwritten by conflict resolution are reported beside the lost ones", () => {
  const divergence = {
    sites: ["paris", "frankfurt"],
    accounts: 100,
    apartAtMs: 1_000,
    agreedAtMs: 8_000,
    differed: [],
    different: [],
    acknowledged: 1_004,
    overwritten: 321,
    missingAt: {},
    spentTwice: [],
    olderWon: null,
    over: [],
  };
  const headlineWith = (change: object) =>
    drillHeadline(withStatus({ divergence: { ...divergence, ...change } }));
  assert.match(headlineWith({}), / writes lost\. 321 of 1 004 acknowledged purchases overwritten\./);
  assert.match(headlineWith({ overwritten: null }), / writes lost\. Overwritten purchases unknown\./);
  const both = [withStatus({ divergence }), withStatus({})];
  assert.match(runsTable(drillResultList(both)), / LOST  OVERWRITTEN .*\n.* 0 +321 .*\n.* 0 +- /);
  assert.doesNotMatch(runsTable(drillResultList([withStatus({})])), /OVERWRITTEN/);
  const different = [{ account: "account-1", holds: { paris: "5 a", frankfurt: "5 b" } }];
  assert.doesNotMatch(headlineWith({ different }), /overwritten/i); // a verdict reports that they never converged
});

test("a result of an earlier release is shown with its longest outage", () => {
  const outages = [{ region: "asia", profile: "kernel", fromAtMs: 20_000, toAtMs: 23_100 }];
  assert.match(drillHeadline(withStatus({ ...recovered(912), outages })), /lost\. RTO 3\.1 s\. RPO /);
});

test("clients near the lost site are not passed over when the others did not fail", () => {
  assert.match(
    drillHeadline(withStatus(recovered(0, { kernel: 940 }))),
    /RTO 0 s\..* Outage of virtual-ip clients in eu-west: 0\.9 s\./,
  );
  const outages = [{ region: "eu-west", profile: "dns", fromAtMs: 10_000, toAtMs: null }];
  assert.match(
    drillHeadline(withStatus({ ...recovered(0, { dns: null }), outages })),
    /^Paris lost\. The dns clients did not recover\. RTO 0 s\./,
  );
});

test("a journal that could not be checked is named beside the verdicts that hold", () => {
  const verdicts = sampleDrill().result.status.verdicts.map((each) =>
    each.model === "journal" ? { ...each, verdict: "unknown" as const } : each,
  );
  const text = drillHeadline(withStatus({ verdicts }));
  for (const sentence of [/ Linearizable\./, / Writes not verified\./]) assert.match(text, sentence);
});

test("an unknown figure is shown as unknown, never as 0 or as success", () => {
  const unknown = {
    lostAcknowledgedWrites: null,
    conclusive: false,
    reasons: ["read-back of london failed"],
  };
  const text = drillHeadline(withStatus({ ...recovered(null), ...unknown, outages: [], verdicts: [] }));
  assert.equal(
    text,
    "Paris lost. RTO unknown. RPO unknown: the read-back was incomplete. No verdict on consistency. Inconclusive: read-back of london failed.",
  );
  assert.match(
    drillHeadline(withStatus({ lostAcknowledgedWrites: 3, recoveryPointMs: null })),
    /RPO unknown: at least 3 of 9 750 acknowledged writes lost\./,
  );
  assert.match(
    drillHeadline({ ...sampleDrill().result, status: blankStatus("aborted", ["interrupted"]) }),
    /aborted: interrupted/,
  );
});

test("lost writes are reported as the RPO, followed by other journal anomalies", () => {
  const { result } = sampleDrill({ lost: 3 });
  assert.match(
    drillHeadline(result),
    /RPO 0\.3 s: 3 of 9 750 acknowledged writes lost\. Linearizable\. Outage /,
  );
  assert.match(
    drillText(result),
    /^Violation +Writes not intact: 3 writes lost\.\n +The counterexample is in report\.html; writes\.csv /m,
  );
  const verdicts = result.status.verdicts.map((verdict) => ({ ...verdict, statistics: { duplicated: 2 } }));
  assert.match(drillHeadline(withStatus({ verdicts })), /Linearizable\. 2 writes stored more than once\./);
});

test("a table of runs counts all of them", () => {
  const bad = { ...sampleDrill().result, status: blankStatus("aborted", ["killed"]) };
  const list = drillResultList([sampleDrill({ seed: 1 }).result, sampleDrill({ seed: 2 }).result, bad]);
  assert.equal(runsTable(list).trimEnd().split("\n").length, 4);
  assert.match(runsSummary(list), /3, all counted: 2 met, 1 aborted/);
  assert.match(runsSummary(list), /worst unknown/);
  assert.match(runsSummary(list), /lost over all runs: unknown/);
});

test("numbers are formatted with their magnitude and unit", () => {
  assert.deepEqual([0, 45.2, 99.6, 912, 59_960, 125_000].map(formatShortDuration), [
    "0 ms",
    "45 ms",
    "0.1 s",
    "0.9 s",
    "1 min 0 s",
    "2 min 5 s",
  ]);
  assert.deepEqual([0, 0.42, 4.24, 912.4, 999.7, 1_240, 12_400, 125_000, -3].map(formatDuration), [
    "0 ms",
    "0.42 ms",
    "4.2 ms",
    "912 ms",
    "1.00 s",
    "1.24 s",
    "12.4 s",
    "125 s",
    "-3.0 ms",
  ]);
  assert.deepEqual([0, 999, 4_812, 1_234_567].map(formatCount), ["0", "999", "4 812", "1 234 567"]);
});

test("JUnit: inconclusive is an error, a miss is a failure, and all text is escaped", () => {
  const nasty = `<a & "b">\u0000\uD800]]>\n`;
  const { result } = sampleDrill({ lost: 2 });
  const xml = drillJunitXml(
    drillResultList([
      { ...result, status: { ...result.status, reasons: [nasty] } },
      sampleDrill({ conclusive: false }).result,
    ]),
  );
  assert.equal(escapeXml(nasty), "&lt;a &amp; &quot;b&quot;&gt;\uFFFD\uFFFD]]&gt;&#10;");
  assert.match(xml, /tests="6" failures="2" errors="0"/);
  assert.match(xml, /tests="6" failures="0" errors="3"/);
  assert.equal(xml.match(/<testcase /g)?.length, 12);
});

test("JUnit: repeated runs of a drill get distinct names, and the first keeps its plain name", () => {
  const { result } = sampleDrill();
  const casesIn = (runs: number) =>
    drillJunitXml(drillResultList(Array.from({ length: runs }, () => result))).match(
      /classname="[^"]*" name="[^"]*"/g,
    ) ?? [];
  const three = casesIn(3);
  assert.equal(new Set(three).size, three.length);
  assert.deepEqual(three.slice(0, casesIn(1).length), casesIn(1));
});

test("a result round-trips through result.json", () => {
  const { result } = sampleDrill({ lost: 2 });
  const parsed = parseDrillResult(JSON.stringify(result));
  assert.ok(parsed.kind === "result");
  assert.deepEqual(parsed.result, JSON.parse(JSON.stringify(result)));
});
