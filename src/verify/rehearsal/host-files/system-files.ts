// Finds the files below /usr, which every rehearsal sees, that are not installed software. They may be an application's data.
import { lstatSync, type Stats } from "node:fs";
import { readdir } from "node:fs/promises";
import { isAsPackaged, type PackagedFiles } from "../../../platform/linux/packaged-files.ts";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

const FILES_MAX = 500_000;
/** Limits the number of open files. */
const DIRECTORIES_AT_ONCE = 256;
const SLASH = Buffer.from("/");
export const ANY_EXECUTE_BIT = 0o111;

/** Only the executables there are software, because some programs keep their data beside themselves. */
const IN_PROGRAM_DIRECTORY = /^\/usr\/(?:local\/)?(?:[^/]+\/)?s?bin\/[^/]+$/;

/** Software that needs no package. Applications are installed in directories such as site-packages, so those are not listed. */
const SOFTWARE = [
  // Database servers, whose extensions often come from `make install`.
  /^\/usr\/(?:local\/)?(?:pgsql|postgres|mysql|mariadb)[^/]*\/(?:lib|share|scripts)$/,
  /^\/usr\/(?:local\/)?(?:lib(?:64)?|share)\/(?:postgresql|pgsql|mysql|mariadb)$/,
  // Parts of the operating system in which packages generate files.
  /^\/usr\/lib(?:64)?\/(?:modules|firmware|sysimage|udev|locale|jvm|ssl)$/,
  /^\/usr\/(?:local\/)?share\/(?:man|info|icons|fonts|mime|glib-2\.0|ca-certificates)$/,
  /^\/usr\/(?:src\/(?:linux-[^/]+|kernels)|local\/ssl)$/,
  /\/(?:gconv-modules|loaders|giomodule|immodules)\.cache$/,
  /\/__pycache__$|\.so(?:\.\d+)*$/,
];

/** For a hundred thousand cached inodes, the thread pool costs several times as much as the calls. */
const statsOf = (path: Buffer): Promise<Stats> => new Promise((resolve) => resolve(lstatSync(path)));

async function isInstalled(packaged: PackagedFiles, bytes: Buffer): Promise<boolean> {
  const path = bytes.toString();
  const isInProgramDirectory = IN_PROGRAM_DIRECTORY.test(path);
  if (!isInProgramDirectory && !packaged.has(path)) return false;
  const stats = await statsOf(bytes).catch(ifMissingOrForbidden(null));
  if (stats === null) return false;
  if (isInProgramDirectory && (stats.mode & ANY_EXECUTE_BIT) !== 0) return true;
  return await isAsPackaged(packaged, path, stats.ctimeMs);
}

/** Returns real paths, as bytes because a name need not be valid UTF-8. */
export async function findUnpackagedFiles(
  packaged: PackagedFiles,
  excluded: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Buffer[]> {
  const found: Buffer[] = [];
  const pending: Buffer[] = [Buffer.from("/usr")];
  const isSkipped = (path: string) => excluded.has(path) || SOFTWARE.some((pattern) => pattern.test(path));
  async function search(directory: Buffer): Promise<void> {
    signal.throwIfAborted();
    if (isSkipped(directory.toString())) return;
    const entries = await readdir(directory, { withFileTypes: true, encoding: "buffer" }).catch(
      ifMissingOrForbidden(null),
    );
    // Its files could still be opened by name.
    if (entries === null) return void found.push(directory);
    for (const entry of entries) {
      const path = Buffer.concat([directory, SLASH, entry.name]);
      if (entry.isDirectory()) pending.push(path);
      else if (entry.isFile() && !(await isInstalled(packaged, path)) && !isSkipped(path.toString()))
        found.push(path);
    }
    if (found.length > FILES_MAX)
      throw new RangeError(`too many files belong to no package, the last in ${directory.toString()}`);
  }
  while (pending.length > 0) await Promise.all(pending.splice(-DIRECTORIES_AT_ONCE).map(search));
  return found;
}
