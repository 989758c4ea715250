// Runs the model-based test of failover (test/failover/histories/history.ts) on many seeds, and prints the steps of each that fails.
//   sudo npm run -s bench -- failover-histories --engine mariadb [--version 10.11] [--histories 30] [--first-seed 1] [--steps 6] [--build COMMIT]
// --engine: mariadb, postgresql, volume-synchronous or volume-asynchronous.
// --version: MariaDB 11.8 runs in a Debian 13 root, which has that version.
// --build: tests the `outlast` of that commit instead of this clone's.
// --resume FILE: records each run there, and skips the seeds that have run. A seed that failed runs again only at another commit.
import { appendFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import {
  describeFailure,
  type HistoryResult,
  runHistory,
  runHistoryOnDebian13,
} from "../test/failover/histories/history.ts";
import { STEPS_PER_HISTORY } from "../test/failover/histories/steps.ts";
import { type WorkloadName, WORKLOADS } from "../test/failover/histories/workloads/table.ts";
import type { HistoryCounts } from "../test/failover/histories/world.ts";
import { earlierRelease } from "../test/released/earlier-release.ts";
import { progress } from "../test/support/provisioning.ts";
import { commit, jsonLinesOf, noneBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: {
    engine: { type: "string", default: "postgresql" },
    version: { type: "string" },
    histories: { type: "string", default: "30" },
    "first-seed": { type: "string", default: "1" },
    steps: { type: "string", default: String(STEPS_PER_HISTORY) },
    build: { type: "string" },
    resume: { type: "string" },
  },
});

function count(name: "histories" | "first-seed" | "steps"): number {
  if (!/^\d+$/.test(values[name]))
    throw new RangeError(`--${name} must be a whole number, not "${values[name]}"`);
  return Number(values[name]);
}

if (!Object.hasOwn(WORKLOADS, values.engine))
  throw new RangeError(
    `--engine must be one of ${Object.keys(WORKLOADS).join(", ")}, not "${values.engine}"`,
  );
const seeds = Array.from({ length: count("histories") }, (_, at) => count("first-seed") + at);
const options = {
  workload: values.engine as WorkloadName,
  steps: count("steps"),
  ...(values.version === undefined ? {} : { version: values.version }),
  ...(values.build === undefined ? {} : { build: await earlierRelease(values.build) }),
};

const play = options.workload === "mariadb" && options.version === "11.8" ? runHistoryOnDebian13 : runHistory;

type Run = HistoryResult & { readonly commit: string };
const runs = (await jsonLinesOf<Run>(values.resume)).filter(
  ({ workload, version, steps, build, seed }) =>
    workload === options.workload &&
    version === options.version &&
    steps === options.steps &&
    build === options.build &&
    seeds.includes(seed),
);
const lastRunOf = (seed: number): Run | undefined => runs.findLast((run) => run.seed === seed);

for (const seed of seeds) {
  const last = lastRunOf(seed);
  if (last !== undefined && (last.failure === null || last.commit === commit())) continue;
  const result = { commit: commit(), ...(await play({ ...options, seed })) };
  runs.push(result);
  if (values.resume !== undefined) await appendFile(values.resume, `${JSON.stringify(result)}\n`);
  progress(
    result.failure === null ? `seed ${seed}: ${JSON.stringify(result.counts)}` : describeFailure(result),
  );
}

const results = seeds.flatMap((seed) => lastRunOf(seed) ?? []);
const superseded = runs.filter((run) => !results.includes(run));
const summaryOf = (run: Run) => ({
  seed: run.seed,
  commit: run.commit,
  counts: run.counts,
  failure: run.failure?.what.split("\n    at ")[0] ?? null,
});
const total = (name: keyof HistoryCounts) =>
  results.reduce((sum, { counts }) => sum + (counts?.[name] ?? 0), 0);
await report(
  ["failover-histories", values.engine, values.version, values.build]
    .filter((part) => part !== undefined)
    .join("-"),
  [
    reported("histories", results.length, ""),
    reported("acknowledged writes checked", total("acknowledged"), ""),
    reported("writes lost after an announcement", total("announcedLosses"), ""),
    reported("commands that succeeded", total("commands"), ""),
    reported("commands that were refused or failed", total("refusals"), ""),
    reported("remedies run", total("remedies"), ""),
    reported("failures at earlier commits", superseded.length, "", superseded.map(summaryOf)),
    noneBar(
      "failed histories",
      results.map(({ failure }) => Number(failure !== null)),
      results.map(summaryOf),
    ),
  ],
  { steps: options.steps, build: values.build ?? null },
);
