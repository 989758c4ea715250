// Compares what the first drill costs with an earlier release, in alternating runs with the default options.
//
//   npm run -s bench -- drill-cost [--release fd6f9ec4] [--runs 5]
import { parseArgs } from "node:util";
import { earlierRelease, THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { progress } from "../test/support/provisioning.ts";
import { type ExampleDrill, runExampleDrill } from "./drills/example-drill.ts";
import { type Bar, medianOfAll, ratioBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: { release: { type: "string", default: THIRD_RELEASE }, runs: { type: "string", default: "5" } },
});

const release = await earlierRelease(values.release);
const [before, now]: [ExampleDrill[], ExampleDrill[]] = [[], []];
for (let run = 1; run <= Number(values.runs); run += 1) {
  before.push(await runExampleDrill(release, "postgresql-synchronous"));
  now.push(await runExampleDrill(null, "postgresql-synchronous"));
  progress(`run ${run}: ${before.at(-1)?.cpuMs} ms of CPU time before, ${now.at(-1)?.cpuMs} ms now`);
}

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
