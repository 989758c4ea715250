// Failover of a small and a large database under pgbench, and the RTO that `outlast status` predicts with a replay backlog.
//
//   npm run -s bench -- large-database [--scales 33,330] [--runs 5] [--backlog 2800]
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
  },
});

const failovers = await runRig<LargeFailover>(
  "test/failover/rigs/large-database-rig.ts",
  [values.scales, values.runs, values.backlog],
  3_600_000,
);
const withBacklog = failovers.pop();
if (withBacklog === undefined) throw new Error("the rig printed no result");
const bySize = [...Map.groupBy(failovers, ({ scale }) => scale).values()].map((runs) => ({
  size: `${((runs[0]?.databaseBytes ?? 0) / 1e9).toFixed(1)} GB`,
  gapsMs: runs.map(({ writeGapMs }) => writeGapMs),
  rejoinsMs: runs.map(({ rejoinMs }) => rejoinMs),
}));
const { writeGapMs, predictedMs, backlogBytes, rejoinMs } = withBacklog;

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
    reported("backlog at the fault", Math.round(backlogBytes / 1e6), "MB"),
    reported("write gap with that backlog", writeGapMs, "ms"),
    ratioBar("predicted to measured", [predictedMs], [writeGapMs], PREDICTION_FACTOR_MAX),
    ratioBar("measured to predicted", [writeGapMs], [predictedMs], PREDICTION_FACTOR_MAX),
    reported("rejoin of the old primary after the backlog", rejoinMs, "ms"),
  ],
  { ...values, remarks: [...new Set([...failovers, withBacklog].flatMap(({ remarks }) => remarks))] },
);
