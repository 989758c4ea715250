import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { OutlastError } from "../../core/outcome.ts";
import { holdsSpool, spoolFailure } from "./work-directory.ts";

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

test("the advice for a spool that cannot be written fits the cause, and keeps the spool", () => {
  const adviceFor = (code: string) => {
    const error = spoolFailure(Object.assign(new Error(code), { code, syscall: "open" }), "/srv/work", "WAL");
    assert.ok(error instanceof OutlastError);
    return error.failure.next;
  };
  for (const code of ["EACCES", "EPERM"]) {
    assert.match(adviceFor(code), /chown -R USER: '\/srv\/work'/);
    assert.doesNotMatch(adviceFor(code), /--work-dir|free space/);
  }
  assert.match(adviceFor("ENOSPC"), /free space.*move the whole directory/);
});
