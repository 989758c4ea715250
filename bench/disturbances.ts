// Compares Outlast and Patroni under the disturbances of real infrastructure. Both have their default timings, synchronous
// replication, the same PostgreSQL and the same clients, on three sites 10 ms apart. Outlast's RTO objective is 30 s.
// Each run takes one cluster of each system through all rows. The rows mostly wait, so both clusters go through each row
// at the same time, once both are healthy. The output ends with the table of the benchmarks page.
//
//   npm run -s bench -- disturbances [--runs 3] [--rows idle,pause-1s,…] [--systems Outlast,Patroni] [--resume]
//
// Each completed row is stored in bench/results/disturbances.jsonl, unless the machine was busy during that row, and the
// report covers that whole file. The selected rows replace their stored results; --resume only measures the missing ones.
// The row slow-syncs needs strace. OUTLAST_TEST_LOGS=DIR keeps the logs of all clusters, and not only of a failed row.
import { parseArgs } from "node:util";
import { writeFileAtomic } from "../src/platform/runtime/files/files.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { chosen } from "./options/chosen.ts";
import { SYSTEM_NAMES } from "./disturbances/clusters.ts";
import { measureRun } from "./disturbances/one-run.ts";
import { ALL_ROWS, barsOf, markdownTable, type StoredRow } from "./disturbances/summary.ts";
import { BUSY_CORES_MAX } from "./machine/busy.ts";
import { PATRONI_VERSION } from "./patroni/provision.ts";
import { jsonLinesOf, report } from "./report.ts";

const STORED_FILE = "bench/results/disturbances.jsonl";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "3" },
    rows: { type: "string" },
    systems: { type: "string" },
    resume: { type: "boolean", default: false },
  },
});

const runCount = Number(values.runs);
if (!Number.isInteger(runCount) || runCount < 1) throw new RangeError("--runs must be a positive integer");
const rows = chosen(values, "rows", ALL_ROWS);
const systems = chosen(values, "systems", SYSTEM_NAMES);

const stored = (await jsonLinesOf<StoredRow>(STORED_FILE)).filter(
  ({ row, system }) => values.resume || !rows.includes(row) || !systems.includes(system),
);
for (let run = 0; run < runCount; run += 1) {
  const missing = rows.map((row) => ({
    row,
    systems: systems.filter(
      (system) => !stored.some((each) => each.system === system && each.row === row && each.run === run),
    ),
  }));
  for await (const result of measureRun(run, missing)) {
    if (result.otherCores > BUSY_CORES_MAX) {
      printProgress(
        `${result.system}, ${result.row} is not stored: other work used ${result.otherCores} cores`,
      );
      continue;
    }
    stored.push(result);
    await writeFileAtomic(STORED_FILE, stored.map((each) => `${JSON.stringify(each)}\n`).join(""));
  }
}

await report("disturbances", barsOf(stored, runCount), { patroni: PATRONI_VERSION, runs: stored });
process.stdout.write(`\n${markdownTable(stored, runCount)}`, () => process.exit());
