// Replaces an existing data directory with a restored one (`restore --over`). The old data is renamed, never
// overwritten.
//
//   /pgdata            ─►  /pgdata.before-2026-12-21T10-53-12Z      the old data, intact
//   /pgdata.restoring  ─►  /pgdata                                  the restored data
import {
  lchown,
  lstat,
  open,
  readFile,
  readlink,
  realpath,
  rename,
  rm,
  rmdir,
  symlink,
} from "node:fs/promises";
import { dirname, isAbsolute, join, relative } from "node:path";
import type { BackupRecord } from "../../../core/backup.ts";
import { refusalError } from "../../../core/outcome.ts";
import { isMountPoint } from "../../../platform/linux/mount-table.ts";
import { backupFacts, type DataDirectoryLayout } from "../../../engines/table.ts";
import {
  fileCtimeMs,
  listDirectory,
  makeOwnedDirectory,
  readText,
  fileSize,
} from "../../../platform/runtime/files/files.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { RESTORING_SUFFIX } from "../../../engines/backup/restore-directory.ts";
import {
  ifMissing,
  ifMissingOrForbidden,
  ifNoLink,
  ifProcessHidden,
} from "../../../platform/runtime/files/expected-errors.ts";

export interface DirectoryReplacement {
  /** The data directory, with symbolic links resolved. */
  readonly dataDirectory: string;
  /** The directory in which the replacement is restored. */
  readonly restoreDirectory: string;
  /** The time of the last write, from the modification time of the newest file. */
  readonly lastWriteAt: string;
  /** The WAL directory, if pg_wal is a symbolic link. */
  readonly walDirectory: string | null;
}

/**
 * Throws if the directory must not be replaced. Changes nothing. `records` are the workload's records, and `agentsDirectory` is
 * the directory in which this host's agents keep their data.
 */
export async function checkReplaceable(
  path: string,
  records: readonly BackupRecord[],
  agentsDirectory: string,
): Promise<DirectoryReplacement> {
  const layout = backupFacts(records[0]?.engine)?.dataDirectory;
  if (layout === undefined)
    throw refusalError(
      "OVER_ENGINE",
      `--over is not supported for ${records[0]?.engine ?? "unknown"} backups`,
      path,
      "omit --over, restore into a new directory, and swap the directories manually",
    );
  const dataDirectory = await realpath(path).catch(ifMissing(path));
  if ((await fileSize(join(dataDirectory, layout.markerFile))) === null)
    throw refusalError(
      "TARGET_NO_DATABASE",
      `the target is not a ${layout.product} data directory`,
      dataDirectory,
      `specify the server's data directory, or omit --over to restore into an empty one; an interrupted restore may have left files in ${dataDirectory}.restoring`,
    );
  await refuseRunning(dataDirectory, layout);
  if (records[0]?.engine === "postgresql") await refuseOtherCluster(dataDirectory, records);
  if (await isMountPoint(dataDirectory))
    throw refusalError(
      "TARGET_FIXED",
      "the data directory is a mount point, so it cannot be renamed and replaced",
      dataDirectory,
      `restore into a new directory on that file system, such as ${join(dataDirectory, "restored")}, and start the server there`,
    );
  const agent = await agentOf(dataDirectory, agentsDirectory);
  if (agent !== null)
    throw refusalError(
      "TARGET_KEPT",
      "an Outlast agent manages this database, and replication from the other sites would overwrite the restored data",
      agent,
      "restore into a new directory and bootstrap the cluster from it (docs/how-to/restore.md#when-all-sites-are-lost)",
    );
  return {
    dataDirectory,
    restoreDirectory: dataDirectory + RESTORING_SUFFIX,
    lastWriteAt: new Date(await lastWriteMs(dataDirectory, layout)).toISOString(),
    walDirectory: await readlink(join(dataDirectory, "pg_wal")).catch(ifNoLink(null)), // usually a plain directory
  };
}

/** Also called immediately before the directories are swapped. */
async function refuseRunning(dataDirectory: string, layout: DataDirectoryLayout): Promise<void> {
  const file = (await listDirectory(dataDirectory)).find((name) => layout.pidFilePattern.test(name));
  const pid =
    file === undefined ? Number.NaN : Number.parseInt((await readText(join(dataDirectory, file))) ?? "", 10);
  const isRunning = pid > 0 && (await fileSize(`/proc/${pid}`)) !== null;
  const busyPid = isRunning ? String(pid) : await processWorkingIn(dataDirectory);
  if (busyPid !== null)
    throw refusalError(
      "TARGET_RUNS",
      `process ${busyPid} is using the data directory`,
      dataDirectory,
      `shut the server down cleanly, for example with 'systemctl stop', so that no further writes are lost; 'ps ${busyPid}' identifies the process`,
    );
  if (file !== undefined)
    throw refusalError(
      "TARGET_RUNS",
      `${file} indicates that a server is running on the data directory, but its process is not visible from here`,
      dataDirectory,
      `make sure that no server is running, including in another container, then remove ${join(dataDirectory, file)}`,
    );
}

/** Returns the PID of a process whose working directory is `dataDirectory`, such as a database server or a user's shell. */
async function processWorkingIn(dataDirectory: string): Promise<string | null> {
  for (const id of await listDirectory("/proc"))
    if (
      /^\d+$/.test(id) &&
      (await readlink(`/proc/${id}/cwd`).catch(ifProcessHidden(null))) === dataDirectory
    )
      return id;
  return null;
}

/** Refuses a standby or another cluster. The system identifier is the first 8 bytes of pg_control. */
async function refuseOtherCluster(dataDirectory: string, records: readonly BackupRecord[]): Promise<void> {
  if ((await fileSize(join(dataDirectory, "standby.signal"))) !== null)
    throw refusalError(
      "TARGET_STANDBY",
      "the data directory belongs to a standby, which the restore would turn into a second primary (split brain)",
      dataDirectory,
      "restore on the primary, then reseed the standby from it",
    );
  const control = await readFile(join(dataDirectory, "global/pg_control"));
  const system = control.readBigUInt64LE(0).toString();
  if (records.some(({ cluster }) => cluster === system)) return;
  throw refusalError(
    "TARGET_OTHER_DATABASE",
    `the data directory belongs to another cluster (system identifier ${system}) than the backup (${records[0]?.cluster ?? ""})`,
    dataDirectory,
    "specify the correct data directory; to replace this cluster anyway, move it away and omit --over",
  );
}

async function agentOf(dataDirectory: string, agentsDirectory: string): Promise<string | null> {
  for (const name of await listDirectory(agentsDirectory)) {
    const data = await realpath(join(agentsDirectory, name, "member", "data")).catch(
      ifMissingOrForbidden(null),
    ); // the agent may have no data
    if (data === dataDirectory) return join(agentsDirectory, name);
  }
  return null;
}

async function lastWriteMs(
  dataDirectory: string,
  { recentWriteDirectories }: DataDirectoryLayout,
): Promise<number> {
  const times = await Promise.all(
    recentWriteDirectories.map(async (path) => {
      const files = await listDirectory(join(dataDirectory, path));
      return await Promise.all(files.map((name) => fileCtimeMs(join(dataDirectory, path, name))));
    }),
  );
  return Math.max(0, ...times.flat().map((ms) => ms ?? 0));
}

/** Creates the restore directory, with the same owner as the old data directory. */
export async function createReplacementDirectory({
  dataDirectory,
  restoreDirectory,
}: DirectoryReplacement): Promise<void> {
  if ((await fileSize(restoreDirectory)) === null)
    await makeOwnedDirectory(await foreignOwner(dataDirectory), restoreDirectory);
}

/** Removes the restore directory if it is empty. */
export async function removeEmptyReplacement({ restoreDirectory }: DirectoryReplacement): Promise<void> {
  await rmdir(restoreDirectory).catch((cause: unknown) => {
    if (!["ENOENT", "ENOTEMPTY"].includes((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
  });
}

/**
 * Swaps the directories and returns the new path of the old data. After any failure, the old data is at its old or its
 * new path.
 */
export async function swapDataDirectories(
  { dataDirectory, restoreDirectory }: DirectoryReplacement,
  engine: string,
  at: string,
): Promise<string> {
  const layout = backupFacts(engine)?.dataDirectory;
  if (layout === undefined) throw new RangeError(engine);
  await refuseRunning(dataDirectory, layout);
  await redirectTablespaceLinks(restoreDirectory, restoreDirectory, dataDirectory);
  const oldDataDirectory = `${dataDirectory}.before-${at.replaceAll(/[:.]/g, "-")}`;
  await rename(dataDirectory, oldDataDirectory);
  try {
    await rename(restoreDirectory, dataDirectory);
  } catch (cause) {
    await rename(oldDataDirectory, dataDirectory);
    throw cause;
  }
  await redirectTablespaceLinks(oldDataDirectory, dataDirectory, oldDataDirectory); // otherwise the old data would use the restored tablespaces
  const parent = await open(dirname(dataDirectory));
  try {
    await parent.sync();
  } finally {
    await parent.close();
  }
  return oldDataDirectory;
}

/** Redirects the tablespace links of `directory` that lead into `from`, which is renamed to `to`. */
async function redirectTablespaceLinks(directory: string, from: string, to: string): Promise<void> {
  const tablespaces = join(directory, "pg_tblspc");
  for (const name of await listDirectory(tablespaces)) {
    const link = join(tablespaces, name);
    if (!(await lstat(link)).isSymbolicLink()) continue;
    const target = await readlink(link);
    const relativePath = relative(from, target);
    if (!isAbsolute(target) || relativePath.startsWith("..")) continue;
    const { uid, gid } = await lstat(link);
    const replacement = join(directory, "tablespace-link.new");
    await rm(replacement, { force: true });
    await symlink(join(to, relativePath), replacement);
    if (process.getuid?.() === 0) await lchown(replacement, uid, gid);
    await rename(replacement, link);
  }
}
