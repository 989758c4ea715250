// `outlast restore --together`: restores a plan's database and its related sources to one point in time, in dependency
// order.
import { dirname, join, resolve } from "node:path";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { connectRepository } from "../repository/connect.ts";
import type { BackupSelection } from "../selection.ts";
import { type ClaimedDirectory, claimRestoreDirectory } from "./target-directory.ts";
import { estimateRestore } from "./estimate.ts";
import { recordRestoreProblems } from "./problem-record.ts";
import { restoreAndVerify } from "./restore-test.ts";
import { readBackupCatalogue } from "../../../engines/backup/read-catalogue.ts";
import { backupDriverForEngine } from "../drivers.ts";
import { chooseCommonRecoveryPoint } from "../catalogue/common-recovery-point.ts";
import { inDependencyOrder } from "../../../core/backup.ts";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import type { Problem } from "../../../core/problem.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { makeOwnedDirectory } from "../../../platform/runtime/files/files.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { defaultCacheDirectory, driverEnvironment } from "../../../platform/runtime/directories.ts";
import {
  restorePlanJson,
  restoreRefusalError,
  printRestoreResult,
  restoreResultJson,
} from "../output/restore-messages.ts";

interface GroupRestoreOptions {
  readonly withDeleted?: string | true;
  readonly targetTime?: string;
  readonly to: string;
  readonly dryRun?: boolean;
  readonly output: "text" | "json";
}

const noGroupError = (): OutlastError =>
  definiteError(
    "NOTHING_TOGETHER",
    2,
    "--together needs a plan that defines a backup group",
    "--together",
    "give a plan with spec.backup.with, or omit --together",
  );

/** Returns the problems of the restored databases. */
export async function restoreGroup(
  { repository: spec, group }: BackupSelection,
  options: GroupRestoreOptions,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const members = inDependencyOrder(group);
  if (members === null || members.length < 2) throw noGroupError();
  const repository = await connectRepository(spec, signal, options.withDeleted);
  const catalogue = await readBackupCatalogue({ repository, signal, progress: printProgress }, null);
  const recoveryPoint = chooseCommonRecoveryPoint(
    members.map(({ name }) => ({ name, records: catalogue.filter(({ workload }) => workload === name) })),
    options.targetTime ?? null,
  );
  if ("refused" in recoveryPoint)
    throw restoreRefusalError(recoveryPoint.refused, `${recoveryPoint.workload} in ${repository.location}`);
  printProgress(`restoring all members to ${recoveryPoint.targetTime}`);
  for (const { name, choice, offsetMs } of recoveryPoint.members) {
    const estimate = estimateRestore(catalogue, choice);
    const offsetText =
      offsetMs === 0
        ? ""
        : `, ${Math.abs(offsetMs / 1_000).toFixed(1)} s ${offsetMs > 0 ? "later" : "earlier"}`;
    printProgress(
      `  ${name}: ${choice.backup.id}${offsetText}, ready in about ${Math.ceil(estimate.ms / 1_000)} s`,
    );
  }
  const directory = resolve(options.to);
  if (options.dryRun === true) {
    const items = recoveryPoint.members.map(({ name, choice }) => ({
      name,
      ...restorePlanJson(choice, estimateRestore(catalogue, choice)),
      folder: join(directory, name),
    }));
    if (options.output === "json") printJson({ dryRun: true, moment: recoveryPoint.targetTime, items });
    return [];
  }
  await makeOwnedDirectory(await foreignOwner(dirname(directory)), directory);
  const jsonItems: unknown[] = [];
  const problems: Problem[] = [];
  // Keep every directory claimed until all are restored, because a retry may choose a different point in time.
  await using claims = new AsyncDisposableStack();
  const restoredDirectories: ClaimedDirectory[] = [];
  for (const { name, choice } of recoveryPoint.members) {
    const queries = members.find((member) => member.name === name)?.backup.proof?.queries ?? [];
    const claimOptions = { cacheDirectory: defaultCacheDirectory(), clock, progress: printProgress };
    const claimed = claims.use(await claimRestoreDirectory(join(directory, name), claimOptions));
    const driver = await backupDriverForEngine(choice.backup.engine);
    const { restored, testRecord } = await restoreAndVerify({
      ...driverEnvironment(),
      repository,
      signal,
      progress: printProgress,
      driver,
      choice,
      directory: claimed.directory,
      progressFile: claimed.progressFile,
      queries,
      clock,
      onRestored: (result) => recordRestoreProblems(claimed.directory, driver, "copy", result.problems),
    });
    restoredDirectories.push(claimed);
    problems.push(...(restored.problems ?? []));
    if (options.output === "json")
      jsonItems.push({
        name,
        backup: choice.backup.id,
        folder: claimed.directory,
        tookMs: testRecord.tookMs,
        ...restoreResultJson(restored),
      });
    else {
      printLine(`${name}:`);
      printRestoreResult(restored, queries);
    }
  }
  for (const claimed of restoredDirectories) await claimed.handOver();
  if (options.output === "json") printJson({ moment: recoveryPoint.targetTime, items: jsonItems });
  return problems;
}
