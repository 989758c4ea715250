import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type Problem, warning } from "../../../core/problem.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { currentHost, withHost } from "../../host.ts";
import { startLossReview } from "../workflow/review-loss.ts";
import type { LossReviewRecord } from "../../state-machine/workflows/history-records.ts";
import { type SavedDataOptions, startSavedData } from "./saved-data.ts";

const DAY_MS = 86_400_000;
const REPORT = "divergent/1-before-epoch-2.txt";

async function siteWithSavedData(context: TestContext) {
  const directory = await mkdtemp(join(tmpdir(), "saved-data-"));
  context.after(() => removeTree(directory));
  for (const name of ["divergent", "member", "member-before-1", "member-before-2/data"])
    await mkdir(join(directory, name), { recursive: true });
  await symlink(join(directory, "member"), join(directory, "member-before-2/data/tablespace"));
  await writeFile(join(directory, REPORT), "");
  const site = { nowMs: 0, problems: [] as Problem[], mayHaveDiscardedWrites: false };
  const reviews: LossReviewRecord[] = [];
  const stop = new AbortController();
  const restoredAtMs = new Map<string, number>();
  const host = { ...currentHost(), changedAtMs: async (path: string) => restoredAtMs.get(path) ?? 0 };
  const shared = {
    site: "paris",
    clock: { sleep: async () => {}, nowMs: () => site.nowMs, wall: () => new Date(site.nowMs).toISOString() },
    log: { info: () => {}, warning: assert.fail },
    signal: stop.signal,
  } as unknown as SavedDataOptions;
  const savedData = startSavedData({
    ...shared,
    dataDirectory: directory,
    spec: { memberDirectory: join(directory, "member") },
    engine: {},
    metadataFile: { current: () => site } as unknown as SavedDataOptions["metadataFile"],
    problems: { all: () => site.problems },
    readReviews: async () => reviews,
  });
  const { review } = startLossReview({
    ...shared,
    decisions: { state: () => assert.fail("a review needs no state") },
    history: async () => [],
    readReviews: async () => reviews,
    savedData: async () => ({ paris: savedData.paths(), london: null }),
    historyRecorder: {
      recordReview: async (record) => reviews.push({ ...record, at: shared.clock.wall() }) > 0,
    },
  });
  return {
    site,
    directory,
    stop,
    run: (more: Partial<typeof host>) => withHost({ ...host, ...more }, () => savedData.run()),
    async restore(path: string) {
      await writeFile(join(directory, path), "");
      restoredAtMs.set(join(directory, path), site.nowMs);
    },
    review: () => review({ by: "ada", reason: "checked" }, null),
    has: (path: string) => existsSync(join(directory, path)),
    async wait(days: number) {
      site.nowMs += days * DAY_MS;
      await withHost(host, () => savedData.poll());
    },
  };
}

test("saved data is removed a week after the review that named it, and nothing else is", async (context) => {
  const { directory, review, has, wait } = await siteWithSavedData(context);
  await wait(100);
  assert.ok(has(REPORT) && has("member-before-1"), "age alone removes nothing");
  const removeAt = new Date(107 * DAY_MS).toISOString();
  const removals = ["member-before-1", REPORT].map((path) => ({ site: "paris", path, removeAt }));
  assert.deepEqual(await review(), { epochs: [], removals, uncheckedSites: ["london"] });
  await wait(6);
  assert.deepEqual(await review(), { epochs: [], removals, uncheckedSites: ["london"] }, "the date stands");
  assert.ok(has(REPORT) && has("member-before-1"));
  await writeFile(join(directory, "divergent/later.txt"), "");
  await wait(1);
  assert.deepEqual([REPORT, "member-before-1"].filter(has), []);
  assert.ok(["divergent/later.txt", "member-before-2", "member"].every(has));
});

test("a notice of unreviewed writes, or a rewind that is under way, keeps the data from reviews and from removal", async (context) => {
  const notice = warning("DIVERGENT_WRITES_UNREVIEWED", "what", "next");
  for (const hold of [{ problems: [notice] }, { mayHaveDiscardedWrites: true }]) {
    const { site, review, has, wait } = await siteWithSavedData(context);
    await wait(1);
    await review();
    Object.assign(site, hold);
    await wait(30);
    assert.ok(has(REPORT));
    assert.deepEqual(await review(), { epochs: [], removals: [], uncheckedSites: ["london"] });
  }
});

test("a path that returns after its review stays until a week after another one", async (context) => {
  const { review, restore, has, wait } = await siteWithSavedData(context);
  await wait(1);
  await review();
  await wait(8);
  await restore(REPORT);
  await wait(30);
  assert.ok(has(REPORT));
  await review();
  await wait(6);
  assert.ok(has(REPORT));
  await wait(1);
  assert.ok(!has(REPORT));
});

test("an agent that stops does not wait for a removal, and starts no other", async (context) => {
  const { site, stop, run, review, wait } = await siteWithSavedData(context);
  await wait(1);
  await review();
  site.nowMs += 8 * DAY_MS;
  const removal = Promise.withResolvers<void>();
  let started = 0;
  await run({
    removeTree() {
      started += 1;
      stop.abort();
      return removal.promise;
    },
  });
  removal.resolve();
  await setImmediate();
  assert.equal(started, 1);
});
