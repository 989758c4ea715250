// Failover of a small and a large database under pgbench.
//
//   npm run -s bench -- large-database [--scales 33,330] [--runs 5]
//
// A scale factor of 33 is 0.5 GB. The defaults need about 30 GB in the temporary directory, which must be on a real disk.
import { parseArgs } from "node:util";
import type { LargeFailover } from "../test/failover/rigs/large-database-rig.ts";
import { runRig } from "../test/support/rig/run-rig.ts";
import { medianOfAll, ratioBar, report, timeBar } from "./report.ts";

const GAP_RATIO_MAX = 1.2;
const { values } = parseArgs({
  options: {
    scales: { type: "string", default: "33,330" },
    runs: { type: "string", default: "5" },
  },
});

const [failovers = []] = await runRig<LargeFailover[]>(
  "test/failover/rigs/large-database-rig.ts",
  [values.scales, values.runs],
  3_600_000,
);
const bySize = [...Map.groupBy(failovers, ({ scale }) => scale).values()].map((runs) => ({
  size: `${((runs[0]?.databaseBytes ?? 0) / 1e9).toFixed(1)} GB`,
  gapsMs: runs.map(({ writeGapMs }) => writeGapMs),
  rejoinsMs: runs.map(({ rejoinMs }) => rejoinMs),
}));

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
  ],
  { ...values, remarks: [...new Set(failovers.flatMap(({ remarks }) => remarks))] },
);
