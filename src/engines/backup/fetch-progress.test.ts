import assert from "node:assert/strict";
import { test } from "node:test";
import { EXAMPLE_BACKUP_RECORD } from "../../../test/support/example-backup-record.ts";
import { clockOn, startVirtualTime } from "../../../test/support/virtual-time.ts";
import { withFetchProgress } from "./fetch-progress.ts";
import type { BackupRepository } from "./repository-contract.ts";

const { signal } = new AbortController();
/** The megabytes that arrive in each second. */
const SNAPSHOTS: Record<string, readonly number[]> = {
  done: [500],
  quick: [10, 10],
  stalling: [...Array(10).fill(10), ...Array(10).fill(0), ...Array(6).fill(10)],
};

async function linesOf(fetched: readonly string[], isSizeKnown = true): Promise<string[]> {
  const clock = clockOn(startVirtualTime());
  const repository: Pick<BackupRepository, "stream" | "storedBytes"> = {
    async stream(snapshot, _file, _consumer, { progress }) {
      let bytes = 0;
      for (const megabytes of SNAPSHOTS[snapshot] ?? []) {
        await clock.sleep(999);
        progress?.((bytes += megabytes * 1e6));
      }
    },
    async storedBytes(snapshots) {
      if (!isSizeKnown) throw new SyntaxError("no JSON");
      return snapshots.flatMap((id) => SNAPSHOTS[id] ?? []).reduce((sum, each) => sum + each * 1e6, 0);
    },
  };
  const lines: string[] = [];
  const task = withFetchProgress(
    { repository: repository as BackupRepository, signal, progress: (line: string) => void lines.push(line) },
    [{ ...EXAMPLE_BACKUP_RECORD, parts: Object.keys(SNAPSHOTS) }],
    clock,
  );
  for (const id of fetched) await task.repository.stream(id, "/", { argv: [] }, { signal });
  return lines;
}

test("a slow fetch shows its remaining time and its stalls, without the parts that an earlier attempt has fetched", async () => {
  assert.deepEqual(await linesOf(["quick", "stalling"]), [
    "fetched 50 of 180 MB, 10.0 MB/s, about 13 s left",
    "fetched 100 of 180 MB, 10.0 MB/s, about 8 s left",
    "fetched 120 of 180 MB, 8.0 MB/s, about 8 s left",
    "fetched 120 of 180 MB, and nothing in the last 8.01 s",
    "fetched 150 of 180 MB, 6.0 MB/s, about 5 s left",
  ]);
});

test("a quick fetch prints nothing, and an unknown size fails none", async () => {
  assert.deepEqual(await linesOf(["quick"]), []);
  assert.ok((await linesOf(["stalling"], false)).includes("the remaining time is unknown: no JSON"));
});
