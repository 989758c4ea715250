import type { RehearsalDriver } from "../../backup/rehearsal-contract.ts";
import { hostOrCondaServers } from "../../shared/copy-servers/host-or-conda.ts";
import { provisionCopyFrom } from "../../shared/copy-servers/provision.ts";
import { loadSqliteDump, recogniseSqliteDirectory, recogniseSqliteDump } from "./load-dump.ts";
import { serveSqliteCopy } from "./serve.ts";

export const sqliteRehearsalDriver: RehearsalDriver = {
  defaultPort: 0,
  recogniseDump: recogniseSqliteDump,
  recogniseDirectory: recogniseSqliteDirectory,
  provision: provisionCopyFrom(
    hostOrCondaServers({
      title: "SQLite",
      programs: ["sqlite3"],
      versionOutputPattern: /^(3\.\d+\.\d+) /,
      condaPackages: (series) => [series === null ? "sqlite" : `sqlite=${series}`],
      hostPackages: "the package sqlite3 (sqlite on RPM systems)",
      prefersInstalled: true,
    }),
  ),
  loadDump: loadSqliteDump,
  serve: serveSqliteCopy,
};
