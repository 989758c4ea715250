// Restores the files of one external backup so that nothing is written outside the target directory.
import { readlink, rename, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { chownTree } from "../../../platform/runtime/files/chown-tree.ts";
import { definiteError } from "../../../core/outcome.ts";
import { listDirectory, makeDirectory, removeTree, fileSize } from "../../../platform/runtime/files/files.ts";
import type { ExternalArchive, ExternalBackup } from "./contract.ts";

/** The tools want an empty data directory, and tablespaces outside it. An interrupted restore of an earlier release used this name. */
const STAGE = "outlast-pgbackrest";

/** Leaves a data directory with its backup_label and without recovery settings. Each tablespace is a directory in pg_tblspc. */
export async function fetchExternalBackup<Backup extends ExternalBackup>(
  archive: ExternalArchive<Backup>,
  backup: Backup,
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  const stage = resolve(directory, STAGE);
  const data = join(stage, "data");
  await removeTree(stage);
  await makeDirectory(data, 0o700);
  await archive.restore(backup, { stage, data, tablespaces: join(stage, "tablespaces") }, signal);
  if ((await fileSize(join(data, "backup_label"))) === null)
    throw definiteError(
      archive.errorCode,
      1,
      `backup ${backup.label} was restored without a backup_label, so its recovery would not be consistent`,
      archive.location,
      "restore another backup with --backup",
    );
  for (const oid of await listDirectory(join(data, "pg_tblspc"))) {
    const link = join(data, "pg_tblspc", oid);
    const tablespace = await readlink(link);
    await rm(link);
    await rename(tablespace, link);
  }
  // The map has the paths of production. pgBackRest creates the signal file also for --type=none.
  for (const name of ["tablespace_map", "recovery.signal"]) await rm(join(data, name), { force: true });
  // As root, the tools give the files to the user who owned them in production.
  if (process.getuid?.() === 0) await chownTree(data, await stat(directory), signal);
  for (const name of await listDirectory(data)) {
    await removeTree(join(directory, name)); // An interrupted attempt may have left it.
    await rename(join(data, name), join(directory, name));
  }
  await removeTree(stage);
}
