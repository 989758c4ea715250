// Takes a base backup with pg_basebackup, as one compressed tar stream. Without tablespaces, nothing is staged on local
// disk. The backup includes the WAL that makes it consistent, so it can be restored without the archive.
import { mkdtemp, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord, TimelineHistory } from "../../../../core/backup.ts";
import { orThrow, OutlastError, usageError } from "../../../../core/outcome.ts";
import { lsnToBytes } from "../../data/control-data.ts";
import { provisionPostgresql } from "../../provision/provision.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import type { PipelineCommand } from "../../../../platform/runtime/pipeline/pipeline.ts";
import { outlastVersion } from "../../../../platform/runtime/version.ts";
import { branchAt, lastTimeline } from "../../../backup/timeline-branch.ts";
import { microsToTimestamp } from "../../../backup/timestamp.ts";
import { otherClusterWarning } from "../../../backup/coverage.ts";
import { explainToolError, type KnownToolError } from "../../../backup/tool-errors.ts";
import { transferProgressReporter } from "../../../backup/transfer-progress.ts";
import { hasReliableIncrementals } from "../../../backup/untrusted-backups.ts";
import type { BaseBackupTask } from "../../../backup/contract.ts";
import { combinedBackupBytes, chooseIncrementalBase } from "./incremental.ts";
import { storeConfigFiles } from "./config-files.ts";
import { identifyBranch } from "../archiver/identify-branch.ts";
import { serverWalMark } from "../wal/mark.ts";
import { type WalSample, type WalClock, walClockOf } from "../source-clock.ts";
import { identifySystem, REPLICATION_ERRORS } from "../archiver/replication-protocol.ts";
import { retainWalForBackup } from "../slots.ts";
import {
  openPostgresqlBackupSource,
  type PostgresqlBackupSource,
  type SourceServerFacts,
} from "../source.ts";
import { stageBaseBackup } from "./staged-backup.ts";
import { COMPRESSED_BACKUP_FILE } from "../stored-layout.ts";
import { makeDirectory, removeTree } from "../../../../platform/runtime/files/files.ts";
import { reportedElsewhere } from "../../../../core/reported-elsewhere.ts";

/**
 * Stored in place of a file name, so that a release without support for parts fails instead of restoring only the first
 * one.
 */
const IN_PARTS = "parts";
/** A part takes about ten seconds to restore, and starting restic for it adds about 5%. */
const PART_MB = 2_000;
const PART_VARIABLE = "OUTLAST_BACKUP_PART_MB";
/** pg_basebackup's messages count as written bytes too, so a smaller total does not mean that data is flowing. */
const MESSAGE_BYTES = 65_536;
/** The sampling interval, which is the precision of the backup's point in time. */
const SAMPLE_MS = 500;

const WAL_POINT_PATTERNS = {
  from: /write-ahead log start point: (\S+) on timeline (\d+)/,
  to: /write-ahead log end point: (\S+)/,
};

/**
 * Takes an incremental backup if the server supports it and a suitable full backup exists, and otherwise a full backup.
 */
export async function takePostgresqlBackup(task: BaseBackupTask): Promise<BackupRecord> {
  const { repository, workload, signal, progress } = task;
  const records = task.records ?? (await repository.records(workload, signal));
  using source = await openPostgresqlBackupSource(task);
  const warning = otherClusterWarning(records, source.facts.cluster);
  if (warning !== null) progress(warning);
  await using _held = await retainWalForBackup(source, progress);
  // Before the backup: its checkpoint may remove the WAL that is compared.
  const { branch } = await identifyBranch(source, records, task);
  const { version, tablespaces, summarizes, checksums } = source.facts;
  if (!checksums) progress(WITHOUT_CHECKSUMS);
  const { programs } = orThrow(await provisionPostgresql(version.split(".")[0] ?? null, signal, task));
  const isReliable = hasReliableIncrementals(version);
  if (summarizes && !isReliable)
    progress(
      `taking a full backup, because incremental backups of PostgreSQL ${version} can omit changed blocks. They resume after an update to 17.12, 18.7 or later`,
    );
  const supportsIncremental =
    summarizes && isReliable && tablespaces.length === 0 && programs["pg_combinebackup"] !== undefined;
  const config = await storeConfigFiles({ ...task, url: source.url });
  const backupTask = { ...task, source, branch, config, programs, extractsManifest: supportsIncremental };
  await using incrementalBase = supportsIncremental
    ? await openIncrementalBase(task, records, source.facts, branch)
    : null;
  if (incrementalBase !== null)
    try {
      progress(`taking an incremental backup based on ${incrementalBase.record.id}`);
      return await runBaseBackup({ ...backupTask, incrementalBase });
    } catch (cause) {
      if (!(cause instanceof OutlastError) || !INCREMENTAL_IMPOSSIBLE.test(cause.failure.what)) throw cause;
      progress(
        `PostgreSQL cannot take an incremental backup, so a full backup is taken: ${cause.failure.what}`,
      );
    }
  return await runBaseBackup({ ...backupTask, incrementalBase: null });
}

const WITHOUT_CHECKSUMS =
  "data checksums are disabled, so corrupt pages are backed up without being detected. Enable them with 'pg_checksums --enable' while the server is stopped";

/**
 * Errors that rule out an incremental backup: WAL summaries have expired or have a gap, or the manifest is from another
 * server.
 */
const INCREMENTAL_IMPOSSIBLE = /WAL summar|backup manifest|found in manifest|incremental backup/i;

interface PgBasebackupTask extends BaseBackupTask {
  readonly source: PostgresqlBackupSource;
  /** The server's branch when the backup began. */
  readonly branch: TimelineHistory;
  readonly config: string | null;
  readonly programs: Readonly<Record<string, string>>;
  /** Whether to extract the backup manifest, which incremental backups need. */
  readonly extractsManifest: boolean;
  readonly incrementalBase: IncrementalBase | null;
}

async function runBaseBackup(task: PgBasebackupTask): Promise<BackupRecord> {
  const { repository, workload, id, name, spreadCheckpoint = false, signal, progress } = task;
  const { source, programs, extractsManifest, incrementalBase } = task;
  const { cluster, version, admin, tablespaces } = source.facts;
  const argv = [
    programs["pg_basebackup"] ?? "pg_basebackup",
    `--dbname=${source.toolConnection.conninfo}`,
    "--no-password",
    `--label=outlast ${id}`,
    "--wal-method=fetch",
    `--checkpoint=${spreadCheckpoint ? "spread" : "fast"}`,
    "--verbose",
    ...(incrementalBase === null ? [] : [`--incremental=${incrementalBase.file}`]),
  ];
  const partBytes = partBytesOf(task.env[PART_VARIABLE] || String(PART_MB));
  let startMs = clock.nowMs();
  let awaitsCheckpoint = spreadCheckpoint && tablespaces.length === 0;
  const reportProgress = transferProgressReporter(progress);
  const onProgress = (bytes: number) => {
    if (bytes < MESSAGE_BYTES) return;
    if (awaitsCheckpoint) startMs = clock.nowMs(); // the wait for the checkpoint would distort restore estimates
    awaitsCheckpoint = false;
    reportProgress(bytes);
  };
  const sampling = new AbortController();
  const walClock = walClockOf(source, progress);
  const first = await walClock.now();
  const sampled = sample(walClock, sampling.signal);
  sampled.catch(reportedElsewhere); // a lost connection is reported after the backup, instead of crashing the process
  const store = (from: PipelineCommand) =>
    repository.storeArchive(
      from,
      { id, file: COMPRESSED_BACKUP_FILE, member: extractsManifest ? BACKUP_MANIFEST_FILE : null, partBytes },
      { signal, progress: onProgress },
    );
  const copying =
    tablespaces.length === 0
      ? store({ argv: [...argv, "--pgdata=-", "--format=tar"], env: source.toolConnection.env })
      : stageBaseBackup(argv, source.toolConnection.env, tablespaces, task, store);
  const stored = await copying
    .catch((cause: unknown) => {
      throw cause instanceof OutlastError ? explainToolError(cause, source.displayUrl, KNOWN_ERRORS) : cause;
    })
    .finally(() => sampling.abort());
  refuseUnverified(stored.stderr, source.displayUrl);
  const samples = [first, ...(await sampled)];
  const last = await walClock.now();
  const [, from = "", timelineText = ""] = WAL_POINT_PATTERNS.from.exec(stored.stderr) ?? [];
  const [, to = ""] = WAL_POINT_PATTERNS.to.exec(stored.stderr) ?? [];
  const end = lsnToBytes(to);
  const branch = branchAt(await branchAfter(task), end - 1);
  const { timeline } = lastTimeline(branch);
  const samplesInBackup = [...samples, last]
    .flatMap(({ own, upstream }) => (upstream?.timeline === timeline ? [own, upstream] : [own]))
    .filter(({ position }) => position <= end);
  const sampleAfterEnd = samples.find(({ own }) => own.position >= end) ?? last;
  const atUs = samplesInBackup.reduce((latest, each) => Math.max(latest, each.atUs), first.checkpointUs);
  const manifest = stored.member;
  if (incrementalBase !== null && manifest === null)
    throw new RangeError("the incremental backup has no backup manifest");
  const record: BackupRecord = {
    kind: "whole",
    id,
    workload,
    engine: "postgresql",
    version,
    cluster,
    line: Number(timelineText),
    from: lsnToBytes(from),
    to: end,
    at: microsToTimestamp(atUs),
    since: microsToTimestamp(Math.max(atUs, sampleAfterEnd.notAfterUs)),
    branch,
    config: task.config,
    writtenBy: outlastVersion(),
    mark: await serverWalMark(source, branch, end, signal),
    bytes: stored.bytes,
    tookMs: Math.round(clock.nowMs() - startMs),
    name,
    admin,
    of: null,
    snapshot: stored.partSnapshots[0] ?? "",
    ...(stored.partSnapshots.length === 1
      ? { file: COMPRESSED_BACKUP_FILE }
      : { file: IN_PARTS, parts: stored.partSnapshots }),
    ...(incrementalBase !== null && manifest !== null
      ? {
          bytes: combinedBackupBytes(incrementalBase.manifest, manifest),
          brought: stored.bytes,
          on: incrementalBase.record.id,
        }
      : manifest !== null
        ? {
            manifest: (await repository.storeText(manifest, { id, file: BACKUP_MANIFEST_FILE }, signal))
              .snapshot,
          }
        : {}),
  };
  await repository.storeRecord(record, signal);
  return record;
}

/** pg_basebackup only warns of a file that is not a whole number of pages, and verifies none of its checksums. */
function refuseUnverified(stderr: string, where: string): void {
  const [what] = /could not verify checksum in file .*/.exec(stderr) ?? [];
  if (what === undefined) return;
  const next =
    "take the backup again; if the same file is reported, it is corrupt on disk: see docs/how-to/restore.md#repair-a-corrupt-page";
  throw new OutlastError({ code: "BACKUP_PAGE_DAMAGED", definite: true, what, where, next });
}

function partBytesOf(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text) * 1e6;
  const [what, next] = [
    `"${text}" is not a valid number of megabytes`,
    `use a positive integer, such as ${PART_MB}`,
  ];
  throw usageError(what, PART_VARIABLE, next);
}

/** A standby can follow a timeline switch during its backup. */
async function branchAfter(task: PgBasebackupTask): Promise<TimelineHistory> {
  const { source, branch, repository, workload, signal } = task;
  if ((await identifySystem(source)).timeline === lastTimeline(branch).timeline) return branch;
  return (await identifyBranch(source, await repository.records(workload, signal), task)).branch;
}

async function sample(walClock: WalClock, signal: AbortSignal): Promise<WalSample[]> {
  const samples: WalSample[] = [];
  while (!signal.aborted) {
    await clock.sleep(SAMPLE_MS, signal);
    if (!signal.aborted) samples.push(await walClock.sample());
  }
  return samples;
}

/** Known pg_basebackup errors, with advice. */
const KNOWN_ERRORS: readonly KnownToolError[] = [
  {
    pattern: /checksum (?:error occurred|verification fail)/i,
    detailPattern: /checksum verification failed in file/i,
    code: "BACKUP_PAGE_DAMAGED",
    next: "the file is corrupt on disk, and earlier backups have an intact version: see docs/how-to/restore.md#repair-a-corrupt-page",
  },
  {
    pattern: /can only write single tablespace to stdout/,
    code: "BACKUP_NEW_TABLESPACE",
    next: "a tablespace was created during the backup: take the backup again",
  },
  {
    pattern: /requested WAL segment .* has already been removed|could not find any WAL files/,
    code: "BACKUP_LOG_GONE",
    next: "raise max_slot_wal_keep_size above the WAL that is written during a base backup, and leave one replication slot free for it",
  },
  ...REPLICATION_ERRORS,
];

// Finds the full backup on which an incremental backup can be based, and fetches its manifest into a file for
// pg_basebackup.

const BACKUP_MANIFEST_FILE = "backup_manifest";

interface IncrementalBase extends AsyncDisposable {
  readonly record: BackupRecord;
  /** The path of the backup manifest. `manifest` is its content. */
  readonly file: string;
  readonly manifest: string;
}

/** Returns null if the next backup must be a full backup. */
async function openIncrementalBase(
  task: BaseBackupTask,
  records: readonly BackupRecord[],
  facts: SourceServerFacts,
  branch: TimelineHistory,
): Promise<IncrementalBase | null> {
  const { repository, cacheDirectory, signal } = task;
  const nowMs = Date.parse(clock.wall());
  const record = chooseIncrementalBase(records, {
    ...facts,
    branch,
    nowMs,
  });
  if (record === null) return null;
  const parent = await makeDirectory(join(cacheDirectory, "snapshots"));
  const directory = await mkdtemp(join(parent, "manifest-"));
  try {
    const file = join(directory, BACKUP_MANIFEST_FILE);
    const argv = ["sh", "-c", 'umask 077 && exec cat >"$1"', "sh", file];
    await repository.stream(record.manifest ?? "", `/${BACKUP_MANIFEST_FILE}`, { argv }, { signal });
    const manifest = await readFile(file, "utf8");
    return { record, file, manifest, [Symbol.asyncDispose]: () => removeTree(directory) };
  } catch (cause) {
    await removeTree(directory);
    throw cause;
  }
}
