// Describes what the backup scheduler leaves behind after an uninstall, and what to do about it. Pure.
import { isExternalLocation } from "../../core/backup.ts";
import { OutlastError } from "../../core/outcome.ts";
import { parseTargetUrl, redactedUrl, type TargetUrl } from "../../engines/connection-string/target-url.ts";
import { ARCHIVER_SLOT } from "../../engines/postgresql/backup/slot-names.ts";
import { parsePlan } from "../../plan/parse.ts";
import { backupSchemesOf } from "../../storage/backup/drivers.ts";
import type { InstallRecord } from "./install-record.ts";
import { BACKUP_SERVICE, installedBackupDirectory, INSTALL_PATHS } from "./layout.ts";

/** The command repeats the service's user and environment (units.ts). Files that root wrote would stop a later scheduler. */
export function keptSpoolWarning({ workload, runsAs }: InstallRecord): string {
  const spool = installedBackupDirectory(workload);
  const asUser = runsAs === null ? "" : `runuser -u ${runsAs} -- `;
  return [
    `warning: ${spool} is kept, because it may hold commits that the backup repository lacks. So is ${INSTALL_PATHS.cache}, which the scheduler needs.`,
    `To archive them, run this as root, where PLAN is a copy of your plan that the user ${runsAs ?? "root"} can read:`,
    `  ${asUser}env OUTLAST_CACHE=${INSTALL_PATHS.cache} PGPASSFILE=${INSTALL_PATHS.backupPasswords} outlast backup run -f PLAN --work-dir ${spool}`,
    "Once the scheduler has started, stop it with Ctrl-C; it reports BACKUP_SPOOL_FAILED if a spool remains. Then run 'outlast uninstall' again.",
    `To delete them instead, together with all data of ${workload}, run 'outlast uninstall --with-data ${workload}'.`,
  ].join("\n");
}

/** The plan's own database is left out, because the schedulers of its other sites continue to use the slot. */
export function remainingSlotWarnings({ services }: InstallRecord, planText: string | undefined): string[] {
  if (!services.includes(BACKUP_SERVICE) || planText === undefined) return [];
  const parsed = parsePlan(planText, INSTALL_PATHS.plan);
  if (!("plan" in parsed)) return [];
  const { backup, balancer, sites } = parsed.plan;
  if (backup === undefined || isExternalLocation(backup.storage)) return [];
  const ownHosts = [balancer.hostname, ...sites.map(({ address }) => address)];
  return [backup, ...(backup.with ?? [])]
    .flatMap(({ source }) => (source === null ? [] : (validUrl(source) ?? [])))
    .filter(({ scheme }) => backupSchemesOf("postgresql").includes(scheme))
    .filter(({ hosts }) => !hosts.some(({ host }) => ownHosts.includes(host)))
    .map(
      (url) =>
        `warning: the replication slot ${ARCHIVER_SLOT} remains on ${redactedUrl(url)}, and retains WAL until it is dropped, which can fill that server's disk. If no other backup scheduler archives that server, run there: SELECT pg_drop_replication_slot('${ARCHIVER_SLOT}');`,
    );
}

/** A scheduler never connected to an invalid source, which must not prevent an uninstall. */
function validUrl(source: string): TargetUrl | null {
  try {
    return parseTargetUrl(source);
  } catch (cause) {
    if (cause instanceof OutlastError) return null;
    throw cause;
  }
}
