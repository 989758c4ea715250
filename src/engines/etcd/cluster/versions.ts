// Decides which etcd versions are compatible. Pure. etcd supports a skew of one minor version during an upgrade. A 3.4
// member next to 3.6 panics, a member older than the cluster version exits immediately, and data cannot skip a minor
// version.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import type { Failure } from "../../../core/outcome.ts";
import { compareVersions } from "../../../core/text/version-number.ts";

export interface SiteVersion {
  readonly site: string;
  /** The binary's version, such as "3.6.16". */
  readonly version: string;
  /** The cluster version, such as "3.6.0", which never decreases. Null if the member is down or none is decided yet. */
  readonly clusterVersion: string | null;
}

export interface ObservedVersions {
  readonly site: string;
  /** The version of the binary that is about to start. */
  readonly version: string;
  /** The version of the binary that last used this data; null if there is no data or the version is unknown. */
  readonly dataVersion: string | null;
  readonly others: readonly SiteVersion[];
}

/** Returns 3006 for "3.6.16", or null if the text is not a version. */
const minorOf = (version: string): number | null => {
  const [, major, minor] = /^(\d+)\.(\d+)\b/.exec(version) ?? [];
  return major === undefined || minor === undefined ? null : Number(major) * 1_000 + Number(minor);
};

const seriesOf = (minor: number): string => `${Math.floor(minor / 1_000)}.${minor % 1_000}`;

export const sameSeries = (one: string, other: string | null): boolean =>
  other !== null && minorOf(one) === minorOf(other);

/**
 * Earlier 3.5 releases leave removed members and promoted learners in the database, where 3.6 reads them. The upgraded member
 * then fails to start, or counts the wrong quorum (etcd.io/blog/2025/zombie_members_upgrade).
 */
const OLDEST_BEFORE_3_6 = "3.5.26";

const needsPatchFirst = (dataVersion: string, version: string): boolean =>
  sameSeries(dataVersion, "3.5") &&
  sameSeries(version, "3.6") &&
  compareVersions(dataVersion, OLDEST_BEFORE_3_6) < 0;

/** Whether `version` is of the series after that of `dataVersion`, and etcd supports this upgrade. */
export const canUpgradeData = (dataVersion: string, version: string): boolean =>
  minorOf(version) === (minorOf(dataVersion) ?? Number.NaN) + 1 && !needsPatchFirst(dataVersion, version);

/** Sorts by site, so that every site prints the same message. */
const formatVersions = (versions: readonly Pick<SiteVersion, "site" | "version">[]): string =>
  versions
    .toSorted((a, b) => (a.site < b.site ? -1 : 1))
    .map(({ site, version }) => `${site} runs ${version}`)
    .join(", ");

const VERSION_HINT = "put that etcd binary on the site's PATH (docs/how-to/upgrade.md#upgrade-etcd)";

/**
 * Returns why this binary must not start at the site, or null if it may. An unparsable version never blocks a start.
 */
export function versionRefusal({ site, version, dataVersion, others }: ObservedVersions): Failure | null {
  const ownMinor = minorOf(version);
  if (ownMinor === null) return null;
  const refuse = (code: ErrorCode, what: string, next: string): Failure => ({
    code,
    definite: true,
    what,
    where: `etcd at ${site}`,
    next,
  });
  if (others.some((other) => Math.abs((minorOf(other.version) ?? ownMinor) - ownMinor) > 1))
    return refuse(
      "ENGINE_VERSIONS_APART",
      `${formatVersions([{ site, version }, ...others])}: etcd members can be at most one minor version apart`,
      `use the same version at all sites, and upgrade running members one minor version at a time: ${VERSION_HINT}, then restart the site's agent`,
    );
  const clusterMinors = others.flatMap((other) =>
    other.clusterVersion === null ? [] : (minorOf(other.clusterVersion) ?? []),
  );
  const newerMember = others.find((other) => (minorOf(other.clusterVersion ?? "") ?? ownMinor) > ownMinor);
  if (newerMember !== undefined)
    return refuse(
      "ENGINE_OLDER_THAN_CLUSTER",
      `${site} has etcd ${version}, but the cluster version is ${seriesOf(Math.max(...clusterMinors))} (reported by ${newerMember.site})`,
      `install etcd ${newerMember.version} at ${site}: ${VERSION_HINT}, then restart the site's agent`,
    );
  const dataMinor = dataVersion === null ? null : minorOf(dataVersion);
  // A downgrade is allowed until the cluster version has been raised, but only a running member can confirm that.
  if (dataMinor !== null && dataMinor > ownMinor && clusterMinors.length === 0)
    return refuse(
      "ENGINE_OLDER_THAN_DATA",
      `${site} has etcd ${version}, but its data was last written by the newer version ${dataVersion}`,
      `reinstall etcd ${seriesOf(dataMinor)} at ${site}: ${VERSION_HINT}, then restart the site's agent`,
    );
  if (dataMinor !== null && ownMinor - dataMinor > 1)
    return refuse(
      "ENGINE_SKIPS_VERSION",
      `${site} has etcd ${version}, but its data was last written by ${dataVersion}, and etcd upgrades cannot skip a minor version`,
      `start ${site} with etcd ${seriesOf(dataMinor + 1)} first: ${VERSION_HINT}`,
    );
  if (dataVersion !== null && needsPatchFirst(dataVersion, version))
    return refuse(
      "ENGINE_SKIPS_VERSION",
      `${site} has etcd ${version}, but its data was last written by ${dataVersion}, and an upgrade to 3.6 must start from ${OLDEST_BEFORE_3_6} or later`,
      `start ${site} with etcd ${OLDEST_BEFORE_3_6} or a later 3.5 first: ${VERSION_HINT}`,
    );
  if (others.some((other) => needsPatchFirst(other.version, version)))
    return refuse(
      "ENGINE_VERSIONS_APART",
      `${formatVersions([{ site, version }, ...others])}: etcd 3.6 needs every other member at ${OLDEST_BEFORE_3_6} or later`,
      `use the other sites' version at ${site}, or upgrade them first: ${VERSION_HINT}, then restart the site's agent`,
    );
  return null;
}
