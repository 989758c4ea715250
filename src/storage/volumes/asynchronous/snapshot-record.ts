// The record inside each snapshot that places it in the volume's history.
import { join } from "node:path";
import * as z from "zod";
import { OutlastError } from "../../../core/outcome.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { REPLICA_HISTORY, type ReplicaHistory } from "../synchronous/metadata.ts";

export const SNAPSHOT_RECORD_FILE = ".outlast-moment.json";
const FORMAT = "outlast-moment/v1";
const VERSIONED = z.object({ format: z.string().regex(/^outlast-moment\/v\d+$/) });
const RECORD = z.object({ life: REPLICA_HISTORY });

export const formatSnapshotRecord = (history: ReplicaHistory): string =>
  `${JSON.stringify({ format: FORMAT, life: history })}\n`;

export const writeSnapshotRecord = (subvolume: string, history: ReplicaHistory): Promise<void> =>
  writeFileAtomic(join(subvolume, SNAPSHOT_RECORD_FILE), formatSnapshotRecord(history));

/** Earlier releases added an entry each time that a promotion was repeated in its epoch. */
const withoutRepeatedEpochs = (history: ReplicaHistory): ReplicaHistory => ({
  ...history,
  epochs: history.epochs.filter(({ epoch }, index, all) => epoch !== all[index - 1]?.epoch),
});

/** Returns null if the record is missing or corrupt. Throws VOLUME_UNREADABLE if a newer release wrote it. */
export async function readSnapshotRecord(subvolume: string): Promise<ReplicaHistory | null> {
  const path = join(subvolume, SNAPSHOT_RECORD_FILE);
  const json = await readJson(path);
  const format = VERSIONED.safeParse(json).data?.format;
  if (format === undefined) return null;
  if (format === FORMAT) {
    const history = RECORD.safeParse(json).data?.life;
    return history === undefined ? null : withoutRepeatedEpochs(history);
  }
  throw new OutlastError({
    code: "VOLUME_UNREADABLE",
    definite: true,
    what: `a snapshot's record has the format ${format}, which only a newer release of Outlast can read`,
    where: path,
    next: "upgrade Outlast at this site",
  });
}

async function readJson(path: string): Promise<unknown> {
  try {
    return JSON.parse((await readText(path)) ?? "null");
  } catch (cause) {
    // btrfs reports a wrong checksum as EIO.
    if (cause instanceof SyntaxError || (cause as NodeJS.ErrnoException).code === "EIO") return null;
    throw cause;
  }
}
