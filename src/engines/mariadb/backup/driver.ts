import type { LogBackupDriver } from "../../backup/contract.ts";
import { findLastGoodInBinlog } from "./restore/last-good.ts";
import { archiveBinlogSpool, startBinlogArchiver } from "./binlog/archiver.ts";
import { restoreMariadb } from "./restore/restore.ts";
import { takeMariadbBackup } from "./base/base-backup.ts";

export const mariadbBackupDriver: LogBackupDriver = {
  takeBackup: takeMariadbBackup,
  startArchiver: startBinlogArchiver,
  archiveSpool: archiveBinlogSpool,
  restore: restoreMariadb,
  restoreDataDirectory: async (task) =>
    void (await restoreMariadb({ delivery: { role: "replacement", settings: {} }, ...task, queries: [] })),
  findLastGood: findLastGoodInBinlog,
};
