// Finds backups in a directory of this host. They are read where they are.
import { constants, lstat, stat } from "node:fs/promises";
import { join } from "node:path";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { isRealRoot } from "../../../platform/linux/real-root.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import { listDirectory } from "../../../platform/runtime/files/files.ts";
import type { DumpContext, DumpStore } from "./contract.ts";
import type { BackupItem, StoredEntry } from "./items.ts";
import { COMPANION_SUFFIXES, isAuxiliary } from "./names.ts";
import { leadingPaths, type NamePattern } from "./pattern.ts";
import { failureReason, runTool } from "./tools.ts";

export async function listLocalEntries(root: string, pattern: NamePattern): Promise<StoredEntry[]> {
  const entries: StoredEntry[] = [];
  async function visit(name: string): Promise<void> {
    const path = join(root, name);
    const match = pattern.matchOf(name);
    if (match === null && !pattern.enters(name)) return;
    const stats = await stat(path).catch(ifMissing(null));
    if (stats === null || !(stats.isFile() || stats.isDirectory())) return;
    // A link to a directory is followed only as far as the pattern reaches, so that a loop ends.
    const isTyped = (match === null || match === name) && !pattern.text.includes("**/");
    if (stats.isDirectory() && !isTyped && (await lstat(path)).isSymbolicLink()) return;
    entries.push({
      name,
      isDirectory: stats.isDirectory(),
      bytes: stats.isFile() ? stats.size : 0,
      modifiedMs: stats.mtimeMs,
    });
    if (!stats.isDirectory()) return;
    const children = await listDirectory(path).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code === "EACCES" && isAuxiliary(name)) return [];
      throw cause;
    });
    for (const child of children) await visit(`${name}/${child}`);
  }
  const isOneName = !pattern.hasWildcards && pattern.text !== "";
  const names = isOneName
    ? ["", ...COMPANION_SUFFIXES].map((suffix) => pattern.text + suffix)
    : await listDirectory(root);
  for (const name of names) await visit(name);
  return entries;
}

/** The isolated environment has none of root's privileges, so it cannot read another user's private files. */
async function needsRoot(root: string, items: readonly BackupItem[]): Promise<boolean> {
  if (!isRealRoot()) return false;
  const paths = items.flatMap(({ entries }) => entries.map(({ name }) => join(root, name)));
  for (const path of [...leadingPaths(root).slice(1), ...paths]) {
    const stats = await stat(path);
    const needed = stats.isDirectory() ? constants.S_IXOTH : constants.S_IROTH;
    if (stats.uid !== 0 && (stats.mode & needed) === 0) return true;
  }
  return false;
}

export const localStore = (root: string, context: DumpContext): DumpStore => ({
  showsUnfinishedFiles: true,
  list: (pattern) => listLocalEntries(root, pattern),
  async fetch(items, directory) {
    if (!(await needsRoot(root, items))) return root;
    const names = items.flatMap(({ name, kind, entries }) =>
      kind === "directory" ? [name || "."] : entries.map((each) => each.name),
    );
    const copied = await runTool(
      ["cp", "-RH", "--parents", "--reflink=auto", "-t", directory, "--", ...names],
      context,
      { cwd: root },
    );
    if (copied.code === 0) return directory;
    throw hostCannotTestError(
      `the backup cannot be copied: ${failureReason(copied)}`,
      root,
      "check the disk and the files' permissions",
    );
  },
});
