// Describes the sources of MariaDB and its tools (../shared/provision-binaries.ts).
import { versionSeries } from "../../core/text/version-number.ts";
import type { Outcome } from "../../core/outcome.ts";
import { tooOldMessage } from "../../core/outside-tools.ts";
import type { EngineInstallation } from "../contracts/engine.ts";
import {
  type EngineBinaries,
  type ProvisionOptions,
  provisionBinaries,
} from "../shared/provision-binaries.ts";

const BINARIES = ["mariadbd", "mariadb", "mariadb-dump", "mariadb-binlog", "mariadb-install-db"] as const;
export type MariadbBinaryName = (typeof BINARIES)[number];

export const MARIADB: EngineBinaries = {
  engine: "mariadb",
  title: "MariaDB",
  programs: BINARIES,
  versionOutputPattern: /Ver (\d+\.\d+\.\d+)-MariaDB/,
  series: ["11.8", "11.4", "10.11"],
  seriesOf: versionSeries,
  versionPattern: /^1\d\.\d{1,2}(?:\.\d{1,2})?$/,
  unusableReason: (version) => tooOldMessage("mariadb", version),
  installedDirectories: () => [["/usr/sbin", "/usr/libexec", "/usr/bin"]], // Red Hat keeps the server in libexec,
  toolDirectories: (directory) => [directory, `${directory}/../bin`, `${directory}/../scripts`],
  packages: () => ["mariadb-server-core", "mariadb-client-core", "mariadb-client"],
  rpmPackages: () => "mariadb-server",
  excludedLibraries: null,
  unpackedDirectories: () => ["usr/sbin", "usr/bin"],
  distributions: { "debian 12": "10.11", "debian 13": "11.8", "ubuntu 24.04": "10.11" },
  // Error messages and character sets are found under the base directory.
  extraArguments: (name, root) =>
    name === "mariadbd" || name === "mariadb-install-db" ? [`--basedir=${root}/usr`] : [],
};

export const provisionMariadb = (
  version: string | null,
  signal: AbortSignal,
  options: ProvisionOptions,
): Promise<Outcome<EngineInstallation>> => provisionBinaries(MARIADB, version, signal, options);
