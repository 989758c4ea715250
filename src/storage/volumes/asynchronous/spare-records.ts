// Lets a primary take a snapshot on a full disk. Deleted files take up space until the snapshots that hold them are replaced, but a new
// snapshot needs space for its record. Applications would take any space that is released for it, so the record is written into a
// preallocated file, whose blocks `live` then shares.
import { constants, copyFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  listDirectory,
  makeDirectory,
  removeTree,
  syncDirectory,
} from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import type { ReplicaHistory } from "../synchronous/metadata.ts";
import { type BtrfsDisk, LIVE_SUBVOLUME } from "./disk.ts";
import { isFull } from "./reserve.ts";
import { formatSnapshotRecord, SNAPSHOT_RECORD_FILE } from "./snapshot-record.ts";

/** Each is used once, and applications may fill the disk again before it can be replaced. */
const NAMES = Array.from({ length: 16 }, (_, index) => String(index));
const SPARE_BYTES = 64 * 1024;
/** The space that a spare must free. Half of them are kept for large deletions, so that a rotating log cannot use them all. */
const minimumGainBytes = (sparesLeft: number): number => (sparesLeft > NAMES.length / 2 ? 1 : 15) * 2 ** 20;
/** Measuring a snapshot reads the extents of all its files. */
const MEASURE_MAX_MS = 600_000;

export interface SpareRecords {
  /** Creates those that are missing, as far as there is space. */
  refill(): Promise<void>;
  /** Writes the record of `live`. Returns false if replacing the snapshot `previous` would free too little, or no spare is left. */
  write(history: ReplicaHistory, previous: string, signal: AbortSignal): Promise<boolean>;
}

export function spareRecordsOn({ topMount, btrfs }: Pick<BtrfsDisk, "topMount" | "btrfs">): SpareRecords {
  const directory = join(topMount, "spare-records");
  /** A file gets one of `NAMES` only while it is complete and unused. */
  const working = join(directory, "working");
  const available = async () => (await listDirectory(directory)).filter((name) => NAMES.includes(name));

  async function exclusiveBytes(snapshot: string, signal: AbortSignal): Promise<number> {
    const command = [btrfs, "filesystem", "du", "--summarize", "--raw", join(topMount, snapshot)];
    const { stdout } = await runCommandOk(command, { signal, timeoutMs: MEASURE_MAX_MS });
    return Number(/^ *\d+ +(\d+) /m.exec(stdout)?.[1] ?? 0);
  }

  return {
    async refill() {
      const present = await available();
      try {
        for (const name of NAMES.filter((each) => !present.includes(each))) {
          await makeDirectory(directory);
          await removeTree(working);
          await runCommandOk(["fallocate", "--length", String(SPARE_BYTES), working]);
          await rename(working, join(directory, name));
        }
      } catch (cause) {
        if (!isFull(cause)) throw cause;
      }
    },
    async write(history, previous, signal) {
      const names = await available();
      const [name] = names;
      if (name === undefined || (await exclusiveBytes(previous, signal)) < minimumGainBytes(names.length))
        return false;
      await rename(join(directory, name), working);
      await writeFile(working, formatSnapshotRecord(history).padEnd(SPARE_BYTES), {
        flag: "r+",
        flush: true,
      });
      const live = join(topMount, LIVE_SUBVOLUME);
      const temporary = join(live, `${SNAPSHOT_RECORD_FILE}.new`);
      await removeTree(temporary);
      await writeFile(temporary, "", { flag: "wx" });
      // A file that has inherited +C cannot share the blocks of one that has checksums.
      await runCommandOk(["chattr", "-C", temporary]);
      await copyFile(working, temporary, constants.COPYFILE_FICLONE_FORCE);
      await rename(temporary, join(live, SNAPSHOT_RECORD_FILE));
      await syncDirectory(live);
      return true;
    },
  };
}
