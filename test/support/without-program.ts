// Hides an installed program from one command. Changing PATH is not enough, because Outlast also searches the system directories.
import { join } from "node:path";
import { executableDirectories, isExecutableFile } from "../../src/platform/runtime/process.ts";

const HIDE = 'while [ "$1" != -- ]; do mount --bind /dev/null "$1" || exit; shift; done; shift; exec "$@"';

/** Returns a command prefix, which is empty if the program is not installed. */
export async function withoutProgram(name: string): Promise<readonly string[]> {
  const installed: string[] = [];
  for (const directory of new Set(executableDirectories()))
    if (await isExecutableFile(join(directory, name))) installed.push(join(directory, name));
  if (installed.length === 0) return [];
  return ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", HIDE, "sh", ...installed, "--"];
}
