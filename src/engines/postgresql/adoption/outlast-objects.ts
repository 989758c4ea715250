// Creates and removes Outlast's role and template database in a server. It uses single-user mode on the stopped server,
// so no login is needed.
import { dirname, join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { runPostgresTool } from "../data/initialise.ts";
import { postgresqlBinary } from "../launch.ts";
import { AGENT_ROLE, OUTLAST_DATABASE } from "../layout.ts";
import { CREATE_OUTLAST_DATABASE, NEWEST_EPOCH_SQL, singleUserInput } from "../schema.ts";
import { CREATE_AGENT_ROLE } from "../config/user-config.ts";

export interface StoppedServer {
  readonly installed: EngineInstallation;
  readonly member: Pick<MemberSpec, "name" | "dataFolder" | "lock">;
  readonly place: string;
  /** The server's own settings file. */
  readonly settings: string;
}

const LOGIN_TIMEOUT_MS = 10_000;
const EXISTING_SQL = `SELECT (SELECT count(*) FROM pg_roles WHERE rolname = '${AGENT_ROLE}') || ' '
  || (SELECT count(*) FROM pg_database WHERE datname = '${OUTLAST_DATABASE}') || ' '
  || (SELECT count(*) FROM pg_database WHERE ${NEWEST_EPOCH_SQL} > 0 AND datname = '${OUTLAST_DATABASE}') AS found`;

export interface OutlastObjects {
  readonly role: boolean;
  readonly database: boolean;
  /**
   * The database records served epochs, so both objects are Outlast's and come from the workload that this is a copy
   * of.
   */
  readonly served: boolean;
}

/** Parses the row that single-user mode prints. Pure. */
export function parseOutlastObjects(printed: string): OutlastObjects | null {
  const [, role, database, served] = /found = "(\d) (\d) (\d)"/.exec(printed) ?? [];
  return role === undefined
    ? null
    : { role: role === "1", database: database === "1", served: served === "1" };
}

/** Runs statements in template1, which every cluster has, and stops at the first error. */
async function runSingleUser(
  { installed, member, place, settings }: StoppedServer,
  statements: readonly string[],
  signal: AbortSignal,
): Promise<Outcome<string>> {
  const changed = [
    `config_file=${settings}`,
    `data_directory=${place}`, // the settings file may name another directory
    "exit_on_error=on",
    "log_destination=stderr",
    "synchronous_commit=local",
    "wal_keep_size=1TB", // the checkpoints must not remove WAL that the standbys have yet to receive
  ].flatMap((setting) => ["-c", setting]);
  const argv = [
    postgresqlBinary(installed, "postgres"),
    "--single",
    "-j",
    "-D",
    place,
    ...changed,
    "template1",
  ];
  const told = await runPostgresTool(argv, member, signal, { input: singleUserInput(statements) });
  return told.kind === "done" ? done(told.value.stdout) : told;
}

async function findExisting(stopped: StoppedServer, signal: AbortSignal) {
  const told = await runSingleUser(stopped, [EXISTING_SQL], signal);
  if (told.kind !== "done") return told;
  const found = parseOutlastObjects(told.value);
  if (found !== null) return done(found);
  return definiteFailure(
    "SERVER_NOT_READABLE",
    "postgres in single-user mode returned no result",
    stopped.place,
    "check the server log",
  );
}

const nameTaken = ({ role }: OutlastObjects, place: string, first = "") =>
  definiteFailure(
    "NAME_TAKEN",
    `a ${role ? "role" : "database"} named ${AGENT_ROLE} already exists`,
    place,
    `${first}rename the ${role ? "role" : "database"}, then run this command again`,
  );

/**
 * Finds a taken name while the server still runs. If its owner cannot log in on the Unix socket without a password, this
 * passes, and `createOutlastObjects` checks after the stop.
 */
export async function checkNamesWhileRunning(
  installed: EngineInstallation,
  place: string,
  signal: AbortSignal,
): Promise<Outcome> {
  const [port = "", socket = ""] = ((await readText(join(place, "postmaster.pid"))) ?? "")
    .split("\n")
    .slice(3);
  if (socket === "") return done(undefined);
  const psql = [
    join(dirname(postgresqlBinary(installed, "postgres")), "psql"),
    "-XAtw",
    "-h",
    socket,
    "-p",
    port,
  ];
  const argv = asUnprivilegedUser([...psql, "-d", "template1", "-c", EXISTING_SQL], place);
  const { stdout } = await runCommand(argv, { signal, timeoutMs: LOGIN_TIMEOUT_MS, cwd: "/" });
  const found = parseOutlastObjects(`found = "${stdout.trim()}"`);
  const isTaken = found !== null && !found.served && (found.role || found.database);
  return isTaken ? nameTaken(found, place) : done(undefined);
}

/**
 * `before` is called once the names are known to be available. If `ours`, existing objects come from an interrupted
 * adoption.
 */
export async function createOutlastObjects(
  stopped: StoppedServer,
  ours: boolean,
  before: () => Promise<void>,
  signal: AbortSignal,
): Promise<Outcome> {
  const found = await findExisting(stopped, signal);
  if (found.kind !== "done") return found;
  const { role, database, served } = found.value;
  if (!ours && served) {
    // The other workload's epochs are meaningless here.
    const gone = await dropOutlastObjects(stopped, signal);
    return gone.kind === "done" ? await createOutlastObjects(stopped, false, before, signal) : gone;
  }
  if (!ours && (role || database))
    return nameTaken(
      found.value,
      stopped.place,
      `run 'outlast release --site ${stopped.member.name}' with the same plan to undo the partial adoption, start the server, `,
    );
  await before();
  const missing = [...(role ? [] : [CREATE_AGENT_ROLE]), ...(database ? [] : [CREATE_OUTLAST_DATABASE])];
  const made = missing.length === 0 ? done("") : await runSingleUser(stopped, missing, signal);
  return made.kind === "done" ? done(undefined) : made;
}

export async function dropOutlastObjects(stopped: StoppedServer, signal: AbortSignal): Promise<Outcome> {
  const found = await findExisting(stopped, signal);
  if (found.kind !== "done") return found;
  const { role, database } = found.value;
  const left = [
    ...(database
      ? [`ALTER DATABASE ${OUTLAST_DATABASE} IS_TEMPLATE false`, `DROP DATABASE ${OUTLAST_DATABASE}`]
      : []),
    ...(role ? [`DROP ROLE ${AGENT_ROLE}`] : []),
  ];
  const gone = left.length === 0 ? done("") : await runSingleUser(stopped, left, signal);
  return gone.kind === "done" ? done(undefined) : gone;
}
