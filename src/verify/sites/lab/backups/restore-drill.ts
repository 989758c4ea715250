// Selects the lab's plan and the course of a drill that restores a backup.
import type { Plan } from "../../../../core/plan/plan.ts";
import type { LedgerInstaller } from "../../../../engines/contracts/engine.ts";
import type { LabFault } from "../faults/fault.ts";
import { drillNeedsBackups } from "./needs-backups.ts";
import type { UserDatabaseDrill } from "../user-databases/user-database-drill.ts";
import { totalLossRunbook } from "./total-loss-runbook.ts";
import { restoreDrillPlan } from "./restore-drill-plan.ts";
import { mistakeRunbook } from "./mistake-runbook.ts";
import { corruptPageRunbook } from "./corrupt-page-runbook.ts";
import { coldSiteRunbook } from "./cold-site-runbook.ts";
import { backupSchedulerProcess } from "./database-setup.ts";
import { deletedBackupsRunbook } from "./deleted-backups-runbook.ts";
import { strategyOf } from "../../../../strategies/table.ts";
import { type BackupDrill, backupPreparation, type BackupRunbook } from "./backup-preparation.ts";

/** The scenario must fit the plan (../scenario-support.ts). Returns null if the drill restores no backup. */
export async function restoreDrillOf(plan: Plan, fault: LabFault): Promise<UserDatabaseDrill | null> {
  const facts = strategyOf(plan).engineFacts;
  if (!drillNeedsBackups(plan, fault) || !("ledgerInstaller" in facts)) return null;
  return fault.needs === "backups"
    ? drillWith(plan, await facts.dataFaultInjector?.(), dataFaultRunbook(fault))
    : drillWith(plan, await facts.ledgerInstaller?.(), coldSiteRunbook);
}

function drillWith<Installer extends LedgerInstaller>(
  plan: Plan,
  installer: Installer | undefined,
  runbook: (drill: BackupDrill<Installer>) => BackupRunbook,
): UserDatabaseDrill | null {
  if (installer === undefined) return null;
  return {
    plan: restoreDrillPlan(plan, installer),
    otherServices: (host) => [backupSchedulerProcess(plan, host)],
    runbookOf({ fault, phasesMs, fillerBytes = 0 }, context, watch) {
      const backups = backupPreparation(context, watch, installer, fillerBytes);
      return {
        prepare: backups.prepare,
        beforeFault: backups.beforeFault,
        afterHeal: async () => undefined,
        waitUntilProtected: backups.waitUntilArchived,
        marks: () => [],
        ...runbook({ ...context, ...watch, fault, phasesMs, installer, backups }),
      };
    },
  };
}

function dataFaultRunbook({ kind }: LabFault): typeof mistakeRunbook {
  if (kind === "corrupt-page") return corruptPageRunbook;
  if (kind === "delete-backups") return deletedBackupsRunbook;
  return kind === "lose-everything" ? totalLossRunbook : mistakeRunbook;
}
