import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DAY_MS,
  exampleDrill,
  exampleFailover,
  exampleProof,
  exampleSchedule,
  MONTHLY,
} from "../../../test/support/example-proofs.ts";
import type { ProofOutcome, ProofRecord, Proofs } from "../../core/api/proof-record.ts";
import { assessProofs, type CurrentEngine } from "./assess.ts";
import { duePeriods } from "./due-periods.ts";
import { scheduleChanges } from "./schedules.ts";
import { proofSamples } from "./status.ts";
import type { ProofSubject } from "./subject.ts";

const configuration = "sha256:first";
const REHEARSAL: ProofSubject = {
  name: "shop",
  location: { kind: "folder", path: "/records" },
  type: "rehearsal",
  configuration,
  scheduled: [
    { type: "rehearsal", scope: { name: "shop", subject: null }, schedule: MONTHLY, configuration },
  ],
};
const PLAN: ProofSubject = { ...REHEARSAL, type: "drill", scheduled: [] };
const SCHEDULE = exampleSchedule("2026-12-15");

function problems(
  now: string | number,
  proofs: Partial<Proofs>,
  subject = REHEARSAL,
  engine: CurrentEngine | null = null,
) {
  const all = { records: [], schedules: subject === PLAN ? [] : [SCHEDULE], damaged: [], ...proofs };
  return assessProofs(subject, all, engine, new Date(now).getTime()).problems.map(
    ({ code, severity = "failing" }) => `${severity} ${code}`,
  );
}

const drill = (time: string, outcome: ProofOutcome, scope: Partial<ProofRecord["scope"]> = {}) =>
  exampleProof(time, outcome, {
    type: "drill",
    scope: {
      name: "shop",
      subject: "isolate-site",
      data: "sample",
      environment: "lab",
      site: null,
      ...scope,
    },
  });

test("in a simulated year, a failed test and a skipped month each raise a problem until the next run", () => {
  const months = [1, 2, 3, 4, 5, 6, 8, 9, 10, 11, 12].map(
    (month) => `2027-${String(month).padStart(2, "0")}-01T03:00Z`,
  );
  const records = [
    ...months.map((time) => exampleProof(time, time.startsWith("2027-03") ? "failed" : "passed")),
    exampleProof("2027-03-04T09:00Z"),
  ].sort((a, b) => a.start.localeCompare(b.start));
  const changes: string[] = [];
  let previous = "";
  for (let nowMs = Date.parse("2026-12-15T12:00Z"); nowMs < Date.parse("2028-01-01"); nowMs += DAY_MS) {
    const sofar = records.filter(({ start }) => Date.parse(start) <= nowMs);
    const current = problems(nowMs, { records: sofar }).join() || "healthy";
    if (current !== previous) changes.push(`${new Date(nowMs).toISOString().slice(5, 10)} ${current}`);
    previous = current;
  }
  assert.deepEqual(changes, [
    "12-15 unknown PROOF_MISSING",
    "01-01 healthy",
    "03-01 failing PROOF_FAILED",
    "03-04 healthy",
    "07-01 unknown PROOF_MISSING",
    "07-02 failing PROOF_OVERDUE",
    "08-01 healthy",
  ]);
  const [fromMs, toMs] = [Date.parse("2027-01-01"), Date.parse("2028-01-01")];
  const { periods } = duePeriods({ records, schedules: [SCHEDULE] }, { fromMs, toMs, nowMs: toMs });
  const missed = periods.filter(({ status }) => status !== "on-time");
  assert.deepEqual(
    missed.map(({ dueMs }) => dueMs),
    [Date.parse("2027-07-01T03:00Z")],
  );
});

test("an older pass stands only until the next run should have ended, because its record may not have been stored", () => {
  const records = [exampleProof("2027-01-01T03:00Z", "passed", { end: "2027-01-01T03:30:00.000Z" })];
  assert.deepEqual(problems("2027-02-01T04:59Z", { records }), []);
  assert.deepEqual(problems("2027-02-01T05:00Z", { records }), ["unknown PROOF_MISSING"]);
  const schedules = [SCHEDULE, exampleSchedule("2027-02-01T06:00Z", { ...MONTHLY, graceMs: 5 * DAY_MS })];
  assert.deepEqual(problems("2027-02-10", { records, schedules }, PLAN), ["unknown PROOF_MISSING"]);
  assert.deepEqual(
    problems("2027-02-01T09:00Z", { records: [...records, exampleProof("2027-02-01T08:00Z")] }),
    [],
  );
});

test("a drill of the sample application does not count for a schedule that needs the user's data", () => {
  const scope = { name: "shop", subject: "isolate-site" };
  const schedules = [
    exampleSchedule("2026-12-15", { ...MONTHLY, needsUserData: true }, { type: "drill", scope }),
  ];
  const range = { fromMs: 0, toMs: Date.parse("2027-01-03"), nowMs: Date.parse("2027-01-03") };
  const outcomeWith = (data: "user" | "sample") => {
    const records = [drill("2027-01-01T03:00Z", "passed", { data })];
    const [period] = duePeriods({ schedules, records }, range).periods;
    return [period?.status, ...problems("2027-01-03", { schedules, records }, PLAN)];
  };
  assert.deepEqual(outcomeWith("user"), ["on-time"]);
  assert.deepEqual(outcomeWith("sample"), ["overdue", "failing PROOF_OVERDUE"]);
});

test("only a test that passes clears a failure", () => {
  for (const outcome of ["inconclusive", "not-started", "interrupted"] as const) {
    const records = [exampleProof("2027-01-01T03:00Z", "failed"), exampleProof("2027-01-02", outcome)];
    assert.deepEqual(problems("2027-01-03", { records }), ["failing PROOF_FAILED"], outcome);
  }
});

test("an attempt that could not begin is unknown, and then overdue", () => {
  const records = [exampleProof("2026-12-20"), exampleProof("2027-01-01T03:00Z", "not-started")];
  assert.deepEqual(problems("2027-01-01T04:00Z", { records }), ["unknown PROOF_INCONCLUSIVE"]);
  assert.deepEqual(problems("2027-01-03", { records }), [
    "failing PROOF_OVERDUE",
    "unknown PROOF_INCONCLUSIVE",
  ]);
});

test("a drill in a lab, of the sample or of another scenario does not clear a failure", () => {
  const failures = [{ environment: "production" }, { data: "user" }, { subject: "lose-site" }] as const;
  for (const scope of failures) {
    const records = [drill("2027-01-01", "failed", scope), drill("2027-01-02", "passed")];
    assert.deepEqual(problems("2027-01-03", { records }, PLAN), ["failing PROOF_FAILED"]);
    records.push(drill("2027-01-03", "passed", scope));
    assert.deepEqual(problems("2027-01-04", { records }, PLAN), []);
  }
});

const isCleared = (...records: ProofRecord[]) => problems("2027-02-01", { records }, PLAN).length === 0;

test("a drill with easier options, at another site or of the same series does not clear a failure", () => {
  const hard = { peer: "london", hasLoopDisks: true, isInKubernetes: true };
  const failure = exampleDrill("2027-01-01", "failed", { ...hard, series: "first" });
  const retest = (changes: object) => exampleDrill("2027-01-02", "passed", { ...hard, ...changes });
  for (const easier of [
    { site: "dublin" },
    { peer: "dublin" },
    { hitsLeader: false },
    { series: "first" },
    { ratePerSecond: 10 },
    { deadlineMs: 5_000 },
    { clients: ["kernel"] },
    { beforeSeconds: 1 },
    { holdSeconds: 10, isDefaultHold: true },
    { afterSeconds: 2 },
    { hasLoopDisks: false },
    { isInKubernetes: false },
    { recipe: { process: "router" } },
  ])
    assert.equal(isCleared(failure, retest(easier)), false, JSON.stringify(easier));
  for (const comparable of [
    {},
    { ratePerSecond: 50, holdSeconds: 60 },
    { site: "dublin", clearsFailures: true },
  ])
    assert.equal(isCleared(failure, retest(comparable)), true, JSON.stringify(comparable));
});

test("a retest must meet the limit that was missed, and pass the check that failed", () => {
  const [failure, pass] = [exampleDrill("2027-01-01", "failed"), exampleDrill("2027-01-02", "passed")];
  const relaxed = (measured: number) => ({
    ...pass,
    objectives: pass.objectives.map((objective) => ({ ...objective, limit: 60_000, measured })),
  });
  assert.deepEqual([isCleared(failure, relaxed(8_000)), isCleared(failure, relaxed(4_000))], [false, true]);
  const login = (record: ProofRecord, passed: boolean) => ({
    ...record,
    checks: [{ name: "login", passed }],
  });
  assert.deepEqual(
    [isCleared(login(failure, false), pass), isCleared(login(failure, false), login(pass, true))],
    [false, true],
  );
});

test("the status names the retest, which may be at any site once the failed one has been removed", () => {
  const records = [
    exampleDrill("2027-01-01", "failed"),
    exampleDrill("2027-01-02", "passed", { site: "dublin" }),
  ];
  const statusWith = (...sites: string[]) =>
    assessProofs({ ...PLAN, sites }, { records, schedules: [], damaged: [] }, null, Date.parse("2027-02-01"));
  const status = statusWith("paris", "dublin");
  assert.match(
    status.problems[0]?.next ?? "",
    /lose-site -f PLAN --site paris --rate 20 --deadline 1000 --profiles virtual-ip,dns --before 5 --hold 30 --after 4'.*"recovery time" is at most 5/,
  );
  assert.equal(proofSamples(status).find(({ name }) => name === "outlast_proof_passed")?.value, false);
  assert.doesNotMatch(statusWith("dublin").problems[0]?.next ?? "", /--site/);
  assert.ok(
    isCleared(...records, exampleDrill("2027-01-03", "passed", { site: "dublin", sites: ["dublin"] })),
  );
});

test("a change of the file or of the engine's major version outdates a proof", () => {
  const proofs = { records: [exampleProof("2027-01-01T03:00Z")], schedules: [SCHEDULE] };
  assert.deepEqual(problems("2027-01-05", proofs, { ...REHEARSAL, configuration: "sha256:second" }), [
    "unknown PROOF_OUTDATED",
  ]);
  const running = (...versions: string[]) =>
    problems("2027-01-05", proofs, PLAN, { engine: "postgresql", versions });
  assert.deepEqual(running("17.9", "17"), []);
  assert.deepEqual(running("17.9", "18.1"), ["unknown PROOF_OUTDATED"]);
});

test("a new schedule does not clear an overdue test", () => {
  const yearly = { ...MONTHLY, timing: { kind: "cron", pattern: "0 3 1 12 *", timeZone: "UTC" } } as const;
  const schedules = [SCHEDULE, exampleSchedule("2027-01-10", yearly)];
  assert.deepEqual(problems("2027-01-11", { schedules, records: [exampleProof("2026-12-20")] }, PLAN), [
    "failing PROOF_OVERDUE",
  ]);
});

test("an empty location, a damaged record and a record from the future are not healthy", () => {
  assert.deepEqual(problems("2027-01-05", { schedules: [] }), ["unknown SCHEDULE_NOT_INSTALLED"]);
  const records = [exampleProof("2027-01-01T03:00Z")];
  assert.deepEqual(problems("2027-01-05", { records, damaged: [{ file: "shop/x.json", reason: "cut" }] }), [
    "unknown PROOF_RECORD_DAMAGED",
  ]);
  assert.deepEqual(problems("2027-02-05", { records: [...records, exampleProof("2030-01-01")] }), [
    "failing PROOF_OVERDUE",
    "unknown PROOF_RECORD_DAMAGED",
  ]);
});

test("a schedule is stored once, and its removal follows it even if the clock is behind", () => {
  const update = { name: "shop", owns: () => true, scheduled: REHEARSAL.scheduled };
  const stored = scheduleChanges([], update, "2027-01-01T00:00:00.000Z");
  assert.deepEqual(
    stored.map(({ schedule }) => schedule),
    [MONTHLY],
  );
  assert.deepEqual(scheduleChanges(stored, update, "2027-02-01T00:00:00.000Z"), []);
  const removed = { ...update, scheduled: [] };
  assert.deepEqual(
    scheduleChanges(stored, removed, "2026-12-31T23:59:00.000Z").map(({ schedule, since }) => [
      schedule,
      since,
    ]),
    [[null, "2027-01-01T00:00:00.001Z"]],
  );
  assert.deepEqual(
    scheduleChanges(stored, { ...removed, owns: () => false }, "2027-02-01T00:00:00.000Z"),
    [],
  );
});

test("a pass with an edited copy of the file does not clear a failure of the file itself", () => {
  const pass = exampleProof("2027-01-02");
  const records = [
    exampleProof("2027-01-01", "failed"),
    { ...pass, versions: { ...pass.versions, configuration: "sha256:copy" } },
  ];
  const statusOf = (current: string) =>
    problems(
      "2027-01-03",
      { records, schedules: [] },
      { ...REHEARSAL, scheduled: [], configuration: current },
    );
  assert.deepEqual([statusOf(configuration), statusOf("sha256:copy")], [["failing PROOF_FAILED"], []]);
});

test("a record that ends in the future does not postpone a test that is due at an interval", () => {
  const schedules = [
    exampleSchedule("2027-01-01", { timing: { kind: "every", ms: DAY_MS }, graceMs: DAY_MS }),
  ];
  const records = [exampleProof("2027-01-02", "passed", { end: "2037-01-02T00:00:00.000Z" })];
  assert.deepEqual(problems("2027-06-01", { schedules, records }, PLAN), [
    "failing PROOF_OVERDUE",
    "unknown PROOF_RECORD_DAMAGED",
  ]);
});

test("a rehearsal without a schedule is not healthy if its latest attempt showed nothing", () => {
  const proofs = { records: [exampleProof("2027-01-01", "not-started")], schedules: [] };
  assert.deepEqual(problems("2027-01-02", proofs, { ...REHEARSAL, scheduled: [] }), [
    "unknown PROOF_INCONCLUSIVE",
  ]);
});

test("only the timer's own file, or another installation, replaces an installed schedule", () => {
  const update = (file: string, isInstalling: boolean, digest: string) => ({
    name: "shop",
    owns: () => true,
    scheduled: REHEARSAL.scheduled.map((each) => ({ ...each, configuration: digest })),
    source: { file, isInstalling },
  });
  const now = "2027-01-01T00:00:00.000Z";
  const installed = scheduleChanges([], update("/srv/shop.yaml", true, "first"), now);
  const changesBy = (...args: Parameters<typeof update>) =>
    scheduleChanges(installed, update(...args), now).map(({ timerFile }) => timerFile);
  assert.deepEqual(changesBy("/tmp/copy.yaml", false, "edited"), []);
  assert.deepEqual(changesBy("/srv/shop.yaml", false, "first"), []);
  assert.deepEqual(changesBy("/srv/shop.yaml", false, "edited"), ["/srv/shop.yaml"]);
  assert.deepEqual(changesBy("/srv/moved.yaml", true, "first"), ["/srv/moved.yaml"]);
});

test("a test that began and stored no result is unknown, even without a schedule, until a later one has a result", () => {
  const pending = (time: string) => ({ ...drill(time, "interrupted"), placeholder: "pending" as const });
  const records = [drill("2027-01-01", "passed"), pending("2027-02-01T03:00Z")];
  const after = (...more: ProofRecord[]) => problems("2027-02-03", { records: [...records, ...more] }, PLAN);
  assert.deepEqual(problems("2027-02-01T03:09Z", { records }, PLAN), []);
  assert.deepEqual(after(), ["unknown PROOF_MISSING"]);
  assert.deepEqual(after(pending("2027-02-03")), ["unknown PROOF_MISSING"]);
  assert.deepEqual(after(drill("2027-02-02", "interrupted")), [
    "unknown PROOF_MISSING",
    "warning PROOF_INCONCLUSIVE",
  ]);
  const pass = drill("2027-02-02", "passed");
  assert.ok(
    after({ ...pass, versions: { ...pass.versions, configuration: "sha256:edited" } }).includes(
      "unknown PROOF_MISSING",
    ),
  );
  assert.deepEqual(after(drill("2027-02-02", "passed")), []);
});

test("a rehearsal that a time limit has interrupted does not leave the previous pass standing", () => {
  const records = [exampleProof("2027-01-02"), exampleProof("2027-01-03", "interrupted")];
  assert.deepEqual(problems("2027-01-04", { records }), ["unknown PROOF_INCONCLUSIVE"]);
});

test("the record of a test that runs at an interval is late before the test is overdue", () => {
  const schedules = [
    { ...SCHEDULE, schedule: { timing: { kind: "every", ms: 7 * DAY_MS }, graceMs: DAY_MS } } as const,
  ];
  const at = (time: string) => problems(time, { records: [exampleProof("2027-01-01")], schedules }, PLAN);
  assert.deepEqual([at("2027-01-08T00:30Z"), at("2027-01-08T12:00Z")], [[], ["unknown PROOF_MISSING"]]);
});

test("a failover that lost writes despite an RPO of zero stands until a switchover", () => {
  const lossy = [exampleDrill("2027-01-01", "passed"), exampleFailover("2027-01-02", "failover", 3)];
  const after = (changes: Partial<ProofSubject>, ...later: ProofRecord[]) =>
    problems("2027-02-01", { records: [...lossy, ...later], schedules: [] }, { ...PLAN, ...changes });
  const strict = { hasZeroRpo: true, isOnlyEvidence: true };
  assert.deepEqual(after(strict), ["failing PROOF_FAILED"]);
  assert.deepEqual(after({ hasZeroRpo: true }), ["warning PROOF_FAILED"]);
  assert.deepEqual(after({ isOnlyEvidence: true }), []);
  assert.deepEqual(after(strict, exampleFailover("2027-01-03", "automatic failover", 0)), [
    "failing PROOF_FAILED",
  ]);
  assert.deepEqual(after(strict, exampleFailover("2027-01-03", "switchover", null)), []);
});

test("a failover whose loss is unknown despite an RPO of zero is inconclusive until a switchover", () => {
  const unknown = exampleFailover("2027-01-02", "failover", null);
  const accepted = { ...unknown, checks: [{ name: "no data loss predicted", passed: false }] };
  const after = (changes: Partial<ProofSubject>, ...failovers: ProofRecord[]) => {
    const records = [exampleDrill("2027-01-01", "passed"), ...failovers];
    return problems("2027-02-01", { records, schedules: [] }, { ...PLAN, ...changes });
  };
  const strict = { hasZeroRpo: true, isOnlyEvidence: true };
  assert.deepEqual(after(strict, accepted), ["unknown PROOF_INCONCLUSIVE"]);
  assert.deepEqual(after({ hasZeroRpo: true }, accepted), ["warning PROOF_INCONCLUSIVE"]);
  assert.deepEqual(after({ isOnlyEvidence: true }, accepted), []);
  assert.deepEqual(
    after(strict, unknown),
    [],
    "a standby had every write, and the old primary is still away",
  );
  assert.deepEqual(after(strict, accepted, exampleFailover("2027-01-03", "switchover", null)), []);
});
