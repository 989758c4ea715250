// Compares Outlast and Patroni under the disturbances of real infrastructure. Both have their default timings, synchronous
// replication, the same PostgreSQL and the same clients, on three sites 10 ms apart. Outlast's RTO objective is 30 s.
// Each run takes one cluster of each system through all rows, and waits before each until its standbys follow again.
//
//   npm run -s bench -- disturbances [--runs 3] [--rows idle,pause-1s,…] [--systems Outlast,Patroni]
//
// The row slow-syncs needs strace. With --rows or --systems, the results file is disturbances-partial.json.
import { parseArgs } from "node:util";
import { loadPlan } from "../src/plan/load.ts";
import { type SystemName, SYSTEMS } from "./disturbances/clusters.ts";
import { measureIdleCpu, measureRow, type RowResult } from "./disturbances/measure.ts";
import { ROWS, type RowName } from "./disturbances/rows.ts";
import { PATRONI_VERSION } from "./patroni/provision.ts";
import { type Bar, medianOfAll, noneBar, report, reported, timeBar } from "./report.ts";

const { values } = parseArgs({
  options: { runs: { type: "string", default: "3" }, rows: { type: "string" }, systems: { type: "string" } },
});

function chosen<T extends string>(option: "rows" | "systems", all: readonly T[]): T[] {
  const names = values[option]?.split(",") ?? all;
  const unknown = names.find((name) => !all.includes(name as T));
  if (unknown !== undefined) throw new RangeError(`--${option} has "${unknown}": use ${all.join(", ")}`);
  return all.filter((name) => names.includes(name));
}

const runCount = Number(values.runs);
if (!Number.isInteger(runCount) || runCount < 1) throw new RangeError("--runs must be a positive integer");
const rows = chosen("rows", ["idle", ...(Object.keys(ROWS) as RowName[])]);
const systems = chosen("systems", Object.keys(SYSTEMS) as SystemName[]);
const plan = await loadPlan("bench/plans/disturbances.yaml");
const { signal } = new AbortController();

const results: (RowResult & { readonly system: SystemName; readonly row: RowName })[] = [];
const idleShares: Record<SystemName, number[]> = { Outlast: [], Patroni: [] };
for (let run = 0; run < runCount; run += 1)
  for (const system of systems) {
    await using cluster = await SYSTEMS[system](plan, 9_000 + run, signal);
    for (const row of rows) {
      if (row === "idle") idleShares[system].push(await measureIdleCpu(cluster));
      else results.push({ system, row, ...(await measureRow(cluster, row, run / runCount)) });
      const result = row === "idle" ? idleShares[system].at(-1) : results.at(-1);
      process.stderr.write(`${system}, run ${run + 1}, ${row}: ${JSON.stringify(result)}\n`);
    }
  }

/** Outlast's longest allowed write gap. "Not noticeably longer" is a tenth and half a second. */
const gapLimitMs = (row: RowName, patroniMs: number): number =>
  Math.round(row === "lost-site" ? patroniMs / 2 : 1.1 * patroniMs + 500);

function barsOf(row: RowName, system: SystemName): Bar[] {
  const column = (name: "writeGapMs" | "resets" | "promotions" | "lost", of = system) =>
    results.filter((each) => each.row === row && each.system === of).map((each) => each[name]);
  const label = (what: string) => `${row}, ${system}: ${what}`;
  const total = (what: string, counts: readonly number[], mustBeZero: boolean) =>
    mustBeZero
      ? noneBar(label(what), counts)
      : reported(
          label(what),
          counts.reduce((sum, count) => sum + count, 0),
          "",
          counts,
        );
  const isOutlast = system === "Outlast";
  const patroniMs = medianOfAll(column("writeGapMs", "Patroni"));
  const limitMs = isOutlast && patroniMs !== null ? gapLimitMs(row, patroniMs) : null;
  return [
    timeBar(label("write gap, median"), column("writeGapMs"), medianOfAll(column("writeGapMs")), limitMs),
    total("reset connections", column("resets"), false),
    total("failovers", column("promotions"), isOutlast && !ROWS[row].endsPrimary),
    total("lost writes", column("lost"), isOutlast),
  ];
}

const idleBar = (system: SystemName): Bar =>
  reported(
    `idle, ${system}: CPU time of a site, median`,
    medianOfAll(idleShares[system]),
    "% of a core",
    idleShares[system],
  );

const isComplete = values.rows === undefined && values.systems === undefined;
await report(
  isComplete ? "disturbances" : "disturbances-partial",
  rows.flatMap((row) =>
    systems.flatMap((system) => (row === "idle" ? idleBar(system) : barsOf(row, system))),
  ),
  {
    patroni: PATRONI_VERSION,
    rows: Object.fromEntries(Object.entries(ROWS).map(([name, { title }]) => [name, title])),
    runs: results,
  },
);
process.exit();
