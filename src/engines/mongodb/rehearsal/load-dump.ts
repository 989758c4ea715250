// Loads mongodump's archive or directory into a new data directory, with mongorestore.
import { stat } from "node:fs/promises";
import { availableParallelism } from "node:os";
import type { MongoClient } from "mongodb";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import { type Problem, unverified } from "../../../core/problem.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import { newToken } from "../../../platform/runtime/random.ts";
import { pipedInto, unreadableDumpError } from "../../backup/dump-file.ts";
import {
  type DumpLoadTask,
  type DumpPart,
  hostCannotTestError,
  type LoadedDump,
} from "../../backup/rehearsal-contract.ts";
import { startTemporaryServer } from "../../shared/temporary-server.ts";
import { type DumpDirectory, inspectDumpDirectory } from "./dump-formats.ts";
import { listUserCollections, startMongod } from "./server.ts";

const WORKERS_MAX = 4;
const STOP_WITHIN_MS = 600_000;
const NO_OPLOG = "no oplog file to replay";
/** What mongorestore and the decompressors report for a damaged file. Other messages can quote a document. */
const DAMAGE =
  /CRC mismatch|archive finished \w+ \w+|corruption found in archive|unexpected EOF|invalid BSONSize|(?:gzip|flate): [\w ]+|^(?:zstd|bzip2|xz|lz4): [\w ]+/m;

/** The number of documents in a cursor's first batch (MongoDB manual, "Cursor Batches"). */
const FIRST_BATCH_DOCUMENTS = 101;

/** Returns the log if the command failed. */
async function runRestore(argv: readonly string[], directory: string, signal: AbortSignal) {
  await using loader = await startTemporaryServer(argv, { directory });
  await whenAborted(AbortSignal.any([loader.exited, signal]));
  signal.throwIfAborted();
  const hasSucceeded = await loader.stop(0);
  const log = await loader.log();
  return hasSucceeded && !DAMAGE.test(log) ? null : log;
}

async function restore(
  task: DumpLoadTask,
  directory: DumpDirectory | null,
  url: string,
  signal: AbortSignal,
) {
  const { file, header, logDirectory } = task;
  const client = [
    task.programs["mongorestore"] ?? "mongorestore",
    `--uri=${url}`,
    "--stopOnError", // By default, it drops the documents that fail, and exits with 0.
    "--bypassDocumentValidation",
    "--writeConcern={w:1}",
    `--numInsertionWorkersPerCollection=${Math.min(WORKERS_MAX, availableParallelism())}`,
  ];
  if (directory !== null) {
    const options = [
      ...(directory.isCompressed ? ["--gzip"] : []),
      ...(directory.hasOplog ? ["--oplogReplay"] : []),
      ...(header.database === null ? [] : [`--db=${task.database}`]),
    ];
    const log = await runRestore([...client, ...options, `--dir=${file.path}`], logDirectory, signal);
    return { log, hasEndMarker: true };
  }
  // mongorestore finds out from the archive's header whether there is an oplog, before it loads anything.
  const attempt = (...options: string[]) =>
    runRestore(pipedInto(file, [...client, "--archive", ...options]), logDirectory, signal);
  const log = await attempt("--oplogReplay");
  // The oplog is dumped last. Without it, mongodump closes an archive in the same way whether or not it has failed.
  const hasOplog = log?.includes(NO_OPLOG) !== true;
  return { log: hasOplog ? log : await attempt(), hasEndMarker: hasOplog };
}

/** A validator applies only to the writes after its creation, so a sound collection can have documents that violate it. */
async function describeBypassedValidators(client: MongoClient): Promise<string[]> {
  const additions: string[] = [];
  for (const { database, info } of await listUserCollections(client)) {
    const validator: unknown = info.options?.["validator"];
    if (validator === undefined || info.type !== "collection") continue;
    if (
      (await client
        .db(database)
        .collection(info.name)
        .findOne({ $nor: [Object(validator)] })) !== null
    )
      additions.push(
        `mongorestore needed --bypassDocumentValidation, because documents of ${database}.${info.name} violate its validator`,
      );
  }
  return additions;
}

/** The copy checks no privileges, but a client that logs in needs its user. That may be in admin or in the database of its URL. */
async function addUser(client: MongoClient, { user, password }: DumpLoadTask): Promise<string[]> {
  if (user === null || password === undefined) return [];
  if ((await client.db("admin").collection("system.users").findOne({ user })) !== null) return [];
  const databases = (await listUserCollections(client)).map(({ database }) => database);
  for (const database of new Set(["admin", ...databases]))
    await client.db(database).command({ createUser: user, pwd: password, roles: [] });
  return [`the user ${user} was created, because the dump lacks it`];
}

function loadError({ file }: DumpPart, log: string): OutlastError {
  const damage = DAMAGE.exec(log)?.[0];
  if (damage !== undefined)
    return unreadableDumpError(file.path, `the dump is truncated or damaged: ${damage}`);
  return definiteError(
    "BACKUP_NOT_LOADED",
    3,
    "mongorestore failed; the error is printed only to standard error, because it may quote a document",
    file.path,
    "correct the cause that the error names, and take a new dump",
  );
}

const MAY_BE_UNFINISHED = unverified(
  "DUMP_END_UNKNOWN",
  "the directory has no prelude.json, or only that of an earlier run, so mongodump either did not finish or is too old to record that it did",
  "check the exit code of mongodump, and update it or use --archive with --oplog",
);

/** A dump that loses its connection ends a collection after a whole batch. Only the size of the first is known. */
async function findFirstBatchesOnly(client: MongoClient): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const { database, info } of await listUserCollections(client))
    if (
      info.type === "collection" &&
      (await client
        .db(database)
        .collection(info.name)
        .countDocuments({}, { limit: FIRST_BATCH_DOCUMENTS + 1 })) === FIRST_BATCH_DOCUMENTS
    )
      problems.push(
        unverified(
          "DUMP_END_UNKNOWN",
          `${database}.${info.name} has exactly ${FIRST_BATCH_DOCUMENTS} documents, as if mongodump had lost its connection after the first batch`,
          "check the exit code of mongodump, and dump with --oplog or --out, which show that it finished",
        ),
      );
  return problems;
}

export async function loadMongodbDump(task: DumpLoadTask, signal: AbortSignal): Promise<LoadedDump> {
  // mongorestore converts a socket's path to lower case. The environment has a /tmp of its own.
  const socketDirectory = await makeDirectory(`/tmp/mongodb-${newToken()}`, 0o700);
  const mongod = await startMongod(task, { socketDirectory, addresses: [] }, [], signal);
  await using server = mongod.server;
  await using client = mongod.client;
  let [isFinished, mayHideFailure] = [true, false];
  for (const part of [task, ...(task.following ?? [])]) {
    const { path } = part.file;
    const directory = (await stat(path)).isDirectory() ? await inspectDumpDirectory(path) : null;
    isFinished &&= directory?.isFinished ?? true;
    const { log, hasEndMarker } = await restore({ ...task, ...part }, directory, mongod.url, signal);
    mayHideFailure ||= !hasEndMarker;
    if (server.exited.aborted || log?.includes("error connecting to host") === true)
      throw hostCannotTestError(
        "mongod became unavailable during the load",
        path,
        "check free memory and disk space",
      );
    if (log !== null) throw loadError(part, log);
  }
  const additions = [...(await describeBypassedValidators(client)), ...(await addUser(client, task))];
  const doubts = mayHideFailure ? await findFirstBatchesOnly(client) : [];
  await client.close();
  await server.stop(STOP_WITHIN_MS);
  return { additions, problems: isFinished ? doubts : [MAY_BE_UNFINISHED, ...doubts] };
}
