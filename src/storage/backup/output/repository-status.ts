// Reads from a repository whether its backups meet their objectives, are complete and are protected from deletion.
import { type BackupRecord, isExternalLocation } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { failing, isHealthy, type Problem, problemFromFailure, unverified } from "../../../core/problem.ts";
import { readBackupCatalogue } from "../../../engines/backup/read-catalogue.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { backupGroupStatus, type BackupGroupStatus } from "../catalogue/group-status.ts";
import { withProblems } from "../catalogue/status.ts";
import { verifiedBackupStatus } from "../catalogue/verification.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";
import { shareLocalDamage } from "../repository/verify.ts";
import { type BackupSelection, type ScheduleOverrides, scheduleRulesOf } from "../selection.ts";

export interface BackupStatusQuery {
  /** Null for all workloads. */
  readonly workload: string | null;
  readonly assess: (records: readonly BackupRecord[], nowMs: number) => BackupGroupStatus;
}

export function selectedBackupsQuery(
  { workload, backup, group }: BackupSelection,
  options: ScheduleOverrides,
): BackupStatusQuery {
  if (options.workload === undefined && group.length > 1)
    return { workload: null, assess: (records, nowMs) => backupGroupStatus(group, records, nowMs) };
  // Without a plan, assume that backups are scheduled often enough for the given RPO.
  const overrides =
    backup === null && options.rpo !== undefined ? { ...options, every: options.rpo } : options;
  const isScheduleAssumed = backup === null || isExternalLocation(backup.storage);
  return {
    workload,
    assess: (records, nowMs) =>
      verifiedBackupStatus(
        records,
        { ...scheduleRulesOf(overrides, backup, records[0]?.engine ?? ""), isScheduleAssumed },
        nowMs,
      ),
  };
}

/** Reads only the catalogue. Throws if that fails. */
export async function readCatalogueStatus(
  repository: BackupRepository,
  { workload, assess }: BackupStatusQuery,
  clock: Clock,
  signal: AbortSignal,
): Promise<BackupGroupStatus> {
  const records = await readBackupCatalogue({ repository, signal, progress: printProgress }, workload);
  const defects = (repository.defects?.() ?? []).map((cause) =>
    failing("REPOSITORY_DAMAGED", cause, "find the cause, then take a new full backup"),
  );
  return withProblems(assess(records, Date.parse(clock.wall())), [
    ...defects,
    ...(repository.unknowns?.() ?? []),
  ]);
}

/** The result of the checks that list the repository's files, which takes much longer than reading its catalogue. */
export interface RepositoryFindings {
  readonly problems: readonly Problem[];
  /** Describes the protection from deletion. Null unless the repository is an S3 bucket that could be asked. */
  readonly protection: string | null;
}

const unfinished = (what: string, limitMs: number): Problem =>
  unverified(
    "BACKUP_CHECK_UNFINISHED",
    `the search for ${what} in the repository reached its time limit of ${limitMs / 1_000} s`,
    "allow more time, as with --search-timeout 10m; with --watch or --listen, a longer search follows automatically",
  );

export function unverifiedBy(cause: unknown): Problem {
  if (!(cause instanceof OutlastError)) throw cause;
  return problemFromFailure("unknown", cause.failure);
}

/** Also moves this host's record of damage into the repository. A check that fails is a problem of its own. Rejects only if `signal` aborts. */
export async function inspectRepository(
  repository: BackupRepository,
  limitMs: number,
  signal: AbortSignal,
): Promise<RepositoryFindings> {
  const failed = (cause: unknown): Problem[] => {
    if (signal.aborted) throw cause;
    return [unverifiedBy(cause)];
  };
  const search = (
    what: string,
    run: (timeoutSignal: AbortSignal) => Promise<RepositoryFindings | undefined>,
  ) =>
    withTimeout(limitMs, signal, async (timeoutSignal): Promise<RepositoryFindings> => {
      try {
        return (await run(timeoutSignal)) ?? { problems: [], protection: null };
      } catch (cause) {
        const isLate = timeoutSignal.aborted && !signal.aborted;
        return { problems: isLate ? [unfinished(what, limitMs)] : failed(cause), protection: null };
      }
    });
  const [lost, truncated, locks, unshared] = await Promise.all([
    repository.findMissingFiles(limitMs, signal).then((loss) => {
      if (loss === null) return [];
      return [
        loss === "unfinished" ? unfinished("missing files", limitMs) : problemFromFailure("failing", loss),
      ];
    }, failed),
    search("truncated files", async (timeoutSignal) => {
      const damage = await repository.findTruncatedMetadata?.(timeoutSignal);
      return { problems: damage == null ? [] : [problemFromFailure("failing", damage)], protection: null };
    }),
    search("unlocked objects", async (timeoutSignal) => await repository.objectLock?.check(timeoutSignal)),
    shareLocalDamage(repository, limitMs, signal).catch(failed),
  ]);
  return { ...locks, problems: [...lost, ...truncated.problems, ...locks.problems, ...unshared] };
}

/** The default time limit of an inspection that a command waits for. */
export const INSPECTION_MS = 20_000;
const BACKGROUND_INSPECTION_MS = 1_800_000;
const INSPECT_EVERY_MS = 600_000;
/** So that a repair shows soon. */
const INSPECT_UNHEALTHY_EVERY_MS = 60_000;

/** Only the first call waits for an inspection. Later ones return the last result, and start a longer one when it is due. */
export function periodicInspection(
  inspect: (limitMs: number) => Promise<RepositoryFindings>,
  firstLimitMs: number,
  clock: Pick<Clock, "nowMs">,
): () => Promise<RepositoryFindings> {
  let last: Promise<RepositoryFindings> | null = null;
  let dueMs = 0;
  return () => {
    if (last !== null && clock.nowMs() < dueMs) return last;
    dueMs = Number.POSITIVE_INFINITY;
    const running = inspect(last === null ? firstLimitMs : Math.max(firstLimitMs, BACKGROUND_INSPECTION_MS));
    const finish = (isHealthyResult: boolean): void => {
      last = running;
      dueMs = clock.nowMs() + (isHealthyResult ? INSPECT_EVERY_MS : INSPECT_UNHEALTHY_EVERY_MS);
    };
    running.then(
      ({ problems }) => finish(isHealthy(problems) === true),
      // oxlint-disable-next-line outlast/no-discarded-error -- The rejection reaches the callers through `last`.
      () => finish(false),
    );
    return (last ??= running);
  };
}
