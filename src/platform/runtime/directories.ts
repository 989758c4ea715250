// Defines Outlast's directories and download sources. The cache is OUTLAST_CACHE, else $XDG_CACHE_HOME/outlast, else
// ~/.cache/outlast.
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { parseDurationMs, YEAR_MS } from "../../core/text/units.ts";
import { defaultCacheDirectory } from "./files/cache-directory.ts";
import { packageFile } from "./package-file.ts";

export const DEMO_PLAN_FILE = packageFile("examples/etcd.yaml");

export { defaultCacheDirectory };

/** For records that cannot be fetched again: OUTLAST_STATE, else $XDG_STATE_HOME/outlast, else ~/.local/state/outlast. */
export function stateDirectory(env: NodeJS.ProcessEnv = process.env): string {
  if (env["OUTLAST_STATE"]) return resolve(env["OUTLAST_STATE"]);
  if (env["XDG_STATE_HOME"]?.startsWith("/")) return join(env["XDG_STATE_HOME"], "outlast");
  return join(homedir(), ".local", "state", "outlast");
}

/** OUTLAST_ETCD_RELEASES is a mirror of etcd's release tarballs, or "off". Undefined selects the official location. */
export const etcdReleases = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env["OUTLAST_ETCD_RELEASES"] || undefined;

/** OUTLAST_RESTIC_RELEASES is the same for restic. With "off", the distribution's version is used. */
export const resticReleases = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env["OUTLAST_RESTIC_RELEASES"] || undefined;

/** The URLs of a Debian archive and of its security archive. Undefined selects those of this machine's apt. */
export const debianMirrorSettings = (env: NodeJS.ProcessEnv = process.env) => ({
  archive: env["OUTLAST_DEBIAN_MIRROR"] || undefined,
  security: env["OUTLAST_DEBIAN_SECURITY_MIRROR"] || undefined,
});

/** OUTLAST_IMAGE_APT_SOURCES is a .sources file with further repositories for the container image. */
export const imageAptSourcesFile = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env["OUTLAST_IMAGE_APT_SOURCES"] || undefined;

/** The options for provisioning etcd itself, whatever the plan's engine is. */
export const etcdProvisioningOptions = () => ({
  cacheDirectory: defaultCacheDirectory(),
  releaseMirror: etcdReleases(),
});

/** Evidence must outlive the cache, so it is in OUTLAST_EVIDENCE, else ./evidence. */
export function evidenceDirectory(env: NodeJS.ProcessEnv = process.env): string {
  return resolve(env["OUTLAST_EVIDENCE"] || "evidence");
}

/** The launcher that services start. It execs the program, and its path survives package updates. */
export const LAUNCHER_FILE = packageFile("bin/outlast");

/** The environment in which a driver looks for settings, as the user's own tools would. */
export const driverEnvironment = () => ({
  cacheDirectory: defaultCacheDirectory(),
  env: process.env,
  home: homedir(),
});

export const INSTALLED_PLAN_FILE = "/etc/outlast/plan.yaml";
export const INSTALLED_STATE_DIRECTORY = "/var/lib/outlast";
export const INSTALLED_CACHE_DIRECTORY = "/var/cache/outlast";
export const INSTALL_RECORD_FILE = `${INSTALLED_STATE_DIRECTORY}/installed.json`;
export const installedBalancerDirectory = (workload: string): string =>
  `${INSTALLED_STATE_DIRECTORY}/balancer/${workload}`;
export const CERTIFICATES_VARIABLE = "OUTLAST_CERTIFICATES";
export const CERTIFICATES_DIRECTORY = "/etc/outlast/certificates";

/** The life of a certificate from a join token. OUTLAST_CERTIFICATE_LIFETIME shortens it, so that a test sees renewals. */
export const certificateLifetimeMs = (env: NodeJS.ProcessEnv = process.env): number =>
  parseDurationMs(env["OUTLAST_CERTIFICATE_LIFETIME"] ?? "") || YEAR_MS;
