// Finds out whether the repository or the server has the binlog of a spool. A file is identified by its number and creation second.
import type { BackupRecord } from "../../../../core/backup.ts";
import { archivedLogEnd } from "../../../backup/coverage.ts";
import type { MariadbBackupSource } from "../source.ts";
import { decodeBinlogPosition, encodeBinlogPosition, type ReceivedFile } from "./position.ts";
import { receivedFiles } from "./spool.ts";

/** Whether some of one cluster's records end in these files, and none in another file of the same number. */
function isSameBinlog(files: readonly ReceivedFile[], clusterRecords: readonly BackupRecord[]): boolean {
  const createdSeconds = new Map(files.map(({ file, createdSecond }) => [file, createdSecond]));
  const createdSecondAt = (position: number) => createdSeconds.get(decodeBinlogPosition(position).file);
  const ending = clusterRecords.filter(
    ({ kind, to }) => kind !== "proof" && createdSecondAt(to) !== undefined,
  );
  return ending.length > 0 && ending.every(({ to, line }) => createdSecondAt(to) === line);
}

/** Whether each file of a spool is in the batches among `records`, or is on the server now. `source` is null if no server can be asked. */
export async function hasOtherCopy(
  directory: string,
  records: readonly BackupRecord[],
  source: Pick<MariadbBackupSource, "hasFiles"> | null,
): Promise<boolean> {
  const files = await receivedFiles(directory);
  const start = encodeBinlogPosition({ file: files[0]?.file ?? 0, offset: 0 });
  const archivedTo = [...Map.groupBy(records, ({ cluster }) => cluster).values()]
    .filter((clusterRecords) => isSameBinlog(files, clusterRecords))
    .reduce((end, clusterRecords) => Math.max(end, archivedLogEnd(start, clusterRecords)), start);
  const unarchived = files.filter((file) => encodeBinlogPosition(file) > archivedTo);
  return unarchived.length === 0 || (source !== null && (await source.hasFiles(unarchived)));
}
