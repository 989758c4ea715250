// Assembles the PostgreSQL driver: one primary with streaming standbys.
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { readText } from "../../platform/runtime/files/files.ts";
import type { Engine } from "../contracts/engine.ts";
import { postgresqlLayout } from "./layout.ts";
import { encryptionObstacle } from "./checks/encryption.ts";
import { postgresqlChecks } from "./checks/checks.ts";
import { postgresqlEngineClient } from "./client.ts";
import { postgresqlConfiguration } from "./config/configuration.ts";
import { hasPostgresqlData } from "./data/initialise.ts";
import { postgresqlLaunch } from "./launch.ts";
import { attachPostgresql } from "./status/member.ts";
import { postgresqlPasswordFile } from "./connection/password.ts";
import { setPostgresqlDataAside } from "./data/data-location.ts";
import { POSTGRESQL_PORTS } from "./ports.ts";
import { type ProvisionOptions, provisionPostgresql } from "./provision/provision.ts";
import { removePostgresqlData, userTablespaceLocations } from "./data/tablespaces.ts";
import { attachReplicatedPostgresql } from "./replication/actions.ts";
import { saveSiteLocalFiles, restoreSiteLocalFiles } from "./config/site-local-files.ts";

export function postgresqlEngine(options: ProvisionOptions & { readonly clock?: Clock }): Engine {
  const clock = options.clock ?? systemClock;
  return {
    kind: "postgresql",
    provision: (version, signal) => provisionPostgresql(version, signal, options),
    launch: postgresqlLaunch,
    hasData: hasPostgresqlData,
    removeData: removePostgresqlData,
    externalLocations: userTablespaceLocations,
    setAside: setPostgresqlDataAside,
    siteConfigFiles: { save: saveSiteLocalFiles, restore: restoreSiteLocalFiles },
    dataSeries: async (directory) =>
      (await readText(`${postgresqlLayout(directory).data}/PG_VERSION`))?.trim() ?? null,
    attach: (member) => attachPostgresql(member, clock),
    configuration: (installed, member) => postgresqlConfiguration(installed, member, clock),
    client: postgresqlEngineClient,
    replication: {
      ports: POSTGRESQL_PORTS,
      formatPasswordFile: postgresqlPasswordFile,
      rotatesPassword: true,
      securingObstacle: encryptionObstacle,
      checks: (spec) => postgresqlChecks(spec, clock),
      maxHealthyLag: 8 * 1024 * 1024, // bytes
      restartedPrimaryCheck: "afterwards",
      clonesBesideData: true,
      attach: (spec) => attachReplicatedPostgresql(spec, clock),
    },
  };
}
