import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { movePreservedUndoLogs } from "./undo-log.ts";

test("preserved writes are moved out of a replica, and replace none that were moved before", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-undo-"));
  t.after(() => rm(directory, { recursive: true }));
  const [replica, target] = [join(directory, "volume"), join(directory, "divergent")];
  const name = "only-here-before-epoch-2";
  await mkdir(replica);
  await writeFile(join(replica, "image"), "");
  for (const content of ["first", "second"]) {
    await writeFile(join(replica, name), content);
    await movePreservedUndoLogs(replica, target);
  }
  const contents = await Promise.all([name, `${name}.2`].map((each) => readFile(join(target, each), "utf8")));
  assert.deepEqual([contents, await readdir(replica)], [["first", "second"], ["image"]]);
});
