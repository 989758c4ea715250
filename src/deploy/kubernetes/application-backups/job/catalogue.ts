// Reads and extends the history of an application's claims in a repository (../history.ts).
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { newBackupId } from "../../../../engines/backup/backup-id.ts";
import type { BackupRepository } from "../../../../engines/backup/repository-contract.ts";
import { readStoredFile } from "../../../../engines/backup/stored-file.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { outdatedRecords } from "../../../../storage/backup/catalogue/retention.ts";
import { warnIfLockUnknown } from "../../../../storage/backup/on-demand.ts";
import {
  LOSS_SEARCH_TIMEOUT_MS,
  readBackIfDamaged,
  repairAfterDataLoss,
} from "../../../../storage/backup/repository/verify.ts";
import { ConditionError, problemOf, REPOSITORY_DAMAGED, SUPERSEDED } from "../condition-error.ts";
import {
  CLAIMS_ENGINE,
  CLAIMS_FORMAT,
  type ClaimBackup,
  claimBackupSchema,
  latestFirst,
} from "../history.ts";
import type { StatusProblem } from "../resources.ts";
import { fitsJobMessage, type JobResult, type JobTask } from "./tasks.ts";

const DESCRIPTION_FILE = "claims.json";
const RECENT_MAX = 20;
/** The result must also have room for the backup's description. */
const CAUSE_CHARACTERS_MAX = 150;
const DATA_LOSS = {
  reason: REPOSITORY_DAMAGED,
  message:
    "the repository has lost files, so its backups may not be restorable: check its storage, and request a backup, which stores that data again",
};

export interface CatalogueContext {
  readonly repository: BackupRepository;
  readonly application: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

type Task<Kind> = Extract<JobTask, { kind: Kind }>;

const listBackups = async ({ repository, application, signal }: CatalogueContext): Promise<BackupRecord[]> =>
  latestFirst(await repository.records(application, signal));

const backupsIn = (catalogue: readonly BackupRecord[], { application }: CatalogueContext): BackupRecord[] =>
  latestFirst(catalogue.filter(({ workload }) => workload === application));

const recentIds = (records: readonly BackupRecord[]): string[] =>
  records.slice(0, RECENT_MAX).map(({ id }) => id);

const hasCode = (cause: unknown, code: string): boolean =>
  cause instanceof OutlastError && cause.failure.code === code;

/** Only the cluster that is about to take a backup may repair the index. */
async function findDataLoss(
  context: CatalogueContext,
  { prepares, searches, suspectsLoss = false }: Task<"inspect">,
): Promise<StatusProblem | undefined> {
  if (prepares === true) return (await repairAfterDataLoss(context, suspectsLoss)) ? DATA_LOSS : undefined;
  if (searches !== true) return undefined;
  try {
    const loss = await context.repository.findMissingFiles(LOSS_SEARCH_TIMEOUT_MS, context.signal);
    return loss === null || (loss === "unfinished" && !suspectsLoss) ? undefined : DATA_LOSS;
  } catch (cause) {
    context.signal.throwIfAborted();
    if (suspectsLoss) return DATA_LOSS;
    // The catalogue was readable, and a standby must still follow it.
    const { reason, message } = problemOf(cause);
    return {
      reason,
      message: `the search for missing files failed: ${message.slice(0, CAUSE_CHARACTERS_MAX)}`,
    };
  }
}

export async function inspectHistory(
  context: CatalogueContext,
  task: Task<"inspect">,
): Promise<JobResult<"inspect">> {
  const { repository, signal } = context;
  const all = await repository.records(null, signal).catch(async (cause: unknown) => {
    if (task.mayInitialise !== true || !hasCode(cause, "REPOSITORY_MISSING")) throw cause;
    await repository.initialise(signal);
    return [];
  });
  const records = backupsIn(all, context);
  const other = records.length === 0 ? latestFirst(all)[0]?.workload : undefined;
  if (other !== undefined)
    throw new ConditionError(
      "OtherApplication",
      `the repository has the backups of ${other}: give the ApplicationBackup that name, or its own repository`,
    );
  const dataLoss = await findDataLoss(context, task);
  if (task.prepares === true) {
    // This finds a lock or missing permission before the application stops. Retention deletes data that has no record.
    await repository.storeText("\n", { id: newBackupId(context.clock.wall()), file: "write-check" }, signal);
  }
  const summary = {
    ...(dataLoss && { dataLoss }),
    latestEpoch: records[0]?.line ?? 0,
    recentBackups: recentIds(records),
  };
  const record = task.backup === undefined ? records[0] : records.find(({ id }) => id === task.backup);
  if (record === undefined) return summary;
  if (record.version !== CLAIMS_FORMAT || record.config == null)
    throw new ConditionError(
      "NewerFormat",
      `a later release took backup ${record.id}: upgrade Outlast in this cluster`,
    );
  const text = await readStoredFile(repository, record.config, DESCRIPTION_FILE, signal);
  return { ...summary, backup: claimBackupSchema.parse(JSON.parse(text.toString())) };
}

/** The record comes last, so an interrupted backup is never listed. `catalogue` has the records of all applications. */
async function storeBackup(
  context: CatalogueContext,
  backup: ClaimBackup,
  catalogue: readonly BackupRecord[],
): Promise<void> {
  const { repository, application, signal } = context;
  const { id, epoch, time, claims } = backup;
  const { snapshot } = await repository.storeText(
    JSON.stringify(backup),
    { id, file: DESCRIPTION_FILE },
    signal,
  );
  const record: BackupRecord = {
    kind: "whole",
    id,
    workload: application,
    engine: CLAIMS_ENGINE,
    version: CLAIMS_FORMAT,
    cluster: CLAIMS_ENGINE,
    line: epoch,
    from: 0,
    to: 0,
    at: time,
    since: time,
    bytes: Math.max(
      1,
      claims.reduce((sum, { bytes }) => sum + bytes, 0),
    ),
    tookMs: 0,
    name: null,
    admin: null,
    of: null,
    snapshot,
    config: snapshot,
    parts: claims.map((claim) => claim.snapshot),
  };
  await readBackIfDamaged(record, catalogue, context);
  await repository.storeRecord(record, signal);
}

const superseded = (): Error =>
  new ConditionError(
    SUPERSEDED,
    "the repository's latest backup has changed meanwhile: check whether the application runs in another cluster",
  );

export async function commitBackup(
  context: CatalogueContext,
  { backup, after, keep }: Task<"commit">,
): Promise<JobResult<"commit">> {
  const { repository, clock, signal } = context;
  if (!fitsJobMessage(backup))
    throw new ConditionError(
      "TooManyClaims",
      "the claims' names and labels are too long: divide the claims among several ApplicationBackups",
    );
  const catalogue = await repository.records(null, signal);
  if ((backupsIn(catalogue, context)[0]?.id ?? null) !== after) throw superseded();
  await storeBackup(context, backup, catalogue);
  // The repository has no compare-and-set, so another cluster may have written at the same time.
  const records = await listBackups(context);
  if (records[0]?.id !== backup.id) throw superseded();
  const outdated = outdatedRecords(records, keep, Date.parse(clock.wall())).filter(
    ({ id }) => id !== backup.id,
  );
  const recentBackups = recentIds(records.filter((record) => !outdated.includes(record)));
  try {
    await repository.objectLock?.renew(signal).catch(warnIfLockUnknown);
    if (outdated.length > 0)
      await repository.drop(
        outdated.map(({ id }) => id),
        true,
        signal,
      );
    return { recentBackups };
  } catch (cause) {
    return { recentBackups, maintenanceFailure: problemOf(cause) };
  }
}

/** Records a completed restore. Idempotent. */
export async function commitRestore(context: CatalogueContext, { backup }: Task<"record">): Promise<void> {
  const catalogue = await context.repository.records(null, context.signal);
  const records = backupsIn(catalogue, context);
  if (records[0]?.id === backup.id) return;
  if ((records[0]?.line ?? 0) >= backup.epoch) throw superseded();
  const isRetained = backup.claims.every(({ snapshot }) =>
    records.some(({ parts }) => parts?.includes(snapshot)),
  );
  if (!isRetained) throw superseded();
  await storeBackup(context, backup, catalogue);
  if ((await listBackups(context))[0]?.id !== backup.id) throw superseded();
}
