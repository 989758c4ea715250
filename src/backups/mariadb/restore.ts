// A database out of a copy and the logs after it: loaded, rolled forward to the wanted moment by a MariaDB that nobody can reach, looked into,
// and stopped in order.
import { join } from "node:path";
import { shellQuoted } from "../../domain/shell-word.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { listFolder, sizeOf } from "../../runtime/files.ts";
import { otherOwner } from "../../runtime/owner.ts";
import type { Restored, RestoreTask } from "../contract.ts";
import { countRows } from "../count-rows.ts";
import { NO_STEPS } from "../steps.ts";
import { type Cut, cutAt } from "./cuts.ts";
import { type Isolated, startIsolated, withOwnFolder } from "./isolated-server.ts";
import { type Loaded, loadCopy } from "./load.ts";
import { readCuts } from "./read-cuts.ts";
import { beginAt, endReplay, replayUntil } from "./replay.ts";
import { nameOf, quoted } from "./rows-statements.ts";

export async function restoreCopy(task: RestoreTask): Promise<Restored> {
  const { choice, folder, signal, progress, steps = NO_STEPS } = task;
  const beganMs = clock.nowMs();
  // After a crash a replica does not know whether it has repeated the last change of a table's definition.
  if (steps.inPlace()?.stage === "replaying")
    await steps.beginAnew("MariaDB can't tell how far its replay came");
  const left = steps.inPlace();
  const loaded = await loadCopy(task);
  const copiedMs = clock.nowMs() - beganMs;
  progress(choice.to === null || loaded.log === null ? "starting it" : `rolling it forward to ${choice.to}`);
  const cut = await wantedCut(loaded, task);
  const endsAt = cut === null ? null : new Date(cut.second * 1_000).toISOString();
  const lastWriteAt = left?.stage === "whole" ? left.found : endsAt;
  if (loaded.log !== null) await steps.note("replaying");
  const found = await withOwnFolder(folder, async (own) => {
    await using server = await startIsolated(loaded, own);
    if (loaded.log !== null) {
      await beginAt(server, loaded.log.from);
      if (cut !== null) await replayUntil(server, cut.position, folder, signal);
      await endReplay(server);
    }
    await server.query("FLUSH LOCAL ENGINE LOGS");
    await steps.note("whole", lastWriteAt);
    const has = await contents(server, task);
    await server.stop();
    return has;
  });
  return {
    ...found,
    lastWriteAt,
    start: await startedBy(loaded),
    copiedMs,
    replayedMs: clock.nowMs() - beganMs - copiedMs,
  };
}

async function wantedCut({ log, folder }: Loaded, { choice }: RestoreTask): Promise<Cut | null> {
  if (log === null || choice.to === null) return null;
  const cuts = await readCuts(folder, log.from, log.to);
  // Up to the log's end it is known to the byte, whatever clocks say.
  const isAll = Date.parse(choice.to) >= Date.parse(choice.logs.at(-1)?.at ?? "");
  return isAll ? (cuts.at(-1) ?? null) : cutAt(cuts, choice.to);
}

/** Each has a folder, under its name as file names have it. What the server says of sizes is an estimate, and old after a restore. */
const DATABASES = `SELECT SCHEMA_NAME AS name, CAST(CONVERT(SCHEMA_NAME USING filename) AS BINARY) AS folder
  FROM information_schema.SCHEMATA
  WHERE SCHEMA_NAME NOT IN ('information_schema', 'performance_schema', 'sys') ORDER BY 1`;
const TABLES = `SELECT TABLE_SCHEMA AS owner, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE ENGINE = 'InnoDB' AND TABLE_TYPE <> 'SEQUENCE' AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'outlast')`;
const ASLEEP =
  "SELECT CONCAT(db, '.', name) AS name FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED' ORDER BY 1";

async function bytesIn(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await listFolder(folder)) bytes += (await sizeOf(join(folder, name))) ?? 0;
  return bytes;
}

async function contents(server: Isolated, { queries, progress, folder, onTrial, signal }: RestoreTask) {
  const databases: { readonly name: string; readonly bytes: number }[] = [];
  for (const found of await server.query(DATABASES))
    databases.push({
      name: String(found["name"]),
      bytes: await bytesIn(join(folder, String(found["folder"]))),
    });
  const answers: (string | null)[] = [];
  for (const query of queries) answers.push(await server.ask(query));
  const asleep = (await server.query(ASLEEP)).map(({ name }) => String(name));
  if (asleep.length > 0)
    progress(
      `events that were made or changed after the copy do not run until you say so (ALTER EVENT … ENABLE): ${asleep.join(", ")}`,
    );
  if (onTrial !== true) return { databases, answers };
  const tables = Map.groupBy(await server.query(TABLES), ({ owner }) => String(owner));
  const tablesOf = async (database: string) =>
    (tables.get(database) ?? []).map(({ name }) => quoted(nameOf(database, String(name))));
  return { databases, answers, counted: await countRows([...tables.keys()], tablesOf, server.ask, signal) };
}

/** Beside whatever runs: settings of this machine may name the folder, the socket and the port of another one. */
async function startedBy({ programs, folder }: Loaded): Promise<string> {
  const user = process.getuid?.() === 0 ? ` --user=${(await otherOwner(folder))?.uid ?? "root"}` : "";
  const socket = shellQuoted(join(folder, "mariadbd.sock"));
  return `${programs["mariadbd"]} --no-defaults --datadir=${shellQuoted(folder)} --socket=${socket}${user}`;
}
