// Finds the paths that a sandbox must allow so that Outlast and database servers can run in it.
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { INSTALL_STAMP } from "../../provisioning/atomic-install.ts";
import { fileSize } from "../../runtime/files/files.ts";
import { IS_BUNDLED, packageFile } from "../../runtime/package-file.ts";
import { isReservedPath } from "./host-paths.ts";

const SERVER_DIRECTORIES = ["bin", "sbin", "lib", "lib64", "libexec", "scripts", "share"];

/** A server's files are in the parent of its programs' directory. Unless Outlast installed it, that can hold live data too. */
async function serverPaths(binary: string): Promise<string[]> {
  const directory = dirname(await realpath(binary));
  const prefix = dirname(directory);
  // In Outlast's cache, `bin` can be a link into the installation.
  for (const installation of [dirname(dirname(binary)), prefix])
    if ((await fileSize(join(installation, INSTALL_STAMP))) !== null) return [installation];
  return [directory, ...SERVER_DIRECTORIES.map((name) => join(prefix, name))];
}

/** `installations` has the programs of each server, by name. */
export async function programPaths(
  installations: readonly Readonly<Record<string, string>>[],
): Promise<string[]> {
  const paths = [
    process.execPath,
    ...[
      "package.json",
      "bin",
      "dist",
      ...(IS_BUNDLED ? [] : ["src", "node_modules", "package-lock.json"]),
    ].map(packageFile),
  ];
  // A server's tools can be installed elsewhere. An optional one may not exist.
  for (const binary of installations.flatMap((programs) => Object.values(programs)))
    if ((await fileSize(binary)) !== null) paths.push(...(await serverPaths(binary)));
  return [...new Set(paths)].filter((path) => !isReservedPath(path));
}
