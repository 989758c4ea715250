// Failover of a small and a large database under pgbench, and the RTO that `outlast status` predicts with a replay backlog.
//
//   npm run -s bench -- large-database [--scales 33,330] [--runs 5] [--backlog 2800] [--backlog-runs 3]
//
// A scale factor of 33 is 0.5 GB. The defaults need about 30 GB in the temporary directory, which must be on a real disk.
import { parseArgs } from "node:util";
import type { LargeFailover } from "../test/failover/rigs/large-database-rig.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import { medianOfAll, ratioBar, report, reported, timeBar } from "./report.ts";

const GAP_RATIO_MAX = 1.2;
const PREDICTION_FACTOR_MAX = 1.5;
const { values } = parseArgs({
  options: {
    scales: { type: "string", default: "33,330" },
    runs: { type: "string", default: "5" },
    backlog: { type: "string", default: "2800" },
    "backlog-runs": { type: "string", default: "3" },
  },
});

const failovers = await runRig<LargeFailover>(
  "test/failover/rigs/large-database-rig.ts",
  [values.scales, values.runs, values.backlog, values["backlog-runs"]],
  3_600_000,
);
const withBacklog = failovers.splice(-Number(values["backlog-runs"]));
const bySize = [...Map.groupBy(failovers, ({ scale }) => scale).values()].map((runs) => ({
  size: `${((runs[0]?.databaseBytes ?? 0) / 1e9).toFixed(1)} GB`,
  gapsMs: runs.map(({ writeGapMs }) => writeGapMs),
  rejoinsMs: runs.map(({ rejoinMs }) => rejoinMs),
}));
const backlogsMb = withBacklog.map(({ backlogBytes }) => Math.round(backlogBytes / 1e6));
const backlogGapsMs = withBacklog.map(({ writeGapMs }) => writeGapMs);
const predictionsMs = withBacklog.map(({ predictedMs }) => predictedMs);
const backlogRejoinsMs = withBacklog.map(({ rejoinMs }) => rejoinMs);
/** Each prediction is compared with its own failover, in whichever direction it is off. */
const factors = withBacklog.map(({ predictedMs, writeGapMs }) =>
  predictedMs === null ? null : Math.max(predictedMs / writeGapMs, writeGapMs / predictedMs),
);

await report(
  "large-database",
  [
    ...bySize.flatMap(({ size, gapsMs, rejoinsMs }) => [
      timeBar(`write gap at ${size}`, gapsMs, medianOfAll(gapsMs), null),
      timeBar(`rejoin of the old primary at ${size}`, rejoinsMs, medianOfAll(rejoinsMs), null),
    ]),
    ratioBar(
      "write gap, largest to smallest",
      bySize.at(-1)?.gapsMs ?? [],
      bySize[0]?.gapsMs ?? [],
      GAP_RATIO_MAX,
    ),
    reported("backlog at the fault", medianOfAll(backlogsMb), "MB", backlogsMb),
    timeBar("write gap with that backlog", backlogGapsMs, medianOfAll(backlogGapsMs), null),
    timeBar("predicted write gap", predictionsMs, medianOfAll(predictionsMs), null),
    {
      ...ratioBar("factor between prediction and write gap", factors, [1], PREDICTION_FACTOR_MAX),
      runs: factors,
    },
    timeBar(
      "rejoin of the old primary after the backlog",
      backlogRejoinsMs,
      medianOfAll(backlogRejoinsMs),
      null,
    ),
  ],
  { ...values, remarks: [...new Set([...failovers, ...withBacklog].flatMap(({ remarks }) => remarks))] },
);
