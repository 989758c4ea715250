// Checks and extends the S3 Object Lock retention of a repository's objects.
//
// Object Lock protects an object from deletion for a number of days, whatever credentials are used. New backups reuse
// data stored by older ones, so retention is extended for as long as an object is in use.
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import type { RepositoryObjectLock } from "../../../engines/backup/repository-contract.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { forEachConcurrently } from "../../../platform/runtime/for-each-concurrently.ts";
import { type BucketLocation, type Environment, openBucket } from "./bucket.ts";
import type { Bucket, ObjectLock } from "./contract.ts";
import {
  configKey,
  type EarliestLock,
  findEarliestLock,
  LISTED_WITHIN_MS,
  type LockSearchTask,
  usedObjects,
} from "./lock-search.ts";
import { type LockWatermarkCache, lockWatermarkCache } from "./lock-watermark.ts";

const DAY_MS = 86_400_000;
/** Retention is extended when less than this fraction of it remains, which allows for failed attempts. */
const RENEW_BELOW_FRACTION = 2 / 3;
/** With less than this fraction left, renewals have failed or do not run. */
const ALARM_BELOW_FRACTION = 1 / 4;
/** A check relies on an earlier reading of a GOVERNANCE lock for this long. A renewal does for half as long, which keeps the readings fresh. */
const READING_AGE_MAX_MS = DAY_MS;
const RETENTION_PRECISION_MS = 1_000;
/** So many refusals have a common cause. */
const REFUSALS_MAX = 100;

export type DeletionProtection =
  | { readonly kind: "none" }
  /** The repository is locked, but new objects are not, or it is unknown for how long. */
  | { readonly kind: "broken"; readonly cause: string; readonly remedy: string }
  | ({ readonly kind: "locked"; readonly lock: ObjectLock } & EarliestLock);

interface LockSearch extends Partial<Pick<LockSearchTask, "readingAgeMaxMs" | "cache">> {
  /** The search ends at the first lock with less than this fraction of the period left. */
  readonly minRemainingFraction: number;
}

/** Throws if it is unknown whether the bucket uses Object Lock, or if the S3 server fails. */
export async function readDeletionProtection(
  bucket: Bucket,
  clock: Clock,
  signal: AbortSignal,
  { minRemainingFraction, readingAgeMaxMs = 0, cache }: LockSearch = {
    minRemainingFraction: ALARM_BELOW_FRACTION,
  },
): Promise<DeletionProtection> {
  const lock = await bucket.objectLock(signal).catch((cause: unknown) => {
    if (cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES") return cause;
    throw cause;
  });
  if (lock === null || lock instanceof OutlastError) return await withoutDefault(bucket, lock, clock, signal);
  const nowMs = Date.parse(clock.wall());
  const isShort = (until: string | null) => remainingFraction({ lock, until }, nowMs) < minRemainingFraction;
  try {
    const earliest = await findEarliestLock({ bucket, nowMs, isShort, readingAgeMaxMs, cache, signal });
    return { kind: "locked", lock, ...earliest };
  } catch (cause) {
    if (!(cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES")) throw cause;
    const { what, next } = cause.failure;
    return { kind: "broken", cause: `the locks can be neither checked nor renewed: ${what}`, remedy: next };
  }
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

const remainingFraction = (
  { lock, until }: { readonly lock: ObjectLock; readonly until: string | null },
  nowMs: number,
): number => (until === null ? 0 : (Date.parse(until) - nowMs) / (lock.days * DAY_MS));

/** Pure. */
export function objectLockProblems(protection: DeletionProtection, nowMs: number): Problem[] {
  if (protection.kind === "broken")
    return [failing("OBJECT_LOCK_ENDING", protection.cause, protection.remedy)];
  if (protection.kind === "none" || remainingFraction(protection, nowMs) >= ALARM_BELOW_FRACTION) return [];
  const { key, until, lock } = protection;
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
  const protection = await readDeletionProtection(bucket, clock, signal, {
    minRemainingFraction: RENEW_BELOW_FRACTION,
    readingAgeMaxMs: READING_AGE_MAX_MS / 2,
    cache,
  });
  const notRenewed = (what: string, next: string): OutlastError =>
    definiteError("OBJECT_LOCK_ENDING", 1, what, `the objects under /${bucket.prefix}`, next);
  if (protection.kind === "broken") throw notRenewed(protection.cause, protection.remedy);
  if (protection.kind === "none" || remainingFraction(protection, nowMs) > RENEW_BELOW_FRACTION) return;
  const until = new Date(nowMs + protection.lock.days * DAY_MS);
  const refusals: OutlastError[] = [];
  let hasRevocable = false;
  // One object's refusal must not leave the others unprotected.
  const renew = async (key: string): Promise<void> => {
    if (refusals.length >= REFUSALS_MAX) return;
    const mode = await renewObject(bucket, key, protection.lock.mode, until, signal).catch(
      (cause: unknown) => {
        if (!(cause instanceof OutlastError)) throw cause;
        refusals.push(cause);
      },
    );
    hasRevocable ||= mode !== "COMPLIANCE";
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
  await cache?.write({
    writtenBeforeMs: nowMs - LISTED_WITHIN_MS,
    lockedUntil: new Date(until.getTime() - RETENTION_PRECISION_MS).toISOString(),
    revocableSinceMs: hasRevocable ? nowMs : null,
  });
}

/**
 * Returns the object's mode. S3 refuses to shorten a retention or to weaken its mode, so a refusal may only mean that the object
 * is better protected.
 */
async function renewObject(
  bucket: Bucket,
  key: string,
  mode: ObjectLock["mode"],
  until: Date,
  signal: AbortSignal,
): Promise<ObjectLock["mode"]> {
  try {
    await bucket.retain(key, mode, until, signal);
    return mode;
  } catch (cause) {
    if (!(cause instanceof OutlastError && cause.failure.code === "BUCKET_REFUSES")) throw cause;
    const current = await bucket.retention(key, signal);
    if (current === "deleted") return mode;
    if (current !== null && Date.parse(current.until) >= until.getTime() - RETENTION_PRECISION_MS)
      return current.mode;
    if (current === null || current.mode === mode) throw cause;
    await bucket.retain(key, current.mode, until, signal);
    return current.mode;
  }
}

function describeDeletionProtection(protection: DeletionProtection): string {
  if (protection.kind === "none")
    return "none: anyone with the credentials can delete all backups. Use a bucket with object lock (docs/how-to/backup.md)";
  if (protection.kind === "broken" || protection.until === null) return "incomplete";
  const { until, lock, revocableSinceMs: sinceMs } = protection;
  const bypass =
    lock.mode === "COMPLIANCE" && sinceMs === null
      ? ""
      : ", except against users who may bypass the object lock";
  const age = sinceMs === null ? "" : `; some locks were last read at ${new Date(sinceMs).toISOString()}`;
  return `until ${until}${bypass}${age}`;
}

/** Opens the bucket anew for each call, so that rotated keys are read. */
export const repositoryObjectLock = (
  location: BucketLocation,
  env: Environment,
  clock: Clock,
  cacheDirectory: string,
): RepositoryObjectLock => ({
  async check(signal, distrustsCache = false) {
    const protection = await readDeletionProtection(await openBucket(location, env), clock, signal, {
      minRemainingFraction: ALARM_BELOW_FRACTION,
      readingAgeMaxMs: distrustsCache ? 0 : READING_AGE_MAX_MS,
      cache: lockWatermarkCache(cacheDirectory, location.address),
    });
    return {
      problems: objectLockProblems(protection, Date.parse(clock.wall())),
      protection: describeDeletionProtection(protection),
    };
  },
  renew: async (signal) =>
    extendObjectLock(
      await openBucket(location, env),
      clock,
      signal,
      lockWatermarkCache(cacheDirectory, location.address),
    ),
});
