// Runs a backup scheduler for each selected database until the signal aborts.
import { isExternalLocation } from "../../../core/backup.ts";
import { holdsSpool, keptSpoolError } from "../../../engines/backup/work-directory.ts";
import { join } from "node:path";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { defaultCacheDirectory, driverEnvironment } from "../../../platform/runtime/directories.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import type { ServiceManager } from "../../../platform/runtime/service-manager.ts";
import { connectRepository } from "../repository/connect.ts";
import { runStanzaRestoreTests } from "../restore/stanza-tests.ts";
import {
  type BackupSelection,
  backupSourceOf,
  type ScheduleOverrides,
  scheduleRulesOf,
} from "../selection.ts";
import { refuseUnreachableRpo } from "./due-work.ts";
import { isServingPrimary, openOrCreateRepository } from "./local-site.ts";
import { runBackupScheduler } from "./scheduler.ts";
import { endOtherSchedules, recordingFailedStart, selectedRecorder } from "../../proof/restore-tests.ts";

/** Backs up the plan's database and its related sources, unless a single one is named. Throws BACKUP_SPOOL_FAILED if a spool remains. */
export async function runBackupSchedulers(
  address: string | undefined,
  options: ScheduleOverrides,
  selection: BackupSelection,
  manager: ServiceManager,
  signal: AbortSignal,
): Promise<void> {
  if (isExternalLocation(selection.repository.storage))
    return await runStanzaRestoreTests(address, options, selection, manager, signal);
  const isGroupRun = address === undefined && options.workload === undefined && selection.group.length > 1;
  const members = isGroupRun
    ? selection.group.map(({ name, backup }) => ({ ...selection, workload: name, backup }))
    : [selection];
  const sources = [];
  for (const member of members) {
    const source = await backupSourceOf(address, member);
    const rules = scheduleRulesOf(options, source.backup, source.url.scheme);
    refuseUnreachableRpo(source.url.scheme, rules);
    sources.push({ ...source, rules });
  }
  const progressOf = (workload: string) => (line: string) =>
    printProgress(`${clock.wall()} ${isGroupRun ? `${workload}: ` : ""}${line}`);
  const recorders = sources.map((source) =>
    selectedRecorder(source, source.rules.proof, { clock, signal, progress: progressOf(source.workload) }),
  );
  const directoryOf = (workload: string) =>
    options.workDir === undefined
      ? join(defaultCacheDirectory(), "backup", workload)
      : isGroupRun
        ? join(options.workDir, workload)
        : options.workDir;
  const directories = sources.map(({ workload }) => directoryOf(workload));
  const isServing = () => isServingPrimary(selection.siteAddresses ?? []);
  const local = sources.find(({ isLocalSource }) => isLocalSource);
  const repository = await recordingFailedStart(recorders, async () => {
    const connected = await connectRepository(selection.repository, signal);
    if (local === undefined) await connected.records(null, signal);
    else
      await openOrCreateRepository({
        repository: connected,
        directory: directoryOf(local.workload),
        isServing,
        onWaiting: () => manager.ready(),
        progress: progressOf(local.workload),
        clock,
        signal,
      });
    return connected;
  }).catch((cause: unknown) => {
    const spools = directories.filter(holdsSpool);
    if (spools.length === 0) throw cause;
    if (signal.aborted) throw keptSpoolError(spools, "it was stopped before it had opened the repository");
    printProgress(
      `warning: ${spools.join(", ")} may hold commits that the repository lacks; keep it until the scheduler has run with the existing repository`,
    );
    throw cause;
  });
  await manager.ready();
  const tested = sources.filter(({ rules }) => rules.proof !== null).map(({ workload }) => workload);
  const [, ...isArchived] = await Promise.all([
    // A scheduler for one workload does not know what the others test.
    address === undefined && options.workload === undefined
      ? endOtherSchedules(selection, tested, { clock, signal, progress: printProgress })
      : null,
    ...sources.map(({ driver, url, workload, rules, isLocalSource }, index) =>
      runBackupScheduler({
        ...driverEnvironment(),
        driver,
        repository,
        url,
        workload,
        // The members of a group share the repository, so only the first reads its data.
        rules: index === 0 ? rules : { ...rules, verifiesData: false },
        expendable: options.expendable ?? selection.backup?.expendable ?? [],
        ...(isLocalSource ? { isServing } : {}),
        directory: directoryOf(workload),
        clock,
        signal,
        progress: progressOf(workload),
        recorder: recorders[index] ?? null,
      }),
    ),
  ]);
  const unarchived = directories.filter((_, index) => !isArchived[index]);
  if (unarchived.length > 0) throw keptSpoolError(unarchived, "the cause is logged above");
}
