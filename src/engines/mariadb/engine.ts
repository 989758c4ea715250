// Assembles the MariaDB driver: one primary with streaming standbys, any one of which acknowledges a commit
// (semi-synchronous replication).
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import type { Engine } from "../contracts/engine.ts";
import type { ProvisionOptions } from "../shared/provision-binaries.ts";
import { mariadbEngineClient } from "./client.ts";
import { hasMariadbData, readMariadbDataVersion } from "./data/initialise.ts";
import { mariadbPasswordFile } from "./connection/credentials.ts";
import { removeMariadbData, setMariadbDataAside } from "./data/discard.ts";
import { externalTableFiles } from "./data/external-locations.ts";
import { findUniqueValues } from "./data/unique-values.ts";
import { mariadbLaunch } from "./launch.ts";
import { MARIADB_PORTS } from "./ports.ts";
import { provisionMariadb } from "./provision.ts";
import { attachReplicatedMariadb } from "./replicated-member.ts";
import { hasRecordedDivergence } from "./status/recorded-differences.ts";
import { attachMariadb } from "./status/attach.ts";
import { mariadbDatabaseChecks } from "./status/damaged-tables.ts";
import { startStandbyProgress } from "./status/standby-progress.ts";

export function mariadbEngine(options: ProvisionOptions & { readonly clock?: Clock }): Engine {
  const clock = options.clock ?? systemClock;
  return {
    kind: "mariadb",
    provision: (version, signal) => provisionMariadb(version, signal, options),
    launch: mariadbLaunch,
    hasData: hasMariadbData,
    removeData: removeMariadbData,
    externalLocations: externalTableFiles,
    setAside: setMariadbDataAside,
    dataSeries: readMariadbDataVersion,
    hasOtherRows: hasRecordedDivergence,
    attach: (member) => attachMariadb(member, clock, startStandbyProgress(member, clock)),
    client: mariadbEngineClient,
    replication: {
      ports: MARIADB_PORTS,
      primaryConnectsToStandbys: true, // to read their positions
      formatPasswordFile: mariadbPasswordFile,
      maxHealthyLag: 2_000, // transactions
      reloadsAtOnce: true,
      discardsUnappliedLog: true,
      restartedPrimaryCheck: "before",
      clonesBesideData: true,
      findUniqueValues,
      checks: ({ member }) => ({ databases: mariadbDatabaseChecks(member, clock), standbys: {} }),
      attach: (spec) => attachReplicatedMariadb(spec, clock),
    },
  };
}
