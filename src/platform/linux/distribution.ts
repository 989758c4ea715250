// Identifies the Linux distribution from os-release(5), and words remedies for its package manager.
import { readText } from "../runtime/files/files.ts";

export interface Distribution {
  /** Such as "debian" or "rocky"; empty if unknown. */
  readonly id: string;
  /** Such as "13"; empty for a rolling release. */
  readonly version: string;
  readonly packageFormat: "deb" | "rpm" | "unknown";
}

/** The packages that provide something, in Debian's and in Red Hat's naming. */
export interface PackageNames {
  readonly deb: string;
  readonly rpm: string;
}

export function parseDistribution(osRelease: string): Distribution {
  const field = (name: string) => new RegExp(`^${name}="?([^"\\n]*)`, "m").exec(osRelease)?.[1] ?? "";
  const isLike = (...ids: string[]) =>
    `${field("ID")} ${field("ID_LIKE")}`.split(" ").some((id) => ids.includes(id));
  return {
    id: field("ID"),
    version: field("VERSION_ID"),
    packageFormat: isLike("debian", "ubuntu") ? "deb" : isLike("rhel", "fedora") ? "rpm" : "unknown",
  };
}

export const readDistribution = async (): Promise<Distribution> =>
  parseDistribution((await readText("/etc/os-release")) ?? "");

/** Returns the quoted command that installs the packages, or both kinds of command on an unknown distribution. */
export function installCommand({ packageFormat }: Distribution, { deb, rpm }: PackageNames): string {
  const commands = { deb: `'apt-get install ${deb}'`, rpm: `'dnf install ${rpm}'` };
  return packageFormat === "unknown" ? `${commands.deb} or ${commands.rpm}` : commands[packageFormat];
}
