// A real PostgreSQL that archives to real pgBackRest repositories, and the command line pointed at its stanza.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { providePgbackrest } from "../../../../src/storage/backup/pgbackrest/command.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { removeTree, fileSize } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { until as untilResult } from "../../../support/until.ts";

export const STANZA = ["--repository", "pgbackrest:shop"] as const;
export const ROWS = "postgres: select string_agg(id::text, ',' order by id) from orders";
export type PgbackrestRig = Awaited<ReturnType<typeof startPgbackrestRig>>;

/** `settings` returns further lines of the section [global]. The superuser is not called postgres, which pgBackRest does not record. */
export async function startPgbackrestRig(signal: AbortSignal, settings: (root: string) => string) {
  const root = await mkdtemp(join(tmpdir(), "outlast-pgbackrest-"));
  const wanted = { cacheDirectory: defaultCacheDirectory(), signal, progress: () => undefined };
  const { program } = await providePgbackrest(wanted);
  const { programs } = orThrow(await provisionPostgresql(null, signal, wanted));
  const bin = (programs["postgres"] ?? "").replace(/postgres$/, "");
  const [data, config] = [join(root, "data"), join(root, "pgbackrest.conf")];
  await mkdir(join(root, "log"));
  await writeFile(
    config,
    `[global]\nrepo1-path=${root}/repo1\nlock-path=${root}/lock\nspool-path=${root}/spool\nlog-path=${root}/log\nstart-fast=y
${settings(root)}\n[shop]\npg1-path=${data}\npg1-socket-path=${root}\npg1-user=admin\n`,
  );
  const env = { PGBACKREST_CONFIG: config, OUTLAST_STATE: join(root, "state") };
  const options = { signal, env, timeoutMs: 120_000 };
  const server = (name: string, ...args: string[]) =>
    runCommandOk(asUnprivilegedUser([`${bin}${name}`, "-D", data, ...args]), options);
  const pgbackrest = (...args: string[]) => runCommandOk([program, "--stanza=shop", ...args], options);
  const sql = async (...statements: string[]) => {
    const psql = [`${bin}psql`, "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", root, "-U", "admin", "postgres"];
    return (
      await runCommandOk([...psql, ...statements.flatMap((text) => ["-c", text])], options)
    ).stdout.trim();
  };
  const until = async (query: string) => {
    await untilResult(query, 120_000, async () => (await sql(query)) === "t", 50);
  };
  const start = async (then?: "promote") => {
    await server("pg_ctl", "-l", join(root, "server.log"), "start");
    if (then !== undefined) await server("pg_ctl", then);
    await until("select not pg_is_in_recovery()");
  };
  const stop = (mode = "fast") => server("pg_ctl", "-m", mode, "stop");
  const initdb = async () => {
    await removeTree(data);
    await server("initdb", "-U", "admin", "-A", "trust", "--no-sync", "--wal-segsize=1", "--data-checksums");
    await writeFile(
      join(data, "postgresql.auto.conf"),
      `listen_addresses=''\nunix_socket_directories='${root}'\nfsync=off\nautovacuum=off\narchive_mode=on
archive_command='${program} --stanza=shop archive-push %p'\n`,
    );
    await start();
  };
  await initdb();
  await pgbackrest("stanza-create");
  return {
    root,
    data,
    env,
    pgbackrest,
    sql,
    start,
    stop,
    initdb,
    /** Switches the WAL segment, and returns its name once it is archived. */
    async archive(): Promise<string> {
      const name = await sql("select pg_walfile_name(pg_switch_wal())");
      await until(`select pg_stat_file('pg_wal/archive_status/${name}.ready', true) is null`);
      return name;
    },
    /** A time after every commit until now, and before every later one. */
    now: async () =>
      new Date(
        await sql(
          "select to_json(clock_timestamp() + '2 ms') #>> '{}'",
          "do 'begin perform pg_sleep(0.005); end'",
        ),
      ).toISOString(),
    outlast: (args: readonly string[], more: Readonly<Record<string, string>> = {}) =>
      runCommand(outlastCommand(...args), { ...options, env: { ...env, ...more } }),
    /** Names, change times and contents of everything below these directories of the rig. */
    async digest(...directories: string[]): Promise<string> {
      const script = `{ find "$@" -printf '%p %C@\\n'; find "$@" -type f -exec sha1sum {} +; } | sort`;
      return (await runCommandOk(["sh", "-c", script, "sh", ...directories], { cwd: root, signal })).stdout;
    },
    async [Symbol.asyncDispose]() {
      if ((await fileSize(join(data, "postmaster.pid"))) !== null)
        await runCommandOk(asUnprivilegedUser([`${bin}pg_ctl`, "-D", data, "-m", "immediate", "stop"]));
      await removeTree(root);
    },
  };
}

/** Commands on a rig that is started later. */
export function commandsOf(rig: () => PgbackrestRig) {
  let restores = 0;
  const restore = (target: readonly string[], env = {}) =>
    rig().outlast(
      [
        "restore",
        ...STANZA,
        "--to",
        join(rig().root, `restored-${(restores += 1)}`),
        "--query",
        ROWS,
        "-o",
        "json",
        ...target,
      ],
      env,
    );

  async function rows(target: readonly string[], env = {}): Promise<string | undefined> {
    const { code, stdout, stderr } = await restore(target, env);
    assert.equal(code, 0, stderr);
    return (JSON.parse(stdout) as { answers: string[] }).answers[0];
  }

  async function fails(command: string, message: RegExp, env = {}): Promise<void> {
    const objective = command === "status" ? ["--rpo", "1h"] : [];
    const { code, stdout, stderr } = await rig().outlast(["backup", command, ...STANZA, ...objective], env);
    assert.equal(code, 1, stdout + stderr);
    assert.match(stdout + stderr, message);
  }

  return { restore, rows, fails };
}
