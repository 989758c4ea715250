// Compares this clone with an earlier release, both with a tolerance of 500 ms, in alternating runs: the write gap of a lab's lose-site
// drill and, with PostgreSQL user databases, the commit rate of pgbench. Each build runs its own copy of the example.
//
//   npm run -s bench -- drill-against-release [--example postgresql-yours] [--release 14cf1dd3] [--runs 3] [--seconds 5] [--secure]
//
// The release's labs have no TLS and no passwords, so this clone's drills have none either, unless --secure is given.
import { parseArgs } from "node:util";
import { hasUserDatabases } from "../src/core/plan/plan.ts";
import { loadPlan } from "../src/plan/load.ts";
import { earlierRelease } from "../test/released/earlier-release.ts";
import { alternateCommitRates } from "./drills/commit-rates.ts";
import { alternateDrills, type ExampleDrill } from "./drills/example-drill.ts";
import { type Bar, medianOfAll, noneBar, ratioBar, report, reported, timeBar } from "./report.ts";

const GAP_RATIO_MAX = 1.1;
const RATE_RATIO_MIN = 0.9;
/** A run of pgbench is short, and varies by a tenth. */
const RATE_RUNS_PER_DRILL = 3;
const PHASES = ["--before", "3", "--hold", "6", "--after", "2"];
const { values } = parseArgs({
  options: {
    example: { type: "string", default: "postgresql-yours" },
    release: { type: "string", default: "14cf1dd3" },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "5" },
    secure: { type: "boolean", default: false },
  },
});
const { example, release } = values;
const runs = Number(values.runs);

async function commitRateBars(): Promise<Bar[]> {
  const plan = await loadPlan(`examples/${example}.yaml`);
  if (plan.workload.engine !== "postgresql" || !hasUserDatabases(plan)) return [];
  const build = await earlierRelease(release);
  const seconds = Number(values.seconds);
  const rates = await alternateCommitRates({
    build,
    example,
    plan,
    runs: runs * RATE_RUNS_PER_DRILL,
    seconds,
  });
  const [from, to] = [medianOfAll(rates.before), medianOfAll(rates.now)];
  const ratio = from === null || to === null ? null : to / from;
  return [
    reported(`median commit rate, ${release}`, from, "/s", rates.before),
    reported("median commit rate, now", to, "/s", rates.now),
    {
      ...reported("median commit rate, ratio", ratio === null ? null : Number(ratio.toFixed(2)), ""),
      bar: `>= ${RATE_RATIO_MIN}`,
      met: ratio === null ? null : ratio >= RATE_RATIO_MIN,
    },
  ];
}

const rateBars = await commitRateBars();
const { before, now } = await alternateDrills({
  release,
  runs,
  example,
  options: PHASES,
  isSecure: values.secure,
  describe: ({ status, exitCode }) => `${status.writeGapMs?.worst} ms, exit code ${exitCode}`,
});

const gapsMs = (drills: readonly ExampleDrill[]) =>
  drills.map(({ status }) => status.writeGapMs?.worst ?? null);
await report(`drill-against-release-${example}${values.secure ? "-secure" : ""}`, [
  timeBar(`median write gap, ${release}`, gapsMs(before), medianOfAll(gapsMs(before)), null),
  timeBar("median write gap, now", gapsMs(now), medianOfAll(gapsMs(now)), null),
  ratioBar("median write gap, ratio", gapsMs(now), gapsMs(before), GAP_RATIO_MAX),
  noneBar(
    "acknowledged writes lost, now",
    now.map(({ status }) => status.lostAcknowledgedWrites),
  ),
  ...rateBars,
]);
