// Compares the write gap of a lab's lose-site drill with that of an earlier release, in alternating runs. Each build runs its own copy of the example.
//
//   npm run -s bench -- drill-against-release [--example mariadb-synchronous] [--release fd6f9ec4] [--runs 5]
import { parseArgs } from "node:util";
import type { DrillStatus } from "../src/core/results/drill-result.ts";
import { earlierRelease, THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { progress } from "../test/support/provisioning.ts";
import { runExampleDrill } from "./drills/example-drill.ts";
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

async function drill(build: string | null): Promise<DrillStatus> {
  const { status, exitCode } = await runExampleDrill(build, values.example, PHASES);
  progress(
    `${build === null ? "now" : values.release}: ${status.writeGapMs?.worst} ms, exit code ${exitCode}`,
  );
  return status;
}

const release = await earlierRelease(values.release);
const [before, now]: [DrillStatus[], DrillStatus[]] = [[], []];
for (let run = 0; run < Number(values.runs); run += 1) {
  before.push(await drill(release));
  now.push(await drill(null));
}

const gapsMs = (runs: readonly DrillStatus[]) => runs.map(({ writeGapMs }) => writeGapMs?.worst ?? null);
await report(`drill-against-release-${values.example}`, [
  timeBar(`median write gap, ${values.release}`, gapsMs(before), medianOfAll(gapsMs(before)), null),
  timeBar("median write gap, now", gapsMs(now), medianOfAll(gapsMs(now)), null),
  ratioBar("median write gap, ratio", gapsMs(now), gapsMs(before), GAP_RATIO_MAX),
  noneBar(
    "acknowledged writes lost, now",
    now.map(({ lostAcknowledgedWrites }) => lostAcknowledgedWrites),
  ),
]);
