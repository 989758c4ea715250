// Checks and extends the S3 Object Lock retention of a repository's objects.
//
// Object Lock protects an object from deletion for a number of days, whatever credentials are used. New backups reuse
// data stored by older ones, so retention is extended for as long as an object is in use.
//
// No single object's date holds for all, because each got the bucket's default of the time at which it was written. A check
// may run out of time, so it reads the most telling dates first: that of "config", which a renewal extends last, then a sample
// that is spread over the times of writing, then every other date that no earlier check has read (lock-watermark.ts).
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import type { RepositoryObjectLock } from "../../../engines/backup/repository-contract.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type BucketLocation, type Environment, openBucket } from "./bucket.ts";
import type { Bucket, CurrentObject, ObjectLock } from "./contract.ts";
import { type LockWatermarkCache, lockWatermarkCache } from "./lock-watermark.ts";

const DAY_MS = 86_400_000;
/** Retention is extended when less than this fraction of it remains, which allows for failed attempts. */
const RENEWED_AT = 2 / 3;
/** With less than this fraction left, renewals have failed or do not run. */
const ENDING_AT = 1 / 4;
const SAMPLE_SIZE = 400;
const OBJECTS_PER_WATERMARK = 400;
/** An object may be listed this long after its time of writing, because of a slow upload or clock skew. */
const LISTED_WITHIN_MS = 1_800_000;
const AT_ONCE = 16;
/** So many refusals have a common cause. */
const REFUSALS_MAX = 100;

export type DeletionProtection =
  | { readonly kind: "none" }
  /** The repository is locked, but new objects are not, or it is unknown for how long. */
  | { readonly kind: "broken"; readonly cause: string; readonly remedy: string }
  /** `until` is the earliest end of a lock that was read, and is null if `key` has none. */
  | {
      readonly kind: "locked";
      readonly lock: ObjectLock;
      readonly key: string;
      readonly until: string | null;
    };

async function forEachConcurrently<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  const next = items.values();
  let hasFailed = false;
  const work = async (): Promise<void> => {
    for (const item of next) {
      if (hasFailed) return;
      await act(item).catch((cause: unknown) => {
        hasFailed = true;
        throw cause;
      });
    }
  };
  for (const result of await Promise.allSettled(Array.from({ length: AT_ONCE }, work)))
    if (result.status === "rejected") throw result.reason;
}

const configKey = ({ prefix }: Bucket): string => `${prefix}config`;

/** Returns the current objects other than "config" and restic's lock files, the oldest first. */
async function usedObjects(bucket: Bucket, signal: AbortSignal): Promise<CurrentObject[]> {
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
  return objects.filter(({ key }) => isOwn(key)).sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

/** Includes the first and the last item. */
function spreadSample<T>(items: readonly T[]): T[] {
  const step = Math.max(1, (items.length - 1) / (SAMPLE_SIZE - 1));
  const chosen = new Set(Array.from({ length: SAMPLE_SIZE }, (_, index) => Math.round(index * step)));
  return items.filter((_, index) => chosen.has(index));
}

interface LockSearch {
  /** The search ends at the first lock with less than this fraction of the period left. */
  readonly leastShare: number;
  readonly cache?: LockWatermarkCache | undefined;
}

/** Throws if it is unknown whether the bucket uses Object Lock, or if the S3 server fails. */
export async function readDeletionProtection(
  bucket: Bucket,
  clock: Clock,
  signal: AbortSignal,
  search: LockSearch = { leastShare: ENDING_AT },
): Promise<DeletionProtection> {
  const lock = await bucket.objectLock(signal).catch((cause: unknown) => {
    if (cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES") return cause;
    throw cause;
  });
  if (lock === null || lock instanceof OutlastError) return await withoutDefault(bucket, lock, clock, signal);
  try {
    return { kind: "locked", lock, ...(await findEarliestLock(bucket, lock, search, clock, signal)) };
  } catch (cause) {
    if (!(cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES")) throw cause;
    const { what, next } = cause.failure;
    return { kind: "broken", cause: `the locks can be neither checked nor renewed: ${what}`, remedy: next };
  }
}

async function findEarliestLock(
  bucket: Bucket,
  lock: ObjectLock,
  { leastShare, cache }: LockSearch,
  clock: Clock,
  signal: AbortSignal,
) {
  const nowMs = Date.parse(clock.wall());
  const isShort = (until: string | null) => remainingShare({ lock, until }, nowMs) < leastShare;
  const ofConfig = await bucket.retention(configKey(bucket), signal);
  let earliest = { key: configKey(bucket), until: ofConfig === "deleted" ? null : (ofConfig?.until ?? null) };
  if (isShort(earliest.until)) return earliest;
  const alreadyRead = new Set<string>();
  const read = (objects: readonly CurrentObject[]) =>
    forEachConcurrently(objects, async ({ key }) => {
      if (isShort(earliest.until) || alreadyRead.has(key)) return;
      alreadyRead.add(key);
      const retention = await bucket.retention(key, signal);
      if (retention === "deleted") return;
      const until = retention?.until ?? null;
      if ((until ?? "") < (earliest.until ?? "")) earliest = { key, until };
    });
  const objects = await usedObjects(bucket, signal);
  await read(spreadSample(objects));
  const cached = await cache?.read();
  const known = cached == null || isShort(cached.lockedUntil) ? null : cached;
  const unread = objects.filter(({ at }) => !(known !== null && Date.parse(at) < known.writtenBeforeMs));
  for (let start = 0; start < unread.length; start += OBJECTS_PER_WATERMARK) {
    const end = start + OBJECTS_PER_WATERMARK;
    await read(unread.slice(start, end));
    const { until } = earliest;
    if (until === null || isShort(until)) break;
    await cache?.write({
      writtenBeforeMs: Math.min(Date.parse(unread[end]?.at ?? clock.wall()), nowMs - LISTED_WITHIN_MS),
      lockedUntil: known !== null && known.lockedUntil < until ? known.lockedUntil : until,
    });
  }
  return earliest;
}

/** The repository's own retention shows whether the bucket is meant to protect it. */
async function withoutDefault(
  bucket: Bucket,
  refusal: OutlastError | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<DeletionProtection> {
  const retention = await bucket.retention(configKey(bucket), signal).catch((cause: unknown) => {
    // Without a default retention, a user has no reason to grant the permission to read an object's.
    if (!(cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES")) throw cause;
    if (refusal === null) return null;
    throw definiteError(
      "BUCKET_REFUSES",
      3,
      `it is unknown whether the bucket uses Object Lock: ${refusal.failure.what}`,
      refusal.failure.where,
      refusal.failure.next,
    );
  });
  if (retention === null || retention === "deleted") return { kind: "none" };
  if (refusal !== null)
    return {
      kind: "broken",
      cause: `the locks cannot be renewed, and end at ${retention.until}: ${refusal.failure.what}`,
      remedy: refusal.failure.next,
    };
  if (retention.until < clock.wall()) return { kind: "none" };
  return {
    kind: "broken",
    cause: `the bucket no longer has a default retention, so new backups are not locked, and older ones only until ${retention.until}`,
    remedy: "find out who removed it, set it again, and run 'outlast backup now'",
  };
}

const remainingShare = (
  { lock, until }: { readonly lock: ObjectLock; readonly until: string | null },
  nowMs: number,
): number => (until === null ? 0 : (Date.parse(until) - nowMs) / (lock.days * DAY_MS));

/** Pure. */
export function objectLockProblems(found: DeletionProtection, nowMs: number): Problem[] {
  if (found.kind === "broken") return [failing("OBJECT_LOCK_ENDING", found.cause, found.remedy)];
  if (found.kind === "none" || remainingShare(found, nowMs) >= ENDING_AT) return [];
  const { key, until, lock } = found;
  return [
    failing(
      "OBJECT_LOCK_ENDING",
      `the bucket locks objects for ${lock.days} days, but ${key} is ${until === null ? "not locked" : `locked only until ${until}`}`,
      "run 'outlast backup now', which renews the locks or says why it cannot",
    ),
  ];
}

/**
 * Extends retention to the bucket's default period, counted from now. Does nothing if enough of the period remains. Throws
 * OBJECT_LOCK_ENDING (exit 1) if the repository is meant to be locked and an object was not renewed.
 */
export async function extendObjectLock(
  bucket: Bucket,
  clock: Clock,
  signal: AbortSignal,
  cache?: LockWatermarkCache,
): Promise<void> {
  const nowMs = Date.parse(clock.wall());
  const found = await readDeletionProtection(bucket, clock, signal, { leastShare: RENEWED_AT, cache });
  const notRenewed = (what: string, next: string): OutlastError =>
    definiteError("OBJECT_LOCK_ENDING", 1, what, `the objects under /${bucket.prefix}`, next);
  if (found.kind === "broken") throw notRenewed(found.cause, found.remedy);
  if (found.kind === "none" || remainingShare(found, nowMs) > RENEWED_AT) return;
  const until = new Date(nowMs + found.lock.days * DAY_MS);
  const refusals: OutlastError[] = [];
  // One object's refusal must not leave the others unprotected.
  const renew = async (key: string): Promise<void> => {
    if (refusals.length >= REFUSALS_MAX) return;
    await renewObject(bucket, key, found.lock.mode, until, signal).catch((cause: unknown) => {
      if (!(cause instanceof OutlastError)) throw cause;
      refusals.push(cause);
    });
  };
  const objects = await usedObjects(bucket, signal).catch((cause: unknown) => {
    if (!(cause instanceof OutlastError)) throw cause;
    throw notRenewed(`the locks were not renewed: ${cause.failure.what}`, cause.failure.next);
  });
  await forEachConcurrently(objects, ({ key }) => renew(key));
  if (refusals.length === 0) await renew(configKey(bucket));
  const failure = refusals[0]?.failure;
  if (failure !== undefined)
    throw notRenewed(
      `the locks of ${refusals.length < REFUSALS_MAX ? "" : "at least "}${refusals.length} objects were not renewed; for ${failure.where}, ${failure.what}`,
      failure.next,
    );
}

/** S3 refuses to shorten a retention or to weaken its mode, so a refusal may only mean that the object is better protected. */
async function renewObject(
  bucket: Bucket,
  key: string,
  mode: ObjectLock["mode"],
  until: Date,
  signal: AbortSignal,
): Promise<void> {
  try {
    await bucket.retain(key, mode, until, signal);
  } catch (cause) {
    if (!(cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES")) throw cause;
    const present = await bucket.retention(key, signal);
    if (present === "deleted" || (present !== null && Date.parse(present.until) >= until.getTime() - 1_000))
      return;
    if (present === null || present.mode === mode) throw cause;
    await bucket.retain(key, present.mode, until, signal);
  }
}

function describeDeletionProtection(found: DeletionProtection): string {
  if (found.kind === "none")
    return "none: anyone with the credentials can delete all backups. Use a bucket with object lock (docs/how-to/backup.md)";
  if (found.kind === "broken" || found.until === null) return "incomplete";
  return `until ${found.until}${found.lock.mode === "COMPLIANCE" ? "" : ", except against users who may bypass the object lock"}`;
}

/** Opens the bucket anew for each call, so that rotated keys are read. */
export const repositoryObjectLock = (
  place: BucketLocation,
  env: Environment,
  clock: Clock,
  cacheFolder: string,
): RepositoryObjectLock => ({
  async check(signal) {
    const found = await readDeletionProtection(await openBucket(place, env), clock, signal, {
      leastShare: ENDING_AT,
      cache: lockWatermarkCache(cacheFolder, place.address),
    });
    return {
      problems: objectLockProblems(found, Date.parse(clock.wall())),
      protection: describeDeletionProtection(found),
    };
  },
  renew: async (signal) =>
    extendObjectLock(
      await openBucket(place, env),
      clock,
      signal,
      lockWatermarkCache(cacheFolder, place.address),
    ),
});
