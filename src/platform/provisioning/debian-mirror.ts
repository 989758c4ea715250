// Finds the Debian archive to download a given release from: the one that this machine's apt uses, unless a variable
// names another.
import { definiteError } from "../../core/outcome.ts";
import { debianMirrorSettings } from "../runtime/directories.ts";
import { runCommandOk } from "../runtime/process.ts";

export interface DebianMirror {
  readonly archive: string;
  readonly security: string;
}

/** `uris` is the output of `apt-get update --print-uris`. Returns null if neither it nor `settings` names an archive. */
export function chooseDebianMirror(
  uris: string,
  settings: ReturnType<typeof debianMirrorSettings>,
): DebianMirror | null {
  const listed = (directory: string) =>
    new RegExp(`^'(https?://\\S+/${directory})/dists/[a-z-]+/main/binary-`, "m").exec(uris)?.[1];
  const chosen = settings.archive?.replace(/\/+$/, "");
  const archive = chosen ?? listed("debian");
  if (archive === undefined) return null;
  const security = settings.security ?? listed("debian-security") ?? `${archive}-security`;
  return { archive, security };
}

/** Throws NO_PACKAGE_SOURCE. */
export async function findDebianMirror(): Promise<DebianMirror> {
  const { stdout } = await runCommandOk(["apt-get", "update", "--print-uris"]);
  const mirror = chooseDebianMirror(stdout, debianMirrorSettings());
  if (mirror !== null) return mirror;
  throw definiteError(
    "NO_PACKAGE_SOURCE",
    3,
    "apt has no Debian archive among its HTTP sources",
    "/etc/apt",
    "set OUTLAST_DEBIAN_MIRROR to the URL of a Debian mirror, which usually ends in /debian",
  );
}
