// Compares the RTO that `outlast status` predicts with the write gap of a failover whose standbys have a backlog to replay.
//
//   npm run -s bench -- replay-backlog [--scale 330] [--backlog 2800] [--runs 3]
//
// The backlog is in MB. The defaults need about 30 GB in the temporary directory, which must be on a real disk.
import { parseArgs } from "node:util";
import type { LargeFailover } from "../test/failover/rigs/large-database-rig.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import { medianOfAll, ratioBar, report, reported, timeBar } from "./report.ts";

const PREDICTION_FACTOR_MAX = 1.5;
const { values } = parseArgs({
  options: {
    scale: { type: "string", default: "330" },
    backlog: { type: "string", default: "2800" },
    runs: { type: "string", default: "3" },
  },
});

const [failovers = []] = await runRig<LargeFailover[]>(
  "test/failover/rigs/large-database-rig.ts",
  [values.scale, values.runs, values.backlog],
  3_600_000,
);
const backlogsMb = failovers.map(({ backlogBytes }) => Math.round(backlogBytes / 1e6));
const gapsMs = failovers.map(({ writeGapMs }) => writeGapMs);
const predictionsMs = failovers.map(({ predictedMs }) => predictedMs);
const rejoinsMs = failovers.map(({ rejoinMs }) => rejoinMs);
/** Each prediction is compared with its own failover, in whichever direction it is off. */
const factors = failovers.map(({ predictedMs, writeGapMs }) =>
  predictedMs === null ? null : Math.max(predictedMs / writeGapMs, writeGapMs / predictedMs),
);

await report(
  "replay-backlog",
  [
    reported("backlog at the fault", medianOfAll(backlogsMb), "MB", backlogsMb),
    timeBar("write gap", gapsMs, medianOfAll(gapsMs), null),
    timeBar("predicted write gap", predictionsMs, medianOfAll(predictionsMs), null),
    {
      ...ratioBar("factor between prediction and write gap", factors, [1], PREDICTION_FACTOR_MAX),
      runs: factors,
    },
    timeBar("rejoin of the old primary", rejoinsMs, medianOfAll(rejoinsMs), null),
  ],
  { ...values, remarks: [...new Set(failovers.flatMap(({ remarks }) => remarks))] },
);
