// Decides how the allowed paths of the host appear in a sandbox.
//
// A directory is the lower layer of an overlay, not a bind mount. Writes go to memory, and a Unix socket or FIFO that is seen
// through an overlay is not connected to the one on the host, even if it is created later (docs/adr/0074).
import { lstat, readdir, readlink } from "node:fs/promises";
import { join } from "node:path";
import { ifMissing } from "../../runtime/files/expected-errors.ts";
import { realPathOf } from "../../runtime/files/real-path.ts";
import { readOwnMounts } from "../mount-table.ts";

export type SandboxMount =
  | {
      readonly kind: "overlay" | "file" | "directory" | "hidden-file" | "hidden-directory";
      readonly path: string;
    }
  | { readonly kind: "link"; readonly path: string; readonly target: string }
  /** Writable, and shared with the host. */
  | { readonly kind: "shared"; readonly path: string; readonly source: string };

export interface SandboxPaths {
  /** Paths that do not exist are left out. */
  readonly allowed: readonly string[];
  /** Stay invisible even if an allowed directory contains them. */
  readonly hidden: readonly string[];
  /** The real paths of files in allowed directories that do not exist in the sandbox. There can be more of them than of mounts. */
  readonly absentFiles?: readonly Buffer[];
  readonly shared: readonly { readonly source: string; readonly path: string }[];
}

/** What programs need in order to run. Only parts of /etc are listed, because it holds credentials. */
const SYSTEM_DIRECTORIES = ["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64"];
const SYSTEM_CONFIGURATION =
  /^(?:alternatives|crypto-policies|fonts|java(?:-.*)?|ld\.so\.cache|locale\.alias|localtime|mime\.types|os-release|perl|php|protocols|python3.*|services|timezone)$/;
const TRUST_STORES = ["/etc/ssl/certs", "/etc/ssl/openssl.cnf", "/etc/pki/ca-trust", "/etc/pki/tls/certs"];

export const systemPaths = async (): Promise<string[]> => [
  ...SYSTEM_DIRECTORIES,
  ...(await readdir("/etc")).filter((name) => SYSTEM_CONFIGURATION.test(name)).map((name) => `/etc/${name}`),
  ...TRUST_STORES,
];

/** The sandbox has its own versions of these. */
export const isReservedPath = (path: string): boolean =>
  /^\/(?:etc|run|(?:dev|proc|sys)(?:\/.*)?)?$/.test(path);

export const isBelow = (directory: string, path: string): boolean => path.startsWith(`${directory}/`);

export const readMountPoints = async (): Promise<string[]> =>
  (await readOwnMounts()).map(({ point }) => point);

/** In a user namespace, a directory with a mount below it cannot be a lower layer, so its entries are mounted one by one. */
async function mountsOfTree(path: string, mountPoints: readonly string[]): Promise<SandboxMount[]> {
  const stats = await lstat(path).catch(ifMissing(null));
  if (stats?.isFile()) return [{ kind: "file", path }];
  if (stats?.isSymbolicLink()) return [{ kind: "link", path, target: await readlink(path) }];
  if (!stats?.isDirectory()) return [];
  if (!mountPoints.some((point) => isBelow(path, point))) return [{ kind: "overlay", path }];
  const mounts: SandboxMount[] = [{ kind: "directory", path }];
  for (const name of await readdir(path)) mounts.push(...(await mountsOfTree(join(path, name), mountPoints)));
  return mounts;
}

/** Returns the mounts in the order in which to make them. Each is made at its real path, and a link leads there from the given one. */
export async function planSandboxMounts(
  { allowed, hidden, shared, absentFiles = [] }: SandboxPaths,
  mountPoints: readonly string[],
): Promise<SandboxMount[]> {
  const realPaths = new Map<string, string>();
  for (const path of [...allowed, ...hidden, ...shared.map((each) => each.path)])
    realPaths.set(path, await realPathOf(path));
  const real = (path: string) => realPaths.get(path) ?? path;
  const trees = [...new Set(allowed.map(real))];
  const isInTree = (path: string) => trees.some((tree) => isBelow(tree, path));

  let mounts: SandboxMount[] = [];
  for (const tree of trees.filter((path) => !isInTree(path)))
    mounts.push(...(await mountsOfTree(tree, mountPoints)));
  const absentPaths = new Set(absentFiles.map(String));
  mounts = mounts.filter(({ path }) => !absentPaths.has(path));
  for (const path of hidden.map(real).filter((each) => isInTree(each) || trees.includes(each))) {
    const stats = await lstat(path).catch(ifMissing(null));
    // A mount below a hidden directory would be made after the one that hides it.
    mounts = mounts.filter((mount) => !isBelow(path, mount.path));
    if (stats !== null) mounts.push({ kind: stats.isDirectory() ? "hidden-directory" : "hidden-file", path });
  }
  // The host's files must not appear inside a shared directory, or take its place.
  const sharedPaths = shared.map(({ path }) => real(path));
  mounts = mounts.filter(({ path }) => !sharedPaths.some((each) => each === path || isBelow(each, path)));
  for (const { source, path } of shared) mounts.push({ kind: "shared", path: real(path), source });
  // The sandbox already has the link from /var/run to /run.
  const links = [...new Set([...allowed, ...shared.map(({ path }) => path)])].filter(
    (path) => real(path) !== path && real(path) !== path.replace(/^\/var(?=\/run(?:\/|$))/, ""),
  );
  for (const path of links)
    if (!isInTree(path) && !links.some((link) => isBelow(link, path)))
      mounts.push({ kind: "link", path, target: real(path) });
  return mounts.toSorted((a, b) => a.path.split("/").length - b.path.split("/").length);
}
