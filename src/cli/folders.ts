// Where Outlast keeps what it fetched or built (OUTLAST_CACHE, else $XDG_CACHE_HOME/outlast, else ~/.cache/outlast), and where from.
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { cacheFolder } from "../runtime/cache-folder.ts";

/** From src/cli and dist/cli alike. */
export const DEMO_PLAN_FILE = fileURLToPath(new URL("../../examples/etcd.yaml", import.meta.url));

export { cacheFolder };

/** For records that cannot be fetched again: OUTLAST_STATE, else $XDG_STATE_HOME/outlast, else ~/.local/state/outlast. */
export function stateFolder(env: NodeJS.ProcessEnv = process.env): string {
  if (env["OUTLAST_STATE"]) return resolve(env["OUTLAST_STATE"]);
  if (env["XDG_STATE_HOME"]?.startsWith("/")) return join(env["XDG_STATE_HOME"], "outlast");
  return join(homedir(), ".local", "state", "outlast");
}

/** OUTLAST_ETCD_RELEASES: another place with the tarballs of etcd's releases, or "off"; undefined: their own. */
export const etcdReleases = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env["OUTLAST_ETCD_RELEASES"] || undefined;

/** OUTLAST_RESTIC_RELEASES: the same for the program that keeps backups; "off": that of the distribution will do. */
export const resticReleases = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env["OUTLAST_RESTIC_RELEASES"] || undefined;

/** For whoever needs etcd itself, whatever the plan's engine is. */
export const etcdPlaces = () => ({ cacheFolder: cacheFolder(), releases: etcdReleases() });

/** Evidence outlives caches: OUTLAST_EVIDENCE, else ./evidence of the current folder. */
export function evidenceFolder(env: NodeJS.ProcessEnv = process.env): string {
  return resolve(env["OUTLAST_EVIDENCE"] || "evidence");
}

/** What a service starts: it becomes the program, and outlives updates of the package. */
export const PROGRAM_FILE = fileURLToPath(new URL("../../bin/outlast", import.meta.url));
