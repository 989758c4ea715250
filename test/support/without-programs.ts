// Hides installed programs from one command. Changing PATH is not enough, because Outlast also searches the system directories.
import { join } from "node:path";
import { executableDirectories, isExecutableFile } from "../../src/platform/runtime/process.ts";

const HIDE = 'while [ "$1" != -- ]; do mount --bind /dev/null "$1" || exit; shift; done; shift; exec "$@"';

/** Returns a command prefix. */
export async function withoutPrograms(...names: readonly string[]): Promise<readonly string[]> {
  const installed: string[] = [];
  for (const directory of new Set(executableDirectories()))
    for (const path of names.map((name) => join(directory, name)))
      if (await isExecutableFile(path)) installed.push(path);
  return ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", HIDE, "sh", ...installed, "--"];
}
