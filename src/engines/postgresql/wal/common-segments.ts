// Keeps a rewound member's WAL from before the fork. Its recovery begins at the redo point of the last common checkpoint,
// but pg_rewind deletes the segments that the source no longer has, which on a busy database include that point.
// The segments are kept open, which needs no copy, works on any file system, and leaves nothing behind if the agent dies.
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { segmentStartOf } from "./retained-wal.ts";
import { WAL_SEGMENT_NAME } from "./timeline-history.ts";

export interface CommonSegments extends AsyncDisposable {
  /** Puts back the deleted segments that hold WAL from `redoLsn` on. */
  restore(redoLsn: number): Promise<void>;
}

/** Node.js raises its limit of open files to the hard limit, which is at least 4096 on Linux. */
const SEGMENTS_MAX = 2_048;
/** As in a cluster with group access. The data directory's own mode decides whether the group gets that far. */
export const SEGMENT_MODE = 0o640;

/** Opens the newest segments that end at or before the fork. */
export async function keepCommonSegments(
  walDirectory: string,
  forkLsn: number,
  segmentBytes: number,
): Promise<CommonSegments> {
  const endOf = (name: string) => segmentStartOf(name, segmentBytes) + segmentBytes;
  const names = (await listDirectory(walDirectory))
    .filter((name) => WAL_SEGMENT_NAME.test(name) && endOf(name) <= forkLsn)
    .toSorted((a, b) => endOf(a) - endOf(b))
    .slice(-SEGMENTS_MAX);
  await using opening = new AsyncDisposableStack();
  const segments = new Map<string, FileHandle>();
  for (const name of names) segments.set(name, opening.use(await open(join(walDirectory, name))));
  const opened = opening.move();
  return {
    async restore(redoLsn) {
      const remaining = new Set(await listDirectory(walDirectory));
      for (const [name, file] of segments)
        if (endOf(name) > redoLsn && !remaining.has(name))
          await writeFileAtomic(join(walDirectory, name), await file.readFile(), SEGMENT_MODE);
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
