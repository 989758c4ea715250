// Takes every code of the error catalogue as a problem of a site, of the backups and of a balancer, and checks that it
// arrives at every output. test/failover/alerts checks that the metric fires an alert, whatever its code, and
// test/network/east-west/plan-status.test.ts covers the tunnel.
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { formatMetrics } from "../../../src/core/api/metrics-text.ts";
import { ERROR_CATALOGUE } from "../../../src/core/errors/catalogue.ts";
import { externalCode } from "../../../src/core/outcome.ts";
import {
  isFailing,
  type Problem,
  PROBLEM_SEVERITIES,
  type ProblemJson,
  problemSamples,
  type ProblemSeverity,
  severityField,
  severityOf,
} from "../../../src/core/problem.ts";
import { buildPlanResourceStatus } from "../../../src/deploy/kubernetes/plan-status.ts";
import { reportProblemSamples, statusExitCode } from "../../../src/failover/client/status-report.ts";
import { balancerView, workloadView } from "../../../src/failover/client/status-view.ts";
import { withExternalProblems } from "../../../src/failover/status/external-problems.ts";
import { renderBalancerPage } from "../../../src/failover/status/page/balancer-page.ts";
import { renderStatusPage } from "../../../src/failover/status/page/page.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import {
  balancerStatusExitCode,
  balancerStatusSamples,
} from "../../../src/network/balancer/status/format.ts";
import { backupStatus, withProblems } from "../../../src/storage/backup/catalogue/status.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { EXAMPLE_SITES, examplePostgresPlan, siteResponse } from "../status/example-responses.ts";
import type { ConditionState } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { conditionFromMetrics } from "../../../src/deploy/kubernetes/site/checks/backup-exporter.ts";
import { backupCheck } from "../../../src/deploy/kubernetes/site/checks/pod-checks.ts";
import { assessBalancers } from "../../../src/network/balancer/status/assess.ts";
import { balancerStatusSchema } from "../../../src/core/api/balancer.ts";
import { statusMetrics } from "../../../src/network/balancer/status-metrics.ts";
import { workloadProblems } from "../../../src/failover/status/problems.ts";
import { agentMetrics } from "../../../src/failover/agent/api/metrics.ts";

const at = "2026-11-22T10:00:00.000Z";
const checked = { readiness: { ageMs: 100, problems: [] } };
const statusWith = (lastDrill: { summary: string; failed: boolean } | null) =>
  aggregateStatus(
    examplePostgresPlan(),
    EXAMPLE_SITES.map((name) => siteResponse(name, checked)),
    { wall: at, lastDrill },
  );
const HEALTHY = statusWith(null);
const NO_BACKUPS = backupStatus(
  [],
  { schedule: { kind: "every", ms: 1 }, recoveryPointMs: 1, proof: null },
  0,
);
const EXIT_CODES = { failing: 1, unknown: 5, warning: 0 };
const HEADLINES = { failing: /not healthy/i, unknown: /health unknown/, warning: /, healthy/ };
const CONDITIONS = { failing: "False", unknown: "Unknown", warning: "True" };
const BADGES = { failing: "✕ Failing", unknown: "? Unknown", warning: "! Warning" };

const PROBLEMS = [...ERROR_CATALOGUE.keys()].flatMap((code) =>
  PROBLEM_SEVERITIES.map((severity) => ({
    code: externalCode(code),
    what: "a cause",
    where: "london",
    next: "a remedy",
    ...severityField(severity),
  })),
);

function outputsOf(status: WorkloadStatus, ofBackups: readonly Problem[]) {
  const backups = withProblems({ ...NO_BACKUPS, problems: [] }, ofBackups);
  const report = { status, backups };
  return {
    ...workloadView(report),
    exitCode: statusExitCode(report),
    metrics: formatMetrics(reportProblemSamples(report)),
    page: renderStatusPage({
      status,
      at,
      ageMs: 0,
      lags: [],
      events: null,
      backups: { kind: "known", value: backups, ageMs: 0 },
    }),
  };
}

function assertArrives(
  { code, ...problem }: { readonly code: string; readonly severity?: ProblemSeverity | undefined },
  outputs: Omit<ReturnType<typeof outputsOf>, "changeKey">,
) {
  const severity = severityOf(problem);
  const { text, document, exitCode, metrics, page } = outputs;
  const { problems } = (document as { status: { problems: ProblemJson[] } }).status;
  const arrived = {
    headline: HEADLINES[severity].test(text.split("\n")[0] ?? ""),
    text: text.includes(`(${code})`) || text.includes(`${code} (${severity})`),
    json: problems.some((each) => each.code === code && each.severity === severity),
    releasedKeys: problems.every(
      (each) => Object.keys(each).slice(0, 5).join() === "code,severity,place,cause,remedy",
    ),
    noInternalKey: !/"(location|what|where)"|"next":"/.test(JSON.stringify(document)),
    exitCode: exitCode === EXIT_CODES[severity],
    metrics: metrics.includes(`code="${code}",severity="${severity}"`),
    page: page.includes(`(${code})`) && page.includes(`>${BADGES[severity]}</span>`),
  };
  assert.deepEqual(
    Object.entries(arrived).filter(([, did]) => !did),
    [],
    `${code} ${severity}`,
  );
}

function readyOf(workload: WorkloadStatus, localConditions: Record<string, ConditionState> = {}) {
  const applied = { status: "True", reason: "Applied", message: "" } as const;
  const options = {
    generation: 1,
    site: "paris",
    version: "0",
    applied,
    localConditions,
    workload,
    previousConditions: [],
    now: at,
  };
  return buildPlanResourceStatus(options).conditions.find(({ type }) => type === "Ready");
}

test("a healthy workload has no problem in any output", () => {
  const { exitCode, metrics, page } = outputsOf(HEALTHY, []);
  assert.deepEqual([exitCode, metrics.trim(), page.includes("✓ Healthy")], [0, "", true]);
});

test("every problem of a site arrives at every output, and at the condition Ready", () => {
  for (const problem of PROBLEMS) {
    const [code, severity] = [problem.code, severityOf(problem)];
    const status = withExternalProblems(HEALTHY, [problem]);
    assertArrives(problem, outputsOf(status, []));
    const ready = readyOf(status);
    assert.equal(ready?.status, CONDITIONS[severity]);
    assert.equal(ready.message.includes(`(${code})`), severity !== "warning");
  }
});

test("every problem of the backups arrives at every output", () => {
  for (const problem of PROBLEMS) {
    const outputs = outputsOf(HEALTHY, [problem]);
    assertArrives(problem, outputs);
    const BackedUp = backupCheck({ plan: examplePostgresPlan() }).condition(outputs.exitCode, outputs.text);
    const ofExporter = conditionFromMetrics(`outlast_backups 1\n${outputs.metrics}`, "outlast-ledger-0");
    for (const each of [BackedUp, ofExporter])
      assert.equal(readyOf(HEALTHY, { BackedUp: each })?.status, CONDITIONS[severityOf(problem)]);
  }
});

test("every problem of a balancer arrives at every output", () => {
  const plan = examplePostgresPlan();
  for (const problem of PROBLEMS.filter(({ severity }) => severity !== "warning")) {
    const definite = isFailing(problem);
    const status = assessBalancers(plan, [], [problem]);
    const found = { code: problem.code, what: "", where: "", next: "", definite };
    const own = balancerStatusSchema.parse({
      place: "london",
      route: null,
      routeFrom: "",
      health: [],
      rows: [],
      settings: {},
      drains: { saved: true, sites: [] },
      planes: [{ plane: "kernel", state: "", serial: null, problem: found }],
    });
    assert.deepEqual(statusMetrics(plan, own), problemSamples("balancer", [problem]));
    assertArrives(problem, {
      ...balancerView(status),
      exitCode: balancerStatusExitCode(status),
      metrics: formatMetrics(balancerStatusSamples(status)),
      page: renderBalancerPage(status, at),
    });
  }
});

test("a failed drill is the last verification, although a failover came later", () => {
  assert.match(statusWith({ summary: "drill: met", failed: false }).lastProof ?? "", /^failover/);
  const status = statusWith({ summary: "drill: missed", failed: true });
  assert.equal(status.lastProof, "drill: missed");
  assertArrives({ code: "LAST_DRILL_FAILED", severity: "warning" }, outputsOf(status, []));
});

test("the problems that the status derives itself arrive at every output", () => {
  const conditions = HEALTHY.conditions.map((each) => ({ ...each, status: "False" as const }));
  const changes: Partial<WorkloadStatus>[] = [
    { conditions },
    { survives: HEALTHY.survives.map((each) => ({ ...each, now: 0, atMost: 0 })) },
    { asPromised: null },
    { paused: true, disagreements: ["epochs differ"], next: ["fail back"] },
  ];
  for (const status of changes.map((change) => ({ ...HEALTHY, ...change }))) {
    assert.notDeepEqual(workloadProblems(status), []);
    for (const problem of workloadProblems(status)) {
      assertArrives(problem, outputsOf(status, []));
      assert.equal(readyOf(status)?.message.includes(problem.code), problem.severity !== "warning");
    }
  }
});

test("a check that an agent could not run makes the health unknown", () => {
  const problem = {
    code: "CHECK_FAILED",
    severity: "warning",
    unverified: true,
    cause: "",
    remedy: "",
  } as const;
  const answers = EXAMPLE_SITES.map((name) =>
    siteResponse(name, { readiness: { ageMs: 100, problems: [problem] } }),
  );
  const status = aggregateStatus(examplePostgresPlan(), answers, { wall: at });
  assert.equal(status.asPromised, null);
  assertArrives({ ...problem, severity: "unknown" }, outputsOf(status, []));
});

test("a pending repair makes the health unknown", () => {
  const problem = {
    code: "REPAIR_PENDING",
    severity: "warning",
    unverified: true,
    cause: "",
    remedy: "",
  } as const;
  const answers = EXAMPLE_SITES.map((name) => siteResponse(name, checked)).map(({ status, ...rest }) => ({
    ...rest,
    status: status.kind === "known" ? { ...status, value: { ...status.value, problems: [problem] } } : status,
  }));
  const status = aggregateStatus(examplePostgresPlan(), answers, { wall: at });
  assert.equal(status.asPromised, null);
  assertArrives({ ...problem, severity: "unknown" }, outputsOf(status, []));
});

test("a broken tunnel is shown although no agent answers, and keeps a plan from being ready", () => {
  const problem = { code: "TUNNEL_RETIRED", what: "", where: "paris", next: "" } as const;
  const silent = aggregateStatus(examplePostgresPlan(), [], { wall: at });
  const status = withExternalProblems(silent, [problem]);
  assertArrives({ ...problem, severity: undefined }, outputsOf(status, []));
  const Connected = { status: "False", reason: "LinkDegraded", message: "" } as const;
  assert.equal(readyOf(HEALTHY, { Connected })?.status, "False");
});

test("every problem that an agent finds arrives at its own metrics", () => {
  const report = { site: "london", ableToCommit: false, because: "", epoch: 7, evidenceAgeMs: 0 };
  for (const problem of PROBLEMS.filter(isFailing)) {
    const { status } = siteResponse("london", {
      readiness: { ageMs: 100, problems: [siteProblemJson(problem)] },
    });
    assert.ok(status.kind === "known");
    assert.ok(agentMetrics(status.value, report).includes(`code="${problem.code}",severity="failing"`));
  }
});
