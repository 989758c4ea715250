// Runs this clone's scripts on a Debian release, with that release's own MariaDB and tools. It needs root.
import { globSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { defaultCacheDirectory } from "../../src/platform/runtime/files/cache-directory.ts";
import type { CommandResult } from "../../src/platform/runtime/process.ts";
import { type DebianRelease, type DebianRoot, debianRoot, runInDebianRoot } from "./debian-root.ts";
import { provisionRigNamespaces } from "./rig/run-rig.ts";

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));
const GUEST_CACHE = "/var/cache/outlast";
const PACKAGES = [
  "mariadb-server",
  "mariadb-backup",
  "restic",
  "nftables",
  "conntrack",
  "iproute2",
  "procps",
  "openssl",
  "e2fsprogs",
];

export interface CloneOnDebian {
  readonly root: DebianRoot;
  /** Runs Node.js in the clone's directory. */
  runNode(args: readonly string[], timeoutMs: number): Promise<CommandResult>;
}

export async function cloneOnDebian(release: DebianRelease): Promise<CloneOnDebian> {
  const root = await debianRoot(release, PACKAGES);
  const binds: Record<string, string> = { "/src": REPOSITORY, "/opt/node": process.execPath };
  // Only etcd is shared, because unpacked Debian packages belong to this machine's release.
  await provisionRigNamespaces("etcd");
  for (const path of globSync("engines/etcd*", { cwd: defaultCacheDirectory() }))
    binds[join(GUEST_CACHE, path)] = join(defaultCacheDirectory(), path);
  const env = { OUTLAST_CACHE: GUEST_CACHE, OUTLAST_ETCD_RELEASES: "off", OUTLAST_RESTIC_RELEASES: "off" };
  return {
    root,
    runNode: (args, timeoutMs) =>
      runInDebianRoot(root, ["env", "-C", "/src", "/opt/node", ...args], { binds, env, timeoutMs }),
  };
}
