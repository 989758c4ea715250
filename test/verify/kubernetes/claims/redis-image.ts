// Builds an archive that stands in for `docker save redis:8`, from Debian 13's packages.
import { join } from "node:path";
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

export async function saveRedisImage(directory: string, signal: AbortSignal): Promise<string> {
  const packages = ["base-files", "dash", "coreutils", "redis-server", "redis-tools"];
  const fill = async (root: string, work: string) => {
    await unpackDebianSystem(
      { packages, aptSources: "", isNeeded: (name) => name.includes("lib") },
      root,
      work,
      signal,
    );
    return done(undefined);
  };
  const context = { cacheDirectory: defaultCacheDirectory(), signal, progress };
  const layer = orThrow(
    await provideLayer({ name: "redis", cacheKey: [IMAGE_SUITE, ...packages], fill }, context),
  );
  const contents = await makeDirectory(join(directory, "redis"));
  await writeImageArchive([{ name: "redis:8", layers: [layer], entrypoint: [] }], contents);
  await runCommandOk(["tar", "--dereference", "-C", contents, "-cf", `${contents}.tar`, "."]);
  return `${contents}.tar`;
}
