// The watcher's records against the truth of a simulated database.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { watchedAvailability } from "../../../src/verify/audit/availability.ts";
import { simulateWatch, START_MS } from "./simulated-watch.ts";
import { watchProblems } from "../../../src/storage/proof/watch-problems.ts";

const HOUR_MS = 3_600_000;
const near = (actual: number | null | undefined, expected: number, marginMs: number, label = "") =>
  assert.ok(
    actual != null && Math.abs(actual - expected) <= marginMs,
    `${label} ${actual} is not near ${expected}`,
  );

test("each of a generated series of outages is recorded once, with its length and its lost writes", async () => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const [random, { clock, database, lose, records, watchDuring }] = [seededRandom(seed), simulateWatch()];
    const truth: { downMs: number; lost: number }[] = [];
    await watchDuring(async () => {
      while (truth.length < 20) {
        await clock.sleep(40_000 + random.below(300_000));
        const downMs = 1_100 + random.below(60_000);
        database.isUp = false;
        truth.push({ downMs, lost: random.next() < 0.5 ? 0 : lose(1 + random.below(20)) });
        await clock.sleep(downMs);
        database.isUp = true;
      }
      await clock.sleep(400_000);
    });
    const incidents = records("incident");
    assert.deepEqual(
      incidents.map(({ result }) => result.lostWrites),
      truth.map(({ lost }) => lost),
      `seed ${seed}`,
    );
    for (const [at, { downMs, lost }] of truth.entries()) {
      const {
        result,
        objectives: [rto, rpo],
      } = incidents[at] ?? assert.fail();
      near(result.rtoMs, downMs, 2_000, `seed ${seed}`);
      assert.ok(rto?.met === null || rto?.met === downMs <= 30_000);
      assert.equal(rpo?.met, lost === 0);
    }
    const [watch] = watchedAvailability(records("watch"), START_MS, Date.parse(clock.wall()));
    near(
      watch?.unavailableMs,
      truth.reduce((sum, { downMs }) => sum + downMs, 0),
      1_000 * truth.length,
    );
  }
});

test("a watcher that is killed during an outage reports it afterwards, and its absence is neither uptime nor downtime", async () => {
  const { clock, database, lose, records, watchDuring } = simulateWatch();
  await watchDuring(async () => {
    await clock.sleep(100_500);
    database.isUp = false;
    await clock.sleep(50_000);
  });
  lose(7);
  await clock.sleep(600_000);
  database.isUp = true;
  await watchDuring(() => clock.sleep(30_000));
  const [{ result, objectives } = assert.fail(), ...others] = records("incident");
  assert.deepEqual(
    [others, result.rtoMs, result.lostWrites, objectives.map(({ met }) => met)],
    [[], null, 7, [false, false]],
  );
  const [watch] = watchedAvailability(records("watch"), START_MS, Date.parse(clock.wall()));
  near(watch?.unavailableMs, 50_000, 6_000);
  near(watch?.gapMs, 600_000, 20_000);
});

test("a gap alone is no incident, but writes that were lost in it are", async () => {
  for (const lost of [0, 5]) {
    const { clock, lose, records, watchDuring } = simulateWatch();
    await watchDuring(() => clock.sleep(100_500));
    if (lost > 0) lose(lost + 1); // The last write came after the state was saved.
    await clock.sleep(60_000);
    await watchDuring(() => clock.sleep(120_000));
    assert.deepEqual(
      records("incident").map(({ result }) => [result.rtoMs, (result.lostWrites ?? 0) >= lost]),
      lost === 0 ? [] : [[null, true]],
    );
  }
});

test("a restore that takes the watcher's table away is a loss of unknown size, and not an endless outage", async () => {
  const { clock, database, records, watchDuring } = simulateWatch();
  await watchDuring(async (watcher) => {
    await clock.sleep(100_500);
    database.runs.clear();
    await clock.sleep(60_000);
    assert.deepEqual(watcher.observation().problems, []);
  });
  const [{ result, objectives } = assert.fail(), ...others] = records("incident");
  assert.deepEqual([others, result.lostWrites, objectives[1]?.met], [[], null, false]);
});

test("the rows and the state stay bounded, even if old runs cannot be removed", async () => {
  const { clock, database, saved, records, watchDuring } = simulateWatch();
  const rows = () => [...database.runs.values()].reduce((sum, { length }) => sum + length, 0);
  await watchDuring(async (watcher) => {
    await clock.sleep(7 * HOUR_MS);
    assert.ok(database.runs.size === 1 && rows() < 4_000);
    database.mayRemove = false;
    await clock.sleep(30 * HOUR_MS);
    const stopped = rows();
    await clock.sleep(HOUR_MS);
    assert.deepEqual([rows(), watcher.observation().problems.length], [stopped, 1]);
    database.mayRemove = true;
    await clock.sleep(HOUR_MS);
    assert.ok(rows() < 4_000 && JSON.stringify(saved()).length < 1_000);
    assert.deepEqual(watcher.observation().problems, []);
  });
  assert.deepEqual(records("incident"), []);
});

test("while nothing can be read back, outages stay apart, their loss is unknown, and the rows stay bounded", async () => {
  const { clock, database, records, watchDuring } = simulateWatch();
  database.mayRead = false;
  await watchDuring(async (watcher) => {
    for (const upMs of [100_500, 300_000]) {
      await clock.sleep(upMs);
      database.isUp = false;
      await clock.sleep(3_000);
      database.isUp = true;
    }
    await clock.sleep(7 * HOUR_MS);
    assert.deepEqual(
      watcher.observation().problems.map(({ code }) => code),
      ["READ_BACK_INCOMPLETE"],
    );
  });
  assert.deepEqual(
    records("incident").map(({ result }) => [result.rtoMs, result.lostWrites]),
    [
      [3_000, null],
      [3_000, null],
    ],
  );
  assert.ok([...database.runs.values()].flat().length < 5_000);
  assert.deepEqual(
    watchProblems(records("watch"), Date.parse(clock.wall())).map(({ severity }) => severity),
    ["unknown"],
  );
});

test("a target that forgets its data but goes on accepting writes loses only the earlier ones, once", async () => {
  const { clock, database, records, watchDuring } = simulateWatch();
  await watchDuring(async () => {
    await clock.sleep(100_500);
    database.runs.set("wfirst", []);
    await clock.sleep(7 * HOUR_MS);
  });
  const [{ limitations } = assert.fail(), ...others] = records("incident");
  assert.deepEqual(others, []);
  assert.match(String(limitations), /101 writes are known to be lost/);
});

test("a target that fails every few seconds for hours keeps its rows bounded", async () => {
  const { clock, database, watchDuring } = simulateWatch();
  await watchDuring(async () => {
    for (let passedMs = 0; passedMs < 7 * HOUR_MS; passedMs += 7_000) {
      await clock.sleep(6_000);
      database.isUp = false;
      await clock.sleep(1_000);
      database.isUp = true;
    }
  });
  assert.ok([...database.runs.values()].flat().length < 5_000);
});
