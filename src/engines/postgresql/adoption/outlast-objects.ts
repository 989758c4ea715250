// Creates and removes Outlast's role and template database in a server. It uses single-user mode on the stopped server,
// so no login is needed.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { runPostgresTool } from "../data/initialise.ts";
import { postgresqlBinary } from "../launch.ts";
import { AGENT_ROLE, OUTLAST_DATABASE } from "../layout.ts";
import { CREATE_OUTLAST_DATABASE, NEWEST_EPOCH_SQL, singleUserInput } from "../schema.ts";
import { CREATE_AGENT_ROLE } from "../config/user-config.ts";
import { queryAsOwner } from "./owner-login.ts";

export interface StoppedServer {
  readonly installed: EngineInstallation;
  readonly member: Pick<MemberSpec, "name" | "memberDirectory" | "lockFd">;
  readonly dataPath: string;
  /** The server's own settings file. */
  readonly configFile: string;
}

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
export function parseOutlastObjects(output: string): OutlastObjects | null {
  const [, role, database, served] = /found = "(\d) (\d) (\d)"/.exec(output) ?? [];
  return role === undefined
    ? null
    : { role: role === "1", database: database === "1", served: served === "1" };
}

/** Runs statements in template1, which every cluster has, and stops at the first error. */
async function runSingleUser(
  { installed, member, dataPath, configFile }: StoppedServer,
  statements: readonly string[],
  signal: AbortSignal,
): Promise<Outcome<string>> {
  const settingArguments = [
    `config_file=${configFile}`,
    `data_directory=${dataPath}`, // the settings file may name another directory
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
    dataPath,
    ...settingArguments,
    "template1",
  ];
  const result = await runPostgresTool(argv, member, signal, { input: singleUserInput(statements) });
  return result.kind === "done" ? done(result.value.stdout) : result;
}

async function findExisting(stopped: StoppedServer, signal: AbortSignal) {
  const result = await runSingleUser(stopped, [EXISTING_SQL], signal);
  if (result.kind !== "done") return result;
  const objects = parseOutlastObjects(result.value);
  if (objects !== null) return done(objects);
  return definiteFailure(
    "SERVER_NOT_READABLE",
    "postgres in single-user mode returned no result",
    stopped.dataPath,
    "check the server log",
  );
}

const nameTaken = ({ role }: OutlastObjects, dataPath: string, adviceBefore = "") =>
  definiteFailure(
    "NAME_TAKEN",
    `a ${role ? "role" : "database"} named ${AGENT_ROLE} already exists`,
    dataPath,
    `${adviceBefore}rename the ${role ? "role" : "database"}, then run this command again`,
  );

/**
 * Finds a taken name while the server still runs. If its owner cannot log in on the Unix socket without a password, this
 * passes, and `createOutlastObjects` checks after the stop.
 */
export async function checkNamesWhileRunning(
  installed: EngineInstallation,
  dataPath: string,
  signal: AbortSignal,
): Promise<Outcome> {
  const reply = await queryAsOwner(installed, dataPath, { text: EXISTING_SQL }, signal);
  if (reply.kind !== "done") return done(undefined);
  const objects = parseOutlastObjects(`found = "${String(reply.value[0]?.["found"])}"`);
  const isTaken = objects !== null && !objects.served && (objects.role || objects.database);
  return isTaken ? nameTaken(objects, dataPath) : done(undefined);
}

/**
 * `beforeCreate` is called once the names are known to be available. If `ownsExisting`, existing objects come from an interrupted
 * adoption.
 */
export async function createOutlastObjects(
  stopped: StoppedServer,
  ownsExisting: boolean,
  beforeCreate: () => Promise<void>,
  signal: AbortSignal,
): Promise<Outcome> {
  const objects = await findExisting(stopped, signal);
  if (objects.kind !== "done") return objects;
  const { role, database, served } = objects.value;
  if (!ownsExisting && served) {
    // The other workload's epochs are meaningless here.
    const dropped = await dropOutlastObjects(stopped, signal);
    return dropped.kind === "done"
      ? await createOutlastObjects(stopped, false, beforeCreate, signal)
      : dropped;
  }
  if (!ownsExisting && (role || database))
    return nameTaken(
      objects.value,
      stopped.dataPath,
      `run 'outlast release --site ${stopped.member.name}' with the same plan to undo the partial adoption, start the server, `,
    );
  await beforeCreate();
  const missing = [...(role ? [] : [CREATE_AGENT_ROLE]), ...(database ? [] : [CREATE_OUTLAST_DATABASE])];
  const created = missing.length === 0 ? done("") : await runSingleUser(stopped, missing, signal);
  return created.kind === "done" ? done(undefined) : created;
}

export async function dropOutlastObjects(stopped: StoppedServer, signal: AbortSignal): Promise<Outcome> {
  const objects = await findExisting(stopped, signal);
  if (objects.kind !== "done") return objects;
  const { role, database } = objects.value;
  const statements = [
    ...(database
      ? [`ALTER DATABASE ${OUTLAST_DATABASE} IS_TEMPLATE false`, `DROP DATABASE ${OUTLAST_DATABASE}`]
      : []),
    ...(role ? [`DROP ROLE ${AGENT_ROLE}`] : []),
  ];
  const dropped = statements.length === 0 ? done("") : await runSingleUser(stopped, statements, signal);
  return dropped.kind === "done" ? done(undefined) : dropped;
}
