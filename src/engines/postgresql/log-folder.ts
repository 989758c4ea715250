// A log on a disk of its own: pg_wal is a link then. A new copy has its log on that disk too, in a folder of its own there, so that the data
// and its log change places together: whoever has the data has the link.
//
//   data/pg_wal ─► /wal/15-main                      as it was adopted
//   data/pg_wal ─► /wal/15-main/outlast-log-5f0e…    after a copy
import { readdir, readlink, rename, rm, symlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { listFolder, makeFolderOf, removeTree } from "../../runtime/files.ts";
import { engineFolder, otherOwner } from "../../runtime/owner.ts";
import { newId } from "../../runtime/random.ts";

const OWN = "outlast-log-";
/** Inside pg_wal: archived WAL that was fetched and is not installed yet. */
export const ARCHIVE_STAGING = "outlast-archive";
/** PostgreSQL's files in such a folder; whatever else is there is somebody's. */
const LOGS =
  /^(?:[0-9A-F]{24}(?:\.partial|\.[0-9A-F]{8}\.backup)?|[0-9A-F]{8}\.history|archive_status|summaries|xlogtemp\.\d+)$/;

/** Where the log of that data lies, without a relative way; null: in the data folder. */
async function linkedLog(data: string): Promise<string | null> {
  try {
    return resolve(data, await readlink(join(data, "pg_wal")));
  } catch (cause) {
    if (["EINVAL", "ENOENT", "ENOTDIR"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** The folder that its administrator gave it; null: none. */
export async function logHome(data: string): Promise<string | null> {
  const log = await linkedLog(data);
  if (log === null) return null;
  return basename(log).startsWith(OWN) ? dirname(log) : log;
}

/** For a new copy, and empty. */
export async function newLogFolder(dataFolder: string, home: string): Promise<string> {
  const made = join(home, `${OWN}${newId().slice(0, 8)}`);
  await makeFolderOf(await otherOwner(engineFolder(dataFolder)), made);
  return made;
}

/** Before the data is removed, which has nothing but a link to it. */
export async function removeLinkedLog(data: string): Promise<void> {
  const log = await linkedLog(data);
  if (log === null) return;
  if (basename(log).startsWith(OWN)) return await removeTree(log);
  for (const name of await listFolder(log))
    if (LOGS.test(name) || name === ARCHIVE_STAGING) await removeTree(join(log, name));
}

/** To where it was when the server was adopted. May be done again after an interruption. */
export async function bringLogHome(data: string): Promise<void> {
  const log = await linkedLog(data);
  const home = await logHome(data);
  if (log === null || home === null || log === home) return;
  for (const name of await readdir(log)) {
    await removeTree(join(home, name)); // of a life that was given up
    await rename(join(log, name), join(home, name));
  }
  const made = join(data, "pg_wal.link");
  await rm(made, { force: true });
  await symlink(home, made);
  await rename(made, join(data, "pg_wal"));
  await removeTree(log);
}
