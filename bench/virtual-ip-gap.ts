// Compares the write gap of clients of the virtual IP with that of direct clients in the same drill, and the direct
// clients' gap with that of an earlier release, in alternating runs.
//
//   npm run -s bench -- virtual-ip-gap [--release fd6f9ec4] [--runs 5]
import { parseArgs } from "node:util";
import { THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { alternateDrills, type ExampleDrill } from "./drills/example-drill.ts";
import { medianOfAll, ratioBar, report, timeBar } from "./report.ts";

const GAP_RATIO_MAX = 1.1;
/** The stored name of the virtual IP's profile, which every release accepts. */
const VIRTUAL_IP = "kernel";
const OPTIONS = ["--profiles", `${VIRTUAL_IP},direct`, "--hold", "6", "--after", "2"];
const { values } = parseArgs({
  options: { release: { type: "string", default: THIRD_RELEASE }, runs: { type: "string", default: "5" } },
});

/** The longest gap of a region. */
function gapMs({ status }: ExampleDrill, profile: string): number | null {
  const gaps = (status.clients ?? []).flatMap((each) => (each.profile === profile ? each.writeGapMs : []));
  return gaps.length === 0 || gaps.includes(null) ? null : Math.max(...gaps.map(Number));
}

const { before, now } = await alternateDrills({
  release: values.release,
  runs: Number(values.runs),
  example: "postgresql-synchronous",
  options: OPTIONS,
  describe: (run) => `virtual IP ${gapMs(run, VIRTUAL_IP)} ms, direct ${gapMs(run, "direct")} ms`,
});

const gapsMs = (runs: readonly ExampleDrill[], profile: string) => runs.map((run) => gapMs(run, profile));
const gapBar = (name: string, gaps: readonly (number | null)[]) =>
  timeBar(name, gaps, medianOfAll(gaps), null);
await report("virtual-ip-gap", [
  gapBar(`virtual IP, ${values.release}`, gapsMs(before, VIRTUAL_IP)),
  gapBar(`direct, ${values.release}`, gapsMs(before, "direct")),
  gapBar("virtual IP, now", gapsMs(now, VIRTUAL_IP)),
  gapBar("direct, now", gapsMs(now, "direct")),
  ratioBar("virtual IP to direct, now", gapsMs(now, VIRTUAL_IP), gapsMs(now, "direct"), GAP_RATIO_MAX),
  ratioBar(`direct, now to ${values.release}`, gapsMs(now, "direct"), gapsMs(before, "direct"), 1),
]);
