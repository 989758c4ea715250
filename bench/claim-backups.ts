// Compares the Jobs of an ApplicationBackup with restic alone, in alternating runs, on random data with 50 000 files per GB.
// No pod is started. Both restores end with their files on disk.
//
//   npm run -s bench -- claim-backups [--gigabytes 1] [--runs 5]
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { shellQuote } from "../src/core/text/shell-quote.ts";
import { systemClock as clock } from "../src/platform/runtime/clock.ts";
import { defaultCacheDirectory, resticReleases } from "../src/platform/runtime/directories.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { LOW_MEMORY_FLAGS, outlastCommand, runCommandOk } from "../src/platform/runtime/process.ts";
import { provideRestic } from "../src/storage/backup/repository/restic-binary.ts";
import type { JobFigures } from "./claim-backups/job.ts";
import { medianOfAll, ratioBar, report, reported } from "./report.ts";

const RATIO_MAX = 1.2;
const FILE_BYTES = 20_000;
const FILES_PER_DIRECTORY = 500;
const timeoutMs = 3_600_000;
const { values } = parseArgs({
  options: { gigabytes: { type: "string", default: "1" }, runs: { type: "string", default: "5" } },
});
const restic = await provideRestic({
  cacheDirectory: defaultCacheDirectory(),
  signal: AbortSignal.timeout(timeoutMs),
  progress: printProgress,
  releases: resticReleases(),
});
await using directory = await mkdtempDisposable("/var/tmp/outlast-claim-backups-");
const root = directory.path;
writeFileSync(join(root, "password"), randomBytes(30).toString("base64"));
for (let index = 0; index < (Number(values.gigabytes) * 1e9) / FILE_BYTES; index += 1) {
  const parent = join(root, "data", String(Math.floor(index / FILES_PER_DIRECTORY)));
  mkdirSync(parent, { recursive: true });
  writeFileSync(join(parent, String(index)), randomBytes(FILE_BYTES));
}

/** Returns the script's time. Its $0 is restic. */
async function shell(script: string): Promise<number> {
  const env = {
    RESTIC_REPOSITORY: "repository",
    RESTIC_PASSWORD_FILE: "password",
    RESTIC_CACHE_DIR: "cache",
  };
  const startMs = clock.nowMs();
  await runCommandOk(["sh", "-ec", script, restic], { cwd: root, env, timeoutMs });
  return Math.round(clock.nowMs() - startMs);
}

async function job(operation: string, claims: string): Promise<JobFigures> {
  const argv = [
    process.execPath,
    ...(LOW_MEMORY_FLAGS["application-backups"] ?? []),
    "bench/claim-backups/job.ts",
    operation,
    root,
    claims,
  ];
  return JSON.parse(
    (await runCommandOk(argv, { inheritsEnvironment: true, timeoutMs })).stdout,
  ) as JobFigures;
}

const INITIALISE = outlastCommand(
  "backup",
  "init",
  "--repository",
  join(root, "repository"),
  "--password-file",
  join(root, "password"),
)
  .map(shellQuote)
  .join(" ");
// ext4 allocates inodes slowly while many were recently deleted, so earlier restores stay until the end.
const RESET = `rm -rf repository cache; [ ! -e restored ] || mv restored "$(mktemp -d -p .)"; mkdir -p restored/data; ${INITIALISE}; sync -f .`;
const runs = [];
while (runs.length < Number(values.runs)) {
  await shell(RESET);
  const alone = {
    backup: await shell('"$0" backup --quiet data'),
    restore: await shell('"$0" restore --quiet latest --target restored; sync -f restored'),
  };
  await shell(RESET);
  runs.push({
    alone,
    backup: await job("backup", root),
    restore: await job("restore", join(root, "restored")),
  });
  await shell("diff -r data restored/data");
}
const bars = [];
for (const operation of ["backup", "restore"] as const) {
  const alone = runs.map((run) => run.alone[operation]);
  const jobs = runs.map((run) => run[operation]);
  const [total = [], files = [], peak = []] = (["totalMs", "filesMs", "peakMb"] as const).map((key) =>
    jobs.map((each) => each[key]),
  );
  bars.push(
    reported(`${operation}, restic alone`, medianOfAll(alone), "ms", alone),
    reported(`${operation}, all Jobs`, medianOfAll(total), "ms", total),
    reported(`${operation}, without the catalogue`, medianOfAll(files), "ms", files),
    ratioBar(`${operation}, ratio`, total, alone, RATIO_MAX),
    reported(`${operation}, Outlast's peak memory`, medianOfAll(peak), "MB", peak),
  );
}
await report(`claim-backups-${values.gigabytes}gb`, bars);
