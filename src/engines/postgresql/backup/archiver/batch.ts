// Archives what a spool holds as one batch. Each batch is scanned from where the previous one ended, so that its record ends at a WAL record
// boundary and takes its times from the data.
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { lastTimeline, formatLsn, branchesSharedUntil } from "../../../backup/timeline-branch.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { microsToTimestamp, timestampToMicros } from "../../../backup/timestamp.ts";
import { WAL_PAGE_BYTES } from "../../data/control-data.ts";
import { type BranchRecord, branchBatchesOf } from "./choose-branch.ts";
import { walMarkStart, rangeOfWalMark, type WalRange } from "../wal/mark.ts";
import { walStreamError } from "./replication-protocol.ts";
import { contiguousRange, spooledWalMark, type WalSpool, stageBatch, walDirectory } from "./spool.ts";
import { mayPrecompress, PRECOMPRESSED_FILES } from "../../../backup/compression/precompression.ts";
import { readWalEvents } from "../wal/records.ts";

/** What a reachable server has confirmed about the spool's timeline. */
export interface ConfirmedWal {
  readonly atUs: number;
  /** The spool has the WAL up to here. */
  readonly position: number;
  /** `atUs` is the primary's clock. Otherwise the batch's last transaction may be later. */
  readonly isPrimaryClock: boolean;
}

const RECORD_MAX_BYTES = 2 ** 30;

export interface SpoolArchive {
  /**
   * Returns the newest record of the branch, which is an earlier one while a standby is behind the archive. Null if the spool has no complete
   * record, or if nothing is confirmed and nothing is new. "diverged": the spool's WAL is not this branch's, and nothing was archived.
   */
  ship(id: string, confirmed: ConfirmedWal | null): Promise<BackupRecord | "diverged" | null>;
  /** How far the last `ship` found the spool free of holes and invalid records. A record that is still arriving counts as valid. */
  intactTo(): number;
}

/** `clusterRecords`: the catalogue's records of the spool's cluster. */
export function spoolArchiveOf(
  task: SpoolTask,
  spool: WalSpool,
  clusterRecords: readonly BranchRecord[],
): SpoolArchive {
  const { repository, workload, signal, progress } = task;
  const { branch, cluster, version, admin, segmentBytes } = spool;
  const timeline = lastTimeline(branch);
  const branchBatches = branchBatchesOf(clusterRecords, branch);
  /** Records of earlier releases have no mark, and their `to` may be any position. */
  let [lastBatch] = branchBatches
    .filter(({ mark = null }) => mark !== null)
    .toSorted((a, b) => b.to - a.to || timestampToMicros(b.at) - timestampToMicros(a.at));
  const mayCompress = mayPrecompress(clusterRecords);
  let isCompared = false;
  let intactTo = 0;
  let scannedTo: number | null = null;
  /** No batch begins earlier. This leaves a gap in the catalogue at a record that PostgreSQL cannot replay. */
  let replayableFrom = clusterRecords
    .filter((each) => each.kind === "log" && each.from % segmentBytes !== 0)
    .filter((each) => each.from <= branchesSharedUntil(each.branch, branch))
    .reduce((latest, { from }) => Math.max(latest, from), 0);
  const times = { promotionUs: Infinity, firstUs: Infinity, lastUs: 0 };
  let sinceUs = branchBatches.reduce(
    (earliest, { since }) => Math.min(earliest, timestampToMicros(since)),
    Infinity,
  );

  async function scan(held: WalRange): Promise<number | null> {
    const { from, to: end } = held;
    const shippedTo = lastBatch?.to ?? 0;
    const isResumed = shippedTo > from && shippedTo <= end && !(await hasDiverged(held));
    const start = scannedTo ?? (isResumed ? shippedTo : Math.max(from, timeline.from));
    const wal = { directory: walDirectory(spool.spoolDirectory), branch, segmentBytes };
    const { next: to, isComplete } = await readWalEvents(
      wal,
      { from: start, untilLsn: end, signal },
      (event) => {
        if (event.kind === "minimal") {
          replayableFrom = Math.max(replayableFrom, event.end);
          progress(
            `the server ran with wal_level = minimal from ${formatLsn(event.lsn)}: the archive has a gap, and later points need a new base backup`,
          );
        }
        if (event.kind === "promotion") times.promotionUs = event.atUs;
        if (event.kind !== "transaction") return undefined;
        times.firstUs = Math.min(times.firstUs, event.atUs);
        times.lastUs = Math.max(times.lastUs, event.atUs);
        return undefined;
      },
    );
    intactTo = isComplete ? end : to;
    if (to > Math.max(from, timeline.from)) scannedTo = to;
    return scannedTo;
  }

  /** The latest time until which the WAL itself, or an earlier record, proves the timeline complete; 0 if there is none. */
  function completeUntilUs(to: number): number {
    const latestOf = (records: readonly BranchRecord[]) =>
      records
        .filter((each) => each.to <= Math.min(to, branchesSharedUntil(each.branch, branch)))
        .reduce((latest, { at }) => Math.max(latest, timestampToMicros(at)), 0);
    const timelineStartUs = Math.min(times.promotionUs, times.firstUs);
    const onTimeline = latestOf(
      [...clusterRecords, ...(lastBatch === undefined ? [] : [lastBatch])].filter(
        (each) => each.branch.length === branch.length,
      ),
    );
    return (
      Math.max(times.lastUs, onTimeline, timelineStartUs < Infinity ? timelineStartUs : 0) ||
      latestOf(clusterRecords)
    );
  }

  /** A standby that was behind the archive when its branch was identified shows only now whether it is on that branch. */
  async function hasDiverged(held: WalRange): Promise<boolean> {
    const range = isCompared ? null : rangeOfWalMark(lastBatch?.mark ?? "");
    if (range === null || range.to <= spool.comparedTo || range.from < held.from) return false;
    return (await spooledWalMark(spool, range)) !== lastBatch?.mark;
  }

  return {
    intactTo: () => intactTo,
    async ship(id, confirmed) {
      const startMs = clock.nowMs();
      const held = await contiguousRange(spool);
      const to = held === null ? null : await scan(held);
      if (held === null || to === null || (confirmed === null && to <= (lastBatch?.to ?? 0))) return null;
      const unreadBytes = (confirmed?.position ?? to) - to;
      if (unreadBytes > ((to + unreadBytes) % WAL_PAGE_BYTES === 0 ? RECORD_MAX_BYTES : 0))
        throw walStreamError(
          `the record at ${formatLsn(to)} on timeline ${timeline.timeline} is not valid`,
          spool.spoolDirectory,
          "check the server's WAL with pg_waldump, and this machine's disk",
        );
      if (lastBatch !== undefined && to < lastBatch.to) return lastBatch;
      if (await hasDiverged(held)) return "diverged";
      isCompared = true;
      const atUs =
        confirmed?.isPrimaryClock === true
          ? confirmed.atUs
          : Math.max(confirmed?.atUs ?? 0, completeUntilUs(to)) || spool.openedUs;
      const batchSinceUs = Math.min(sinceUs, times.promotionUs, times.firstUs, atUs);
      const mark = await spooledWalMark(spool, { from: walMarkStart(branch, to, segmentBytes), to });
      const staged = await stageBatch(spool, held, mayCompress, signal);
      const { snapshot } = await repository.storeDirectory(staged, { id }, signal);
      const record: BranchRecord = {
        kind: "log",
        id,
        workload,
        engine: "postgresql",
        version,
        cluster,
        line: timeline.timeline,
        branch,
        mark,
        from: Math.max(held.from, replayableFrom),
        to,
        at: microsToTimestamp(atUs),
        since: microsToTimestamp(batchSinceUs),
        bytes: Math.ceil((held.to - held.from) / segmentBytes) * segmentBytes,
        tookMs: Math.round(clock.nowMs() - startMs),
        name: null,
        admin,
        of: null,
        file: mayCompress ? PRECOMPRESSED_FILES.wal : null,
        snapshot,
      };
      await repository.storeRecord(record, signal);
      [lastBatch, sinceUs] = [record, batchSinceUs];
      return record;
    },
  };
}
