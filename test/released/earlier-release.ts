// The program of an earlier release, built from this repository's history: what people run when they upgrade.
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { cacheFolder } from "../../src/cli/folders.ts";
import { makeFolder, removeTree } from "../../src/runtime/files.ts";
import { withLock } from "../../src/runtime/lock.ts";
import { run, runOk } from "../../src/runtime/process.ts";

export const FIRST_RELEASE = "5e3f597";
export const SECOND_RELEASE = "d88d707";
/** npm fetches a hundred packages. */
const SETUP_MAX_MS = 590_000;

/** Why it can't be made here; null: it can. */
export async function releaseMissing(commit: string): Promise<string | null> {
  const { code } = await run(["git", "cat-file", "-e", `${commit}^{commit}`]);
  return code === 0 ? null : `this clone has no commit ${commit}: 'git fetch --unshallow' brings it`;
}

/** Its folder, made once and kept beside the engines. */
export async function earlierRelease(commit: string): Promise<string> {
  const folder = join(cacheFolder(), `outlast-${commit}`);
  const signal = AbortSignal.timeout(2 * SETUP_MAX_MS);
  await makeFolder(cacheFolder());
  // Two test files want it, at the same time.
  const held = await withLock(
    `${folder}.lock`,
    signal,
    () => undefined,
    async () => {
      if (!existsSync(folder)) await make(commit, folder);
      return true;
    },
  );
  if (held === null) throw new Error(`another process makes ${folder}, and has not ended`);
  return folder;
}

async function make(commit: string, folder: string): Promise<void> {
  const making = `${folder}.${process.pid}`;
  await makeFolder(making);
  try {
    await runOk(["sh", "-c", 'git archive "$1" | tar -x -C "$2"', "sh", commit, making]);
    await runOk(["sh", "scripts/setup"], { cwd: making, timeoutMs: SETUP_MAX_MS });
    await rename(making, folder);
  } finally {
    await removeTree(making);
  }
}
