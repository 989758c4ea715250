// `volume ship` with data that a btrfs snapshot leaves out. Needs root and btrfs.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { openBtrfsDisk, btrfsDiskObstacle } from "../../../src/storage/volumes/asynchronous/disk.ts";

const skip = (await btrfsDiskObstacle())?.message ?? false;

test("nested subvolumes and mounts are refused by name, also when they appear later", { skip }, async () => {
  const signal = AbortSignal.timeout(120_000);
  const root = mkdtempSync(join(tmpdir(), "outlast-nested-"));
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  const around = { cacheDirectory: defaultCacheDirectory(), clock, signal, log: () => undefined };
  const { topMount, btrfs } = undo.use(await openBtrfsDisk(root, 256 * 2 ** 20, around));
  const [shop, copies] = [join(topMount, "shop"), join(topMount, "copies")];
  const subvolume = (...args: string[]) => runCommandOk([btrfs, "subvolume", ...args], { signal });
  const volume = (...args: string[]) => runCommand(outlastCommand("volume", ...args), { signal });
  const ship = () => volume("ship", "--from", shop, "--to", copies, "--once");
  await subvolume("create", shop);
  await subvolume("create", `${shop}-neighbour`);
  mkdirSync(copies);
  mkdirSync(join(shop, "var"));
  assert.equal((await ship()).code, 0);

  await subvolume("create", join(shop, "var", "my db"));
  const nested = await ship();
  assert.equal(nested.code, 4);
  assert.match(nested.stderr, /NESTED_SUBVOLUME.*shop\/var\/my db/s);
  await subvolume("delete", join(shop, "var", "my db"));

  await runCommandOk(["mount", "--bind", `${shop}-neighbour`, join(shop, "var")]);
  const mounted = await ship();
  await runCommandOk(["umount", join(shop, "var")]);
  assert.equal(mounted.code, 4);
  assert.match(mounted.stderr, /NESTED_MOUNT.*shop\/var/s);
  assert.equal(readdirSync(copies).filter((name) => !name.startsWith(".")).length, 1);

  writeFileSync(join(shop, "var", "orders"), "1");
  assert.equal((await ship()).code, 0);
  const open = (at: string) =>
    volume("open", "--in", copies, "--as", join(topMount, "opened"), "--target-time", at);
  assert.equal((await open("2099-02-30 10:00")).code, 2);
  assert.equal((await open("now")).code, 0);
  assert.equal(readFileSync(join(topMount, "opened", "var", "orders"), "utf8"), "1");
});
