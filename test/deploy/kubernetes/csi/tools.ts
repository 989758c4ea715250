// Builds the Kubernetes CSI project's conformance suite and snapshot controller from their Go modules.
import { cp } from "node:fs/promises";
import { basename, join } from "node:path";
import { buildGoProgram, GO_MODULE } from "../../../../src/platform/provisioning/go-build.ts";
import { requireFromSources, type SoftwareSource } from "../../../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { progress } from "../../../support/provisioning.ts";

const PROJECT = "github.com/kubernetes-csi";
const timeoutMs = 1_800_000;

async function provide(path: string, version: string, addFiles?: (directory: string) => Promise<void>) {
  const name = basename(path);
  const directory = join(defaultCacheDirectory(), `${name}-${version}`);
  const source: SoftwareSource = {
    name: GO_MODULE,
    directory,
    async install(staging) {
      const output = join(staging.stagingDirectory, name);
      await addFiles?.(staging.stagingDirectory);
      await buildGoProgram(
        { package: `${PROJECT}/${path}`, recipe: { version }, output, timeoutMs },
        staging,
      );
      return version;
    },
  };
  await requireFromSources(
    name,
    [source],
    { signal: AbortSignal.timeout(timeoutMs), progress },
    "install Go",
  );
  return join(directory, name);
}

export const provideCsiSanity = () => provide("csi-test/v5/cmd/csi-sanity", "5.6.0");

/** The directory `crd` beside the program has the API's definitions. */
export const provideSnapshotController = () =>
  provide("external-snapshotter/v8/cmd/snapshot-controller", "8.7.1", async (directory) => {
    const module = `${PROJECT}/external-snapshotter/client/v8@v8.7.0`;
    const { stdout } = await runCommandOk(["go", "mod", "download", "-json", module], { timeoutMs });
    await cp(join(JSON.parse(stdout).Dir, "config/crd"), join(directory, "crd"), { recursive: true });
  });
