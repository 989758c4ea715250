// Provides the server of a copy. A copy does not replicate, so it may run versions that a cluster may not.
import { join } from "node:path";
import { OutlastError } from "../../../../core/outcome.ts";
import { stageDebianRelease } from "../../../../platform/provisioning/debian-release.ts";
import { writeWrapperScript } from "../../../../platform/provisioning/debian-source.ts";
import {
  findCachedSoftware,
  installFromSources,
  type SoftwareSource,
} from "../../../../platform/provisioning/sources.ts";
import type { RehearsalDriver } from "../../../backup/rehearsal-contract.ts";
import { packagedServers, type SeriesSource } from "../../../shared/copy-servers/packaged.ts";
import { hostOrCondaServers } from "../../../shared/copy-servers/host-or-conda.ts";
import { provisionCopyFrom } from "../../../shared/copy-servers/provision.ts";
import { MARIADB } from "../../provision.ts";

const SERIES = ["12.3", "12.2", "12.1", "12.0", ...MARIADB.series, "10.6"];
const DEBIAN_RELEASES: Readonly<Record<string, string>> = { "10.11": "bookworm", "11.8": "trixie" };
const SERVER = "usr/sbin/mariadbd";
const pathOf = (name: string): string => (name === "mariadbd" ? SERVER : `usr/bin/${name}`);
/** mariadb-install-db is a script, which runs the server and the last two. */
const BINARIES = [...MARIADB.programs, "my_print_defaults", "resolveip"].filter(
  (name) => name !== "mariadb-install-db",
);

/** It has a cache directory of its own, because a plan without a version runs the newest series in the ordinary one. */
const debianReleaseSource = (release: string, cacheDirectory: string): SoftwareSource => ({
  name: `Debian ${release}`,
  directory: join(cacheDirectory, "engines", `debian-${release}-mariadb`),
  async install(staging) {
    const packages = MARIADB.packages("");
    const versions = await stageDebianRelease({ release, packages, binaries: BINARIES.map(pathOf) }, staging);
    for (const name of MARIADB.programs) {
      const program = join(staging.stagingDirectory, "root", pathOf(name));
      const extraArguments = MARIADB.extraArguments?.(name, join(staging.finalDirectory, "root")) ?? [];
      await writeWrapperScript({ name, program, libraries: [], extraArguments }, staging);
    }
    return /\d+\.\d+\.\d+/.exec(versions["mariadb-server-core"] ?? "")?.[0] ?? "unknown";
  },
});

const fromDebianRelease: SeriesSource = async (
  series,
  signal,
  { cacheDirectory, progress, allowsDownload },
) => {
  const release = DEBIAN_RELEASES[series];
  if (release === undefined) return null;
  const sources = [debianReleaseSource(release, cacheDirectory)];
  const installed =
    allowsDownload === false
      ? null
      : await installFromSources(`MariaDB ${series}`, sources, { signal, progress });
  if (installed !== null && "failure" in installed) throw new OutlastError(installed.failure);
  const cached = await findCachedSoftware(sources);
  if (cached === null) return null;
  const programs = Object.fromEntries(
    MARIADB.programs.map((name) => [name, join(cached.directory, "bin", name)]),
  );
  return { version: cached.version, programs, source: cached.source };
};

export const provisionMariadbCopy: RehearsalDriver["provision"] = provisionCopyFrom(
  packagedServers({ ...MARIADB, series: SERIES, unusableReason: () => null }, fromDebianRelease),
);

export const provisionMysqlCopy: RehearsalDriver["provision"] = provisionCopyFrom(
  hostOrCondaServers({
    title: "MySQL",
    programs: ["mysqld", "mysql"],
    versionOutputPattern: /Ver (\d+\.\d+\.\d+)\b(?!.*MariaDB)/,
    condaPackages: (series) =>
      series === "5.7"
        ? ["mysql=5.7"] // the package was split in 8.0
        : ["mysql-server", "mysql-client"].map((name) => (series === null ? name : `${name}=${series}`)),
    hostPackages: "MySQL's server and client",
  }),
);
