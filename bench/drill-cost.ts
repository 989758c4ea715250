// Compares what the first drill costs with an earlier release, in alternating runs with the default options.
//
//   npm run -s bench -- drill-cost [--release fd6f9ec4] [--runs 5]
import { parseArgs } from "node:util";
import { THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { alternateDrills, type ExampleDrill } from "./drills/example-drill.ts";
import { type Bar, medianOfAll, ratioBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: { release: { type: "string", default: THIRD_RELEASE }, runs: { type: "string", default: "5" } },
});

const { before, now } = await alternateDrills({
  release: values.release,
  runs: Number(values.runs),
  example: "postgresql-synchronous",
  describe: ({ cpuMs }) => `${cpuMs} ms of CPU time`,
});

function compared(name: string, unit: string, of: (run: ExampleDrill) => number | null, max: number): Bar[] {
  const [from, to] = [before.map(of), now.map(of)];
  return [
    reported(`${name}, ${values.release}`, medianOfAll(from), unit, from),
    reported(`${name}, now`, medianOfAll(to), unit, to),
    ratioBar(`${name}, ratio`, to, from, max),
  ];
}

await report("drill-cost", [
  ...compared("CPU time", "ms", ({ cpuMs }) => cpuMs, 0.5),
  ...compared("peak memory", "MB", ({ peakMemoryBytes }) => Math.round(peakMemoryBytes / 1e6), 0.6),
  ...compared("time until the fault", "ms", ({ untilFaultMs }) => untilFaultMs, 0.6),
]);
