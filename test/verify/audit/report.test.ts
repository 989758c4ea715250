// Tests what an audit report says about records, with a simulated clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProofRecord, Proofs } from "../../../src/core/api/proof-record.ts";
import { assessProofs } from "../../../src/storage/proof/assess.ts";
import { auditPage } from "../../../src/verify/audit/page.ts";
import { parseReportPeriod } from "../../../src/verify/audit/period.ts";
import { buildAuditReport, recordOf } from "../../../src/verify/audit/report.ts";
import { auditText } from "../../../src/verify/audit/text.ts";
import { DAY_MS, exampleDrill, exampleProof, exampleSchedule } from "../../support/example-proofs.ts";
import { exampleYear, MARKUP, PASSWORD } from "./example-year.ts";

function reportOf(proofs: Partial<Proofs>, from = "2025-01-01", to = "2025-12-31", now = "2026-01-10") {
  const generated = new Date(now).toISOString();
  return buildAuditReport(
    { records: [], schedules: [], damaged: [], ...proofs },
    parseReportPeriod(from, to, Date.parse(now)),
    { generated, outlastVersion: "1.0.0", location: "/records", name: null },
  );
}

const inScope = (record: ProofRecord, scope: Partial<ProofRecord["scope"]>): ProofRecord => ({
  ...record,
  scope: { ...record.scope, ...scope },
});

test("a year lists every due test, the failure with its retest, the skipped month and the incident", () => {
  const report = reportOf(exampleYear(2025));
  const monthly = report.tests.find(({ type }) => type === "rehearsal")?.due ?? [];
  assert.equal(monthly.length, 12);
  assert.deepEqual(
    monthly.filter(({ status }) => status !== "on-time").map(({ due, status }) => [due, status]),
    [["2025-07-01T03:00:00.000Z", "missed"]],
  );
  assert.deepEqual(
    report.failures.map(({ record, passedRetest }) =>
      [record, passedRetest ?? record].map((file) => recordOf(report, file).start.slice(0, 10)),
    ),
    [["2025-03-01", "2025-03-03"]],
  );
  assert.deepEqual(report.summary.runs, {
    user: { measured: 0, passed: 11, failed: 1, inconclusive: 0, untested: 0, unfinished: 0 },
    sample: { measured: 0, passed: 4, failed: 0, inconclusive: 0, untested: 0, unfinished: 0 },
  });
  const page = auditPage(report);
  assert.match(page, /1 test did not run: rehearsal of shop, due 2025-07-01/);
  assert.match(page, /RTO 12 min 34 s, objective 30 min: met/);
  assert.match(page, /the lease of paris expired/);
  assert.equal(page.match(/Sample application only/g)?.length, 4);
});

test("in that year, only the failed test and the skipped month raise an alert", () => {
  const { records, schedules } = exampleYear(2025);
  const subject = {
    name: "shop",
    location: { kind: "folder", path: "/records" },
    type: "rehearsal",
    configuration: "sha256:first",
    scheduled: [],
  } as const;
  const days = Array.from(
    { length: 365 },
    (_, day) => new Date(Date.parse("2025-01-01T12:00Z") + day * DAY_MS),
  );
  const alerts = days.flatMap((day) => {
    const known = {
      records: records.filter(({ start }) => start <= day.toISOString()),
      schedules,
      damaged: [],
    };
    const { problems } = assessProofs(subject, known, null, day.getTime());
    return problems.map(({ code, severity = "failing" }) => ({
      alert: `${code} ${severity}`,
      day: day.toISOString().slice(0, 10),
    }));
  });
  assert.deepEqual(
    [...Map.groupBy(alerts, ({ alert }) => alert)].map(([alert, all]) => [
      alert,
      all[0]?.day,
      all.at(-1)?.day,
    ]),
    [
      ["PROOF_FAILED failing", "2025-03-01", "2025-03-02"],
      ["PROOF_MISSING unknown", "2025-07-01", "2025-07-01"],
      ["PROOF_OVERDUE failing", "2025-07-02", "2025-07-31"],
    ],
  );
});

test("no output passes a verdict, shows a password or contains a user's markup", () => {
  const report = reportOf({
    ...exampleYear(2025),
    damaged: [{ file: MARKUP, reason: `\u001b[2J${MARKUP}` }],
  });
  for (const output of [auditPage(report), auditText(report), JSON.stringify(report)])
    assert.doesNotMatch(output, new RegExp(`complian|${PASSWORD}`, "i"));
  assert.doesNotMatch(auditPage(report), /<script|<img/);
  assert.ok(!auditText(report).includes("\u001b"));
});

test("only a pass of the same test with the same data and environment is a retest", () => {
  const failure = exampleProof("2025-03-01", "failed");
  const pass = exampleProof("2025-03-02");
  for (const scope of [{ data: "sample" }, { environment: "lab" }, { name: "blog" }] as const) {
    const report = reportOf({ records: [failure, inScope(pass, scope)] });
    assert.equal(report.failures[0]?.passedRetest, null, JSON.stringify(scope));
    assert.match(auditText(report), /No retest has passed after the rehearsal of shop on 2025-03-01/);
  }
});

test("a drill at another site is no retest, unless an operator accepts it, which the report points out", () => {
  const reportWith = (retest: Parameters<typeof exampleDrill>[2]) =>
    reportOf({
      records: [exampleDrill("2025-03-01", "failed"), exampleDrill("2025-03-02", "passed", retest)],
    });
  assert.match(auditPage(reportWith({ site: "dublin" })), /No comparable pass in 1 later run.*--site paris/);
  const accepted = reportWith({ site: "dublin", clearsFailures: true });
  assert.match(auditPage(accepted), /At another site.*accepted by an operator/);
  assert.match(auditText(accepted), /An operator cleared 1 failure/);
  assert.doesNotMatch(auditPage(reportWith({ clearsFailures: true })), /No retest|another site|operator/);
});

test("retests are counted, also after the period, and a change of settings is pointed out", () => {
  const pass = exampleProof("2026-01-05");
  const report = reportOf({
    records: [
      exampleProof("2025-12-29", "failed"),
      exampleProof("2025-12-30", "not-started"),
      exampleProof("2025-12-31T23:59:59.999Z", "inconclusive"),
      { ...pass, versions: { ...pass.versions, configuration: "sha256:relaxed" } },
    ],
  });
  assert.deepEqual(
    report.failures.map(({ retests }) => retests),
    [2, 2, 1],
  );
  assert.equal(report.summary.runs.user.passed, 0);
  assert.match(auditPage(report), /after the period.*With changed settings/);
  assert.match(auditText(report), /No test with your own data passed in this period for: shop/);
});

test("the summary counts untested runs apart, and names a test once for each day", () => {
  const notStarted = exampleProof("2025-03-01T04:00:00Z", "not-started");
  const reasons = [{ code: "HOST_CANNOT_TEST", message: "" }];
  const text = auditText(
    reportOf({
      records: [
        exampleProof("2025-03-01T01:00:00Z", "failed"),
        exampleProof("2025-03-01T02:00:00Z", "failed"),
        { ...notStarted, result: { ...notStarted.result, reasons } },
      ],
    }),
  );
  assert.match(text, /2 failed, 1 could not be tested\n/);
  assert.match(text, /after the rehearsal of shop on 2025-03-01 \(\d times\)\./);
});

test("a failure and a due test that were outstanding when the period began are listed", () => {
  const yearly = {
    timing: { kind: "cron", pattern: "0 3 1 12 *", timeZone: "UTC" },
    graceMs: DAY_MS,
  } as const;
  const schedules = [exampleSchedule("2024-01-01", yearly)];
  const quarter = (...records: ProofRecord[]) => reportOf({ schedules, records }, "2025-01-01", "2025-03-31");
  assert.equal(quarter().summary.due.missed, 1);
  const failed = exampleProof("2024-12-01T04:00Z", "failed");
  assert.deepEqual([quarter(failed).tests[0]?.due, quarter(failed).failures.length], [[], 1]);
  assert.deepEqual(quarter(failed, exampleProof("2024-12-02")).failures, []);
});

test("a time without a schedule is reported, because nothing can be missed in it", () => {
  const schedules = [exampleSchedule("2025-02-10"), exampleSchedule("2025-02-20", null)];
  const report = reportOf({ schedules });
  assert.deepEqual(
    report.tests[0]?.schedules.map(({ until, schedule }) => [until.slice(0, 10), schedule !== null]),
    [
      ["2025-02-10", false],
      ["2025-02-20", true],
      ["2026-01-01", false],
    ],
  );
  assert.match(auditText(report), /had no schedule/);
  assert.match(auditText(reportOf({ schedules }, "2025-06-01")), /had no schedule/);
  assert.match(auditText(reportOf({})), /No test was scheduled or recorded/);
});

test("passes with the sample application and real failovers are no evidence about the user's data", () => {
  const records = [
    inScope(exampleProof("2025-03-01"), { data: "sample" }),
    exampleProof("2025-04-01", "completed", { type: "failover" }),
  ];
  assert.match(
    auditText(reportOf({ records })),
    /No test with your own data passed in this period for: shop/,
  );
});

test("a record from the future makes the report incomplete, and is no retest", () => {
  const report = reportOf({ records: [exampleProof("2025-03-01", "failed"), exampleProof("2030-01-01")] });
  assert.deepEqual([report.summary.isComplete, report.failures[0]?.passedRetest], [false, null]);
  assert.match(auditPage(report), /dated 2030-01-01.*in the future/);
});

test("a period that has not ended is reported up to the present", () => {
  const report = reportOf(
    { schedules: [exampleSchedule("2024-12-20")] },
    "2025-01-01",
    "2025-12-31",
    "2025-02-01T12:00Z",
  );
  assert.deepEqual(
    report.tests[0]?.due.map(({ status }) => status),
    ["missed", "pending"],
  );
  assert.match(auditText(report), /has not ended/);
});

test("a failover that failed, and a due test that a new schedule cancelled, are pointed out", () => {
  const text = auditText(
    reportOf({
      records: [exampleProof("2025-04-01", "failed", { type: "failover" })],
      schedules: [exampleSchedule("2024-12-20"), exampleSchedule("2025-01-01T12:00Z", null)],
    }),
  );
  assert.match(text, /did not complete: failover of shop on 2025-04-01/);
  assert.match(text, /1 test became due, but did not run/);
});
