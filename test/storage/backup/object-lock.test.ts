import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { DAY_MS, startLockedBucket } from "./locked-bucket.ts";

const signal = AbortSignal.timeout(240_000);

test("whatever happens to the default retention, status fails exactly if an object's lock is ending, and a renewal repairs it", async () => {
  const step = fc.record({
    lock: fc.record({ mode: fc.constantFrom("COMPLIANCE", "GOVERNANCE"), days: fc.constantFrom(1, 14, 30) }),
    writesUnlocked: fc.boolean(),
    written: fc.nat(3),
    waitedDays: fc.constantFrom(0, 0.9, 5, 12),
    renews: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 4 }), async (steps) => {
    using bucket = await startLockedBucket();
    const { state, objectLock } = bucket;
    for (const [index, { lock, writesUnlocked, written, waitedDays, renews }] of steps.entries()) {
      state.lock = writesUnlocked ? null : lock;
      if (index === 0) bucket.put("config");
      for (let count = 0; count < written; count += 1) bucket.put(`data/${index}-${count}`);
      state.lock = lock;
      state.nowMs += waitedDays * DAY_MS;
      if (renews) {
        await objectLock.renew(signal);
        assert.ok(bucket.daysLeft() > (lock.days * 2) / 3, `${bucket.daysLeft()} days are left`);
      }
      const { problems } = await objectLock.check(signal);
      assert.equal(problems.length > 0, bucket.daysLeft() < lock.days / 4);
    }
  });
  await fc.assert(property, { seed: 51, numRuns: 25 });
});

async function expiringBucket(objects = 20) {
  const bucket = await startLockedBucket();
  bucket.state.lock = { mode: "COMPLIANCE", days: 14 };
  bucket.put("config");
  for (let count = 0; count < objects; count += 1) bucket.put(`data/${count}`);
  bucket.state.nowMs += 13 * DAY_MS;
  return bucket;
}

test("a renewal names the permission that it lacks, and status stays red", async () => {
  for (const name of [
    "GetBucketObjectLockConfiguration",
    "ListBucket",
    "GetObjectRetention",
    "PutObjectRetention",
  ]) {
    using bucket = await expiringBucket();
    assert.ok(bucket.state.allowed.delete(`s3:${name}`), `the guide's policy lacks ${name}`);
    await assert.rejects(bucket.objectLock.renew(signal), new RegExp(`OBJECT_LOCK_ENDING .*s3:${name} `));
    const found = await bucket.objectLock.check(signal).then(({ problems }) => problems[0]?.code, String);
    assert.match(found ?? "healthy", /OBJECT_LOCK_ENDING|BUCKET_REFUSES/);
  }
});

test("one refused object does not keep the others from being renewed", async () => {
  using bucket = await expiringBucket(60);
  bucket.state.refused.add("shop/data/0");
  await assert.rejects(
    bucket.objectLock.renew(signal),
    /OBJECT_LOCK_ENDING the locks of 1 objects .*shop\/data\/0/,
  );
  const short = [...bucket.state.objects].filter(
    ([, { retention }]) => (retention?.untilMs ?? 0) < bucket.state.nowMs + 13 * DAY_MS,
  );
  assert.deepEqual(
    short.map(([key]) => key),
    ["shop/config", "shop/data/0"],
  );
});

test("a removed default retention is a problem, but a bucket that never had one is not", async () => {
  using bucket = await expiringBucket();
  bucket.state.lock = null;
  assert.match(
    (await bucket.objectLock.check(signal)).problems[0]?.what ?? "",
    /no longer has a default retention/,
  );
  bucket.put("config");
  for (const permission of ["", "s3:GetBucketObjectLockConfiguration"]) {
    bucket.state.allowed.delete(permission);
    const { problems, protection } = await bucket.objectLock.check(signal);
    assert.deepEqual([problems, protection.split(":")[0]], [[], "none"]);
  }
  bucket.state.allowed.delete("s3:GetObjectRetention");
  await assert.rejects(bucket.objectLock.check(signal), /unknown whether the bucket uses Object Lock/);
});

test("locks that were not renewed are found without a listing, which can exceed the time limit of status", async () => {
  using bucket = await expiringBucket();
  assert.equal((await bucket.objectLock.check(signal)).problems[0]?.code, "OBJECT_LOCK_ENDING");
  assert.equal(bucket.state.requests, 2);
});

test("one short lock in a large repository is found, and old objects are read again only when it ends", async () => {
  using bucket = await startLockedBucket();
  const { state, objectLock } = bucket;
  for (let minute = 0; minute < 1_100; minute += 1) {
    state.lock = { mode: "COMPLIANCE", days: minute === 1_004 ? 5 : 14 };
    bucket.put(minute === 0 ? "config" : `snapshots/${minute}`);
    state.nowMs += 60_000;
  }
  assert.deepEqual((await objectLock.check(signal)).problems, []);
  state.requests = 0;
  const { problems, protection } = await objectLock.check(signal);
  assert.deepEqual([problems, protection], [[], "until 2026-01-06T16:44:00.000Z"]);
  assert.ok(state.requests < 450, `${state.requests} requests`);
  state.nowMs += 2 * DAY_MS;
  assert.match((await objectLock.check(signal)).problems[0]?.what ?? "", /snapshots\/1004 is locked only/);
});

async function governedBucket(objects: number) {
  const bucket = await startLockedBucket();
  const { state } = bucket;
  state.lock = { mode: "GOVERNANCE", days: 14 };
  for (let second = 0; second < objects; second += 1) {
    bucket.put(second === 0 ? "config" : `data/${second}`);
    state.nowMs += 1_000;
  }
  state.nowMs += DAY_MS;
  return {
    ...bucket,
    /** As a user with s3:BypassGovernanceRetention can. */
    unlock: (name: string) => Object.assign(state.objects.get(`shop/${name}`) ?? {}, { retention: null }),
    cause: async (isComplete = false) =>
      (await bucket.objectLock.check(signal, isComplete)).problems[0]?.what ?? "healthy",
  };
}

test("a GOVERNANCE lock that was removed is found by the next check", async () => {
  using bucket = await governedBucket(1_100);
  assert.equal(await bucket.cause(), "healthy");
  bucket.unlock("data/1004");
  assert.match(await bucket.cause(), /data\/1004 is not locked/);
});

test("in a large repository, GOVERNANCE locks are read again in turn, and no reading counts for more than a day", async () => {
  using bucket = await governedBucket(2_600);
  const { state, objectLock } = bucket;
  assert.doesNotMatch((await objectLock.check(signal)).protection, /last read/);
  bucket.unlock("data/2590");
  assert.match((await objectLock.check(signal)).protection, /some locks were last read at/);
  assert.match(await bucket.cause(), /data\/2590 is not locked/);
  await objectLock.renew(signal);
  assert.equal(bucket.daysLeft(), 14);
  bucket.unlock("data/2590");
  assert.match(await bucket.cause(true), /data\/2590 is not locked/, "as 'backup verify' checks");
  await objectLock.renew(signal);
  bucket.unlock("data/2590");
  state.nowMs += DAY_MS;
  assert.match(await bucket.cause(), /data\/2590 is not locked/);
});
