// Does the core of Outlast's jobs with the programs that it drives, and nothing else. Their time shows what bounds a job.
import { join } from "node:path";
import { defaultCacheDirectory, resticReleases } from "../../src/platform/runtime/directories.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import { provideRestic } from "../../src/storage/backup/repository/restic-binary.ts";
import { progress } from "../../test/support/provisioning.ts";
import { measure, type Measured } from "./measure.ts";
import { COMMAND_MAX_MS, type Source } from "./server.ts";

/** $0 is restic, $1 a directory, and $2 the end of the WAL. The restore starts no server, and archiving stores nothing in a repository. */
const SCRIPTS = {
  "first-backup": `pg_basebackup -D - -Ft -X fetch -c fast | zstd -1 -T0 | "$0" backup --stdin --compression off`,
  restore: `"$0" dump --no-lock latest /stdin | zstd -d | tar -x -b 512 -B -C "$1"; sync -f "$1"`,
  archive: `pg_receivewal -D "$1" --slot bare --no-loop --endpos "$2"; ls -d "$1"/* | xargs -P 2 -n 16 zstd -1 -q`,
} as const;

/** `repository` is an initialised one of Outlast's. */
export async function timeBareTools(
  source: Source,
  job: keyof typeof SCRIPTS,
  repository: string,
): Promise<Measured> {
  const signal = AbortSignal.timeout(COMMAND_MAX_MS);
  const restic = await provideRestic({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress,
    releases: resticReleases(),
  });
  const directory = join(source.root, "bare");
  const env = {
    ...source.env,
    RESTIC_REPOSITORY: repository,
    RESTIC_PASSWORD_FILE: join(source.root, "password"),
    RESTIC_CACHE_DIR: join(source.root, "cache"),
  };
  const end = await source.sql("checkpoint; select pg_current_wal_flush_lsn() - 1");
  await runCommandOk(["sh", "-c", 'mkdir "$0" && sync -f "$0"', directory]);
  const argv = ["bash", "-o", "pipefail", "-ec", SCRIPTS[job], restic, directory, end];
  const measured = await measure(source.pid, () => runCommandOk(argv, { env, timeoutMs: COMMAND_MAX_MS }));
  await removeTree(directory);
  return measured;
}
