// Finds the files of unlogged relations in a data directory. Only those have an init fork.
import { join } from "node:path";
import { fileSize, listDirectory } from "../../../platform/runtime/files/files.ts";

async function entriesOf(directories: readonly string[], pattern: RegExp): Promise<string[]> {
  const paths: string[] = [];
  for (const directory of directories)
    for (const name of await listDirectory(directory))
      if (pattern.test(name)) paths.push(join(directory, name));
  return paths;
}

/** Returns the paths of the main forks, which a standby lacks. */
export async function unloggedRelationFiles(data: string): Promise<string[]> {
  const tablespaces = await entriesOf(await entriesOf([join(data, "pg_tblspc")], /^\d+$/), /^PG_/);
  const databases = await entriesOf([join(data, "base"), ...tablespaces], /^\d+$/);
  return (await entriesOf(databases, /^\d+_init$/)).map((initFork) => initFork.replace(/_init$/, ""));
}

/** Whether an unlogged table may have rows. Unlike that of an index or a sequence, a table's init fork is empty. */
export async function hasUnloggedTableData(data: string): Promise<boolean> {
  for (const file of await unloggedRelationFiles(data))
    if ((await fileSize(`${file}_init`)) === 0 && ((await fileSize(file)) ?? 0) > 0) return true;
  return false;
}
