// Finds the directories below /usr, which every rehearsal sees, in which an application may keep data.
import type { Dirent } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { ifMissingOrForbidden } from "../../../platform/runtime/files/expected-errors.ts";
import type { CommandSpec } from "../spec.ts";
import { mayHoldData } from "./classify.ts";

const DEPTH_MAX = 5;
const [GROUP_WRITABLE, WORLD_WRITABLE] = [0o020, 0o002];
/** The entries of /usr and /usr/local that the Filesystem Hierarchy Standard or a toolchain defines. */
const STANDARD = /^(?:s?bin|lib\w*|share|include|src|etc|games|man|ssl|local|.*-linux-.*)$/;
/** Large trees that only a package manager writes. */
const PACKAGED =
  /^\/usr\/(?:local\/)?(?:s?bin|include|src\/(?:linux-.*|kernels)|share\/(?:doc|man|locale|icons|fonts|zoneinfo|polkit-1|perl5?)|lib(?:64)?\/(?:modules|firmware|debug|locale|gcc|jvm|python.*|.*-linux-.*)|go)$/;
const SQLITE = /\.sqlite3?$/;
const UPLOADS = /^(?:uploads|attachments)$/;
/** As in /usr/local/nginx/html. */
const DATA_IN_PREFIX = /^\/usr\/local\/(?!lib|share)[^/]+\/(?:data|var|html|htdocs|www|media|files|storage)$/;
const UNPACKAGED_APPLICATION = /\/usr\/(?:local\/(?:src\/|share\/)|src\/|local\/|)[\w.-]+/g;

const entriesOf = (directory: string): Promise<Dirent[]> =>
  readdir(directory, { withFileTypes: true }).catch(ifMissingOrForbidden([]));

/** `commands` are those of the application. */
export async function systemDataDirectories(
  commands: readonly CommandSpec[],
  signal: AbortSignal,
): Promise<string[]> {
  const named = new Set(
    commands.flatMap(
      ({ argv, directory }) => [...argv, directory].join(" ").match(UNPACKAGED_APPLICATION) ?? [],
    ),
  );
  const system = await stat("/usr");
  // Debian can give all of /usr/local to the group staff.
  const systemGroups = [system.gid, (await stat("/usr/local").catch(ifMissingOrForbidden(null)))?.gid];

  async function search(path: string, depth: number): Promise<string[]> {
    signal.throwIfAborted();
    const [name, stats] = [basename(path), await stat(path).catch(ifMissingOrForbidden(null))];
    if (stats === null || PACKAGED.test(path) || !mayHoldData("/usr", name)) return [];
    const entries = depth < DEPTH_MAX ? await entriesOf(path) : [];
    const isTopLevel = ["/usr", "/usr/local"].includes(dirname(path));
    const isWritable =
      stats.uid !== system.uid ||
      (stats.mode & WORLD_WRITABLE) !== 0 ||
      ((stats.mode & GROUP_WRITABLE) !== 0 && !systemGroups.includes(stats.gid));
    const mayBeData = isTopLevel
      ? !STANDARD.test(name) &&
        (isWritable || named.has(path) || entries.every((each) => each.name !== "bin"))
      : isWritable ||
        named.has(path) ||
        UPLOADS.test(name) ||
        DATA_IN_PREFIX.test(path) ||
        entries.some((each) => SQLITE.test(each.name));
    if (mayBeData && depth > 0) return [path];
    const directories = entries.filter((entry) => entry.isDirectory());
    return (await Promise.all(directories.map((each) => search(join(path, each.name), depth + 1)))).flat();
  }
  return await search("/usr", 0);
}
