// Turns a place in which backups land into the dumps of the newest one.
//
//   list ─► choose ─► fetch ─► checksum ─► list again ─► decrypt and unpack ─► recognise
import { lutimes } from "node:fs/promises";
import { join } from "node:path";
import type { BackupIdentity } from "../../../core/api/proof-record.ts";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { formatBackupSize } from "../output/listing.ts";
import { LEAVES_DIRECTORY, outsidePathError } from "./archives.ts";
import { backupChecksum } from "./checksum.ts";
import { type ChosenBackup, chooseNewestBackup } from "./choose.ts";
import type { DumpContext, DumpPlace, DumpSource } from "./contract.ts";
import type { StoredEntry } from "./items.ts";
import { STANDARD_INPUT } from "./location.ts";
import type { SnapshotPlace } from "./restic-store.ts";
import { ambiguousBackupError, newWorkDirectory, noSpaceError } from "./tools.ts";
import { requireWholeItems, unfinishedBackupError, type UnpackedDump, unpackItems } from "./unpack.ts";

export interface ObtainedBackup extends Pick<ChosenBackup, "intervalMs" | "isOfDatedSeries" | "omitted"> {
  /** The size and the checksum are those of the files as they are stored. Standard input and a fetch command have no time. */
  readonly identity: BackupIdentity;
  /** The data cannot be newer than this, but it can be any amount older. Null if even that is unknown. */
  readonly latestMs: number | null;
  readonly dumps: readonly UnpackedDump[];
}

/** A file that is being written grows within this time. If its writer has stalled, the file's format shows that it is cut short. */
const SETTLE_MS = 500;

const filesOf = ({ items }: ChosenBackup): StoredEntry[] =>
  items.flatMap(({ entries }) => entries).filter(({ isDirectory }) => !isDirectory);

async function requireUnchanged(
  chosen: ChosenBackup,
  { store, pattern }: DumpPlace,
  listedMs: number,
  context: DumpContext,
): Promise<void> {
  const { clock, signal } = context;
  const settledMs = Math.min(chosen.modifiedMs, listedMs) + SETTLE_MS;
  await clock.sleep(Math.max(0, settledMs - Date.parse(clock.wall())), signal);
  const now = new Map((await store.list(pattern)).map((entry) => [entry.name, entry]));
  const changed = filesOf(chosen).find(
    ({ name, bytes, modifiedMs }) =>
      now.get(name)?.bytes !== bytes || now.get(name)?.modifiedMs !== modifiedMs,
  );
  if (changed !== undefined)
    throw unfinishedBackupError(
      `${changed.name} is still being written: it changed while it was read`,
      changed.name,
    );
}

export async function obtainNewestBackup(
  place: DumpPlace | SnapshotPlace,
  source: DumpSource,
  context: DumpContext,
): Promise<ObtainedBackup> {
  const { store, pattern } = place;
  const { storage } = source.repository;
  const location = formatRepositoryLocation(storage);
  const listedMs = Date.parse(context.clock.wall());
  const chosen = chooseNewestBackup(await store.list(pattern), pattern, listedMs);
  if (chosen === null)
    throw definiteError(
      "NO_BACKUP",
      1,
      pattern.hasWildcards
        ? `no backup matches the pattern ${pattern.text}`
        : "there is no backup at this location",
      location,
      "check the location, and the job that takes the backups",
    );
  requireWholeItems(chosen.items);
  if (chosen.ambiguity !== null)
    throw ambiguousBackupError(
      chosen.ambiguity,
      location,
      "name the file, or give a pattern that matches the dumps of one database; a directory without dates is loaded whole",
    );
  // The name of an object can be anything.
  const outside = chosen.items
    .flatMap(({ entries }) => entries)
    .find(({ name }) => LEAVES_DIRECTORY.test(name));
  if (outside !== undefined) throw outsidePathError(location, outside.name);

  const files = filesOf(chosen);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  const run = "run" in place ? place.run : null;
  const snapshots = run?.members.map(({ id }) => id.slice(0, 8)).join("+");
  const name = `${snapshots === undefined ? "" : `${snapshots}:/`}${chosen.name}` || location;
  if (name !== pattern.text) context.progress(`the newest backup is ${name}, ${formatBackupSize(bytes)}`);
  if (
    (storage.kind !== "folder" || run !== null) &&
    bytes > (await diskSpace(context.workDirectory)).freeBytes
  )
    throw noSpaceError(context);
  const copies = await newWorkDirectory(context);
  const root = await store.fetch(chosen.items, copies);
  // Only the files' times show that the end marker of a mongodump directory is that of an earlier run.
  if (root === copies)
    for (const file of files)
      await lutimes(join(root, file.name), file.modifiedMs / 1_000, file.modifiedMs / 1_000);
  const checksum = await backupChecksum(
    root,
    files.map((file) => file.name),
    context.signal,
  );
  if (store.showsUnfinishedFiles) await requireUnchanged(chosen, place, listedMs, context);

  const inArchives: ChosenBackup[] = [];
  const dumps = await unpackItems(chosen.items, root, name, { ...context, source, depth: 0, inArchives });
  const levels = [chosen, ...inArchives];

  // A command's output is always new, however old the backup is. The times in an archive are often unset, so only its names count.
  const hasTime = source.fetch === undefined && location !== STANDARD_INPUT;
  const latestMs = Math.min(
    ...(hasTime ? [chosen.latestMs] : []),
    ...levels.map((each) => each.namedLatestMs),
  );
  return {
    identity: { name, time: hasTime ? new Date(chosen.modifiedMs).toISOString() : null, bytes, checksum },
    latestMs: Number.isFinite(latestMs) ? latestMs : null,
    intervalMs:
      [chosen, run, ...inArchives].find((each) => each !== null && each.intervalMs !== null)?.intervalMs ??
      null,
    isOfDatedSeries: chosen.isOfDatedSeries,
    omitted: [...levels, run].flatMap((each) => each?.omitted ?? []),
    dumps,
  };
}

/** A file that this host cannot read or write says nothing about the backup. */
export const asHostError =
  (location: string, context: DumpContext) =>
  (cause: NodeJS.ErrnoException): never => {
    if (cause instanceof OutlastError || cause.syscall === undefined) throw cause;
    if (cause.code === "ENOSPC" || cause.code === "EDQUOT") throw noSpaceError(context);
    throw hostCannotTestError(
      `the backup cannot be read: ${cause.message}`,
      location,
      "run the command as a user that can read the backup",
    );
  };
