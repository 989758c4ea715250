// Times the jobs on one database, in pairs whose order alternates.
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../src/platform/runtime/process.ts";
import { timeBareTools } from "./bare-tools.ts";
import type { DataSet } from "./data-sets.ts";
import type { DistantS3 } from "./distant-s3.ts";
import { measure, type Measured } from "./measure.ts";
import type { Source } from "./server.ts";
import type { Repository, Tool } from "./tools.ts";

export const TOOL_NAMES = ["outlast", "pgbackrest"] as const;
export type ToolName = (typeof TOOL_NAMES)[number];
export const PLACES = ["directory", "s3"] as const;
export type Place = (typeof PLACES)[number];
export const JOBS = ["first-backup", "nightly-backup", "archive", "restore", "replay"] as const;

export interface Timing extends Measured {
  readonly job: (typeof JOBS)[number];
  readonly place: Place;
  readonly tool: ToolName | "bare";
  readonly pair: number;
  /** By how much the repository has grown. */
  readonly storedMB: number;
}

export interface Bench {
  readonly source: Source;
  readonly tools: Readonly<Record<ToolName, Tool>>;
  readonly s3: DistantS3;
  readonly dataSet: DataSet;
  readonly scale: number;
  readonly places: readonly Place[];
  readonly pairCount: number;
}

type Turn = Pick<Timing, "place" | "pair"> & { readonly tool: ToolName };
const BARE = { place: "directory", tool: "bare", pair: 0, storedMB: 0 } as const;

const WAL_BYTES_PER_SCALE = 200e6;
/** The table is small, because reading a large one would add the same time to both tools and flatter the ratio. */
const hasMarker = (value: number): string => `select max(value) = ${value} from marker`;

const turnsOf = (place: Place, pair: number): Turn[] =>
  (pair % 2 === 0 ? TOOL_NAMES : TOOL_NAMES.toReversed()).map((tool) => ({ place, tool, pair }));
const pairsOf = ({ places, pairCount }: Bench): Turn[][] =>
  places.flatMap((place) => Array.from({ length: pairCount }, (_, pair) => turnsOf(place, pair)));

function repositoryOf({ source, s3 }: Bench, { place, tool }: Turn, suffix: string | number): Repository {
  const name = `${tool}-${source.pid}-${suffix}`;
  return place === "s3"
    ? { name, directory: join(s3.bucketDirectory, name), s3 }
    : { name, directory: join(source.root, name), s3: null };
}

/** du fails, but prints the total, if a running archiver releases its lock meanwhile. */
const megabytesIn = async ({ directory }: Repository): Promise<number> =>
  Number.parseInt((await runCommand(["du", "--summarize", "--bytes", directory])).stdout, 10) / 1e6;

async function timed(
  { source }: Bench,
  job: Timing["job"],
  turn: Turn,
  repository: Repository,
  work: (restored: string) => Promise<unknown>,
): Promise<Timing> {
  const restored = join(source.root, "restored");
  await source.sql("checkpoint");
  await runCommandOk(["sync", "--file-system", source.root]);
  const beforeMB = await megabytesIn(repository);
  const measured = await measure(source.pid, () => work(restored));
  const storedMB = Math.round((await megabytesIn(repository)) - beforeMB);
  await removeTree(restored);
  return { job, ...turn, ...measured, storedMB };
}

export async function* timeBackups(bench: Bench): AsyncGenerator<Timing> {
  const { source, tools, dataSet } = bench;
  async function backUp(kind: "first" | "nightly", turn: Turn): Promise<Timing> {
    const [tool, repository] = [tools[turn.tool], repositoryOf(bench, turn, turn.pair)];
    await tool.use(repository);
    if (kind === "first") await tool.initialise();
    await source.archiveWith(tool.archiveCommand);
    const timing = await timed(bench, `${kind}-backup`, turn, repository, () => tool.backUp(kind));
    await source.archiveWith("true");
    return timing;
  }
  for (const turns of pairsOf(bench)) {
    for (const turn of turns) yield await backUp("first", turn);
    for (const turn of turns) {
      const [tool, repository] = [tools[turn.tool], repositoryOf(bench, turn, turn.pair)];
      await tool.use(repository);
      yield await timed(bench, "restore", turn, repository, (into) =>
        tool.restore(into, hasMarker(1), "consistent"),
      );
    }
    await source.sql(`${dataSet.change}\n; select pg_switch_wal()`);
    for (const turn of turns) yield await backUp("nightly", turn);
    for (const turn of turns) await removeTree(repositoryOf(bench, turn, turn.pair).directory);
  }
  const repository = repositoryOf(bench, { ...BARE, tool: "outlast" }, "bare");
  await tools.outlast.use(repository);
  await tools.outlast.initialise();
  for (const job of ["first-backup", "restore"] as const)
    yield { job, ...BARE, ...(await timeBareTools(source, job, repository.directory)) };
  await removeTree(repository.directory);
}

/** Returns the segments that the server keeps for archiving. */
async function writeWal({ source, dataSet, scale }: Bench): Promise<string[]> {
  const { sql } = source;
  const from = await sql("select pg_current_wal_lsn()");
  while (Number(await sql(`select pg_current_wal_lsn() - '${from}'`)) < scale * WAL_BYTES_PER_SCALE)
    await (dataSet.work?.(source) ?? sql(`checkpoint; ${dataSet.change}`));
  await sql("insert into marker values (2); select pg_switch_wal()");
  return (await listDirectory(join(source.directory, "pg_wal", "archive_status")))
    .flatMap((name) => /^(\w{24})\.ready$/.exec(name)?.[1] ?? [])
    .toSorted();
}

/** The WAL is written once, after a backup of which each turn gets a copy. */
export async function* timeWal(bench: Bench): AsyncGenerator<Timing> {
  const { source, tools, places } = bench;
  await source.sql("select pg_create_physical_replication_slot('held', true)");
  await source.archiveWith("");
  for (const turn of places.flatMap((place) => turnsOf(place, 0))) {
    const tool = tools[turn.tool];
    await tool.use(repositoryOf(bench, turn, "base"));
    await tool.initialise();
    await tool.backUp("before archiving");
  }
  const segments = await writeWal(bench);
  for (const turn of pairsOf(bench).flat()) {
    const [tool, repository] = [tools[turn.tool], repositoryOf(bench, turn, `wal-${turn.pair}`)];
    await cp(repositoryOf(bench, turn, "base").directory, repository.directory, { recursive: true });
    await tool.use(repository);
    {
      await using archiver = new AsyncDisposableStack();
      yield await timed(bench, "archive", turn, repository, async () =>
        archiver.use(await tool.archive(segments)),
      );
    }
    await tool.use(repository);
    yield await timed(bench, "replay", turn, repository, (into) =>
      tool.restore(into, hasMarker(2), "latest"),
    );
    await removeTree(repository.directory);
  }
  await source.sql("select pg_copy_physical_replication_slot('held', 'bare')");
  yield { job: "archive", ...BARE, ...(await timeBareTools(source, "archive", "")) };
}
