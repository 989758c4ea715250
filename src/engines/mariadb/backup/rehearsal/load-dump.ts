// Recognises a script of mariadb-dump, and loads it into a new data directory.
import { escapeId } from "mysql2";
import { pipedInto, runDumpLoader, scanDump, truncatedDumpError } from "../../../backup/dump-file.ts";
import type { DumpHeader, DumpLoadTask } from "../../../backup/rehearsal-contract.ts";
import { startIsolatedMariadb } from "../isolated-server.ts";
import { dumpClientCommand, makeSystemTables } from "../restore/load.ts";

/** With --skip-comments, a dump still begins by saving the session's settings, and ends by restoring them. */
const OPENING = "SET @OLD_UNIQUE_CHECKS=";
const CLOSING = "SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS";
const SCRIPT_LINES = `^(/\\*!40014 (${OPENING}|${CLOSING})|USE \`)`;

/** Pure. A dump that names a MySQL server is not recognised, because loading it into MariaDB would prove nothing about MySQL. */
export function recogniseMariadbDump(head: Buffer): DumpHeader | null {
  const text = head.toString();
  const serverVersion = /^-- Server version\s+(?:5\.5\.5-)?(\S+)/m.exec(text)?.[1];
  if (!text.includes(OPENING) || serverVersion?.includes("MariaDB") === false) return null;
  return {
    format: "script",
    version: /^\d+\.\d+/.exec(serverVersion ?? "")?.[0] ?? null,
    database: /^-- Host: .* Database: (.+?)\r?$/m.exec(text)?.[1] ?? null,
  };
}

export async function loadMariadbDump(task: DumpLoadTask, signal: AbortSignal): Promise<void> {
  const { file, database, programs } = task;
  const lines = await scanDump(file.path, pipedInto(file, ["cat"]), SCRIPT_LINES, signal);
  if (!lines.at(-1)?.includes(CLOSING)) throw truncatedDumpError(file.path);
  const spec = { directory: task.dataDirectory, signal, programs, settings: {} };
  await makeSystemTables(spec);
  await using server = await startIsolatedMariadb(spec);
  const needsDatabase = !lines.some((line) => line.startsWith("USE "));
  if (needsDatabase) await server.query(`CREATE DATABASE IF NOT EXISTS ${escapeId(database, true)}`);
  const client = [...dumpClientCommand(spec, server), ...(needsDatabase ? [`--database=${database}`] : [])];
  await runDumpLoader(pipedInto(file, client), task, signal);
  await server.stop();
}
