// Unpacks packages of another Debian release than this host's, together with that release's C library and loader.
import { readdir, rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { orThrow } from "../../core/outcome.ts";
import { shellQuote } from "../../core/text/shell-quote.ts";
import { makeDirectory } from "../runtime/files/files.ts";
import { findExecutable } from "../runtime/process.ts";
import { findDebianMirror } from "./debian-mirror.ts";
import { libraryDirectories, unpackDebianPackages } from "./debian-packages.ts";
import { type StagedInstall, unusableSoftware } from "./sources.ts";

const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";
const BASE_LIBRARIES = ["libc6", "zlib1g"];

/**
 * Fills `root` in the staging directory, and returns the packages' versions. Each of `binaries`, a path below `root`, is replaced by
 * a script that runs it with the release's loader. LD_LIBRARY_PATH would break this host's own programs.
 */
export async function stageDebianRelease(
  {
    release,
    packages,
    binaries,
  }: { readonly release: string; readonly packages: readonly string[]; readonly binaries: readonly string[] },
  { stagingDirectory, finalDirectory, signal }: StagedInstall,
): Promise<Readonly<Record<string, string>>> {
  const root = await makeDirectory(join(stagingDirectory, "root"));
  const source = `deb [signed-by=${KEYRING}] ${(await findDebianMirror()).archive} ${release} main`;
  const scratch = join(stagingDirectory, "fetch");
  const { versions } = orThrow(
    await unpackDebianPackages(
      [...packages, ...BASE_LIBRARIES],
      root,
      scratch,
      signal,
      findExecutable,
      null,
      true,
      false,
      source,
    ),
  );
  const libraries = await libraryDirectories(root);
  const files = await Promise.all(
    libraries.map(async (each) => (await readdir(each)).map((name) => join(each, name))),
  );
  const loader = files.flat().find((path) => /\/ld-linux[^/]*$/.test(path));
  if (loader === undefined) throw unusableSoftware("the packages have no dynamic loader", root);
  const toFinalPath = (path: string) => path.replace(stagingDirectory, () => finalDirectory);
  for (const binary of binaries) {
    const [script, moved] = [join(root, binary), join(root, "binaries", binary)];
    await makeDirectory(dirname(moved));
    await rename(script, moved);
    const argv = [
      toFinalPath(loader),
      "--library-path",
      libraries.map(toFinalPath).join(":"),
      toFinalPath(moved),
    ];
    await writeFile(script, `#!/bin/sh\nexec ${argv.map(shellQuote).join(" ")} "$@"\n`, { mode: 0o755 });
  }
  return versions;
}
