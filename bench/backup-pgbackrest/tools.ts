// Puts Outlast's and pgBackRest's commands behind one interface. Both encrypt, and compress with zstd at level 1.
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { libraryDirectories } from "../../src/platform/provisioning/debian-packages.ts";
import { listDirectory, makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../src/platform/runtime/process.ts";
import { debianRoot } from "../../test/support/debian-root.ts";
import { until } from "../../test/support/until.ts";
import { type DistantS3, KEYS } from "./distant-s3.ts";
import { COMMAND_MAX_MS, type Source } from "./server.ts";

export interface Repository {
  readonly name: string;
  /** Its files, also if it is in S3. */
  readonly directory: string;
  readonly s3: DistantS3 | null;
}

export interface Tool {
  /** Makes the following calls use this repository, from a host that has never seen it. */
  use(repository: Repository): Promise<void>;
  initialise(): Promise<unknown>;
  /** What the server needs during a backup. */
  readonly archiveCommand: string;
  backUp(kind: keyof typeof BACKUP_OPTIONS): Promise<unknown>;
  /** Resolves when these segments, the newest that the server has completed, are in the repository. Disposing is not timed. */
  archive(segments: readonly string[]): Promise<AsyncDisposable>;
  /** Resolves when the server has recovered, has returned true for the query, and has stopped. */
  restore(into: string, query: string, until: "consistent" | "latest"): Promise<unknown>;
}

const BACKUP_OPTIONS = {
  first: ["--type=full"],
  nightly: ["--type=incr"],
  "before archiving": ["--type=full", "--no-archive-check"],
} as const;
/** A restore needs round trips for each file of a bundle, so these processes share many small bundles. */
const DISTANT_PROCESSES = 16;
const POLL_MS = 20;

export async function outlastTool({ root, url, sql }: Source, signal: AbortSignal): Promise<Tool> {
  const passwordFile = join(root, "password");
  await writeFile(passwordFile, `${randomBytes(30).toString("base64")}\n`, { mode: 0o600 });
  let [env, directory]: [Record<string, string>, string] = [{}, ""];
  const outlast = (...args: string[]) =>
    runCommandOk(outlastCommand(...args), { signal, env, timeoutMs: COMMAND_MAX_MS });
  return {
    async use({ name, directory: files, s3 }) {
      directory = files;
      env = {
        OUTLAST_REPOSITORY: files,
        OUTLAST_REPOSITORY_PASSWORD_FILE: passwordFile,
        OUTLAST_STATE: join(root, "state"),
        ...s3?.outlastEnvironment(name),
      };
      await removeTree(join(defaultCacheDirectory(), "restic"));
    },
    initialise: () => outlast("backup", "init"),
    archiveCommand: "true",
    backUp: () => outlast("backup", "now", url),
    async archive() {
      const spool = join(root, "outlast-spool");
      const snapshotCount = async () => (await listDirectory(join(directory, "snapshots"))).length;
      const before = await snapshotCount();
      const run = outlastCommand("backup", "run", url, "--work-dir", spool, "--restore-test-every", "never");
      const stack = new AsyncDisposableStack();
      stack.defer(async () => {
        await removeTree(spool);
        await sql("select pg_drop_replication_slot('outlast_backup')");
      });
      stack.use(await startProcess(run, { env, stdio: ["ignore", "ignore", "inherit"] }));
      // The first batch has all WAL so far, as the restore then shows. It is one snapshot, and its record another.
      await until(
        "a batch is stored",
        COMMAND_MAX_MS,
        async () => (await snapshotCount()) >= before + 2,
        POLL_MS,
      );
      return stack;
    },
    restore: (into, query) => outlast("restore", "--to", into, "--query", `postgres: ${query}`),
  };
}

/** Returns a script that runs the pgBackRest of Debian unstable, with that release's libraries. */
export async function provideNewestPgbackrest(directory: string): Promise<string> {
  const { layers } = await debianRoot("unstable", ["pgbackrest"]);
  const libraries = (await Promise.all(layers.map(libraryDirectories))).flat();
  const script = join(directory, "pgbackrest");
  const text = `#!/bin/sh
for loader in ${libraries.map((each) => `${each}/ld-linux-*`).join(" ")}; do [ -x "$loader" ] && break; done
exec "$loader" --library-path ${libraries.join(":")} --argv0 "$0" ${layers[0]}/usr/bin/pgbackrest "$@"
`;
  await writeFile(script, text, { mode: 0o755 });
  return script;
}

function pgbackrestConfig(
  { root, directory, port }: Source,
  { name, directory: files, s3 }: Repository,
): string {
  const storage =
    s3 === null
      ? `repo1-path=${files}\nprocess-max=${availableParallelism()}`
      : `repo1-type=s3
repo1-path=/${name}
repo1-s3-bucket=bench
repo1-s3-endpoint=localhost
repo1-s3-region=eu-west-1
repo1-s3-uri-style=path
repo1-s3-key=${KEYS.AWS_ACCESS_KEY_ID}
repo1-s3-key-secret=${KEYS.AWS_SECRET_ACCESS_KEY}
repo1-storage-port=${s3.port}
repo1-storage-ca-file=${s3.certificateFile}
repo1-bundle-size=1MiB
process-max=${DISTANT_PROCESSES}`;
  return `[global]
${storage}
repo1-cipher-type=aes-256-cbc
repo1-cipher-pass=a-password
repo1-bundle=y
repo1-block=y
repo1-retention-full=9
compress-type=zst
compress-level=1
start-fast=y
archive-async=y
archive-get-queue-max=1GiB
allow-root=y
lock-path=${root}/lock
spool-path=${root}/spool
log-level-file=off
[shop]
pg1-path=${directory}
pg1-socket-path=${root}
pg1-port=${port}
pg1-user=admin
`;
}

export function pgbackrestTool(program: string, source: Source, signal: AbortSignal): Tool {
  const { root, directory, sql, control } = source;
  const configFile = join(root, "pgbackrest.conf");
  const command = [program, `--config=${configFile}`, "--stanza=shop"];
  const pgbackrest = (...args: string[]) =>
    runCommandOk([...command, ...args], { signal, timeoutMs: COMMAND_MAX_MS });
  return {
    async use(repository) {
      await writeFile(configFile, pgbackrestConfig(source, repository));
      await removeTree(join(root, "spool"));
    },
    initialise: () => pgbackrest("stanza-create"),
    archiveCommand: `${command.join(" ")} archive-push --no-archive-async %p`,
    backUp: (kind) => pgbackrest("backup", ...BACKUP_OPTIONS[kind]),
    async archive(segments) {
      for (const name of segments) await pgbackrest("archive-push", join(directory, "pg_wal", name));
      return new AsyncDisposableStack();
    },
    async restore(into, query, point) {
      const sockets = await makeDirectory(join(root, "sockets"));
      const target = point === "consistent" ? ["--type=immediate", "--target-action=promote"] : [];
      await pgbackrest(
        "restore",
        `--pg1-path=${await makeDirectory(into, 0o700)}`,
        "--archive-mode=off",
        ...target,
      );
      await control(into, "-o", `-c listen_addresses= -c unix_socket_directories=${sockets}`, "start");
      try {
        const isPromoted = async () => (await sql("select pg_is_in_recovery()", sockets)) === "f";
        await until("pgBackRest's restore leaves recovery", COMMAND_MAX_MS, isPromoted, 5 * POLL_MS);
        if ((await sql(query, sockets)) !== "t") throw new Error("pgBackRest's restore lacks rows");
      } finally {
        await control(into, "stop");
      }
    },
  };
}
