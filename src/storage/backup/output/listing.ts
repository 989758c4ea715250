// The output of `outlast backup list`: base backups, then the restorable periods with their timelines and gaps.
import { lastTimeline, formatLsn } from "../../../engines/backup/timeline-branch.ts";
import {
  type BackupReach,
  type RestorablePeriod,
  backupReaches,
  restorablePeriods,
} from "../catalogue/catalogue.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import type { BackupRecord } from "../../../core/backup.ts";
import { groupByCluster } from "../../../engines/backup/coverage.ts";

export function formatBackupSize(bytes: number): string {
  if (bytes >= 1e9) return `${(bytes / 1e9).toFixed(1)} GB`;
  return bytes > 999_000 ? `${(bytes / 1e6).toFixed(0)} MB` : `${Math.ceil(bytes / 1e3)} kB`;
}

/** Describes an incremental backup; empty for a full one. */
export const describeIncrement = ({ on = null, brought }: BackupRecord): string[] =>
  on === null ? [] : [`incremental: ${formatBackupSize(brought ?? 0)} changed since ${on}`];

/** One backup can lead to several timelines with gaps between them, so its line promises no period: those follow below. */
const backupLine = ({ backup, provenAt: verifiedAt, distrust }: BackupReach): string =>
  [
    backup.id,
    backup.workload,
    backup.at,
    formatBackupSize(backup.bytes),
    verifiedAt === null ? "never restored" : `restored ${verifiedAt}`,
    ...(backup.name === null ? [] : [backup.name]),
    ...describeIncrement(backup),
    ...(distrust === undefined ? [] : [`untrusted: it ${distrust}`]),
  ].join("  ");

function periodLine({ timeline, branch, since, until, sinceLsn, untilLsn }: RestorablePeriod): string {
  if (timeline === null) return `${since} to ${until}`;
  const parent = branch.at(-2);
  const fork =
    parent === undefined
      ? ""
      : `  forked from timeline ${parent.timeline} at ${formatLsn(lastTimeline(branch).from)}`;
  return `${since} to ${until}  timeline ${timeline}  LSN ${formatLsn(sinceLsn)} to ${formatLsn(untilLsn)}${fork}`;
}

interface Gap {
  readonly workload: string;
  readonly cluster: string;
  readonly after: string;
  readonly before: string;
}

/** `periods` are those of one cluster, oldest first. Returns the gap before each period, or null. */
function gapsBefore(periods: readonly RestorablePeriod[]): (Gap | null)[] {
  let coveredUntil: string | null = null;
  return periods.map(({ workload, cluster, since, until }) => {
    const after = coveredUntil;
    if (after === null || timestampToMicros(until) > timestampToMicros(after)) coveredUntil = until;
    return after !== null && timestampToMicros(since) > timestampToMicros(after)
      ? { workload, cluster, after, before: since }
      : null;
  });
}

export function formatBackupList(records: readonly BackupRecord[]): string[] {
  const backups = backupReaches(records);
  if (backups.length === 0) return ["no backups"];
  const isShared = (workload: string) =>
    new Set(backups.filter(({ backup }) => backup.workload === workload).map(({ backup }) => backup.cluster))
      .size > 1;
  const sharedWorkloads = new Set(
    [...new Set(backups.map(({ backup }) => backup.workload))].filter(isShared),
  );
  const lines = backups.map(
    (coverage) =>
      backupLine(coverage) +
      (sharedWorkloads.has(coverage.backup.workload) ? `  cluster ${coverage.backup.cluster}` : ""),
  );
  // Without a log, every period is a single backup, which is listed already.
  const clustersWithLog = new Set(records.filter(({ kind }) => kind === "log").map(({ cluster }) => cluster));
  for (const periods of groupByCluster(
    restorablePeriods(records).filter(({ cluster }) => clustersWithLog.has(cluster)),
  )) {
    lines.push("", `Point-in-time recovery of ${periods[0]?.workload} (cluster ${periods[0]?.cluster}):`);
    const gaps = gapsBefore(periods);
    for (const [index, period] of periods.entries()) {
      if (gaps[index] != null) lines.push("  gap");
      lines.push(`  ${periodLine(period)}`);
    }
  }
  return lines;
}

export function backupListJson(records: readonly BackupRecord[]): object {
  const periods = restorablePeriods(records);
  const items = backupReaches(records).map(
    ({ backup, until, provenAt: verifiedAt, provenMs: restoreMs, distrust }) => ({
      ...backup,
      until,
      provenAt: verifiedAt,
      provenMs: restoreMs,
      ...(distrust !== undefined && { untrusted: distrust }),
    }),
  );
  return {
    items,
    restorable: periods.map(({ branch, sinceLsn, untilLsn, ...period }) =>
      period.timeline === null
        ? period
        : {
            ...period,
            sinceLsn: formatLsn(sinceLsn),
            untilLsn: formatLsn(untilLsn),
            history: branch.map(({ timeline, from }) => ({ timeline, fromLsn: formatLsn(from) })),
          },
    ),
    gaps: groupByCluster(periods)
      .flatMap(gapsBefore)
      .filter((gap) => gap !== null),
  };
}
