// Fetches archived WAL for a standby whose primary no longer has it. The files are staged in a directory that PostgreSQL does not read, and
// are moved into pg_wal only by `install`, while the standby is stopped (docs/adr/0027-archived-wal-is-installed-while-stopped.md).
import { open, rename } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { orThrow, OutlastError } from "../../../../core/outcome.ts";
import type { MemberSpec } from "../../../contracts/engine.ts";
import { postgresqlPeerOptions } from "../../connection/agent-pool.ts";
import { timelineHistoryFile } from "../../wal/timeline-history.ts";
import { readRetainedWal, readWalFile } from "../../wal/retained-wal.ts";
import { postgresqlLayout } from "../../layout.ts";
import { ARCHIVE_STAGING } from "../../wal/wal-directory.ts";
import { type RunningPostgresql, attachRunningPostgresql } from "../../replication/running-member.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import {
  listDirectory,
  makeOwnedDirectory,
  removeTree,
  fileSize,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory, foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { formatLsn } from "../../../backup/timeline-branch.ts";
import type { BackupContext } from "../../../backup/contract.ts";
import type { BranchBatch } from "../../../backup/coverage.ts";
import { readBackupCatalogue } from "../../../backup/read-catalogue.ts";
import { catchUpRoutes, segmentsToInstall, type WalGap } from "./standby-catch-up-plan.ts";
import { fetchWalBatch } from "../restore/fetch-wal.ts";
import { WAL_BATCH_DIR } from "../stored-layout.ts";
import { computeWalMark, rangeOfWalMark } from "./mark.ts";
import { walSegmentName, segmentStart } from "./segments.ts";

export interface CatchUpTask extends Pick<BackupContext, "repository" | "signal" | "progress"> {
  readonly workload: string;
  readonly member: MemberSpec;
  readonly source: Pick<MemberSpec, "name" | "address">;
  /** Where the standby's WAL ends. */
  readonly from: number;
}

/** A longer gap takes several rounds, which bounds the disk space that is needed. */
const ROUND_BYTES = 2 ** 30;
const QUERIES_MS = 30_000;

const unusableArchiveError = ({ repository }: CatchUpTask, what: string): OutlastError =>
  new OutlastError({
    code: "ARCHIVE_LACKS_WAL",
    definite: true,
    what,
    where: repository.location,
    next: "check the archive with 'outlast backup list'",
  });

export async function stageArchivedWal(task: CatchUpTask) {
  const { member, signal } = task;
  const records = await readBackupCatalogue(task, task.workload);
  const { gap, logs, histories } = await withTimeout(QUERIES_MS, signal, (bounded) =>
    chooseRoute(task, records, bounded),
  );
  const wal = join(postgresqlLayout(member.memberDirectory).data, "pg_wal");
  const staging = join(wal, ARCHIVE_STAGING);
  await removeTree(staging);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => removeTree(staging));
  await makeOwnedDirectory(await foreignOwner(engineOwnedDirectory(member.memberDirectory)), staging);
  const files = await fetchRound(task, logs, gap, staging);
  const segments = segmentsToInstall(new Set(files.keys()), gap);
  if (segments.length === 0)
    throw unusableArchiveError(task, `the archive has no complete segment at ${formatLsn(gap.from)}`);
  for (const name of segments) {
    await using file = await open(files.get(name) ?? "", "r+");
    if (name.endsWith(".partial")) await file.truncate(gap.segmentBytes);
    await file.sync();
  }
  const staged = stack.move();
  return {
    what: `${segments.length} WAL segments from ${formatLsn(gap.from)} on`,
    // Histories first and segments in order: after an interruption the standby has a shorter prefix of the same branch.
    async install() {
      for (const [name, content] of histories)
        if ((await fileSize(join(wal, name))) === null) await writeFileAtomic(join(wal, name), content);
      for (const name of segments) {
        const segment = name.replace(/\.partial$/, "");
        await rename(files.get(name) ?? "", join(wal, segment));
        // As PostgreSQL marks a restored segment. Otherwise archive_command would be given it again after a promotion.
        if (segment === name) await writeFileAtomic(join(wal, "archive_status", `${name}.done`), "");
      }
    },
    [Symbol.asyncDispose]: () => staged.disposeAsync(),
  };
}

async function chooseRoute(task: CatchUpTask, records: readonly BackupRecord[], signal: AbortSignal) {
  await using primary = attachRunningPostgresql(postgresqlPeerOptions(task.source, task.member), clock);
  const { system, timeline, ancestors } = orThrow(await primary.quickStatus(signal));
  const { oldestLsn: to, segmentBytes } = orThrow(await readRetainedWal(primary, signal));
  const branch = [...ancestors, { timeline }].map((each, at) => ({
    timeline: each.timeline,
    from: ancestors[at - 1]?.until ?? 0,
    tag: "",
  }));
  const gap = { branch, from: task.from, to, segmentBytes };
  // PostgreSQL finds the newest timeline by probing consecutive numbers, so the histories of non-ancestors are needed
  // too.
  const histories = new Map<string, Buffer>();
  for (let each = 2; each <= timeline; each += 1) {
    const content = orThrow(await readWalFile(primary, timelineHistoryFile(each), 0, 2 ** 20, signal));
    if (content !== null) histories.set(timelineHistoryFile(each), content);
  }
  const clusterRecords = records.filter(({ cluster }) => cluster === system);
  for (const { batches, markedBatch } of catchUpRoutes(clusterRecords, gap))
    if (markedBatch === null || (await hasMark(primary, markedBatch, gap, signal)))
      return { gap, logs: batches, histories };
  throw unusableArchiveError(
    task,
    `the archive does not cover ${formatLsn(gap.from)} to ${formatLsn(to)} on the branch of ${task.source.name}`,
  );
}

async function hasMark(
  primary: RunningPostgresql,
  { mark, line }: BackupRecord,
  gap: WalGap,
  signal: AbortSignal,
) {
  const range = rangeOfWalMark(mark ?? "");
  if (range === null) return false;
  // A primary that was cloned or promoted within the segment may have it only under a later timeline's name.
  for (const { timeline } of gap.branch.filter((each) => each.timeline >= line)) {
    const name = walSegmentName(timeline, range.from, gap.segmentBytes);
    const bytes = orThrow(
      await readWalFile(primary, name, range.from % gap.segmentBytes, range.to - range.from, signal),
    );
    if (bytes !== null && computeWalMark(bytes, range.from) === mark) return true;
  }
  return false;
}

/** Returns the path of each fetched file by its name. Of two files with one name, the later batch's is longer. */
async function fetchRound(task: CatchUpTask, logs: readonly BranchBatch[], gap: WalGap, staging: string) {
  const from = segmentStart(gap.from, gap.segmentBytes);
  const limit = from + ROUND_BYTES;
  const files = new Map<string, string>();
  for (const [at, { log, to }] of logs.filter((each) => each.log.from < limit).entries()) {
    const batchDirectory = join(staging, String(at));
    await fetchWalBatch(
      task,
      log,
      { from, to: Math.min(to, limit) },
      batchDirectory,
      engineOwnedDirectory(task.member.memberDirectory),
    );
    for (const name of await listDirectory(join(batchDirectory, WAL_BATCH_DIR)))
      files.set(name, join(batchDirectory, WAL_BATCH_DIR, name));
  }
  return files;
}
