// Compares a full backup and a restore with pgBackRest's (zstd, encrypted, two processes), in pairs whose order alternates.
// Both run as commands on one server and a local disk. Every Outlast backup goes into a new repository, so nothing is deduplicated.
// Both restores end at the same point: recovery has finished, a query has counted the rows, and the server is stopped.
//   npm run -s bench -- backup-pgbackrest [--sizes 1500,3000] [--pairs 5] [--port N]
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { providePgbackrest } from "../src/storage/backup/pgbackrest/command.ts";
import { provideRestic } from "../src/storage/backup/repository/restic-binary.ts";
import { defaultCacheDirectory, resticReleases } from "../src/platform/runtime/directories.ts";
import { orThrow } from "../src/core/outcome.ts";
import { provisionPostgresql } from "../src/engines/postgresql/provision/provision.ts";
import { median } from "../src/verify/evidence/summary.ts";
import { asUnprivilegedUser } from "../src/platform/linux/unprivileged-user.ts";
import { makeDirectory, removeTree } from "../src/platform/runtime/files/files.ts";
import { interruptSignal, outlastCommand, runCommandOk } from "../src/platform/runtime/process.ts";
import { freePort } from "../test/storage/volumes/free-port.ts";
import { until } from "../test/support/until.ts";
import { measure, type Measured } from "./backup-pgbackrest/measure.ts";
import { rounded, printLine } from "./backup-server.ts";
import { type Bar, report, reported } from "./report.ts";

const RATIO_MAX = 1.2;
/** 190 MB, and a tenth for the garbage collectors' timing. */
const MEMORY_MAX_MB = 210;
/** A row of the table, with PostgreSQL's overhead. */
const ROW_BYTES = 112;
const RECOVERY_MAX_MS = 600_000;

const { values } = parseArgs({
  options: {
    sizes: { type: "string", default: "1500" },
    pairs: { type: "string", default: "5" },
    port: { type: "string" },
  },
});
const signal = interruptSignal();
const wanted = { cacheDirectory: defaultCacheDirectory(), signal, progress: printLine };
const restic = await provideRestic({ ...wanted, mayBuild: true, releases: resticReleases() });
const pgbackrestProgram = (await providePgbackrest(wanted)).program;
const { programs } = orThrow(await provisionPostgresql("15", signal, wanted));
const program = (name: string) => (programs["postgres"] ?? "").replace(/postgres$/, name);

await using undo = new AsyncDisposableStack();
const root = await mkdtemp(join(tmpdir(), "outlast-bench-pgbackrest-"));
undo.defer(() => removeTree(root));
const [data, restored, repository] = [join(root, "data"), join(root, "restored"), join(root, "restic")];
const port = Number(values.port ?? (await freePort()));
const env = {
  PGBACKREST_CONFIG: join(root, "pgbackrest.conf"),
  OUTLAST_REPOSITORY: repository,
  OUTLAST_REPOSITORY_PASSWORD_FILE: join(root, "password"),
  OUTLAST_STATE: join(root, "state"),
};
const options = { signal, env, timeoutMs: 3_600_000 };
const outlast = (...args: string[]) => runCommandOk(outlastCommand(...args), options);
const pgbackrest = (...args: string[]) =>
  runCommandOk([pgbackrestProgram, "--stanza=shop", ...args], options);
const control = (directory: string, ...args: string[]) =>
  runCommandOk(asUnprivilegedUser([program("pg_ctl"), "-D", directory, "-l", `${directory}.log`, ...args]), {
    env,
    timeoutMs: RECOVERY_MAX_MS,
  });
async function sql(text: string, sockets = root): Promise<string> {
  const psql = [
    program("psql"),
    "-XAtq",
    "-h",
    sockets,
    "-p",
    String(port),
    "-U",
    "admin",
    "-c",
    text,
    "postgres",
  ];
  return (await runCommandOk(psql, options)).stdout.trim();
}

await writeFile(env.OUTLAST_REPOSITORY_PASSWORD_FILE, "a password\n", { mode: 0o600 });
await writeFile(
  env.PGBACKREST_CONFIG,
  `[global]
repo1-path=${root}/pgbackrest
repo1-cipher-type=aes-256-cbc
repo1-cipher-pass=a-password
repo1-retention-full=1
expire-auto=n
compress-type=zst
process-max=2
start-fast=y
archive-timeout=1800
lock-path=${root}/lock
spool-path=${root}/spool
log-level-file=off
[shop]
pg1-path=${data}
pg1-socket-path=${root}
pg1-port=${port}
pg1-user=admin
`,
);
await runCommandOk(
  asUnprivilegedUser([program("initdb"), "-D", data, "-U", "admin", "-A", "trust", "--data-checksums"]),
  options,
);
await writeFile(
  join(data, "postgresql.auto.conf"),
  `listen_addresses='127.0.0.1'
port=${port}
unix_socket_directories='${root}'
max_wal_size=4GB
archive_mode=on
archive_command='${pgbackrestProgram} --stanza=shop archive-push %p'
`,
);
await control(data, "start");
undo.defer(async () => void (await control(data, "-m", "immediate", "stop")));
const postmaster = Number.parseInt(await readFile(join(data, "postmaster.pid"), "utf8"), 10);
await pgbackrest("stanza-create");
await sql(
  "create table ballast (id int, a text, b text); create table marker as select generate_series(1, 42)",
);

/** A small table: reading the large one would add the same time to both sides and flatter the ratio. */
const QUERY = "select count(*) from marker having count(*) = 42";

async function restoreWithPgbackrest(): Promise<void> {
  const sockets = await makeDirectory(join(root, "sockets"));
  await makeDirectory(restored, 0o700);
  await pgbackrest(
    "restore",
    `--pg1-path=${restored}`,
    "--archive-mode=off",
    "--type=immediate",
    "--target-action=promote",
  );
  await control(restored, "-o", `-c listen_addresses= -c unix_socket_directories=${sockets}`, "start");
  try {
    await until(
      "pgBackRest's restore leaves recovery",
      RECOVERY_MAX_MS,
      async () => (await sql("select pg_is_in_recovery()", sockets)) === "f",
      20,
    );
    if ((await sql(QUERY, sockets)) !== "42") throw new Error("pgBackRest's restore lacks rows");
  } finally {
    await control(restored, "stop");
  }
}

type Pair = Readonly<Record<"outlast" | "pgbackrest", Measured>>;

async function pairOf(
  turn: number,
  ours: () => Promise<unknown>,
  theirs: () => Promise<unknown>,
): Promise<Pair> {
  const one = async (work: () => Promise<unknown>) => {
    await removeTree(restored);
    await pgbackrest("check"); // waits until all WAL is archived
    await sql("checkpoint");
    await runCommandOk(["sync", "--file-system", root], options);
    return await measure(postmaster, work);
  };
  return turn % 2 === 0
    ? { outlast: await one(ours), pgbackrest: await one(theirs) }
    : { pgbackrest: await one(theirs), outlast: await one(ours) };
}

function barsOf(name: string, pairs: readonly Pair[]): Bar[] {
  const ratios = (field: "ms" | "cpuMs") => pairs.map((pair) => pair.outlast[field] / pair.pgbackrest[field]);
  const middle = (side: keyof Pair) => Math.round(median(pairs.map((pair) => pair[side].ms)) ?? 0);
  const peak = (field: "largestMB" | "totalMB") => Math.max(...pairs.map((pair) => pair.outlast[field]));
  const ratio = rounded(median(ratios("ms")) ?? Number.NaN);
  const memory = peak("largestMB");
  return [
    {
      name: `${name}, time relative to pgBackRest, median`,
      figure: ratio,
      unit: "",
      bar: `<= ${RATIO_MAX}`,
      met: ratio <= RATIO_MAX,
      runs: pairs,
    },
    reported(`${name}, time relative to pgBackRest, worst`, rounded(Math.max(...ratios("ms"))), ""),
    reported(
      `${name}, CPU time relative to pgBackRest, median`,
      rounded(median(ratios("cpuMs")) ?? Number.NaN),
      "",
    ),
    reported(`${name}, Outlast, median`, middle("outlast"), "ms"),
    reported(`${name}, pgBackRest, median`, middle("pgbackrest"), "ms"),
    {
      name: `${name}, peak memory of the largest process`,
      figure: memory,
      unit: "MB",
      bar: `<= ${MEMORY_MAX_MB}`,
      met: memory <= MEMORY_MAX_MB,
      runs: [],
    },
    reported(`${name}, peak memory of all processes`, peak("totalMB"), "MB"),
  ];
}

const bars: Bar[] = [];
for (const size of values.sizes.split(",").map(Number)) {
  const missingBytes = size * 1e6 - Number(await sql("select sum(pg_database_size(oid)) from pg_database"));
  await sql(
    `insert into ballast select g, md5(random()::text), md5(random()::text) || g from generate_series(1, ${Math.ceil(missingBytes / ROW_BYTES)}) g`,
  );
  await sql("vacuum (freeze, analyze)");
  const backups: Pair[] = [];
  const restores: Pair[] = [];
  for (let turn = 0; turn < Number(values.pairs); turn += 1) {
    await removeTree(repository);
    await outlast("backup", "init");
    const url = `postgres://admin@127.0.0.1:${port}/postgres?sslmode=disable`;
    backups.push(
      await pairOf(
        turn,
        () => outlast("backup", "now", url),
        () => pgbackrest("backup", "--type=full"),
      ),
    );
    await pgbackrest("expire");
    restores.push(
      await pairOf(
        turn,
        () => outlast("restore", "--to", restored, "--query", `postgres: ${QUERY}`),
        restoreWithPgbackrest,
      ),
    );
    printLine(`${size} MB: ${JSON.stringify({ backup: backups.at(-1), restore: restores.at(-1) })}`);
  }
  bars.push(...barsOf(`${size} MB: full backup`, backups), ...barsOf(`${size} MB: restore`, restores));
}
const versionOf = async (path: string) => (await runCommandOk([path, "version"])).stdout.trim();
await report("backup-pgbackrest", bars, {
  restic: await versionOf(restic),
  pgbackrest: await versionOf(pgbackrestProgram),
});
