// Builds earlier releases from this repository's history, and locates the files that were recorded from them.
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { withFileLock } from "../../src/platform/runtime/files/file-lock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../src/platform/runtime/process.ts";

export const FIRST_RELEASE = "5e3f597";
export const SECOND_RELEASE = "d88d707";
export const THIRD_RELEASE = "fd6f9ec4";
/** Version 0.1.0: the only release whose programs run beside the current ones, or are compared with them. */
export const LAST_RELEASE = "14cf1dd3";
/** The versions whose stored data is recorded in this directory, and must still open. */
export const RECORDED_RELEASES = [FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE, LAST_RELEASE] as const;
type RecordedRelease = (typeof RECORDED_RELEASES)[number];
/** npm fetches a hundred packages. */
const SETUP_MAX_MS = 590_000;

/** Returns the path of a file that was recorded from `release`. */
export const recorded = (release: RecordedRelease, ...path: readonly string[]): string =>
  join(import.meta.dirname, release, ...path);

/** Returns the command line that starts the release built in `directory`. */
export const programIn = (directory: string): string[] => [
  process.execPath,
  "--disable-warning=ExperimentalWarning",
  join(directory, "dist/cli/main.js"),
];

/** Like `outlastCommand`, with the same Node.js options, for the release built in `build`. Null means this clone. */
export function commandOfBuild(build: string | null, ...args: readonly string[]): string[] {
  const own = outlastCommand(...args);
  return build === null ? own : own.with(-args.length - 1, programIn(build).at(-1) ?? "");
}

/** Imports a module from the last release's own sources. */
export async function importFrom<Module>(path: string): Promise<Module> {
  return (await import(pathToFileURL(join(await earlierRelease(LAST_RELEASE), path)).href)) as Module;
}

/** Returns the release's directory in the cache, and builds it on first use. Throws in a shallow clone. */
export async function earlierRelease(commit: string): Promise<string> {
  if ((await runCommand(["git", "cat-file", "-e", `${commit}^{commit}`])).code !== 0)
    throw new Error(
      `cannot build release ${commit}: this clone lacks the commit; run 'git fetch --unshallow'`,
    );
  const directory = join(defaultCacheDirectory(), `outlast-${commit}`);
  const signal = AbortSignal.timeout(2 * SETUP_MAX_MS);
  await makeDirectory(defaultCacheDirectory());
  // Several test files may ask for the same release at once.
  const held = await withFileLock(
    `${directory}.lock`,
    signal,
    () => undefined,
    async () => {
      if (!existsSync(directory)) await make(commit, directory);
      return true;
    },
  );
  if (held === null) throw new Error(`timed out waiting for another process to build ${directory}`);
  return directory;
}

async function make(commit: string, directory: string): Promise<void> {
  const making = `${directory}.${process.pid}`;
  await makeDirectory(making);
  try {
    await runCommandOk(["sh", "-c", 'git archive "$1" | tar -x -C "$2"', "sh", commit, making]);
    await runCommandOk(["sh", "scripts/setup"], { cwd: making, timeoutMs: SETUP_MAX_MS });
    await rename(making, directory);
  } finally {
    await removeTree(making);
  }
}
