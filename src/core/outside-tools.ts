// The outside tools that Outlast depends on, with the oldest version that it accepts and the range that was tested. Pure.
// docs/how-to/install.md has the same table.
import { compareVersions } from "./text/version-number.ts";

export interface OutsideTool {
  /** The name in messages. */
  readonly title: string;
  /** Oldest first. A later entry is the minimum within its own MAJOR.MINOR series. */
  readonly minimumVersions: readonly [string, ...string[]];
  /** Why older versions are refused. */
  readonly minimumReason: string;
  /** Both ends are inclusive, and the upper one includes its patch releases. */
  readonly testedRange: readonly [string, string];
}

const OLDEST_DISTRIBUTIONS = "Debian 11 and RHEL 9 are the oldest distributions considered";

export const OUTSIDE_TOOLS = {
  kernel: {
    title: "Linux",
    minimumVersions: ["5.4"],
    minimumReason: "the fence needs NAT in the inet family",
    testedRange: ["6.12", "7.3"],
  },
  glibc: {
    title: "glibc",
    minimumVersions: ["2.28"],
    minimumReason: "Node.js 24 requires it",
    testedRange: ["2.36", "2.43"],
  },
  systemd: {
    title: "systemd",
    minimumVersions: ["246"],
    minimumReason: "older versions can miss a service's readiness notification",
    testedRange: ["252", "262"],
  },
  nft: {
    title: "nftables",
    minimumVersions: ["1.0.2"],
    minimumReason: "the fence's rules need it",
    testedRange: ["1.0.6", "1.1.7"],
  },
  ip: {
    title: "iproute2",
    minimumVersions: ["5.9"],
    minimumReason: OLDEST_DISTRIBUTIONS,
    testedRange: ["6.1", "7.3"],
  },
  conntrack: {
    title: "conntrack",
    minimumVersions: ["1.4.5"],
    minimumReason: OLDEST_DISTRIBUTIONS,
    testedRange: ["1.4.7", "1.4.9"],
  },
  setpriv: {
    title: "util-linux",
    minimumVersions: ["2.36"],
    minimumReason: "unshare needs its option --map-user",
    testedRange: ["2.38", "2.42"],
  },
  wg: {
    title: "wireguard-tools",
    minimumVersions: ["1.0"],
    minimumReason: OLDEST_DISTRIBUTIONS,
    testedRange: ["1.0.20210914", "1.0.20210914"],
  },
  // The minimums that etcd recommends for production (CHANGELOG/README.md in its repository).
  etcd: {
    title: "etcd",
    minimumVersions: ["3.4.22", "3.5.6", "3.6.0"],
    minimumReason: "older releases can lose committed writes in a crash",
    testedRange: ["3.5.16", "3.6"],
  },
  restic: {
    title: "restic",
    minimumVersions: ["0.14"],
    minimumReason: "repositories use format 2, with compression",
    testedRange: ["0.14", "0.18"],
  },
  pgbackrest: {
    title: "pgBackRest",
    minimumVersions: ["2.45"],
    minimumReason: "older versions are untested with existing repositories",
    testedRange: ["2.45", "2.45"],
  },
  postgresql: {
    title: "PostgreSQL",
    minimumVersions: ["15"],
    minimumReason: "older versions are not supported",
    testedRange: ["15", "18"],
  },
  mariadb: {
    title: "MariaDB",
    minimumVersions: ["10.11.9", "11.4.3"],
    minimumReason: "older releases can lose acknowledged writes during crash recovery (MDEV-33465)",
    testedRange: ["10.11", "11.8"],
  },
} as const satisfies Record<string, OutsideTool>;

export type OutsideToolName = keyof typeof OUTSIDE_TOOLS;

export type VersionVerdict =
  | { readonly kind: "too old"; readonly minimum: string }
  | { readonly kind: "tested" | "older than tested" | "newer than tested" };

const versionPrefix = (version: string, componentCount: number): string =>
  version.split(".").slice(0, componentCount).join(".");

export function checkToolVersion(name: OutsideToolName, version: string): VersionVerdict {
  const { minimumVersions: minimums, testedRange }: OutsideTool = OUTSIDE_TOOLS[name];
  const minimum =
    minimums.find((each) => versionPrefix(each, 2) === versionPrefix(version, 2)) ?? minimums[0];
  if (compareVersions(version, minimum) < 0) return { kind: "too old", minimum };
  const [oldest, newest] = testedRange;
  if (compareVersions(version, oldest) < 0) return { kind: "older than tested" };
  const isNewer = compareVersions(versionPrefix(version, newest.split(".").length), newest) > 0;
  return { kind: isNewer ? "newer than tested" : "tested" };
}

export function formatTestedRange(name: OutsideToolName): string {
  return [...new Set(OUTSIDE_TOOLS[name].testedRange)].join(" to ");
}

/** Returns why the version is refused, or null if it is not too old. */
export function tooOldMessage(name: OutsideToolName, version: string): string | null {
  const verdict = checkToolVersion(name, version);
  const { title, minimumReason } = OUTSIDE_TOOLS[name];
  return verdict.kind === "too old"
    ? `${title} ${version} is too old: the minimum is ${verdict.minimum} (${minimumReason})`
    : null;
}
