// Builds archives that stand in for those of `docker save`, from Debian 13's packages.
import { copyFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { done, orThrow } from "../../../../src/core/outcome.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { makeDirectory } from "../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import {
  IMAGE_SUITE,
  unpackDebianSystem,
} from "../../../../src/verify/sites/kubernetes/images/debian-system.ts";
import { provideLayer, writeImageArchive } from "../../../../src/verify/sites/kubernetes/images/image.ts";
import { progress } from "../../../support/provisioning.ts";

async function saveImage(
  image: string,
  added: readonly string[],
  programs: readonly string[],
  directory: string,
  signal: AbortSignal,
): Promise<string> {
  const [name = ""] = image.split(":");
  const packages = ["base-files", "dash", "coreutils", ...added];
  const fill = async (root: string, work: string) => {
    await unpackDebianSystem(
      { packages, aptSources: "", isNeeded: (each) => each.includes("lib") },
      root,
      work,
      signal,
    );
    for (const program of programs) await copyFile(program, join(root, "usr/bin", basename(program)));
    return done(undefined);
  };
  const context = { cacheDirectory: defaultCacheDirectory(), signal, progress };
  const layer = orThrow(await provideLayer({ name, cacheKey: [IMAGE_SUITE, ...packages], fill }, context));
  const contents = await makeDirectory(join(directory, name));
  await writeImageArchive([{ name: image, layers: [layer], entrypoint: [] }], contents);
  await runCommandOk(["tar", "--dereference", "-C", contents, "-cf", `${contents}.tar`, "."]);
  return `${contents}.tar`;
}

export const saveRedisImage = (directory: string, signal: AbortSignal) =>
  saveImage("redis:8", ["redis-server", "redis-tools"], [], directory, signal);

export const saveNodeImage = (directory: string, signal: AbortSignal) =>
  saveImage("node:24-slim", ["libstdc++6"], [process.execPath], directory, signal);
