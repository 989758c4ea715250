// Finds the Object Lock retention that ends first among a repository's objects.
//
// No single object's date holds for all, because each got the bucket's default of the time at which it was written. A search
// may run out of time, so it reads the most telling dates first: that of "config", which a renewal extends last, then a sample
// that is spread over the times of writing, then every other date that no earlier search has read (lock-watermark.ts).
// GOVERNANCE locks can be shortened, so each search also reads a further part of those again.
import { definiteError } from "../../../core/outcome.ts";
import { forEachConcurrently } from "../../../platform/runtime/for-each-concurrently.ts";
import type { Bucket, CurrentObject } from "./contract.ts";
import type { LockWatermark, LockWatermarkCache } from "./lock-watermark.ts";

const SAMPLE_SIZE = 400;
const OBJECTS_PER_WATERMARK = 400;
/** The GOVERNANCE locks that a search reads again. This takes a few seconds. */
const REREAD_MAX = 2_000;
/** An object may be listed this long after its time of writing, because of a slow upload or clock skew. */
export const LISTED_WITHIN_MS = 1_800_000;

export const configKey = ({ prefix }: Bucket): string => `${prefix}config`;

/** Returns the current objects other than "config" and restic's lock files, the oldest first. */
export async function usedObjects(bucket: Bucket, signal: AbortSignal): Promise<CurrentObject[]> {
  const config = configKey(bucket);
  const objects = await bucket.objects("", signal);
  // The SDK reads any well-formed response, such as a proxy's HTML page, as an empty listing.
  if (!objects.some(({ key }) => key === config))
    throw definiteError(
      "BUCKET_REFUSES",
      3,
      `the S3 server's listing does not include ${config}`,
      "the bucket's objects",
      "check that the S3 server, and any proxy in front of it, supports ListObjectsV2",
    );
  const isOwn = (key: string): boolean =>
    /^(?:data|index|keys|snapshots)\//.test(key.slice(bucket.prefix.length));
  return objects
    .filter(({ key }) => isOwn(key))
    .sort((a, b) => Date.parse(a.lastModified) - Date.parse(b.lastModified));
}

/** Includes the first and the last item. */
function spreadSample<T>(items: readonly T[]): T[] {
  const step = Math.max(1, (items.length - 1) / (SAMPLE_SIZE - 1));
  const chosen = new Set(Array.from({ length: SAMPLE_SIZE }, (_, index) => Math.round(index * step)));
  return items.filter((_, index) => chosen.has(index));
}

export interface EarliestLock {
  /** Names the object, or only says that it is one of those that an earlier search read. */
  readonly key: string;
  /** Null if the object has no lock. */
  readonly until: string | null;
  /** If some GOVERNANCE locks were not read again, the time of their oldest reading. */
  readonly revocableSinceMs: number | null;
}

export interface LockSearchTask {
  readonly bucket: Bucket;
  readonly nowMs: number;
  /** The search ends at the first such lock. */
  readonly isShort: (until: string | null) => boolean;
  /** Earlier readings of GOVERNANCE locks count for this long. */
  readonly readingAgeMaxMs: number;
  readonly cache: LockWatermarkCache | undefined;
  readonly signal: AbortSignal;
}

const earlierOf = (a: string, b: string): string => (a < b ? a : b);

/** Reads each lock at most once, and none after a short one. */
function lockReader({ bucket, isShort, signal }: LockSearchTask) {
  const alreadyRead = new Set<string>();
  let earliest: Pick<EarliestLock, "key" | "until"> | null = null;
  let hasRevocable = false;
  const isDone = () => earliest !== null && isShort(earliest.until);
  return {
    isDone,
    hasRead: ({ key }: CurrentObject) => alreadyRead.has(key),
    hasRevocable: () => hasRevocable,
    earliest: () => earliest ?? { key: configKey(bucket), until: null },
    read: (objects: readonly Pick<CurrentObject, "key">[]) =>
      forEachConcurrently(objects, async ({ key }) => {
        if (isDone() || alreadyRead.has(key)) return;
        alreadyRead.add(key);
        const response = await bucket.retention(key, signal);
        if (response === "deleted" && key !== configKey(bucket)) return;
        const retention = response === "deleted" ? null : response;
        hasRevocable ||= retention?.mode !== "COMPLIANCE";
        const until = retention?.until ?? null;
        if (earliest === null || (until ?? "") < (earliest.until ?? "")) earliest = { key, until };
      }),
  };
}

export async function findEarliestLock(task: LockSearchTask): Promise<EarliestLock> {
  const { bucket, nowMs, isShort, readingAgeMaxMs, cache, signal } = task;
  const reader = lockReader(task);
  const asRead = (): EarliestLock => ({ ...reader.earliest(), revocableSinceMs: null });
  await reader.read([{ key: configKey(bucket) }]);
  if (reader.isDone()) return asRead();
  const objects = await usedObjects(bucket, signal);
  await reader.read(spreadSample(objects));

  const objectsAfter = (watermark: LockWatermark | undefined) =>
    objects.filter(
      ({ lastModified }) =>
        !(watermark !== undefined && Date.parse(lastModified) < watermark.writtenBeforeMs),
    );

  /** Reads up to `limit` objects beyond `from`, and saves each new watermark. Returns the last one. */
  async function advance(
    from: LockWatermark | undefined,
    limit: number,
    save: (watermark: LockWatermark, isComplete: boolean) => Promise<void> | undefined,
  ): Promise<LockWatermark | undefined> {
    const unread = objectsAfter(from);
    let watermark = from;
    let start = 0;
    do {
      const end = start + OBJECTS_PER_WATERMARK;
      await reader.read(unread.slice(start, end));
      const { until } = reader.earliest();
      if (until === null || reader.isDone()) break;
      watermark = {
        writtenBeforeMs: Math.min(
          unread[end] === undefined ? nowMs : Date.parse(unread[end].lastModified),
          nowMs - LISTED_WITHIN_MS,
        ),
        lockedUntil: earlierOf(from?.lockedUntil ?? until, until),
        revocableSinceMs: from?.revocableSinceMs ?? (reader.hasRevocable() ? nowMs : null),
      };
      await save(watermark, end >= unread.length);
      start = end;
    } while (start < Math.min(unread.length, limit));
    return watermark;
  }

  const isUsable = ({ lockedUntil, revocableSinceMs: sinceMs }: LockWatermark) =>
    !isShort(lockedUntil) && (sinceMs === null || (sinceMs <= nowMs && nowMs - sinceMs < readingAgeMaxMs));
  const cached = await cache?.read();
  const [earlier, next] = [cached, cached?.next].flatMap((watermark) =>
    watermark != null && isUsable(watermark) ? watermark : [],
  );
  let latestWatermark = await advance(earlier, Number.POSITIVE_INFINITY, (watermark) =>
    cache?.write(next === undefined ? watermark : { ...watermark, next }),
  );
  if (latestWatermark !== undefined && earlier?.revocableSinceMs != null) {
    const complete = latestWatermark;
    await advance(next, REREAD_MAX, (watermark, isComplete) => {
      if (isComplete) latestWatermark = watermark;
      return cache?.write(
        isComplete
          ? watermark
          : {
              ...complete,
              lockedUntil: earlierOf(complete.lockedUntil, watermark.lockedUntil),
              next: watermark,
            },
      );
    });
  }
  const earliest = asRead();
  if (reader.isDone()) {
    // The watermark may be wrong about this object, and must not hide it from the next search.
    if (cached?.revocableSinceMs != null && (earliest.until ?? "") < cached.lockedUntil)
      await cache?.write(null);
    return earliest;
  }
  if (latestWatermark === undefined || objects.every(reader.hasRead)) return earliest;
  const { lockedUntil, revocableSinceMs } = latestWatermark;
  return lockedUntil < (earliest.until ?? "")
    ? { key: "an object that was checked earlier", until: lockedUntil, revocableSinceMs }
    : { ...earliest, revocableSinceMs };
}
