// Runs the production agents in the deterministic simulation (test/failover/simulation/) on many seeds, and prints each violation.
//   npm run -s bench -- simulation [--first-seed 1] [--seeds 10000] [--jobs 2]
// --jobs: the number of processes. The default is the number of cores.
import { execFile } from "node:child_process";
import { availableParallelism } from "node:os";
import { parseArgs, promisify } from "node:util";
import type { SeedSummary } from "../test/failover/simulation/run-seeds.ts";
import { progress } from "../test/support/provisioning.ts";
import { noneBar, report, reported } from "./report.ts";

const RUN_SEEDS = new URL("../test/failover/simulation/run-seeds.ts", import.meta.url).pathname;
/** Each process spends several seconds on compiling, and the last one may run alone. */
const SEEDS_PER_PROCESS = 500;
/** Most objects live for less than a seed, and the other cores are busy with other seeds. */
const V8_FLAGS = ["--min-semi-space-size=64", "--max-semi-space-size=64", "--single-threaded-gc"];

const { values } = parseArgs({
  options: {
    "first-seed": { type: "string", default: "1" },
    seeds: { type: "string", default: "10000" },
    jobs: { type: "string", default: String(availableParallelism()) },
  },
});

function count(name: keyof typeof values): number {
  if (!/^[1-9]\d*$/.test(values[name]))
    throw new RangeError(`--${name} must be a positive whole number, not "${values[name]}"`);
  return Number(values[name]);
}

const [firstSeed, seedCount] = [count("first-seed"), count("seeds")];
const offsets = Array.from(
  { length: Math.ceil(seedCount / SEEDS_PER_PROCESS) },
  (_, at) => at * SEEDS_PER_PROCESS,
);
const results: SeedSummary[] = [];

async function runBatch(offset: number): Promise<void> {
  const range = [firstSeed + offset, Math.min(SEEDS_PER_PROCESS, seedCount - offset)].map(String);
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...process.execArgv,
    ...V8_FLAGS,
    RUN_SEEDS,
    ...range,
  ]);
  for (const line of stdout.trim().split("\n")) {
    const result = JSON.parse(line) as SeedSummary;
    results.push(result);
    if (result.violation !== null) progress(`seed ${result.seed} (${result.scenario}): ${result.violation}`);
  }
  progress(`${results.length} of ${seedCount} seeds`);
}

const pending = offsets.values();
await Promise.all(
  Array.from({ length: count("jobs") }, async () => {
    for (const offset of pending) await runBatch(offset);
  }),
);

const total = (name: "simulatedMs" | "acknowledgedCount" | "epochCount") =>
  results.reduce((sum, result) => sum + result[name], 0);
const failures = results.filter(({ violation }) => violation !== null).toSorted((a, b) => a.seed - b.seed);
await report(
  "simulation",
  [
    reported("seeds", results.length, ""),
    reported("simulated time", Math.round(total("simulatedMs") / 36_000) / 100, "h"),
    reported("acknowledged writes checked", total("acknowledgedCount"), ""),
    reported("changes of the primary", total("epochCount") - results.length, ""),
    noneBar("violations", [failures.length], failures),
  ],
  { firstSeed },
);
