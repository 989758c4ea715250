// Queries a running server that Outlast does not manage yet. That works if its owner can log in on the Unix socket without a
// password, as on Debian.
import { dirname, join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { EngineInstallation } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import type { PostgresqlRow } from "../connection/pool.ts";
import { postgresqlBinary } from "../launch.ts";

const LOGIN_TIMEOUT_MS = 10_000;

export interface OwnerQuery {
  readonly text: string;
  readonly database?: string;
  readonly settings?: readonly string[];
}

export async function queryAsOwner(
  installed: EngineInstallation,
  dataPath: string,
  { text, database = "template1", settings = [] }: OwnerQuery,
  signal: AbortSignal,
): Promise<Outcome<readonly PostgresqlRow[]>> {
  const failure = (cause: string) =>
    definiteFailure("SERVER_NOT_READABLE", cause, dataPath, "let the data's owner log in on the Unix socket");
  const [port = "", socket = ""] = ((await readText(join(dataPath, "postmaster.pid"))) ?? "")
    .split("\n")
    .slice(3);
  if (socket === "") return failure("the server is stopped, or has no Unix socket");
  // psql would take an argument with "=" for a connection string.
  const env = [
    "env",
    `PGDATABASE=${database}`,
    `PGOPTIONS=${settings.map((each) => `-c ${each}`).join(" ")}`,
  ];
  const psql = [
    join(dirname(postgresqlBinary(installed, "postgres")), "psql"),
    "-XAtw",
    "-h",
    socket,
    "-p",
    port,
  ];
  const asJson = `SELECT coalesce(json_agg(result), '[]') FROM (${text}) AS result`;
  const argv = asUnprivilegedUser([...env, ...psql, "-c", asJson], dataPath);
  const { code, stdout, stderr } = await runCommand(argv, { signal, timeoutMs: LOGIN_TIMEOUT_MS, cwd: "/" });
  return code === 0 ? done(JSON.parse(stdout) as PostgresqlRow[]) : failure(stderr.trim());
}
