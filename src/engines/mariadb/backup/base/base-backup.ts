// Takes a base backup of a MariaDB server, stores the server's settings with it, and records both.
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { outlastVersion } from "../../../../platform/runtime/version.ts";
import type { BaseBackupTask } from "../../../backup/contract.ts";
import { listDependentColumns } from "../../generated-columns/dependent-columns.ts";
import { unacceptedColumns } from "../../generated-columns/setting-free.ts";
import { DUMP_FILE, type StoredMariadbBackup, storeDump } from "./dump.ts";
import { storePhysicalBackup } from "./physical.ts";
import { checkPhysicalBackupAccess } from "./physical-access.ts";
import { readServerSettings, STORED_SETTINGS_FILE } from "../server-settings.ts";
import { openMariadbBackupSource, type MariadbBackupSource } from "../source.ts";
import { readSystemTimeZone } from "../system-time-zone.ts";
import { refuseUnrestorableTables, tablesNeedingPlugins } from "./unsupported-tables.ts";

export async function takeMariadbBackup(task: BaseBackupTask): Promise<BackupRecord> {
  const { repository, workload, id, name, signal, progress, expendable = [] } = task;
  await using source = await openMariadbBackupSource(task);
  const { displayName, version, binlog, binlogProblem } = source;
  if (binlogProblem !== null)
    progress(`point-in-time recovery from this backup is not possible: ${binlogProblem.what}`);
  refuseUnrestorableTables(await tablesNeedingPlugins(source.query), displayName);
  const cluster = binlog === null ? "no-log" : (await source.origin()).cluster;
  const startedMs = clock.nowMs();
  const settings = await readServerSettings(source.query);
  const systemTimeZone = await readSystemTimeZone(source.query);
  const { at, since, position, bytes, snapshot, file, dependent = [] } = await storeBackup(source, task);
  const [generatedTable] = unacceptedColumns(dependent, expendable);
  const config = await repository.storeText(
    JSON.stringify(settings),
    { id, file: STORED_SETTINGS_FILE },
    signal,
  );
  const record: BackupRecord = {
    kind: "whole",
    id,
    workload,
    engine: "mariadb",
    version,
    cluster,
    line: binlog === null ? 0 : await source.fileCreatedSecondAt(position),
    from: position,
    to: position,
    at,
    since,
    bytes,
    tookMs: Math.round(clock.nowMs() - startedMs),
    name,
    admin: null,
    of: null,
    snapshot,
    file,
    config: config.snapshot,
    mark: source.dataCreatedSecond,
    systemTimeZone,
    writtenBy: outlastVersion(),
    ...(generatedTable === undefined ? {} : { generatedTable }),
    ...(expendable.length === 0 ? {} : { expendable }),
  };
  await repository.storeRecord(record, signal);
  return record;
}

/** Uses mariadb-backup if possible, and otherwise takes a dump, whose `dependent` columns a load may give other values. */
async function storeBackup(
  source: MariadbBackupSource,
  task: BaseBackupTask,
): Promise<StoredMariadbBackup & { readonly file: string; readonly dependent?: readonly string[] }> {
  const access = await checkPhysicalBackupAccess(source, task);
  if (typeof access === "string") task.progress(`taking a dump; mariadb-backup cannot be used: ${access}`);
  else
    try {
      task.progress("taking a physical backup with mariadb-backup");
      return await storePhysicalBackup(source, access, task);
    } catch (cause) {
      if (!(cause instanceof OutlastError) || cause.failure.code !== "PROGRAM_FAILED") throw cause;
      task.progress(`taking a dump, because mariadb-backup failed: ${cause.failure.what}`);
    }
  const before = await listDependentColumns(source.query);
  const dump = await storeDump(source, task);
  const after = await listDependentColumns(source.query);
  return { ...dump, file: DUMP_FILE, dependent: [...before.dependent, ...after.dependent] };
}
