// Runs the model-based test of PostgreSQL backups (test/engines/postgresql/backup/model/history.ts) on many seeds, and prints the trace of each that fails.
//   npm run -s bench -- backup-histories [--histories 100] [--postgresql 15] [--pgbackrest 10] [--first-seed 1] [--jobs 2]
// --pgbackrest: how many of the histories pgBackRest restores too; it must support the PostgreSQL version.
import { parseArgs } from "node:util";
import { providePgbackrest } from "../src/storage/backup/pgbackrest/command.ts";
import { defaultCacheDirectory } from "../src/platform/runtime/directories.ts";
import {
  describeFailure,
  type HistoryResult,
  openHistoryRig,
  runHistory,
  STEP_KINDS,
  stepsOf,
} from "../test/engines/postgresql/backup/model/history.ts";
import { noneBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: {
    histories: { type: "string", default: "100" },
    postgresql: { type: "string", default: "15" },
    "first-seed": { type: "string", default: "1" },
    pgbackrest: { type: "string", default: "0" },
    jobs: { type: "string", default: "2" },
  },
});

function count(name: keyof typeof values): number {
  if (!/^\d+$/.test(values[name]))
    throw new RangeError(`--${name} must be a whole number, not "${values[name]}"`);
  return Number(values[name]);
}

const seeds = Array.from({ length: count("histories") }, (_, at) => count("first-seed") + at);
const printLine = (line: string) => void process.stderr.write(`${line}\n`);
const crossChecked = seeds.slice(0, count("pgbackrest"));
const pgbackrest =
  crossChecked.length === 0
    ? null
    : (
        await providePgbackrest({
          cacheDirectory: defaultCacheDirectory(),
          signal: AbortSignal.timeout(240_000),
          progress: printLine,
        })
      ).program;
await using rig = await openHistoryRig(values.postgresql);
const results: HistoryResult[] = [];
const queue = seeds.values();
await Promise.all(
  Array.from({ length: count("jobs") }, async () => {
    for (const seed of queue) {
      const result = await runHistory(rig, seed, crossChecked.includes(seed) ? pgbackrest : null);
      results.push(result);
      const passed = `seed ${seed}: ${result.restores} restores match, ${result.refusals} commits refused`;
      printLine(result.violations.length === 0 ? passed : describeFailure(result));
    }
  }),
);

const runs = results
  .toSorted((a, b) => a.seed - b.seed)
  .map(({ trace, ...run }) => (run.violations.length === 0 ? run : { ...run, trace }));
const total = (name: "commits" | "restores" | "refusals" | "crossChecks") =>
  runs.reduce((sum, run) => sum + run[name], 0);
const steps = seeds.flatMap(stepsOf);
await report(
  `backup-histories-${values.postgresql}`,
  [
    reported("histories", runs.length, ""),
    reported("commits recorded", total("commits"), ""),
    reported("restores compared with the recorded digest", total("restores"), ""),
    reported("commits refused as recovery targets", total("refusals"), ""),
    reported(
      "histories cross-checked with pgBackRest",
      runs.filter(({ crossChecks }) => crossChecks > 0).length,
      "",
    ),
    reported("restores repeated by pgBackRest", total("crossChecks"), ""),
    noneBar(
      "violations",
      runs.map(({ violations }) => violations.length),
      runs,
    ),
  ],
  {
    postgresql: rig.version,
    steps: Object.fromEntries(STEP_KINDS.map((kind) => [kind, steps.filter((step) => step === kind).length])),
  },
);
