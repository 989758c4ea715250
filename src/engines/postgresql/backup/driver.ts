import type { LogBackupDriver } from "../../backup/contract.ts";
import { findLastGoodInWal } from "./restore/last-good.ts";
import { locateMarkerInWal } from "./restore/locate-marker.ts";
import { archiveWalSpool, startWalArchiver } from "./archiver/archiver.ts";
import { layOutPostgresqlBackup, restorePostgresql } from "./restore/restore.ts";
import { takePostgresqlBackup } from "./base/base-backup.ts";

export const postgresqlBackupDriver: LogBackupDriver = {
  takeBackup: takePostgresqlBackup,
  startArchiver: startWalArchiver,
  archiveSpool: archiveWalSpool,
  restore: restorePostgresql,
  restoreDataDirectory: layOutPostgresqlBackup,
  findLastGood: findLastGoodInWal,
  locateMarker: locateMarkerInWal,
};
