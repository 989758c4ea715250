// A repository of pgBackRest or Barman Cloud as a read-only repository, so that the catalogue, restores and restore tests work on it.
import { join } from "node:path";
import type { BackupRecord } from "../../../core/backup.ts";
import { definiteError } from "../../../core/outcome.ts";
import { unverified } from "../../../core/problem.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type {
  BackupRepository,
  ExternalPostgresqlFiles,
} from "../../../engines/backup/repository-contract.ts";
import {
  DamagedSegment,
  type ExternalArchive,
  type ExternalBackup,
  type ExternalCluster,
  type ExternalInventory,
  noLongerThereError,
  readOnlyRepositoryError,
} from "./contract.ts";
import { fetchExternalBackup } from "./fetch-backup.ts";
import { fetchExternalWal } from "./fetch-wal-range.ts";
import { externalBackupId, externalClusterRecords } from "./records.ts";
import { removeLeftoverScans } from "./scan-directory.ts";
import { clusterSegmentBytes, readSegmentTimes } from "./segment-times.ts";
import { deleteLocalRecords, readLocalRecords, saveLocalRecord } from "../repository/local-records.ts";

const DAMAGED_SEGMENTS_MAX = 20;

export function openExternalRepository<Backup extends ExternalBackup>(
  archive: ExternalArchive<Backup>,
): BackupRepository {
  const { name, location, testRecordDirectory, progress, confirmComplete } = archive;
  const refuse = () => Promise.reject(readOnlyRepositoryError(location));
  const warned = new Set<string>();
  const warn = (text: string) => {
    if (!warned.has(text)) progress(`warning: ${text}`);
    warned.add(text);
  };
  /** The inventory that the latest records were made from. */
  let latestInventory: ExternalInventory<Backup> | null = null;
  let defects: readonly string[] = [];

  /** A damaged segment counts as missing, so that everything before it can still be restored. */
  async function describe(cluster: ExternalCluster<Backup>, workload: string, signal: AbortSignal) {
    const damaged: string[] = [];
    while (true) {
      const problems = [...damaged];
      try {
        const records = await externalClusterRecords({
          workload,
          cluster,
          segmentBytes: await clusterSegmentBytes(archive, cluster, signal),
          segmentTimes: (scan) => readSegmentTimes(archive, scan, signal),
          hasWal: (backup: Backup) => archive.hasWal(backup, signal),
          reportProblem: (text) => void problems.push(text),
          warn,
        });
        return { records, problems };
      } catch (cause) {
        if (!(cause instanceof DamagedSegment) || damaged.length >= DAMAGED_SEGMENTS_MAX) throw cause;
        cluster.segments.delete(cause.segmentName);
        damaged.push(cause.failure.what);
      }
    }
  }

  /** Parallel archiving and a running `expire` leave holes for a moment, so a problem counts only if a second read finds it too. */
  async function read(workload: string, signal: AbortSignal) {
    await removeLeftoverScans(archive.scanCacheDirectory);
    const first = await readOnce(workload, signal);
    if (first.problems.length === 0) return first;
    const second = await readOnce(workload, signal);
    return { ...second, problems: second.problems.filter((text) => first.problems.includes(text)) };
  }

  async function readOnce(workload: string, signal: AbortSignal) {
    const inventory = await archive.readInventory(signal);
    latestInventory = inventory;
    for (const text of inventory.warnings ?? []) warn(text);
    const problems = [...inventory.problems];
    const problem = (text: string) => void problems.push(text);
    const records: BackupRecord[] = [];
    for (const cluster of inventory.clusters) {
      const described = await describe(cluster, workload, signal);
      records.push(...described.records);
      problems.push(...described.problems);
    }
    for (const test of await readLocalRecords(testRecordDirectory, problem))
      if (inventory.clusters.some(({ systemId }) => systemId === test.cluster))
        records.push({ ...test, workload });
    return { records, problems, repos: inventory.repos, unreadable: inventory.unreadable };
  }

  async function clusterOf(
    { cluster, id }: BackupRecord,
    signal: AbortSignal,
  ): Promise<ExternalCluster<Backup>> {
    latestInventory ??= await archive.readInventory(signal);
    const found = latestInventory.clusters.find(({ systemId }) => systemId === cluster);
    if (found === undefined) throw noLongerThereError(archive, id);
    return found;
  }

  async function backupOf(record: BackupRecord, signal: AbortSignal): Promise<Backup> {
    const backup = (await clusterOf(record, signal)).backups.find(
      (each) => externalBackupId(each) === record.id,
    );
    if (backup === undefined) throw noLongerThereError(archive, `backup ${record.id}`);
    return backup;
  }

  const fetchWal: ExternalPostgresqlFiles["fetchWal"] = async (record, range, directory, signal) =>
    await fetchExternalWal(
      archive,
      { cluster: await clusterOf(record, signal), record, range, directory },
      signal,
    );

  return {
    location,
    async records(workload, signal, onUnreadable) {
      const { records, problems, unreadable } = await read(workload ?? name, signal);
      // One damaged backup must not prevent a restore from another. An unreadable repository, however, may hold the latest WAL.
      for (const text of problems) warn(text);
      defects = problems;
      if (unreadable.length === 0) return records;
      const error = definiteError(
        "BACKUP_RECORD_UNREADABLE",
        1,
        unreadable.join("; "),
        location,
        "repair that repository, or select another one, as with PGBACKREST_REPO=2",
      );
      if (onUnreadable === undefined) throw error;
      onUnreadable(error.failure);
      return records;
    },
    defects: () => defects,
    unknowns: () =>
      (latestInventory?.unconfirmedBackups ?? []).map((label) =>
        unverified(
          "BACKUP_COMPLETENESS_UNKNOWN",
          `backup ${label} may lack its last part: the repository has no list of its parts, and it has not been restored on this host`,
          "run 'outlast rehearse' with this repository, or schedule restore tests with 'outlast backup run --restore-test-every 1d'",
        ),
      ),
    postgresql: {
      async fetchBackup(record, directory, signal) {
        await fetchExternalBackup(archive, await backupOf(record, signal), directory, signal);
        await fetchWal(record, record, join(directory, "pg_wal"), signal);
      },
      fetchWal,
      confirmComplete:
        confirmComplete &&
        (async (record, signal) =>
          // The restore has succeeded even if the state directory is not writable.
          await confirmComplete(await backupOf(record, signal)).catch((cause: unknown) =>
            warn(`the restore of backup ${record.id} could not be recorded: ${errorMessage(cause)}`),
          )),
    },
    storeRecord: (record) =>
      record.kind === "proof" ? saveLocalRecord(testRecordDirectory, record) : refuse(),
    check: async (dataSubset, signal) => await archive.verify(await read(name, signal), dataSubset, signal),
    findMissingFiles: archive.findMissingFiles,
    drop: (ids, shouldPrune) => (shouldPrune ? refuse() : deleteLocalRecords(testRecordDirectory, ids)),
    repairIndex: refuse,
    initialise: refuse,
    storeStream: refuse,
    storeArchive: refuse,
    storeText: refuse,
    storeDirectory: refuse,
    storeLiveDirectory: refuse,
    restoreDirectory: refuse,
    stream: refuse,
  };
}
