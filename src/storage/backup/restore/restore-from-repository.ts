// Restores one workload from a repository into a directory: chooses the recovery target, claims the directory, restores
// and verifies.
import { resolve } from "node:path";
import type { ValidationQuery } from "../../../core/backup.ts";
import { type Failure, OutlastError, usageError } from "../../../core/outcome.ts";
import { type Problem, problemJson } from "../../../core/problem.ts";
import type { RestoreDelivery, RestoreResult } from "../../../engines/backup/contract.ts";
import { readBackupCatalogue } from "../../../engines/backup/read-catalogue.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { defaultCacheDirectory, driverEnvironment } from "../../../platform/runtime/directories.ts";
import { localAddresses } from "../../../platform/runtime/local-addresses.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { withPartialCatalogue } from "../catalogue/partial-catalogue.ts";
import { backupDriverForEngine } from "../drivers.ts";
import {
  formatRestorePlan,
  printProblems,
  restorePlanJson,
  unreadableCatalogueError,
} from "../output/restore-messages.ts";
import { connectRepository } from "../repository/connect.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";
import type { BackupSelection } from "../selection.ts";
import { estimateRestore } from "./estimate.ts";
import { type InPlaceConfirmation, prepareInPlaceRestore } from "./in-place.ts";
import { searchProblems } from "./last-good-point.ts";
import { recordRestoreProblems } from "./problem-record.ts";
import { chooseRecoveryTarget, type RecoveryTargetOptions } from "./recovery-target.ts";
import { restoreAndVerify } from "./restore-test.ts";
import { checkRestoreDirectory, type ClaimedDirectory, claimRestoreDirectory } from "./target-directory.ts";

export interface RepositoryRestoreRequest extends RecoveryTargetOptions {
  readonly to: string;
  readonly withDeleted?: string | true;
  readonly recoveryOption?: Readonly<Record<string, string>>;
  readonly dryRun?: boolean;
  readonly delivery: RestoreDelivery;
  readonly queries: readonly ValidationQuery[];
  /** Set if the restore replaces the database in `to`. */
  readonly inPlace: InPlaceConfirmation | null;
}

/** `report` is the JSON output of `outlast restore`. */
type RestoreOutcome =
  | { readonly kind: "planned"; readonly report: object; readonly problems: readonly Problem[] }
  | {
      readonly kind: "restored";
      readonly report: RestoreResult & { readonly folder: string };
      readonly canRestoreRows: boolean;
    };

/** If part of the catalogue is unreadable, `records()` fails with what can still be restored. */
export const withCompleteCatalogue = (repository: BackupRepository): BackupRepository => ({
  ...repository,
  async records(workload, signal) {
    const problems: Failure[] = [];
    const records = await repository.records(workload, signal, (problem) => problems.push(problem));
    if (problems[0] !== undefined) throw unreadableCatalogueError(problems[0], records);
    return records;
  },
});

export async function restoreFromRepository(
  { repository: spec, workload, siteAddresses = [] }: BackupSelection,
  options: RepositoryRestoreRequest,
  signal: AbortSignal,
): Promise<RestoreOutcome> {
  const { delivery, queries, inPlace } = options;
  const connected = await connectRepository(spec, signal, options.withDeleted);
  // A named backup or timeline does not depend on what an unreadable record might say.
  const isExplicit = (options.backup ?? options.timeline) !== undefined;
  const repository = isExplicit
    ? withPartialCatalogue(connected, (line) => printProgress(`warning: ${line}`))
    : withCompleteCatalogue(connected);
  const context = { repository, signal, progress: printProgress, ...driverEnvironment() };
  const reread = () => readBackupCatalogue(context, workload);
  const records = await reread();
  const workloads = [...new Set(records.map(({ workload }) => workload))];
  if (workloads.length > 1)
    throw usageError(
      `the repository has backups of several workloads: ${workloads.join(", ")}`,
      repository.location,
      `choose one, for example --workload ${workloads[0]}`,
    );
  await using replacement =
    inPlace === null || records.length === 0
      ? null
      : await prepareInPlaceRestore(options.to, inPlace, records);
  await using claims = new AsyncDisposableStack();
  let claiming: Promise<ClaimedDirectory> | undefined;
  const claimOnce = async (): Promise<ClaimedDirectory> => {
    await replacement?.createDirectory();
    const claimOptions = { cacheDirectory: defaultCacheDirectory(), clock, progress: printProgress };
    return claims.use(await claimRestoreDirectory(replacement?.directory ?? options.to, claimOptions));
  };
  const claim = () => (claiming ??= claimOnce());
  const scratch = async (): Promise<string> => {
    const claimed = await claim();
    await claimed.empty();
    return claimed.directory;
  };
  const { trialProblems = [], ...choice } = await chooseRecoveryTarget(options, {
    ...context,
    records,
    reread,
    scratch,
  });
  const { backup } = choice;
  if (backup.engine !== "postgresql" && (delivery.role === "standby" || options.recoveryOption !== undefined))
    throw usageError(
      `these options are for PostgreSQL, and this is a backup of ${backup.engine}`,
      "--standby, --recovery-option",
      "omit them",
    );
  const estimate = estimateRestore(records, choice);
  printProgress(formatRestorePlan(choice, estimate));
  await replacement?.confirmDataLoss(choice.to ?? backup.at, options.dryRun === true);
  if (options.dryRun === true) {
    if (replacement === null && claiming === undefined)
      await checkRestoreDirectory(options.to, defaultCacheDirectory());
    const plan = { dryRun: true, ...restorePlanJson(choice, estimate), folder: resolve(options.to) };
    const problems = searchProblems(trialProblems);
    printProblems(problems);
    const report = problems.length === 0 ? plan : { ...plan, problems: problems.map(problemJson) };
    return { kind: "planned", report, problems };
  }
  const driver = await backupDriverForEngine(backup.engine);
  const claimed = await claim();
  const { directory } = claimed;
  let problems: readonly Problem[] = [];
  const { restored, testRecord } = await restoreAndVerify({
    ...context,
    driver,
    choice,
    directory,
    progressFile: claimed.progressFile,
    queries,
    delivery: { ...delivery, isOnSite: localAddresses().some((each) => siteAddresses.includes(each)) },
    clock,
    async onRestored({ problems: reported = [] }) {
      problems = [...reported, ...searchProblems(trialProblems, reported)];
      await recordRestoreProblems(directory, driver, delivery.role, problems);
    },
  }).catch(async (cause: unknown) => {
    printProblems(problems);
    // The restore is complete, so keep it for the user to investigate why its validation failed.
    if (cause instanceof OutlastError && cause.failure.code === "BACKUP_NOT_PROVEN") await claimed.handOver();
    throw cause;
  });
  const result =
    replacement === null ? restored : { ...restored, start: await replacement.swap(restored.start) };
  await claimed.handOver();
  const report = {
    backup: backup.id,
    moment: choice.to ?? backup.at,
    folder: replacement === null ? directory : resolve(options.to),
    tookMs: testRecord.tookMs,
    ...result,
    ...(problems.length === 0 ? {} : { problems }),
  };
  return { kind: "restored", report, canRestoreRows: delivery.role === "copy" && "findLastGood" in driver };
}
