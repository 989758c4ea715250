// Finds the binlog files of the server runs in which nobody read the system time zone. A run lasts from one start of the server to the
// next, and has one zone.
import { open } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { archivedBinlogName, decodeBinlogPosition } from "./position.ts";
import { HEADER_BYTES, MAGIC_BYTES } from "./stop-points.ts";

/** In the format description, after the binlog version (2 bytes) and the server version (50). It is 0 except in the first file of a run. */
const CREATED_AT = MAGIC_BYTES + HEADER_BYTES + 52;
/** Both terms use the time at which the statement began, so the result is constant during a run. */
const START_SECOND = `SELECT UNIX_TIMESTAMP() - VARIABLE_VALUE AS started FROM information_schema.GLOBAL_STATUS
  WHERE VARIABLE_NAME = 'UPTIME'`;

type ObservingBatch = Pick<BackupRecord, "to" | "line" | "serverStartSecond">;

export const readServerStartSecond = async (query: MariadbRowQuery): Promise<number> =>
  Number((await query(START_SECOND))[0]?.["started"]);

async function isFirstOfRun(path: string): Promise<boolean> {
  await using file = await open(path, "r");
  const { buffer } = await file.read(Buffer.alloc(4), 0, 4, CREATED_AT);
  return buffer.readUInt32LE(0) !== 0;
}

/** A part of a backlog, or a spool that was left with one, can end before the run in which its archiver read the zone. */
const endsInObservedRun = ({ line: createdSecond, serverStartSecond = 0 }: ObservingBatch): boolean =>
  createdSecond >= serverStartSecond;

/**
 * Returns the numbers of the files in whose run none of the `batches` has read the zone. The run at `range.from` counts as observed, because a
 * record ends there. `directory` has the files under their archived names.
 */
export async function unobservedBinlogFiles(
  directory: string,
  range: { readonly from: number; readonly to: number },
  batches: readonly ObservingBatch[],
): Promise<Set<number>> {
  const observed = new Set(batches.filter(endsInObservedRun).map(({ to }) => decodeBinlogPosition(to).file));
  const laterRuns: number[][] = [];
  const lastFile = decodeBinlogPosition(range.to).file;
  for (let file = decodeBinlogPosition(range.from).file + 1; file <= lastFile; file += 1) {
    if (await isFirstOfRun(join(directory, archivedBinlogName(file)))) laterRuns.push([]);
    laterRuns.at(-1)?.push(file);
  }
  return new Set(laterRuns.filter((files) => !files.some((file) => observed.has(file))).flat());
}
