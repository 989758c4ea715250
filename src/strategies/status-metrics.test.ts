import assert from "node:assert/strict";
import { test } from "node:test";
import { METRICS } from "../core/api/metric-table.ts";
import { formatMetrics } from "../core/api/metrics-text.ts";
import {
  examplePostgresPlan,
  silentResponse,
  siteResponse,
  EXAMPLE_SITES,
} from "../../test/failover/status/example-responses.ts";
import { workloadSamples } from "../failover/status/workload-metrics.ts";
import { aggregateStatus } from "./status.ts";
import { strategyOf } from "./table.ts";

const WALL = "2026-11-22T10:00:00.000Z";
const samples = (responses: Parameters<typeof aggregateStatus>[1]) =>
  workloadSamples(
    aggregateStatus(examplePostgresPlan(), responses, { wall: WALL, lastDrill: null }),
    strategyOf(examplePostgresPlan()).maxLagMs,
  );

test("every workload metric is reported once", () => {
  const metricNames = new Set(
    samples(EXAMPLE_SITES.map((name) => siteResponse(name))).map(({ name }) => name),
  );
  const listed = Object.entries(METRICS).flatMap(([name, { exporter }]) =>
    exporter === "workload" ? [name] : [],
  );
  assert.deepEqual([...metricNames, "outlast_step_running"].toSorted(), listed.toSorted());
});

test("unknown values are omitted, and unknown states are reported as such", () => {
  const text = formatMetrics(samples(EXAMPLE_SITES.map(silentResponse)));
  assert.doesNotMatch(text, /outlast_lag_seconds/);
  assert.match(text, /outlast_condition\{type="Available",status="Unknown"\} 1/);
  assert.match(text, /outlast_as_promised\{answer="unknown"\} 1/);
});

test("quotes in a label's value are escaped", () => {
  const labels = { workflow: 'drill "x"', step: "" };
  assert.match(
    formatMetrics([{ name: "outlast_step_running", labels, value: true }]),
    /workflow="drill \\"x\\""/,
  );
});

test("with asynchronous replication, the lag bound is the RPO objective", () => {
  const objectives = [{ survive: "site" as const, recoveryTimeMs: 1, recoveryPointMs: 5_000 }];
  assert.equal(strategyOf(examplePostgresPlan({ objectives }, { acknowledgements: 0 })).maxLagMs, 5_000);
  assert.equal(strategyOf(examplePostgresPlan()).maxLagMs, 10_000);
});
