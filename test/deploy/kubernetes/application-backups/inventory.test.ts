// Compares the inventory of generated directory trees with find(1).
import assert from "node:assert/strict";
import { lchownSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { claimInventory } from "../../../../src/deploy/kubernetes/application-backups/job/inventory.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";

const entries = fc.array(
  fc.record({
    parents: fc.array(fc.constantFrom("a", "lost+found", "caf\xe9", "two\nlines"), { maxLength: 3 }),
    isLink: fc.boolean(),
    bytes: fc.nat(5_000),
    user: fc.nat(12),
    group: fc.nat(12),
  }),
  { maxLength: 30 },
);
const FIND = [
  "find",
  ".",
  "-mindepth",
  "1",
  "-path",
  "./lost+found",
  "-prune",
  "-o",
  "-printf",
  "%y %s %U %G\n",
];

test("the inventory agrees with find, also for links and names that are not UTF-8", async ({ signal }) => {
  await fc.assert(
    fc.asyncProperty(entries, async (generated) => {
      await using root = await mkdtempDisposable(join(tmpdir(), "outlast-inventory-"));
      const pathOf = (names: string[]) => Buffer.from(join(root.path, ...names), "latin1");
      for (const [index, { parents, isLink, bytes, user, group }] of generated.entries()) {
        mkdirSync(pathOf(parents), { recursive: true });
        const path = pathOf([...parents, `${index}\xff`]);
        if (isLink) symlinkSync(root.path, path);
        else writeFileSync(path, Buffer.alloc(bytes));
        if (process.getuid?.() === 0) lchownSync(path, user, group);
      }
      const { stdout } = await runCommandOk(FIND, { cwd: root.path });
      const rows = (stdout.match(/.+/g) ?? []).map((line) => line.split(" "));
      const sizes = rows.filter(([type]) => type === "f").map(([, size]) => Number(size));
      const ids = (column: number) =>
        [...new Set(rows.map((row) => Number(row[column])))].sort((a, b) => a - b);
      assert.deepEqual(await claimInventory(root.path, ["lost+found"], signal), {
        files: sizes.length,
        bytes: sizes.reduce((sum, size) => sum + size, 0),
        users: ids(2),
        groups: ids(3),
      });
    }),
    { numRuns: 40 },
  );
});
