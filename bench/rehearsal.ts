// Compares `outlast restore` and a whole `outlast rehearse` of a dump with the command that a user would type on a default server. The order
// of the three rotates. The peer's server is already running, while Outlast's times include creating one, and the rehearsal's also the
// verification, the report and the removal of the copy. Only the largest size has limits, because the start-up dominates a small one.
//   npm run -s bench -- rehearsal [--engine postgresql] [--sizes 70,700] [--runs 3]
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { removeTree } from "../src/platform/runtime/files/files.ts";
import { interruptSignal, outlastCommand, runCommandOk } from "../src/platform/runtime/process.ts";
import type { RehearsalResult } from "../src/verify/rehearsal/result.ts";
import { measure, type Measured } from "./backup-pgbackrest/measure.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { COMMAND_WITHIN_MS, type Subject, SUBJECTS as POSTGRESQL_SUBJECTS } from "./rehearsal/subjects.ts";
import { MARIADB_AND_MYSQL_SUBJECTS } from "./rehearsal/mariadb-and-mysql.ts";
import { MONGODB_AND_SQLITE_SUBJECTS } from "./rehearsal/mongodb-and-sqlite.ts";
import { type Bar, medianOfAll, ratioBar, report, reported, timeBar } from "./report.ts";

/** A tenth for the garbage collector's timing. */
const MEMORY_GROWTH_MAX = 1.1;
const START_UP_MAX_MS = 1_000;
const SUBJECTS = [...POSTGRESQL_SUBJECTS, ...MARIADB_AND_MYSQL_SUBJECTS, ...MONGODB_AND_SQLITE_SUBJECTS];
const CONTENDERS = ["peer", "restore", "rehearsal"] as const;
type Run = Measured & { readonly verificationMs?: number; readonly loadMs?: number };
type Runs = Record<(typeof CONTENDERS)[number], Run[]>;

const { values } = parseArgs({
  options: {
    sizes: { type: "string", default: "70,700" },
    runs: { type: "string", default: "3" },
    engine: { type: "string", default: "postgresql" },
  },
});
const sizes = values.sizes
  .split(",")
  .map(Number)
  .toSorted((a, b) => a - b);
const subjects = SUBJECTS.filter(({ name }) => name.startsWith(`${values.engine}-`));
if (subjects.length === 0)
  throw new RangeError("--engine takes postgresql, mariadb, mysql, mongodb or sqlite");
const signal = interruptSignal();
await using cleanup = new AsyncDisposableStack();
const root = cleanup.adopt(await mkdtemp(join(tmpdir(), "outlast-bench-rehearsal-")), removeTree);
const options = {
  signal,
  cwd: root,
  env: { OUTLAST_STATE: join(root, "state") },
  timeoutMs: COMMAND_WITHIN_MS,
};
const versions: Record<string, string> = {};

async function afterSync(work: () => Promise<unknown>): Promise<Measured> {
  await runCommandOk(["sync", "--file-system", root], options);
  return await measure(null, work);
}

const contenders: Record<keyof Runs, (subject: Subject, file: string) => Promise<Run>> = {
  async peer({ startServer, peer }, file) {
    await using server = await startServer(join(root, "peer"), signal);
    return await afterSync(() => server.run(peer(file)));
  },
  async restore(subject, file) {
    if (subject.isRehearsalOnly) {
      const run = await contenders.rehearsal(subject, file);
      return { ...run, ms: run.loadMs ?? run.ms };
    }
    const directory = join(root, "restored");
    const measured = await afterSync(() =>
      runCommandOk(outlastCommand("restore", file, "--to", directory), options),
    );
    await removeTree(directory);
    return measured;
  },
  async rehearsal(_subject, file) {
    const command = outlastCommand("rehearse", file, "--directory", root, "-o", "json");
    let json = "";
    const measured = await afterSync(async () => (json = (await runCommandOk(command, options)).stdout));
    const { verificationMs, phasesMs } = (JSON.parse(json) as RehearsalResult).status;
    return { ...measured, verificationMs, loadMs: phasesMs.restore };
  },
};

const dumpFileOf = ({ name }: Subject, sizeMB: number): string => join(root, `${name}-${sizeMB}`);

/** The subjects of one engine are dumped from the same server. */
async function takeDumps(sizeMB: number): Promise<void> {
  for (const [startServer, group] of Map.groupBy(subjects, (subject) => subject.startServer)) {
    await using source = await startServer(join(root, "source"), signal);
    await source.fill(sizeMB);
    for (const subject of group) {
      await source.run(subject.dump(dumpFileOf(subject, sizeMB)));
      versions[subject.name] = source.version;
    }
  }
}

async function measureSize(subject: Subject, sizeMB: number): Promise<Runs> {
  const runs: Runs = { peer: [], restore: [], rehearsal: [] };
  for (let turn = 0; turn < Number(values.runs); turn += 1) {
    const first = turn % CONTENDERS.length;
    for (const name of [...CONTENDERS.slice(first), ...CONTENDERS.slice(0, first)]) {
      runs[name].push(await contenders[name](subject, dumpFileOf(subject, sizeMB)));
      printProgress(`${subject.name}, ${sizeMB} MB, ${name}: ${JSON.stringify(runs[name].at(-1))}`);
    }
  }
  return runs;
}

const timesOf = (runs: readonly Run[]): number[] => runs.map(({ ms }) => ms);
const memoryOf = (runs: readonly Run[]): number[] => runs.map(({ outlastMB }) => outlastMB);

function sizeBars(title: string, runs: Runs, limits: Record<"restore" | "rehearsal", number | null>): Bar[] {
  const verificationsMs = runs.rehearsal.map(({ verificationMs = null }) => verificationMs);
  return [
    reported(`${title}: the peer, median`, medianOfAll(timesOf(runs.peer)), "ms", runs.peer),
    ...(["restore", "rehearsal"] as const).flatMap((name) => {
      const ratio = ratioBar(
        `${title}: ${name} relative to the peer, medians`,
        timesOf(runs[name]),
        timesOf(runs.peer),
        limits[name] ?? Infinity,
      );
      return [
        reported(`${title}: ${name}, median`, medianOfAll(timesOf(runs[name])), "ms", runs[name]),
        limits[name] === null ? { ...ratio, bar: null, met: null } : ratio,
        reported(`${title}: Outlast's memory in a ${name}, median`, medianOfAll(memoryOf(runs[name])), "MB"),
      ];
    }),
    reported(`${title}: the rehearsal's verification, median`, medianOfAll(verificationsMs), "ms"),
  ];
}

function growthBars(title: string, small: Runs, large: Runs): Bar[] {
  const growthOf = (name: keyof Runs) => [
    ratioBar("", timesOf(large[name]), timesOf(small[name]), Infinity).figure,
  ];
  return (["restore", "rehearsal"] as const).flatMap((name) => [
    ratioBar(
      `${title}: growth of a ${name}'s time relative to the peer's`,
      growthOf(name),
      growthOf("peer"),
      1,
    ),
    ratioBar(
      `${title}: growth of Outlast's memory in a ${name}`,
      memoryOf(large[name]),
      memoryOf(small[name]),
      MEMORY_GROWTH_MAX,
    ),
  ]);
}

for (const sizeMB of sizes) await takeDumps(sizeMB);
const bars: Bar[] = [];
for (const subject of subjects) {
  let smallest: Runs | null = null;
  for (const sizeMB of sizes) {
    const runs = await measureSize(subject, sizeMB);
    const limits =
      sizeMB === sizes.at(-1)
        ? { restore: subject.restoreMax, rehearsal: subject.rehearsalMax }
        : { restore: null, rehearsal: null };
    bars.push(...sizeBars(`${subject.name}, ${sizeMB} MB`, runs, limits));
    if (subject.rehearsalMax === null) {
      const extraMs = runs.restore.map(({ ms }, turn) => ms - (runs.peer[turn]?.ms ?? 0));
      const title = `${subject.name}, ${sizeMB} MB: the load's time beyond the peer's, median`;
      bars.push(timeBar(title, extraMs, medianOfAll(extraMs), START_UP_MAX_MS));
    }
    if (smallest !== null)
      bars.push(...growthBars(`${subject.name}, ${sizes[0]} to ${sizeMB} MB`, smallest, runs));
    smallest ??= runs;
  }
}
await report(`rehearsal-${values.engine}`, bars, versions);
