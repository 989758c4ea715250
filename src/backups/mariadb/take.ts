// Takes a base backup of a MariaDB server, stores the server's settings with it, and records both.
import type { BackupRecord } from "../../domain/backup.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import type { TakeTask } from "../contract.ts";
import { storeDump } from "./dump.ts";
import { readSettings, SETTINGS_FILE } from "./settings.ts";
import { openSource } from "./source.ts";
import { refuseTables, tablesNeedingPlugins } from "./unsupported.ts";

export async function takeCopy(task: TakeTask): Promise<BackupRecord> {
  const { repository, workload, id, name, signal, progress } = task;
  await using source = await openSource(task);
  const { place, version, log, lacks } = source;
  if (lacks !== null) progress(`point-in-time recovery from this backup is not possible: ${lacks.what}`);
  refuseTables(await tablesNeedingPlugins(source.query), place);
  const cluster = log === null ? "no-log" : (await source.origin()).cluster;
  const beganMs = clock.nowMs();
  const settings = await readSettings(source.query);
  const { at, since, position, bytes, snapshot } = await storeDump(source, task);
  const config = await repository.keepText(JSON.stringify(settings), { id, file: SETTINGS_FILE }, signal);
  const record: BackupRecord = {
    kind: "whole",
    id,
    workload,
    engine: "mariadb",
    version,
    cluster,
    line: log === null ? 0 : await source.lineAt(position),
    from: position,
    to: position,
    at,
    since,
    bytes,
    tookMs: Math.round(clock.nowMs() - beganMs),
    name,
    admin: null,
    of: null,
    snapshot,
    config: config.snapshot,
    mark: source.dataCreated,
  };
  await repository.keepRecord(record, signal);
  return record;
}
