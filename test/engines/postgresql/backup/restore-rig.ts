// Runs `outlast restore` on the archives of archiver-rig.ts, for servers with one table of notes.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { microsToTimestamp } from "../../../../src/engines/backup/timestamp.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import type { ArchiverRig, ArchiverRigServer } from "./archiver-rig.ts";

export type RigArchive = Awaited<ReturnType<ArchiverRig["archive"]>>;

let restores = 0;

export const runOnArchive = ({ task }: RigArchive, ...args: string[]) =>
  runCommand(
    outlastCommand(
      ...args,
      "--repository",
      task.repository.location,
      "--password-file",
      join(task.home, "password"),
    ),
    { timeoutMs: 120_000 },
  );

function restore(archive: RigArchive, ...args: string[]) {
  restores += 1;
  return runOnArchive(
    archive,
    "restore",
    "--to",
    join(dirname(archive.task.directory), `back-${restores}`),
    "-o",
    "json",
    ...args,
  );
}

export async function restoreFromArchive(archive: RigArchive, query: string, ...args: string[]) {
  const { code, stdout, stderr } = await restore(archive, "--query", query, ...args);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
}

export const NOTES = "postgres: select string_agg(note, ',' order by id) from notes";
export const restoredNotes = async (archive: RigArchive, ...args: string[]) =>
  (await restoreFromArchive(archive, NOTES, ...args)).answers[0];
export const insertNote = (server: ArchiverRigServer, text: string) =>
  server.sql(`insert into notes (note) values ('${text}') returning xmin`);
export const serverTime = async (server: ArchiverRigServer) => microsToTimestamp(await server.nowUs());

export async function expectRefusedRestore(
  archive: RigArchive,
  code: string,
  ...args: string[]
): Promise<string> {
  const { code: exit, stderr } = await restore(archive, ...args);
  assert.match(stderr, new RegExp(`^outlast: ${code} `, "m"));
  assert.equal(exit, 1);
  return stderr;
}

export async function startNotesPrimary(rig: ArchiverRig): Promise<ArchiverRigServer> {
  const server = await rig.primary();
  await server.sql("create table notes (id serial, note text)");
  await insertNote(server, "first");
  return server;
}
