// Runs the drill in which all rows are deleted or overwritten by mistake, replicas repeat the change, and the database
// keeps serving. It acts as the operator, who restores the last good point in time to a separate directory and copies
// the lost rows back (docs/how-to/restore.md).
//
//    mistake ─► its WAL is archived ─► outlast restore --target-query ─► outlast restore-rows into the live database
import type { LedgerMistake } from "../../../../engines/contracts/engine.ts";
import type { RestoredBackup } from "../../contract.ts";
import {
  RESTORE_TIMEOUT_MS,
  ROW_RESTORE_TIMEOUT_MS,
  restoreLostRows,
  restoreBesideLive,
} from "./row-restore.ts";
import { missingBackupError } from "./drill-repository.ts";
import { predictRowRestore } from "../../../../strategies/backup-restore/prediction.ts";
import type { BackupDrill, BackupRunbook } from "./backup-preparation.ts";
import { criteriaAfterRestore } from "./restore-criteria.ts";
import { memberDirectoryOnHost } from "../user-databases/install-ledger.ts";

const STATEMENT_MS = 30_000;

export function mistakeRunbook(context: BackupDrill): BackupRunbook {
  const { fault, phasesMs, lab, plan, topology, clock, signal, installer, backups } = context;
  let restoredBackup: RestoredBackup | null = null;
  const timeoutSignal = () => AbortSignal.any([signal, AbortSignal.timeout(STATEMENT_MS)]);

  return {
    predict: () => predictRowRestore(plan, backups.baseline().verifiedBackup),
    longestMs: 2 * RESTORE_TIMEOUT_MS + ROW_RESTORE_TIMEOUT_MS + phasesMs.hold, // One RESTORE_TIMEOUT_MS is for archiving.
    async duringFault() {
      const memberDirectory = lab.pathOf(memberDirectoryOnHost(topology, backups.primary()));
      await installer.injectMistake(memberDirectory, fault.kind as LedgerMistake, timeoutSignal());
      backups.report("waiting for the accidental change to be archived");
      if (!(await backups.waitUntilArchived())) throw missingBackupError("the accidental change");
      backups.report("simulated operator: searching for the last good point in time");
      const requestedAtNs = backups.nowNs();
      const primary = backups.primary();
      const sideRestore = await restoreBesideLive(
        primary,
        ["--target-query", installer.lastGoodQuery],
        context,
      );
      backups.report("copying the lost rows into the live database");
      await restoreLostRows(primary, sideRestore, installer, context);
      restoredBackup = {
        ...backups.restoredFrom(sideRestore, requestedAtNs),
        dataAvailableAtNs: backups.nowNs(),
      };
      await clock.sleep(phasesMs.hold, signal);
    },
    requiredReplicas: () => [backups.primary()],
    marks: () =>
      restoredBackup === null
        ? []
        : [{ mark: "event", at: restoredBackup.requestedAtNs, name: "asked for the last good moment" }],
    adjustCriteria: (criteria) =>
      criteriaAfterRestore(criteria, { servingSite: backups.primary(), restoredBackup, refusal: null }),
  };
}
