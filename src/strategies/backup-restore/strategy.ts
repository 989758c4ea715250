// Backup and restore: one site runs the database, and an operator fails over by restoring a backup at a cold site.
import { type Plan, type BackupRestore, hasUserDatabases } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import type { RecoveryStrategy } from "../contract.ts";
import { failoverStrategy, primaryGaps } from "../shared/failover-strategy.ts";
import { BACKUP_RESTORE_SUMMARY, estimateRestore } from "./estimate.ts";
import { backupRestoreRules, witnessCandidates } from "./rules.ts";
import { assessColdSites } from "./status.ts";
import { backupRestoreAvailability } from "./availability.ts";

const RESTORES_ONE_SITE = "the lab restores a backup only after the loss of one site";

export function backupRestore(plan: Plan<BackupRestore>): RecoveryStrategy {
  const facts = engineFacts(plan.workload.engine);
  const common = failoverStrategy(plan, ("withColdSite" in facts ? facts.withColdSite : undefined) ?? facts);
  return {
    ...common,
    availability: backupRestoreAvailability(plan),
    violations: (inputs) => backupRestoreRules(plan, inputs),
    summary: BACKUP_RESTORE_SUMMARY,
    loadEstimate: async (options) => estimateRestore(plan, options),
    planRemarks: () => witnessCandidates(plan),
    startAgent: async (options, signal) =>
      (await import("./agent.ts")).startBackupRestoreAgent(plan, options, signal),
    assessStatus: (responses) => assessColdSites(plan, responses),
    drillRules: {
      ...common.drillRules,
      restoresBackups: true,
      faultRefusal: (faultKind) =>
        faultKind === "corrupt-page"
          ? {
              code: "DRILL_NEEDS_A_REPLICA",
              what: `plan ${plan.name} keeps its data at one site, so no replica has an intact copy of a corrupt page`,
              next: "run lose-site-with-disks instead: both faults are recovered by restoring the latest backup at another site",
            }
          : null,
      regionLossObstacle: RESTORES_ONE_SITE,
      majorityLossObstacle: RESTORES_ONE_SITE,
      // User databases are refused with their own message.
      partitionTableObstacle: hasUserDatabases(plan)
        ? null
        : "the other sites run no replica that could serve reads or writes",
      replicaSites: () => [],
      redundancyGaps: primaryGaps, // Backups are checked in the repository.
    },
  };
}
