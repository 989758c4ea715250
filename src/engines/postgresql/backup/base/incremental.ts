// Plans incremental backups (PostgreSQL 17.12, 18.7 and later, with summarize_wal on). Each is based directly on a full backup,
// so a restore needs at most two backups, and losing an incremental backup affects no other. Pure.
import * as z from "zod";
import type { BackupRecord, TimelineHistory } from "../../../../core/backup.ts";
import { VERIFY_FAILED } from "../../../backup/repository-contract.ts";
import { hasReliableIncrementals, liesOnBranch } from "../../../backup/untrusted-backups.ts";

/** Once this fraction of a full backup has changed, restoring both is slow enough that a new full backup is due. */
const CHANGED_RATIO_MAX = 0.25;
/**
 * PostgreSQL keeps WAL summaries for ten days (wal_summary_keep_time). The rest is a margin for failed daily backups.
 */
const AGE_MAX_MS = 7 * 86_400_000;

interface CurrentServer {
  readonly cluster: string;
  readonly version: string;
  readonly branch: TimelineHistory;
  readonly nowMs: number;
}

const seriesOf = (version: string): string => version.split(".")[0] ?? version;

/** Returns the full backup on which the next backup can be based; null if the next one must be a full backup. */
export function chooseIncrementalBase(
  records: readonly BackupRecord[],
  { cluster, version, branch, nowMs }: CurrentServer,
): BackupRecord | null {
  // It is not known which backups the damage affects.
  if (records.some(({ failed }) => failed === VERIFY_FAILED)) return null;
  const clusterBackups = records
    .filter((record) => record.kind === "whole" && record.cluster === cluster)
    .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  // Only the newest full backup qualifies. Retention never deletes it, because it is the newest backup or that backup's
  // base.
  const fullBackup = clusterBackups.find(({ on = null }) => on === null);
  if (fullBackup === undefined || (fullBackup.manifest ?? null) === null) return null;
  if (![version, fullBackup.version].every(hasReliableIncrementals)) return null;
  if (!liesOnBranch(fullBackup, branch)) return null;
  const ageMs = nowMs - Date.parse(fullBackup.at);
  if (seriesOf(fullBackup.version) !== seriesOf(version) || ageMs < 0 || ageMs > AGE_MAX_MS) return null;
  const lastIncremental = clusterBackups.find(({ on = null }) => on === fullBackup.id);
  return (lastIncremental?.brought ?? 0) > CHANGED_RATIO_MAX * fullBackup.bytes ? null : fullBackup;
}

const manifestSchema = z.object({
  Files: z.array(
    z.object({ Path: z.string().optional(), "Encoded-Path": z.string().optional(), Size: z.number() }),
  ),
});

/** PostgreSQL's name for a file of which it sends only the changed pages. */
const PARTIAL = /(^|\/)INCREMENTAL\.([^/]+)$/;

/**
 * Estimates the database size from both manifests. An incremental file counts with at least its size in the full
 * backup.
 */
export function combinedBackupBytes(fullManifest: string, incrementalManifest: string): number {
  const filesIn = (text: string) =>
    manifestSchema
      .parse(JSON.parse(text))
      .Files.map(
        ({ Path: path, "Encoded-Path": encoded = "", Size: size }) =>
          [path ?? Buffer.from(encoded, "hex").toString("latin1"), size] as const,
      );
  const fullSizes = new Map(filesIn(fullManifest));
  return filesIn(incrementalManifest).reduce((sum, [path, size]) => {
    const fullPath = path.replace(PARTIAL, "$1$2");
    return sum + (fullPath === path ? size : Math.max(size, fullSizes.get(fullPath) ?? 0));
  }, 0);
}
