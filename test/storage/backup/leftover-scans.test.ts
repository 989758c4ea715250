// Kills a process while it scans a WAL segment of another tool's repository.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startProcess } from "../../../src/platform/runtime/process.ts";
import { openExternalRepository } from "../../../src/storage/backup/external/repository.ts";
import { until } from "../../support/until.ts";

const SEGMENT = "000000010000000000000002";
const SEGMENT_TIMES = import.meta.resolve("../../../src/storage/backup/external/segment-times.ts");
/** A scan whose download never ends. */
const STUCK_SCAN = `
  const { readSegmentTimes } = await import(${JSON.stringify(SEGMENT_TIMES)});
  const fetchSegments = (_segments, directory) => new Promise(() => {
    process.getBuiltinModule("fs").writeFileSync(directory + "/${SEGMENT}", "rows");
    setTimeout(() => process.exit(), 60_000);
  });
  await readSegmentTimes({ scanCacheDirectory: process.argv[1], fetchSegments }, { segment: {}, next: null });`;

test("the next run removes the segment of a killed scan, but not that of a running one", async (t) => {
  await using cache = await mkdtempDisposable(join(tmpdir(), "outlast-scans-"));
  const unused = () => Promise.reject(new Error("the repository is empty"));
  const repository = openExternalRepository({
    name: "shop",
    location: "pgbackrest:shop",
    errorCode: "PGBACKREST_FAILED",
    scanCacheDirectory: cache.path,
    testRecordDirectory: join(cache.path, "records"),
    progress: () => {},
    readInventory: async () => ({ repos: [1], clusters: [], unreadable: [], problems: [] }),
    fetchSegments: unused,
    findMissingFiles: unused,
    hasWal: unused,
    restore: unused,
    verify: unused,
  });
  const segments = () => globSync(`**/${SEGMENT}`, { cwd: cache.path });
  await using scan = await startProcess(
    [process.execPath, "--input-type=module", "-e", STUCK_SCAN, cache.path],
    {
      stdio: ["ignore", "ignore", "inherit"],
    },
  );
  await until("the segment is in the cache", 30_000, () => segments().length === 1);

  await repository.records(null, t.signal);
  assert.equal(segments().length, 1);

  scan.process.kill("SIGKILL");
  await scan.exited;
  await repository.records(null, t.signal);
  assert.deepEqual(segments(), []);
});
