// Compares the write gap of a lab's lose-site drill with that of an earlier release, in alternating runs. Each build runs its own copy of the example.
//
//   npm run -s bench -- drill-against-release [--example mariadb-synchronous] [--release fd6f9ec4] [--runs 5]
import { parseArgs } from "node:util";
import { THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { alternateDrills, type ExampleDrill } from "./drills/example-drill.ts";
import { medianOfAll, noneBar, ratioBar, report, timeBar } from "./report.ts";

const GAP_RATIO_MAX = 1.1;
const PHASES = ["--before", "3", "--hold", "6", "--after", "2"];
const { values } = parseArgs({
  options: {
    example: { type: "string", default: "mariadb-synchronous" },
    release: { type: "string", default: THIRD_RELEASE },
    runs: { type: "string", default: "5" },
  },
});

const { before, now } = await alternateDrills({
  release: values.release,
  runs: Number(values.runs),
  example: values.example,
  options: PHASES,
  describe: ({ status, exitCode }) => `${status.writeGapMs?.worst} ms, exit code ${exitCode}`,
});

const gapsMs = (runs: readonly ExampleDrill[]) => runs.map(({ status }) => status.writeGapMs?.worst ?? null);
await report(`drill-against-release-${values.example}`, [
  timeBar(`median write gap, ${values.release}`, gapsMs(before), medianOfAll(gapsMs(before)), null),
  timeBar("median write gap, now", gapsMs(now), medianOfAll(gapsMs(now)), null),
  ratioBar("median write gap, ratio", gapsMs(now), gapsMs(before), GAP_RATIO_MAX),
  noneBar(
    "acknowledged writes lost, now",
    now.map(({ status }) => status.lostAcknowledgedWrites),
  ),
]);
