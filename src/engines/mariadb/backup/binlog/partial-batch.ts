// Cuts a full spool down to a batch, so that a backlog larger than the spool is archived in parts.
import { createReadStream } from "node:fs";
import { rm, truncate } from "node:fs/promises";
import type { BackupRecord } from "../../../../core/backup.ts";
import type { BinlogCheckpoint } from "../source-clock.ts";
import type { MariadbBackupSource } from "../source.ts";
import { decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { receivedFiles, spooledFiles } from "./spool.ts";
import { binlogHeaderParser, GTID_EVENT } from "./stop-points.ts";

async function firstTransactionOffset(path: string): Promise<number | null> {
  const offsets: number[] = [];
  const parse = binlogHeaderParser(({ kind, offset }) => {
    if (kind === GTID_EVENT) offsets.push(offset);
  });
  for await (const chunk of createReadStream(path)) {
    parse(chunk as Buffer);
    if (offsets.length > 0) break;
  }
  return offsets[0] ?? null;
}

/**
 * Any session can set an event's timestamp, so the recovery point of an unobserved position advances only enough to order the batches.
 * Returns null if none of the cluster's `records` precedes the position.
 */
export function earliestRecoveryPointMs(records: readonly BackupRecord[], position: number): number | null {
  const latestMs = records
    .filter(({ kind, to }) => kind !== "proof" && to <= position)
    .reduce((ms, { at }) => Math.max(ms, Date.parse(at)), 0);
  return latestMs === 0 ? null : latestMs + 1;
}

/**
 * Ends the spool before the first transaction of a file, which the next archiver receives again. The receiver must have exited.
 * Returns null if no file after that of `from` was reached, if the server no longer has what would be cut off, or if the batch would
 * continue none of the cluster's `records`.
 */
export async function trimSpoolToBatch(
  directory: string,
  from: number,
  records: readonly BackupRecord[],
  source: Pick<MariadbBackupSource, "hasFiles">,
): Promise<BinlogCheckpoint | null> {
  const received = await receivedFiles(directory);
  const newestFirst = (await spooledFiles(directory))
    .filter(({ file }) => file > decodeBinlogPosition(from).file)
    .reverse();
  for (const [index, { path, file }] of newestFirst.entries()) {
    if (!(await source.hasFiles(received.filter((each) => each.file === file)))) return null;
    // Storing the batch needs space, and the newest file may be too short to free any.
    const offset = index === 0 && newestFirst.length > 2 ? null : await firstTransactionOffset(path);
    if (offset === null) {
      await rm(path);
      continue;
    }
    await truncate(path, offset);
    const position = encodeBinlogPosition({ file, offset });
    const atMs = earliestRecoveryPointMs(records, position);
    return atMs === null ? null : { position, at: new Date(atMs).toISOString() };
  }
  return null;
}
