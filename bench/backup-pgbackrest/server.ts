// Runs the PostgreSQL servers of the benchmark: the source, and the copies that pgBackRest restores.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { orThrow } from "../../src/core/outcome.ts";
import { provisionPostgresql } from "../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import { freePort } from "../../test/storage/volumes/free-port.ts";
import { progress } from "../../test/support/provisioning.ts";

export const COMMAND_MAX_MS = 3_600_000;

export type Source = Awaited<ReturnType<typeof startSource>>;

/** `root` holds the data directory and the socket. */
export async function startSource(version: string, root: string, signal: AbortSignal) {
  const provisioning = { cacheDirectory: defaultCacheDirectory(), progress };
  const { programs } = orThrow(await provisionPostgresql(version, signal, provisioning));
  const program = (name: string) => (programs["postgres"] ?? "").replace(/postgres$/, name);
  const [directory, port] = [join(root, "data"), await freePort()];
  const env = { PGHOST: root, PGPORT: String(port), PGUSER: "admin", PGDATABASE: "postgres" };
  const options = { signal, env, timeoutMs: COMMAND_MAX_MS };
  const control = (data: string, ...args: string[]) =>
    runCommandOk(
      asUnprivilegedUser([program("pg_ctl"), "-D", data, "-l", `${data}.log`, "-t", "3600", ...args]),
      {
        timeoutMs: COMMAND_MAX_MS,
      },
    );
  /** Each statement is a transaction of its own. */
  async function sql(input: string, sockets = root): Promise<string> {
    const psql = [program("psql"), "-XAtq", "-vON_ERROR_STOP=1", "-h", sockets];
    return (await runCommandOk(psql, { ...options, input })).stdout.trim();
  }
  const initdb = [
    program("initdb"),
    "-D",
    directory,
    "-U",
    "admin",
    "-A",
    "trust",
    "--data-checksums",
    "--encoding=UTF8",
  ];
  await runCommandOk(asUnprivilegedUser(initdb), options);
  const settings = [
    "listen_addresses='127.0.0.1'",
    `port=${port}`,
    `unix_socket_directories='${root}'`,
    "max_wal_size=4GB",
    "archive_mode=on",
    "archive_command='true'",
    "autovacuum=off", // It would run during one tool's turn only.
  ];
  await writeFile(join(directory, "postgresql.auto.conf"), `${settings.join("\n")}\n`);
  await control(directory, "start");
  return {
    root,
    directory,
    port,
    pid: Number.parseInt(await readFile(join(directory, "postmaster.pid"), "utf8"), 10),
    url: `postgres://admin@127.0.0.1:${port}/postgres?sslmode=disable`,
    /** For PostgreSQL's own programs. */
    env: { ...env, PATH: `${program("")}:${process.env["PATH"]}` },
    sql,
    control,
    pgbench: (...args: string[]) => runCommandOk([program("pgbench"), ...args], options),
    /** An empty command makes the server keep its WAL for later. */
    archiveWith: (command: string) =>
      sql(`alter system set archive_command = '${command}'; select pg_reload_conf()`),
    [Symbol.asyncDispose]: async () => void (await control(directory, "-m", "immediate", "stop")),
  };
}
