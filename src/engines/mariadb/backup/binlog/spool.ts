// The local directory in which received binlog waits to be archived. Each archiver has a new one, since it receives every file from
// its beginning.
//
//   received-…/binlog.000012   what mariadb-binlog has written so far
//   received-…/spool.json      what is needed to archive the files without the server
import { rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import {
  fileSize,
  listDirectory,
  makeDirectory,
  removeTree,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { newId } from "../../../../platform/runtime/random.ts";
import { readSpoolDescription, spoolDescriptionFile } from "../../../backup/spool-description.ts";
import { binlogFileNumber, type ReceivedFile } from "./position.ts";
import { binlogCreationSecond } from "./scan.ts";
import { HEADER_BYTES } from "./stop-points.ts";

const SPOOL_PREFIX = "received-";

const descriptionSchema = z.object({
  cluster: z.string(),
  version: z.string(),
  /** See `SourceBinlog.dataCreatedSecond`. */
  mark: z.string(),
  /** See `BackupRecord.systemTimeZone`. */
  systemTimeZone: z.string().optional(),
  /** See `BackupRecord.serverStartSecond`. */
  serverStartSecond: z.number().optional(),
  /** The start of the next batch. */
  from: z.number(),
  /** The server's clock minus this host's. */
  clockOffsetMs: z.number(),
  observations: z
    .array(z.object({ position: z.number(), afterMs: z.number(), seenMs: z.number() }))
    .readonly(),
  /** Why a part could not be archived. */
  problem: z.string().optional(),
});

export type BinlogSpool = Readonly<z.infer<typeof descriptionSchema>> & { readonly directory: string };

export const createSpoolDirectory = (workDirectory: string): Promise<string> =>
  makeDirectory(join(workDirectory, SPOOL_PREFIX + newId().slice(0, 8)), 0o700);

export const spoolDirectoriesIn = async (workDirectory: string): Promise<string[]> =>
  (await listDirectory(workDirectory))
    .filter((name) => name.startsWith(SPOOL_PREFIX))
    .map((name) => join(workDirectory, name));

export const describeSpool = ({ directory, ...description }: BinlogSpool): Promise<void> =>
  writeFileAtomic(spoolDescriptionFile(directory), JSON.stringify(description));

/** Returns null for the spool of an earlier release, for one that was being created or removed, and for one whose problem could not be recorded. */
export async function readSpool(directory: string): Promise<BinlogSpool | "unreadable" | null> {
  const description = await readSpoolDescription(directory, descriptionSchema);
  return description === null || description === "unreadable" ? description : { ...description, directory };
}

export const removeSpoolDescription = (directory: string): Promise<void> =>
  rm(spoolDescriptionFile(directory), { force: true });

export async function removeSpool(directory: string): Promise<void> {
  await removeSpoolDescription(directory);
  await removeTree(directory);
}

/** The binlog files, oldest first. */
export const spooledFiles = async (
  directory: string,
): Promise<{ readonly file: number; readonly path: string }[]> =>
  (await listDirectory(directory))
    .flatMap((name) => {
      const file = binlogFileNumber(name);
      return file === null ? [] : [{ file, path: join(directory, name) }];
    })
    .sort((a, b) => a.file - b.file);

/** The binlog files that are long enough to be identified, oldest first. The others have no transaction. */
export async function receivedFiles(directory: string): Promise<ReceivedFile[]> {
  const files: ReceivedFile[] = [];
  for (const { file, path } of await spooledFiles(directory)) {
    const offset = (await fileSize(path)) ?? 0;
    if (offset >= HEADER_BYTES) files.push({ file, offset, createdSecond: await binlogCreationSecond(path) });
  }
  return files;
}
