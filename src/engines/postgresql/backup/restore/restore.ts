// Restores a PostgreSQL cluster: unpacks a base backup and its WAL, resolves the target, and recovers it in an isolated server.
import { rm, rename } from "node:fs/promises";
import { join } from "node:path";
import { orThrow, OutlastError } from "../../../../core/outcome.ts";
import type { Problem } from "../../../../core/problem.ts";
import { provisionPostgresql } from "../../provision/provision.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { removeTree, listDirectory } from "../../../../platform/runtime/files/files.ts";
import { syncWhileWriting } from "../../../../platform/runtime/files/syncfs.ts";
import { lastTimeline } from "../../../backup/timeline-branch.ts";
import {
  type RestoreChoice,
  OBSOLETE_BATCH_GRACE_MS,
  batchesToTarget,
} from "../../../backup/restore-choice.ts";
import type { RestoreResult, RestoreTask } from "../../../backup/contract.ts";
import { readBackupCatalogue } from "../../../backup/read-catalogue.ts";
import { withFetchProgress } from "../../../backup/fetch-progress.ts";
import { withSeverityForUse } from "../../../backup/host-problems.ts";
import { untrustedRestoreProblems } from "../../../backup/untrusted-backups.ts";
import { UNRECORDED_STEPS } from "../../../backup/restore-directory.ts";
import { provideLocales } from "../isolated/locales.ts";
import { provisionCopyServer } from "../rehearsal/provision.ts";
import { readBootstrapSuperuser } from "../isolated/shared-catalogs.ts";
import { deliverPostgresqlRestore } from "../delivery/deliver.ts";
import { refuseTargetDuringFailover, refuseMislabelledBatches } from "../legacy-records.ts";
import {
  truncateBranchAt,
  fetchRestoreWal,
  writeSkippedHistoryFiles,
  joinWalBatches,
  RESTORE_WAL_DIR,
  writeHistoryFiles,
} from "./fetch-wal.ts";
import { WAL_BATCH_DIR } from "../stored-layout.ts";
import type { IsolatedPostgresqlSpec } from "../isolated/isolated-server.ts";
import { resolveWalTarget } from "./recovery-target.ts";
import { canResumeReplay, type WalReplay, rollForward } from "./roll-forward.ts";
import { unpackBaseBackup } from "./unpack.ts";
import type { BackupRecord } from "../../../../core/backup.ts";
import { withParentDeathSignal } from "../../../../platform/linux/parent-death-signal.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";

type Task = Omit<RestoreTask, "queries">;

/** While a large backup is fetched, retention may replace the batches that were chosen. */
async function refreshChoice(task: Task, startMs: number): Promise<RestoreChoice> {
  const { choice } = task;
  const { backup, branch } = choice;
  if (
    branch === undefined ||
    choice.logs.length === 0 ||
    clock.nowMs() - startMs < OBSOLETE_BATCH_GRACE_MS / 2
  )
    return choice;
  return {
    ...choice,
    logs: batchesToTarget(await readBackupCatalogue(task, backup.workload), { backup, branch }, choice),
  };
}

/** The full backup that an incremental backup of Outlast's depends on. */
async function fullBackupOf({ repository, choice: { backup }, signal }: Task): Promise<BackupRecord | null> {
  if (backup.on == null || repository.postgresql !== undefined) return null;
  const fullBackup = (await repository.records(backup.workload, signal)).find(({ id }) => id === backup.on);
  if (fullBackup === undefined) throw missingFullBackupError(backup);
  return fullBackup;
}

async function fetchBackup(
  task: Task,
  fullBackup: BackupRecord | null,
  programs: IsolatedPostgresqlSpec["programs"],
): Promise<void> {
  const { repository, choice, directory, signal, resumableSteps = UNRECORDED_STEPS } = task;
  const { backup } = choice;
  const { postgresql } = repository;
  if (postgresql !== undefined)
    await resumableSteps.once(`the backup ${backup.id}`, () =>
      postgresql.fetchBackup(backup, directory, signal),
    );
  else if (fullBackup === null) await unpackBaseBackup(backup, directory, task);
  else await combineIncrementalBackup(task, fullBackup, programs);
  // A backup of a standby contains standby.signal, which would make recovery wait for more WAL forever.
  await resumableSteps.once("the removal of signal files", async () => {
    for (const name of ["standby.signal", "recovery.signal"])
      await rm(join(directory, name), { force: true });
  });
}

/** Fetches everything that recovery needs. `replay` is null if an interrupted attempt had finished recovery. */
export async function prepareRecovery(
  task: Task,
  isPromoted = task.delivery?.role !== "standby",
  commitSampleMax?: number,
): Promise<{ readonly serverSpec: IsolatedPostgresqlSpec; readonly replay: WalReplay | null }> {
  const { directory, signal, resumableSteps = UNRECORDED_STEPS } = task;
  const startMs = clock.nowMs();
  const { version, admin, line } = task.choice.backup;
  const { programs } =
    task.isRehearsal === true
      ? await provisionCopyServer({ version, orLater: false }, signal, task)
      : orThrow(await provisionPostgresql(version.split(".")[0] ?? null, signal, task));
  const stage = resumableSteps.inPlaceState()?.stage ?? null;
  // Left by a server that was killed. Another process may have its id by now.
  if (stage !== null) await rm(join(directory, "postmaster.pid"), { force: true });
  const fullBackup = stage === "whole" ? null : await fullBackupOf(task);
  const fetching = withFetchProgress(task, [fullBackup ?? [], task.choice.backup, task.choice.logs].flat());
  if (stage !== "whole") await fetchBackup(fetching, fullBackup, programs);
  if (task.isRehearsal === true) await provideLocales(directory, signal);
  const serverSpec: IsolatedPostgresqlSpec = {
    directory,
    signal,
    programs,
    walDirectory: null,
    admin: admin ?? (await readBootstrapSuperuser(directory)),
  };
  if (stage === "whole") return { serverSpec, replay: null };
  const choice = await refreshChoice(task, startMs);
  const { branch = [{ timeline: line, from: 0, tag: "" }] } = choice;
  const batches = await fetchRestoreWal(fetching, choice.logs);
  const wal = await joinWalBatches(
    batches,
    branch,
    join(directory, RESTORE_WAL_DIR, WAL_BATCH_DIR),
    directory,
  );
  const target = await resolveWalTarget(wal, choice, signal, commitSampleMax);
  if (task.repository.postgresql === undefined) {
    refuseTargetDuringFailover(choice, target);
    await refuseMislabelledBatches(batches, branch, choice, target);
  }
  const followed = isPromoted ? await truncateBranchAt(wal, target.last?.end ?? choice.backup.to) : wal;
  await writeHistoryFiles(followed, choice.highestTimeline ?? lastTimeline(branch).timeline);
  return {
    serverSpec: { ...serverSpec, walDirectory: wal.directory },
    replay: { branch: followed.branch, target, wal },
  };
}

export const restorePostgresql = (task: RestoreTask): Promise<RestoreResult> =>
  syncWhileWriting(task.directory, task.signal, recover(task, true));

/** For a cold site, whose agent supplies the configuration. */
export async function layOutPostgresqlBackup(task: Task): Promise<readonly Problem[]> {
  const recovery = recover({ ...task, queries: [] }, false);
  return (await syncWhileWriting(task.directory, task.signal, recovery)).problems ?? [];
}

async function recover(task: RestoreTask, delivers: boolean): Promise<RestoreResult> {
  const { choice, directory, progress, resumableSteps = UNRECORDED_STEPS } = task;
  const startMs = clock.nowMs();
  const resumedState = resumableSteps.inPlaceState();
  if (resumedState?.stage === "replaying" && !(await canResumeReplay(directory, resumedState.to, choice.to)))
    await resumableSteps.startOver(`its replay cannot continue to ${choice.to ?? "the end of the backup"}`);
  const { backup } = choice;
  const records = backup.on == null ? [] : await readBackupCatalogue(task, backup.workload);
  const untrusted = untrustedRestoreProblems(backup, records);
  const { serverSpec, replay } = await prepareRecovery(task);
  const copiedMs = clock.nowMs() - startMs;
  progress(
    choice.logs.length === 0 || replay === null ? "starting the restored server" : "replaying the WAL",
  );
  const recovered = await rollForward({ ...task, ...serverSpec }, replay);
  await removeTree(join(directory, RESTORE_WAL_DIR));
  if (task.delivery?.role !== "standby")
    await writeSkippedHistoryFiles(directory, choice.highestTimeline ?? 0);
  const delivered = delivers
    ? await deliverPostgresqlRestore(task, serverSpec.programs)
    : { start: null, problems: [] };
  const problems = withSeverityForUse(
    [...untrusted, ...(delivered.problems ?? []), ...(recovered.problems ?? [])],
    task,
  );
  return { ...recovered, ...delivered, problems, copiedMs, replayedMs: clock.nowMs() - startMs - copiedMs };
}

// Combines an incremental backup with its full backup, using pg_combinebackup.

/** A temporary subdirectory of the restore target. */
const PARTS_DIRECTORY = "outlast-parts";
const LONG_MS = 24 * 3_600_000;
/** From this version on, unchanged files can be hard-linked instead of copied. */
const LINKS_SINCE = 18;

async function combineIncrementalBackup(
  task: Task,
  fullBackup: BackupRecord,
  programs: Readonly<Record<string, string>>,
): Promise<void> {
  const { choice, directory, signal, progress, resumableSteps = UNRECORDED_STEPS } = task;
  const { backup } = choice;
  const parts = join(directory, PARTS_DIRECTORY);
  const [fullDirectory, incrementalDirectory, combinedDirectory] = ["before", "changes", "whole"].map(
    (name) => join(parts, name),
  ) as [string, string, string];
  await unpackBaseBackup(fullBackup, fullDirectory, task);
  await unpackBaseBackup(backup, incrementalDirectory, task);
  await resumableSteps.once("the copy, put together", async () => {
    progress(`combining the full backup ${fullBackup.id} with the incremental backup`);
    const links = Number(backup.version.split(".")[0]) >= LINKS_SINCE ? ["--link"] : [];
    const argv = [programs["pg_combinebackup"] ?? "pg_combinebackup", "--no-sync", "--no-manifest", ...links];
    await runCommandOk(
      asUnprivilegedUser(
        withParentDeathSignal(
          [...argv, `--output=${combinedDirectory}`, fullDirectory, incrementalDirectory],
          "KILL",
        ),
        directory,
      ),
      {
        signal,
        timeoutMs: LONG_MS,
      },
    );
    for (const name of await listDirectory(combinedDirectory))
      await rename(join(combinedDirectory, name), join(directory, name));
    await removeTree(parts);
  });
}

const missingFullBackupError = ({ id, on }: BackupRecord): OutlastError =>
  new OutlastError({
    code: "BACKUP_DATA_MISSING",
    definite: true,
    what: `this incremental backup depends on the full backup ${on}, which is no longer in the repository`,
    where: `backup ${id}`,
    next: "restore another backup from 'outlast backup list', then find out what deleted files from the repository",
  });
