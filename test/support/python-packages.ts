// Installs packages from PyPI into Outlast's cache, once for each list of requirements.
import { createHash } from "node:crypto";
import { join } from "node:path";
import { installPythonPackages, PYPI, PYTHON_DIRECTORY } from "../../src/platform/provisioning/pypi.ts";
import { requireFromSources, type StagedInstall } from "../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { progress } from "./provisioning.ts";

/** Each list is one call of pip. Returns the directory for PYTHONPATH, whose subdirectory `bin` has the commands. */
export async function pythonPackages(
  name: string,
  lists: readonly (readonly string[])[],
  signal: AbortSignal,
): Promise<string> {
  const digest = createHash("sha1").update(lists.join()).digest("hex").slice(0, 8);
  const directory = join(defaultCacheDirectory(), "tools", `${name}-${digest}`);
  const install = async (staging: StagedInstall) => {
    for (const requirements of lists) await installPythonPackages(requirements, staging);
    return digest;
  };
  await requireFromSources(
    name,
    [{ name: PYPI, directory, install }],
    { signal, progress },
    "install Python 3 with pip",
  );
  return join(directory, PYTHON_DIRECTORY);
}
