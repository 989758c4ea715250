// Requires a production plan to have backups, or to state that another tool takes them. Pure.
import type { Failure } from "../core/outcome.ts";
import { hasUserDatabases, type Plan } from "../core/plan/plan.ts";

/** Returns null if the plan has `spec.backup`, or runs only the sample ledger. */
export function missingBackup(plan: Plan): Failure | null {
  if (!hasUserDatabases(plan) || plan.backup !== undefined || plan.hasExternalBackup === true) return null;
  return {
    code: "NO_BACKUP_IN_PLAN",
    definite: true,
    what: `plan ${plan.name} has no backups, and replication does not protect against deleted or corrupted data`,
    where: "spec.backup",
    next: "add 'backup: { repository: LOCATION }' under spec (docs/how-to/backup.md), or 'backup: { external: true }' if another tool takes the backups",
  };
}
