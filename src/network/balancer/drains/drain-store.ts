// Holds a balancer's copy of the drain log, and persists it across restarts.
import { createHash } from "node:crypto";
import { join } from "node:path";
import * as z from "zod";
import { drainLogSchema } from "../../../core/api/drains.ts";
import { type DrainLog, mergeDrainLogs } from "../../../core/routing/drain-log.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";

const savedLogSchema = z.object({ version: z.literal(1), plan: z.string(), records: drainLogSchema });
const newerFileSchema = z.object({ version: z.int().min(2) });

/** Covers only the records' identities, so that a later release can add fields. */
export const drainLogDigest = (records: DrainLog): string =>
  createHash("sha256")
    .update(JSON.stringify(records.map(({ version, via, id }) => [version, via, id])))
    .digest("hex");

export interface DrainStore {
  records(): DrainLog;
  digest(): string;
  /** Returns whether the log changed. */
  merge(records: DrainLog): boolean;
  /** Writes the log unless the file is current. A failure is logged once, never thrown, and the log stays in effect. */
  save(): Promise<void>;
  isSaved(): boolean;
}

export async function openDrainStore(options: {
  readonly planName: string;
  readonly balancerName: string;
  /** If null, the log is only kept in memory. */
  readonly directory: string | null;
  readonly log: Log;
}): Promise<DrainStore> {
  const { planName, directory, log } = options;
  const path =
    directory === null ? null : join(directory, `drains-${options.balancerName.replaceAll("/", "-")}.json`);
  const text = path === null ? null : await readText(path);
  const content = text === null ? null : parseJsonOrNull(text);
  const saved = savedLogSchema.safeParse(content).data;
  const isNewer = newerFileSchema.safeParse(content).success;
  let records = mergeDrainLogs([], saved?.plan === planName ? saved.records : []);
  if (text !== null && saved?.plan !== planName) {
    const problem = isNewer
      ? "was written by a newer release and is left unchanged"
      : saved === undefined
        ? "is not a valid drain log"
        : `belongs to the plan ${saved.plan}`;
    log.warning(`${path} ${problem}; drained sites will be learned from the other balancers`);
  }
  let digest = drainLogDigest(records);
  let savedRecords = records;
  let isFailing = false;
  const oneAtATime = serialQueue();

  const write = async () => {
    if (directory === null || path === null || isNewer || savedRecords === records) return;
    const file: z.infer<typeof savedLogSchema> = { version: 1, plan: planName, records };
    try {
      await makeDirectory(directory);
      await writeFileAtomic(path, `${JSON.stringify(file)}\n`);
      savedRecords = file.records;
      isFailing = false;
    } catch (cause) {
      if (!isFailing) log.error(`cannot save the drain log for the next start: ${errorMessage(cause)}`);
      isFailing = true;
    }
  };

  return {
    records: () => records,
    digest: () => digest,
    merge: (others) => {
      const merged = mergeDrainLogs(records, others);
      const mergedDigest = drainLogDigest(merged);
      if (mergedDigest === digest) return false;
      records = merged;
      digest = mergedDigest;
      return true;
    },
    save: () => oneAtATime(write),
    isSaved: () => savedRecords === records,
  };
}
