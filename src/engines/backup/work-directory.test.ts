import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { holdsSpool } from "./work-directory.ts";

const LAYOUTS: readonly (readonly [files: readonly string[], isSpool: boolean])[] = [
  [["spool.json"], true],
  [["set-aside-x/spool.json"], true],
  [["received-1a/spool.json"], true],
  [["received-1a/mysql-bin.000012"], true],
  [["cluster", "log/000000010000000000000003.partial"], true],
  [["batch/log/outlast-log.000012", "trial/binlog.000001"], false],
];

test("the spools of this and of earlier releases are found, for one workload and for a group", async (t) => {
  for (const [files, isSpool] of LAYOUTS)
    for (const workload of ["", "shop"]) {
      const directory = await mkdtemp(join(tmpdir(), "outlast-work-"));
      t.after(() => rm(directory, { recursive: true }));
      for (const path of files.map((file) => join(directory, workload, file))) {
        await mkdir(dirname(path), { recursive: true });
        await writeFile(path, "");
      }
      assert.equal(holdsSpool(directory), isSpool, `${workload} ${files.join()}`);
    }
});
