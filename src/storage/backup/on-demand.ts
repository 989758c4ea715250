// Takes, expires and verifies backups at an operator's request, and prints the result.
import { printLine, printLines, printProgress } from "../../platform/runtime/print.ts";
import { periodsOfCoverages } from "./catalogue/catalogue.ts";
import { catalogueProblems } from "./catalogue/problems.ts";
import { connectRepository } from "./repository/connect.ts";
import { readBackIfDamaged, repairAfterDataLoss, verifyRepository } from "./repository/verify.ts";
import { forNextBaseBackup } from "./catalogue/verification.ts";
import { withPartialCatalogue } from "./catalogue/partial-catalogue.ts";
import { newBackupId } from "../../engines/backup/backup-id.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { interruptSignal } from "../../platform/runtime/process.ts";
import { type BackupSelection, backupSourceOf } from "./selection.ts";
import { describeIncrement, formatBackupList, formatBackupSize } from "./output/listing.ts";
import { restoreRefusalError } from "./output/restore-messages.ts";
import { driverEnvironment } from "../../platform/runtime/directories.ts";

/** Many buckets have no Object Lock, and credentials that may not ask about it. `backup status` reports that as unknown. */
export function warnIfLockUnknown(cause: unknown): undefined {
  if (!(cause instanceof OutlastError) || cause.failure.code === "OBJECT_LOCK_ENDING") throw cause;
  const { code, what, next } = cause.failure;
  if (code === "INTERRUPTED") throw cause;
  printProgress(`warning: ${code} object locks were not checked: ${what}; ${next}`);
}

export async function takeBackupNow(
  selection: BackupSelection,
  address: string | undefined,
  name: string | null,
  expendable: readonly string[] = selection.backup?.expendable ?? [],
): Promise<void> {
  const signal = interruptSignal();
  const { repository: spec, url, workload, driver } = await backupSourceOf(address, selection);
  const repository = withPartialCatalogue(await connectRepository(spec, signal), printProgress);
  const context = { repository, signal, progress: printProgress };
  const [wasRepaired, listed] = await Promise.all([
    repairAfterDataLoss(context),
    repository.records(null, signal),
  ]);
  const allRecords = wasRepaired ? await repository.records(null, signal) : listed;
  const records = allRecords.filter((each) => each.workload === workload);
  const record = await driver.takeBackup({
    ...context,
    repository: forNextBaseBackup(repository, records),
    records,
    url,
    workload,
    name,
    expendable,
    ...driverEnvironment(),
    id: newBackupId(clock.wall()),
  });
  printLine(
    `${record.id}  ${[formatBackupSize(record.bytes), ...describeIncrement(record)].join(", ")} in ${(record.tookMs / 1_000).toFixed(1)} s, consistent at ${record.at}`,
  );
  await repository.objectLock?.renew(signal).catch(warnIfLockUnknown);
  await readBackIfDamaged(record, allRecords, context);
  printProgress("next: verify this backup with 'outlast restore', which does not touch the live database");
}

/** Retention never deletes another cluster's backups. This is how an operator does. */
export async function expireClusterBackups(
  { repository: spec, workload }: BackupSelection,
  options: { readonly cluster: string; readonly yes?: true },
): Promise<void> {
  const signal = interruptSignal();
  const repository = await connectRepository(spec, signal);
  const records = await repository.records(workload, signal);
  const clusterRecords = records.filter(({ cluster }) => cluster === options.cluster);
  if (clusterRecords.length === 0)
    throw restoreRefusalError(
      { refused: "cluster", available: periodsOfCoverages(records, () => true) },
      repository.location,
    );
  printLines(formatBackupList(clusterRecords));
  if (options.yes !== true)
    throw definiteError(
      "NOT_AGREED",
      4,
      `this deletes all backups of cluster ${options.cluster}, which are listed above`,
      repository.location,
      "nothing was deleted; add --yes to delete them",
    );
  await repository.drop(
    clusterRecords.map(({ id }) => id),
    true,
    signal,
  );
  printProgress(`deleted all backups of cluster ${options.cluster}`);
}

export async function verifyBackups(
  { repository: spec }: BackupSelection,
  options: { readonly read: string; readonly withDeleted?: string | true },
): Promise<void> {
  const signal = interruptSignal();
  const repository = await connectRepository(spec, signal, options.withDeleted);
  if (options.withDeleted !== undefined) await repository.check(options.read, signal);
  else await verifyRepository(repository, options.read, signal, printProgress);
  const [first, ...others] = catalogueProblems(await repository.records(null, signal));
  if (first !== undefined) {
    const more = others.length === 0 ? "" : ` (and ${others.length} similar problems)`;
    throw new OutlastError(
      { ...first, what: first.what + more, definite: true, where: repository.location },
      1,
    );
  }
  const locks = await repository.objectLock?.check(signal, true).catch(warnIfLockUnknown);
  const [unlocked] = locks?.problems ?? [];
  if (unlocked !== undefined)
    throw definiteError("OBJECT_LOCK_ENDING", 1, unlocked.what, repository.location, unlocked.next);
  printLine(`${repository.location}: no errors found, ${options.read} of the data was read`);
  if (locks !== undefined) printLine(`deletion protection: ${locks.protection}`);
}
