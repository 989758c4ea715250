// Checks that replication and backups fit through the plan's bandwidths. Sizes are taken before compression
// and deduplication, whose effect a plan cannot know.
import { dataSites, isPromotable, type Plan } from "../../core/plan/plan.ts";
import { formatDataSize, formatDurationMs as show } from "../../core/text/units.ts";
import { longestCronIntervalMs } from "../../platform/runtime/cron.ts";
import { hasNoLogArchive } from "../../storage/backup/drivers.ts";
import { strategyOf } from "../../strategies/table.ts";
import { formatBitRate, formatTime } from "./figures.ts";
import type { Rule } from "./rule.ts";

const BACKUP_BANDWIDTH = ["spec", "backup", "bandwidth"];
const transferMs = (bytes: number, bitsPerSecond: number): number => (bytes * 8_000) / bitsPerSecond;

/** Null if the plan has no backups, or does not state their bandwidth. */
function backupTraffic({ backup, workload }: Plan) {
  if (backup?.bandwidthBitsPerSecond === undefined) return null;
  const archivesLog = !hasNoLogArchive(backup.source?.trim().split(":")[0]?.toLowerCase() ?? "");
  return {
    bandwidth: backup.bandwidthBitsPerSecond,
    archivesLog,
    logBitsPerSecond: archivesLog ? 8 * (workload.changeBytesPerSecond ?? 0) : 0,
    intervalMs: longestCronIntervalMs(backup.schedule),
    rpoMs: backup.recoveryPointMs,
  };
}

/** Whether data flows between the two sites with any of the primaries that the plan allows. */
function replicatesBetween(plan: Plan, between: readonly string[]): boolean {
  const ends = dataSites(plan).filter(({ name }) => between.includes(name));
  const { drillRules } = strategyOf(plan);
  return (
    ends.length === 2 &&
    ends
      .filter(isPromotable)
      .some(({ name }) => drillRules.replicaSites(name).some((site) => between.includes(site)))
  );
}

export const BANDWIDTH_RULES: readonly Rule[] = [
  {
    id: "replication-bandwidth",
    severity: "warning",
    summary: "`changeRate` fills a link that carries replication.",
    check({ plan }) {
      const neededBitsPerSecond = 8 * (plan.workload.changeBytesPerSecond ?? 0);
      return plan.links.flatMap(({ between, bandwidthBitsPerSecond: bandwidth }, index) =>
        bandwidth === null || neededBitsPerSecond < bandwidth || !replicatesBetween(plan, between)
          ? []
          : [
              {
                path: ["spec", "links", index, "bandwidth"],
                reason: `the workload changes ${formatBitRate(neededBitsPerSecond)}, but the link ${between.join("–")} carries ${formatBitRate(bandwidth)}: either replication lag grows without limit, or commits slow down`,
                remedy: `provide well over ${formatBitRate(neededBitsPerSecond)}, so that a replica can also catch up after an outage`,
              },
            ],
      );
    },
  },
  {
    id: "archive-bandwidth",
    severity: "warning",
    summary: "`changeRate` fills the bandwidth to the backup repository.",
    check({ plan }) {
      const traffic = backupTraffic(plan);
      if (traffic === null || traffic.logBitsPerSecond < traffic.bandwidth) return [];
      return [
        {
          path: BACKUP_BANDWIDTH,
          reason: `the workload writes ${formatBitRate(traffic.logBitsPerSecond)} of log before compression, but the repository receives ${formatBitRate(traffic.bandwidth)}: the archive falls behind without limit, and misses the backups' RPO of ${show(traffic.rpoMs)}`,
          remedy: `provide well over ${formatBitRate(traffic.logBitsPerSecond)}, so that base backups also fit`,
        },
      ];
    },
  },
  {
    id: "backup-overruns-schedule",
    severity: "warning",
    summary: "A full backup takes longer to transfer than the time between two backups.",
    check({ plan }) {
      const traffic = backupTraffic(plan);
      const { dataBytes } = plan.workload;
      if (traffic === null || dataBytes === undefined) return [];
      const spareBitsPerSecond = traffic.bandwidth - traffic.logBitsPerSecond;
      if (spareBitsPerSecond <= 0 || transferMs(dataBytes, spareBitsPerSecond) <= traffic.intervalMs)
        return []; // See archive-bandwidth.
      return [
        {
          path: BACKUP_BANDWIDTH,
          reason: `a full backup of ${formatDataSize(dataBytes)} takes ${formatTime(transferMs(dataBytes, spareBitsPerSecond))} (estimated, before compression) with the ${formatBitRate(spareBitsPerSecond)} available to it, but one is due at least every ${show(traffic.intervalMs)}`,
          remedy: "back up less often, or provide more bandwidth",
        },
      ];
    },
  },
  {
    id: "backup-rpo-exceeded",
    severity: "warning",
    summary:
      "Without a log archive, the backup interval plus the transfer of a backup exceeds the backups' RPO.",
    check({ plan }) {
      const traffic = backupTraffic(plan);
      const { dataBytes } = plan.workload;
      if (traffic === null || traffic.archivesLog || dataBytes === undefined) return [];
      const uploadMs = transferMs(dataBytes, traffic.bandwidth);
      if (traffic.intervalMs + uploadMs <= traffic.rpoMs) return [];
      return [
        {
          path: ["spec", "backup", "rpo"],
          reason: `the newest complete backup can be ${formatTime(traffic.intervalMs + uploadMs)} old (interval ${show(traffic.intervalMs)} + ${formatTime(uploadMs)} to transfer ${formatDataSize(dataBytes)}, estimated), but the backups' RPO is ${show(traffic.rpoMs)}`,
          remedy: "back up more often, provide more bandwidth, or raise spec.backup.rpo",
        },
      ];
    },
  },
];
