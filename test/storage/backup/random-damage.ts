// Damages one random file of a repository at a time. The oracle restores every listed backup and the latest point without
// restic's cache. If a restore fails or returns other data, `status` and `list` must fail after `verify`, and `status` already
// before it if a listing shows the damage.
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { cp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import type { TestContext } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";

const SEED = Number(process.env["OUTLAST_TEST_SEED"] ?? 1);
const ROUNDS = 8;

const DAMAGES = {
  removed: () => null,
  emptied: () => Buffer.alloc(0),
  truncated: (bytes: Buffer) => bytes.subarray(0, bytes.length >> 1),
  altered: (bytes: Buffer) => Buffer.from(bytes.map((byte, at) => (at === bytes.length >> 1 ? ~byte : byte))),
};

interface Subject {
  /** Holds the repository, and the state that `verify` writes. */
  readonly directories: readonly [repository: string, ...others: string[]];
  backup(...args: string[]): Promise<{ code: number | null; stdout: string; stderr: string }>;
  /** The data of each backup, the oldest first, and of the latest point. */
  readonly contents: readonly string[];
  /** Returns the restored data, or null if the restore fails. */
  restore(target: readonly string[]): Promise<string | null>;
  /** Whether a listing reveals that this file is too short. */
  hasKnownSize(file: string): boolean;
}

export async function damageAtRandom(
  t: TestContext,
  { directories, backup, contents, restore, hasKnownSize }: Subject,
) {
  const random = seededRandom(SEED);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const [repository] = directories;
  const status = () => backup("status", "--rpo", "1h", "--restore-test-every", "never");
  async function list() {
    const { code, stdout } = await backup("list", "-o", "json");
    const { items = [] } = JSON.parse(stdout || "{}") as {
      items?: { id: string; at: string; until: string }[];
    };
    return { code, items: items.toSorted((a, b) => a.at.localeCompare(b.at)) };
  }
  const intact = (await list()).items;
  assert.equal(intact.length, contents.length - 1);
  async function restores(items: typeof intact): Promise<boolean> {
    for (const { id } of items)
      if ((await restore(["--backup", id])) !== contents[intact.findIndex((each) => each.id === id)])
        return false;
    const latest = await restore([]);
    // If the end of the archive is gone, an earlier point is offered.
    return items.at(-1)?.until === intact.at(-1)?.until
      ? latest === contents.at(-1)
      : latest !== null && contents.some((data) => data.startsWith(latest));
  }
  assert.ok(await restores(intact));
  assert.equal((await status()).code, 0);
  const files = (await readdir(repository, { recursive: true, withFileTypes: true }))
    .flatMap((entry) => (entry.isFile() ? [relative(repository, join(entry.parentPath, entry.name))] : []))
    // restic's file names are random.
    .sort((a, b) => statSync(join(repository, a)).mtimeMs - statSync(join(repository, b)).mtimeMs);
  // Each kind in turn, or the many data files would crowd out the few that describe them.
  const kinds = [
    ...Map.groupBy(files, (file) =>
      file.replaceAll(/\/[\da-f]{2}(?=\/)|[\dA-Fa-f][\da-fA-F_-]{7,}|\d+|\/pg_data\/.*/g, ""),
    ).values(),
  ];
  for (const directory of directories) await cp(directory, `${directory}.intact`, { recursive: true });
  for (let round = 0; round < Math.max(ROUNDS, kinds.length); round += 1) {
    const [file, [how, damage]] = [pick(kinds[round % kinds.length] ?? []), pick(Object.entries(DAMAGES))];
    const damaged = damage(await readFile(join(repository, file)));
    await rm(join(repository, file));
    if (damaged !== null) await writeFile(join(repository, file), damaged);
    const before = await status();
    await backup("verify");
    const [after, listed] = [await status(), await list()];
    const isRestored = await restores(listed.items);
    const story = `seed ${SEED}: ${file} ${how}: status ${before.code}, after verify ${after.code}, list ${listed.code}, restored: ${isRestored}`;
    t.diagnostic(story);
    assert.ok(isRestored || (after.code !== 0 && listed.code !== 0), story);
    if (how === "removed" || how === "emptied" || (how === "truncated" && hasKnownSize(file)))
      assert.ok(isRestored || before.code !== 0, story);
    for (const directory of directories) {
      await removeTree(directory);
      await cp(`${directory}.intact`, directory, { recursive: true });
    }
  }
}
