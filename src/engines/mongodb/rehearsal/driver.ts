import type { RehearsalDriver } from "../../backup/rehearsal-contract.ts";
import { hostOrCondaServers } from "../../shared/copy-servers/host-or-conda.ts";
import { provisionCopyFrom } from "../../shared/copy-servers/provision.ts";
import { recogniseMongodbArchive, recogniseMongodbDirectory } from "./dump-formats.ts";

/** The client library takes long to load, and every driver is asked about every dump. */
export const mongodbRehearsalDriver: RehearsalDriver = {
  defaultPort: 27_017,
  recogniseDump: recogniseMongodbArchive,
  recogniseDirectory: recogniseMongodbDirectory,
  provision: provisionCopyFrom(
    hostOrCondaServers({
      title: "MongoDB",
      programs: ["mongod", "mongorestore"],
      versionOutputPattern: /^db version v(\d+\.\d+\.\d+)/,
      condaPackages: (series) => [series === null ? "mongodb" : `mongodb=${series}`, "mongo-tools"],
      hostPackages: "the packages mongodb-org-server and mongodb-database-tools",
      prefersInstalled: true,
    }),
  ),
  loadDump: async (task, signal) => await (await import("./load-dump.ts")).loadMongodbDump(task, signal),
  serve: async (spec, signal) => await (await import("./serve.ts")).serveMongodbCopy(spec, signal),
};
