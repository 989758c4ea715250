// Removes the layers around a backup's dumps, in any order: pieces, encryption, archives and compression.
//
// Each layer's output is a file or directory in the work directory, and its input is removed if it is there too. Only the innermost
// compression stays, because the drivers read through it.
import { rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import {
  decompressorOf,
  type DumpFile,
  pipedInto,
  readFirstBytes,
  unreadableDumpError,
} from "../../../engines/backup/dump-file.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { type RecognisedDump, recogniseDump } from "../../../engines/recognise-dump.ts";
import { listDirectory, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { extractTar, extractZip } from "./archives.ts";
import { type ChosenBackup, chooseNewestBackup } from "./choose.ts";
import { CONTAINER_HEAD_BYTES, type Container, containerOf } from "./containers.ts";
import type { DumpContext, DumpSource } from "./contract.ts";
import { decryptAge, decryptGpg } from "./decrypt.ts";
import { type BackupItem, backupItems } from "./items.ts";
import { listLocalEntries } from "./local-store.ts";
import { hasBackupExtension, isAuxiliary, isNamedAsDump } from "./names.ts";
import { WHOLE_DIRECTORY } from "./pattern.ts";
import {
  ambiguousBackupError,
  failureReason,
  newWorkDirectory,
  provideTool,
  runTool,
  writingTo,
} from "./tools.ts";

export interface UnpackedDump extends RecognisedDump {
  /** The name of the file or directory, in the innermost archive. */
  readonly name: string;
  readonly file: DumpFile;
}

export interface UnpackContext extends DumpContext {
  readonly source: DumpSource;
  /** The layers that have been removed. An archive can contain itself. */
  readonly depth: number;
  /** Receives what is chosen in each archive. */
  readonly inArchives: ChosenBackup[];
}

/** What is left when only compression, or nothing, surrounds a dump or an archive. */
interface Opened {
  readonly file: DumpFile;
  readonly archive: "tar" | "zip" | null;
}

const DEPTH_MAX = 12;
/** The directories in which the isolated environment finds a program. */
const SYSTEM_PROGRAM = /^\/(?:usr\/(?:local\/)?)?s?bin\//;
/** What pg_basebackup writes in the tar format: the data directory, the WAL, and each tablespace by its OID. */
const BASE_BACKUP_ARCHIVE = /^(base|pg_wal|\d+)\.tar(?:\.\w+)*$/;

export const unfinishedBackupError = (what: string, where: string): OutlastError =>
  definiteError(
    "BACKUP_UNFINISHED",
    1,
    what,
    where,
    "repeat the command when the backup job has finished; if it is not running, find out why it stopped",
  );

/** Throws unless the names show a whole backup. */
export function requireWholeItems(items: readonly BackupItem[]): void {
  for (const { name, kind, entries } of items) {
    if (kind === "unfinished")
      throw unfinishedBackupError(
        `${name} is still being written, or was abandoned: it has a temporary name`,
        entries.at(-1)?.name ?? name,
      );
    if (kind === "empty")
      throw unfinishedBackupError(`the newest directory, ${name}, contains no dump`, name);
    if (kind === "gapped") throw unreadableDumpError(name, `a piece of the split file ${name} is missing`);
    // SQLite's log may be empty.
    const empty = entries.find((entry) => entry.bytes === 0 && (kind === "pieces" || entry.name === name));
    if (kind !== "directory" && empty !== undefined)
      throw unreadableDumpError(name, `${empty.name} is empty`);
  }
}

async function discard(path: string, { workDirectory }: DumpContext): Promise<void> {
  if (path.startsWith(`${workDirectory}/`)) await rm(path);
}

async function writeOutput(
  name: string,
  argv: readonly string[],
  output: string,
  context: DumpContext,
): Promise<void> {
  const result = await runTool(writingTo(output, argv), context);
  if (result.code !== 0)
    throw unreadableDumpError(name, `${name} cannot be unpacked: ${failureReason(result)}`);
}

async function openLayers(name: string, path: string, context: UnpackContext): Promise<Opened> {
  if (context.depth > DEPTH_MAX)
    throw unreadableDumpError(name, `${name} has more than ${DEPTH_MAX} layers of archives and compression`);
  const head = await readFirstBytes({ path, decompressor: null }, CONTAINER_HEAD_BYTES, context.signal, name);
  const outer: Container | null = containerOf(head);
  if (outer === null || outer === "tar" || outer === "zip")
    return { file: { path, decompressor: null }, archive: outer };
  if (typeof outer === "object")
    throw hostCannotTestError(
      `${name} is ${outer.unsupported}, which Outlast does not open`,
      name,
      "open it in a fetch command",
    );
  const output = join(await newWorkDirectory(context), basename(path));
  const compression = decompressorOf(head);
  if (compression === null)
    await (outer === "age" ? decryptAge : decryptGpg)(
      { name, input: path, output, source: context.source },
      context,
    );
  else {
    const file = { path, decompressor: await provideTool(compression, context) };
    const inner = containerOf(await readFirstBytes(file, CONTAINER_HEAD_BYTES, context.signal, name));
    if (inner === "tar" || (inner === null && SYSTEM_PROGRAM.test(file.decompressor)))
      return { file, archive: inner };
    await writeOutput(name, pipedInto(file, ["cat"]), output, context);
  }
  await discard(path, context);
  return await openLayers(name, output, { ...context, depth: context.depth + 1 });
}

async function recognise(name: string, file: DumpFile, { signal }: DumpContext): Promise<UnpackedDump> {
  const recognised = await recogniseDump(file, signal);
  if (recognised !== null) return { ...recognised, name, file };
  throw definiteError(
    "DUMP_UNREADABLE",
    1,
    `${name} is not a dump of PostgreSQL, MariaDB, MySQL, MongoDB or SQLite`,
    name,
    "if it should be one, check the job that writes it; otherwise give a pattern that matches only the dumps",
  );
}

const ARCHIVE_REMEDY = "extract only the dumps, in a fetch command";

/** An application's files beside a dump do not make the backup bad, but one of them may be a damaged dump. */
async function requireOnlyDumps(
  name: string,
  root: string,
  items: readonly BackupItem[],
  { signal }: DumpContext,
): Promise<void> {
  if (!items.some((item) => item.kind === "directory" || isNamedAsDump(item.name))) return;
  for (const item of items.filter((each) => each.kind === "file" && !hasBackupExtension(each.name))) {
    const file = { path: join(root, item.name), decompressor: null };
    const isDump =
      item.entries.some(({ bytes }) => bytes > 0) &&
      (containerOf(await readFirstBytes(file, CONTAINER_HEAD_BYTES, signal, item.name)) ??
        (await recogniseDump(file, signal))) !== null;
    if (!isDump)
      throw hostCannotTestError(
        `${name} contains files that are not dumps, such as ${item.name}`,
        name,
        ARCHIVE_REMEDY,
      );
  }
}

async function unpackDirectory(name: string, root: string, context: UnpackContext): Promise<UnpackedDump[]> {
  const listing = await listLocalEntries(root, WHOLE_DIRECTORY);
  await requireOnlyDumps(name, root, backupItems(listing, WHOLE_DIRECTORY), context);
  const chosen = chooseNewestBackup(listing, WHOLE_DIRECTORY, Date.parse(context.clock.wall()));
  if (chosen === null) throw unreadableDumpError(name, `${name} contains no dump`);
  requireWholeItems(chosen.items);
  if (chosen.ambiguity !== null) throw ambiguousBackupError(chosen.ambiguity, name, ARCHIVE_REMEDY);
  context.inArchives.push(chosen);
  return await unpackItems(chosen.items, root, name, { ...context, depth: context.depth + 1 });
}

async function unpackFile(name: string, path: string, context: UnpackContext): Promise<UnpackedDump[]> {
  const { file, archive } = await openLayers(name, path, context);
  if (archive === null) return [await recognise(name, file, context)];
  const directory = await newWorkDirectory(context);
  await (archive === "tar"
    ? extractTar(name, file, directory, context)
    : extractZip(name, file.path, directory, context));
  await discard(file.path, context);
  return await unpackDirectory(name, directory, context);
}

/** Returns the directory itself, unless it holds pg_basebackup's archives. */
async function asPlainDirectory(name: string, path: string, context: UnpackContext): Promise<string> {
  const members = await listDirectory(path);
  const archives = members.filter((member) => BASE_BACKUP_ARCHIVE.test(member) && !isAuxiliary(member));
  if (archives.length === 0 || members.includes("PG_VERSION")) return path;
  if (!archives.some((member) => member.startsWith("base.")))
    throw unreadableDumpError(name, `${name} lacks base.tar, the data directory of a base backup`);
  const directory = await newWorkDirectory(context);
  // The data directory comes first, because it has the directories of the others.
  for (const member of archives.toSorted(
    (a, b) => Number(b.startsWith("base.")) - Number(a.startsWith("base.")),
  )) {
    const label = join(name, member);
    const part = member.slice(0, member.indexOf("."));
    const target = join(directory, part === "base" ? "" : part === "pg_wal" ? part : `pg_tblspc/${part}`);
    const { file } = await openLayers(label, join(path, member), context);
    await extractTar(label, file, await makeDirectory(target), context);
    await discard(file.path, context);
  }
  for (const member of members.filter(
    (each) => /^backup_manifest(?:\.\w+)*$/.test(each) && !isAuxiliary(each),
  )) {
    const { file } = await openLayers(join(name, member), join(path, member), context);
    await writeOutput(name, pipedInto(file, ["cat"]), join(directory, "backup_manifest"), context);
  }
  return directory;
}

/** `root` is the local directory of the items. One without a name of its own gets `rootName`. */
export async function unpackItems(
  items: readonly BackupItem[],
  root: string,
  rootName: string,
  context: UnpackContext,
): Promise<UnpackedDump[]> {
  const dumps: UnpackedDump[] = [];
  for (const { name: itemName, kind, entries } of items) {
    const name = itemName || rootName;
    let path = join(root, itemName);
    if (kind === "directory") {
      dumps.push(
        await recognise(
          name,
          { path: await asPlainDirectory(name, path, context), decompressor: null },
          context,
        ),
      );
      continue;
    }
    if (kind === "pieces") {
      const pieces = entries.map((entry) => join(root, entry.name));
      path = join(await newWorkDirectory(context), "joined");
      await writeOutput(name, ["cat", "--", ...pieces], path, context);
      for (const piece of pieces) await discard(piece, context);
    }
    dumps.push(...(await unpackFile(name, path, context)));
  }
  return dumps;
}
