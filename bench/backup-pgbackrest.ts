// Compares Outlast's backups, WAL archiving and restores with those of the newest pgBackRest, through both tools' commands, on
// each kind and size of database, in a directory and in S3 behind a round trip of 40 ms. It needs root.
//
//   npm run -s bench -- backup-pgbackrest [--data pgbench,…] [--sizes small,large] [--jobs backups,wal] [--places directory,s3]
//                                         [--pairs 3] [--postgresql 15]
//
// The selected cells replace their timings in bench/results/backup-pgbackrest.jsonl, unless the machine was busy. The report covers
// that whole file, and gives Outlast's figure first.
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { writeFileAtomic } from "../src/platform/runtime/files/files.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { interruptSignal, runCommandOk } from "../src/platform/runtime/process.ts";
import { DATA_SETS, type DataSetName } from "./backup-pgbackrest/data-sets.ts";
import { startDistantS3 } from "./backup-pgbackrest/distant-s3.ts";
import { PLACES, timeBackups, timeWal } from "./backup-pgbackrest/jobs.ts";
import { startSource } from "./backup-pgbackrest/server.ts";
import { barsOf, SCALES, type StoredTiming } from "./backup-pgbackrest/summary.ts";
import { outlastTool, pgbackrestTool, provideNewestPgbackrest } from "./backup-pgbackrest/tools.ts";
import { chosen } from "./options/chosen.ts";
import { BUSY_CORES_MAX, meterOtherWork } from "./machine/busy.ts";
import { commit, jsonLinesOf, report } from "./report.ts";

const STORED_FILE = "bench/results/backup-pgbackrest.jsonl";
const JOB_GROUPS = { backups: timeBackups, wal: timeWal };

const { values } = parseArgs({
  options: {
    data: { type: "string" },
    sizes: { type: "string" },
    jobs: { type: "string" },
    places: { type: "string" },
    pairs: { type: "string", default: "3" },
    postgresql: { type: "string", default: "15" },
  },
});
const dataSets = chosen(values, "data", Object.keys(DATA_SETS) as DataSetName[]);
const sizes = chosen(values, "sizes", ["small", "large"] as const);
const jobGroups = chosen(values, "jobs", ["backups", "wal"] as const);
const places = chosen(values, "places", PLACES);
const signal = interruptSignal();

await using shared = await mkdtempDisposable(join(tmpdir(), "outlast-bench-"));
const pgbackrest = await provideNewestPgbackrest(shared.path);
await using s3 = await startDistantS3(shared.path, signal);
let stored = await jsonLinesOf<StoredTiming>(STORED_FILE);
const cellOf = ({ job, data, size, place }: StoredTiming) => [job, data, size, place].join();

async function measureDatabase(data: DataSetName, size: StoredTiming["size"]): Promise<void> {
  await using root = await mkdtempDisposable(join(shared.path, `${data}-`));
  await using source = await startSource(values.postgresql, root.path, signal);
  const [dataSet, scale] = [DATA_SETS[data], SCALES[size]];
  await dataSet.fill(source, scale);
  await source.sql("create table marker as select 1 as value; vacuum (freeze, analyze)");
  const databaseMB = Math.round(Number(await source.sql("select pg_database_size('postgres')")) / 1e6);
  const tools = {
    outlast: await outlastTool(source, signal),
    pgbackrest: pgbackrestTool(pgbackrest, source, signal),
  };
  const bench = { source, tools, s3, dataSet, scale, places, pairCount: Number(values.pairs) };
  for (const group of jobGroups) {
    const [timings, otherCores]: [StoredTiming[], () => number] = [[], meterOtherWork()];
    for await (const timing of JOB_GROUPS[group](bench)) {
      timings.push({ data, size, ...timing, databaseMB, commit: commit() });
      printProgress(JSON.stringify(timings.at(-1)));
    }
    if (otherCores() > BUSY_CORES_MAX) {
      printProgress(`${data}, ${size}, ${group} is not stored: other work used ${otherCores()} cores`);
      continue;
    }
    const measured = new Set(timings.map(cellOf));
    stored = [...stored.filter((each) => !measured.has(cellOf(each))), ...timings];
    await writeFileAtomic(STORED_FILE, stored.map((each) => `${JSON.stringify(each)}\n`).join(""));
  }
}

for (const data of dataSets) for (const size of sizes) await measureDatabase(data, size);
await report("backup-pgbackrest", barsOf(stored), {
  pgbackrest: (await runCommandOk([pgbackrest, "version"])).stdout.trim(),
  postgresql: values.postgresql,
});
