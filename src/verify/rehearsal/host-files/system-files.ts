// Finds the files below /usr, which every rehearsal sees, that are not installed software. They may be an application's data.
import { readdir } from "node:fs/promises";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";

const FILES_MAX = 500_000;
const SLASH = Buffer.from("/");

/** Directories of programs and libraries, and those that packages generate. `make install`, pip and npm add to them without a package. */
const SOFTWARE = [
  /^\/usr\/(?:local\/)?(?:[^/]+\/)?(?:s?bin|libexec|include|man|ssl)$/,
  /^\/usr\/(?:local\/)?(?!lib|local\/|share\/|src\/)(?:[^/]+-linux-[^/]+|(?:pgsql|postgres|mysql|mariadb)[^/]*\/(?:lib|share))$/,
  /^\/usr\/(?:local\/)?(?:lib(?:32|64)?|share)\/(?:[^/]+-linux-[^/]+|(?:python|perl|glib-|gdk-pixbuf-)[\d.]*|ruby|gems|php|lua|jvm|gcc|gconv|postgresql|pgsql|mysql|mariadb|modules|firmware|debug|sysimage|udev|doc|info|locale|icons|fonts|mime|zoneinfo|ca-certificates)$/,
  /^\/usr\/(?:src\/(?:linux-[^/]+|kernels)|local\/go)$/,
  /\/(?:node_modules|site-packages|dist-packages|__pycache__)$/,
  /\.so(?:\.\d+)*$/,
];

/** Returns real paths, as bytes because a name need not be valid UTF-8. */
export async function findUnpackagedFiles(
  packaged: ReadonlySet<string>,
  excluded: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Buffer[]> {
  const found: Buffer[] = [];
  const isSkipped = (path: string) => excluded.has(path) || SOFTWARE.some((pattern) => pattern.test(path));
  async function search(directory: Buffer): Promise<void> {
    signal.throwIfAborted();
    if (isSkipped(directory.toString())) return;
    const entries = await readdir(directory, { withFileTypes: true, encoding: "buffer" }).catch(
      ifMissingOrForbidden(null),
    );
    // Its files could still be opened by name.
    if (entries === null) return void found.push(directory);
    const subdirectories: Buffer[] = [];
    for (const entry of entries) {
      const path = Buffer.concat([directory, SLASH, entry.name]);
      if (entry.isDirectory()) subdirectories.push(path);
      else if (entry.isFile() && !packaged.has(path.toString()) && !isSkipped(path.toString()))
        found.push(path);
    }
    if (found.length > FILES_MAX)
      throw new RangeError(`too many files belong to no package, the last in ${directory.toString()}`);
    await Promise.all(subdirectories.map(search));
  }
  await search(Buffer.from("/usr"));
  return found;
}
