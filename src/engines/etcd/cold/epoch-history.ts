// Stores the system identifier and epoch history of an etcd that is backed up for a cold site. The file in the data
// directory is authoritative. A key holds a copy, so that every snapshot includes it.
import { join } from "node:path";
import * as z from "zod";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { ReplicationView } from "../../contracts/engine.ts";

export const EPOCH_HISTORY_KEY = "outlast.dev/past";
/** Enough to locate any retained backup in the history. */
const EPOCHS_MAX = 1_000;

const schema = z.object({
  system: z.string(),
  /** `begins` is a revision. */
  epochs: z.array(z.object({ epoch: z.int(), begins: z.int() })),
  /**
   * The revision of a restored snapshot that has not served yet. etcd's own revision is far ahead of it, and grows
   * whenever a lease expires.
   */
  restoredRevision: z.int().optional(),
});

export type EpochHistory = z.infer<typeof schema>;

/** Returns null if the text is missing or invalid. */
export function parseEpochHistory(text: string | null): EpochHistory | null {
  try {
    return schema.safeParse(JSON.parse(text ?? "null")).data ?? null;
  } catch (cause) {
    if (cause instanceof SyntaxError) return null;
    throw cause;
  }
}

export const epochHistoryFile = (dataDirectory: string): string => join(dataDirectory, "outlast.json");
export const readEpochHistory = async (dataDirectory: string): Promise<EpochHistory | null> =>
  parseEpochHistory(await readText(epochHistoryFile(dataDirectory)));
export const writeEpochHistory = (dataDirectory: string, history: EpochHistory): Promise<void> =>
  writeFileAtomic(epochHistoryFile(dataDirectory), JSON.stringify(history));

/** Appends the epoch unless it is already the latest. Pure. */
export const appendEpoch = (
  { system, epochs }: EpochHistory,
  epoch: number,
  startRevision: number,
): EpochHistory => ({
  system,
  epochs:
    epochs.at(-1)?.epoch === epoch
      ? epochs
      : [...epochs, { epoch, begins: startRevision }].slice(-EPOCHS_MAX),
});

/** Presents the history as the ReplicationView that the recovery logic expects. Pure. */
export function epochHistoryView(
  { system, epochs, restoredRevision }: EpochHistory,
  revision: number,
  isServing: boolean,
): ReplicationView {
  const position = restoredRevision ?? revision;
  return {
    system,
    timeline: epochs.at(-1)?.epoch ?? 0,
    ancestors: [],
    epochs: epochs.map(({ epoch, begins: startRevision }) => ({
      epoch,
      begins: startRevision,
      timeline: epoch,
      serves: epoch,
    })),
    inRecovery: !isServing,
    replaying: false,
    flushed: position,
    replayed: position,
    source: null,
    acknowledgement: { count: 0, members: [] },
    standbys: [],
  };
}
