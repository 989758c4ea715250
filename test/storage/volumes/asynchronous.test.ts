// Tests snapshot replication of a volume on real disks and sockets. Needs root and btrfs.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { done, orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { btrfsDiskObstacle } from "../../../src/storage/volumes/asynchronous/disk.ts";
import { readAsyncMetadata } from "../../../src/storage/volumes/asynchronous/metadata.ts";
import { type AsyncReplica, serveAsyncReplica } from "../../../src/storage/volumes/asynchronous/replica.ts";
import { asynchronousVolumeMode } from "../../../src/storage/volumes/member/asynchronous-mode.ts";
import { volumeMemberLayout } from "../../../src/storage/volumes/member/layout.ts";
import { secondaryObservation } from "../../../src/storage/volumes/member/replication-view.ts";
import { until } from "../../support/until.ts";
import { freePort } from "./free-port.ts";
import { btrfsTools } from "./test-disks.ts";

const FACTS = { name: "data", bytes: 256 * 2 ** 20 };
const skip = (await btrfsDiskObstacle())?.message ?? false;

type Name = "paris" | "rome" | "oslo";

/** Paris holds the initial data. */
async function sites(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), "outlast-moments-"));
  const undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  t.after(() => undo.disposeAsync());
  const ports = { paris: await freePort(), rome: await freePort(), oslo: await freePort() };
  const signal = AbortSignal.timeout(120_000);
  const site = (name: Name) => {
    const layout = volumeMemberLayout(join(root, name));
    const logged: string[] = [];
    const context = {
      cacheDirectory: defaultCacheDirectory(),
      clock,
      signal,
      log: (event: string) => void logged.push(event),
    };
    let side: AsyncReplica | null = null;
    undo.defer(async () => {
      await side?.[Symbol.asyncDispose]();
      await asynchronousVolumeMode.detach(layout);
    });
    return {
      layout,
      logged,
      context,
      file: (file: string) => join(layout.mountPoint, file),
      read: (file: string) => readFileSync(join(layout.mountPoint, file), "utf8"),
      snapshots: () => readdirSync(join(layout.replicaDirectory, "moments")),
      configureStopped: (next: { isSealed: boolean; needsResync?: boolean }) =>
        asynchronousVolumeMode.configureStopped(layout, FACTS, next),
      async start(everyMs = 100): Promise<AsyncReplica> {
        side = await serveAsyncReplica({
          ...FACTS,
          ...context,
          directory: layout.replicaDirectory,
          mountPoint: layout.mountPoint,
          site: name,
          listen: { host: "127.0.0.1", port: ports[name] },
          others: (Object.keys(ports) as Name[])
            .filter((other) => other !== name)
            .map((other) => ({ name: other, host: "127.0.0.1", port: ports[other] })),
          secret: Buffer.from("known to both"),
          everyMs,
          peerTimeoutMs: 5_000,
        });
        return side;
      },
      async end() {
        await side?.[Symbol.asyncDispose]();
        side = null;
      },
    };
  };
  const [paris, rome, oslo] = [site("paris"), site("rome"), site("oslo")];
  const fill = async () => {
    writeFileSync(paris.file("first"), "data");
    return done({ what: "filled", timeline: 0, position: 0 });
  };
  orThrow(await asynchronousVolumeMode.bootstrap(paris.layout, FACTS, fill, paris.context));
  return { paris, rome, oslo };
}

/** Waits until all writes so far have been replicated. */
async function copied(from: AsyncReplica, to: AsyncReplica): Promise<void> {
  const { position } = from.status().life;
  await until(`position ${position} arrives`, 60_000, () => to.status().life.position >= position);
}

test("a failover starts from the newest snapshot, and the old primary's diverged data is preserved when it returns", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  const early = await b.promote(1);
  assert.equal(early.kind === "done" ? null : early.failure.code, "VOLUME_EMPTY");
  orThrow(await a.promote(1));
  assert.equal(paris.read("first"), "data");
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, b);
  assert.ok(rome.logged.some((each) => each.startsWith("receiving a full snapshot")));
  await b.demote(true);
  writeFileSync(paris.file("paid"), "twice");
  await paris.end(); // like a host failure: written data stays on its disk
  orThrow(await b.promote(2));
  assert.deepEqual([rome.read("first"), rome.read("paid")], ["data", "yes"]);

  await paris.configureStopped({ isSealed: false, needsResync: true });
  const back = await paris.start();
  const refused = await back.promote(3);
  assert.equal(refused.kind === "done" ? null : refused.failure.code, "VOLUME_EMPTY");
  writeFileSync(rome.file("since"), "new");
  await copied(b, back);
  await until("people are told what is kept", 60_000, () =>
    paris.logged.some((each) =>
      each.startsWith("writes that were never replicated from this site are preserved in"),
    ),
  );
  const preserved = join(paris.layout.replicaDirectory, "moments", "only-here-before-epoch-2");
  assert.equal(readFileSync(join(preserved, "paid"), "utf8"), "twice");
  await until("the status lists it", 60_000, () => back.status().divergent.includes(preserved));
  assert.ok(
    !paris.logged.some((each) => each.startsWith("receiving a full snapshot")),
    "the difference was enough",
  );

  writeFileSync(rome.file("saved"), "at shutdown");
  const position = await b.sendFinalSnapshot("paris", AbortSignal.timeout(60_000));
  await b.demote(true);
  assert.deepEqual([b.status().life.position, back.status().life.position], [position, position]);
  orThrow(await back.promote(3));
  assert.deepEqual(["paid", "since", "saved"].map(paris.read), ["yes", "new", "at shutdown"]);
});

test("a replica whose snapshots are gone gets a full transfer, which is reported", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, b);
  await rome.end();
  await asynchronousVolumeMode.detach(rome.layout);
  rmSync(rome.layout.replicaDirectory, { recursive: true });
  paris.logged.length = 0;
  const again = await rome.start();
  assert.equal(again.status().content, "empty");
  await copied(a, again);
  assert.match(paris.logged.join("\n"), /sending a full snapshot to rome: there is no common snapshot/);
  await until("people are told that it has arrived", 60_000, () =>
    paris.logged.includes("rome has received the full snapshot"),
  );
  await a.demote(true);
  orThrow(await again.promote(2));
  assert.equal(rome.read("paid"), "yes");
});

test("a nested subvolume stops replication, and the status names it", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  const { btrfs = "" } = orThrow(
    await provideSystemTools(["btrfs"], defaultCacheDirectory(), paris.context.signal),
  ).paths;
  await runCommandOk([btrfs, "subvolume", "create", paris.file("db")]);
  await until("it is reported", 60_000, () => /nested subvolume \S*db/.test(a.status().trouble ?? ""));
  await runCommandOk([btrfs, "subvolume", "delete", paris.file("db")]);
  await copied(a, b);
  assert.equal(a.status().trouble, null);
  await runCommandOk([btrfs, "subvolume", "create", paris.file("saved")]);
  writeFileSync(paris.file("saved/order"), "paid");
  assert.equal((await a.handoverObstacle())?.code, "NESTED_SUBVOLUME");
  await assert.rejects(a.sendFinalSnapshot("rome", AbortSignal.timeout(60_000)), /nested subvolume \S*saved/);

  for (const epoch of [2, 3]) {
    await a.demote(true);
    orThrow(await a.promote(epoch));
    assert.equal(paris.read("saved/order"), "paid", "the primary resumes with the subvolume");
    await until("rome reconnects", 60_000, () => a.status().copies.length > 0 && a.status().trouble !== null);
  }
  const sealedPosition = a.status().life.epochs.find(({ epoch }) => epoch === 2)?.begins ?? 0;
  assert.ok(b.status().life.position < sealedPosition, "no snapshot that lacks the subvolume is sent");
  await runCommandOk(["cp", "-a", paris.file("saved"), paris.file("plain")]);
  await runCommandOk([btrfs, "subvolume", "delete", paris.file("saved")]);
  await copied(a, b);
  await a.demote(true);
  orThrow(await b.promote(4));
  assert.equal(rome.read("plain/order"), "paid");
});

test("a full disk prevents snapshots and is reported, but its replica can still be demoted and the other promoted", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, b);
  const much = Buffer.alloc(2 ** 20, 7);
  const fill = () => {
    for (let index = 0; ; index += 1) writeFileSync(paris.file(`much-${index}`), much, { flush: true });
  };
  assert.throws(fill, { code: "ENOSPC" });
  await until("people are told", 60_000, () => /ENOSPC/.test(a.status().trouble ?? ""));
  await paris.end();
  orThrow(await b.promote(2));
  assert.equal(rome.read("paid"), "yes");
  await paris.configureStopped({ isSealed: false, needsResync: true });
  const back = await paris.start();
  writeFileSync(rome.file("since"), "new");
  await copied(b, back);
});

test("deleting replicated files makes room on a full disk, also if applications fill it again at once", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(1_000), await rome.start()];
  orThrow(await a.promote(1));
  mkdirSync(paris.file("new"));
  await runCommandOk(["chattr", "+C", paris.file(".")]); // Snapshot records inherit this.
  for (const name of ["old-1", "old-2"])
    writeFileSync(paris.file(name), randomBytes(48 * 2 ** 20), { flush: true });
  await copied(a, b);
  await copied(a, b);
  let written = 0;
  const write = (size: number) =>
    writeFile(paris.file(`new/${written}`), Buffer.alloc(size, 7), { flush: true }).then(
      () => (written += size) > 0,
      (cause) => {
        assert.equal(cause.code, "ENOSPC");
        return false;
      },
    );
  /** Writes until the disk is full, and returns the number of bytes that it has accepted so far. */
  const fill = async () => {
    while ((await write(2 ** 20)) || (await write(2 ** 16)) || (await write(4096)));
    return written;
  };
  for (const name of ["old-1", "old-2"]) {
    await until(
      "snapshots fail",
      60_000,
      async () => (await fill()) > 0 && /ENOSPC/.test(a.status().trouble ?? ""),
    );
    const before = written;
    rmSync(paris.file(name));
    await until(`the space of ${name} is used`, 60_000, async () => (await fill()) - before > 32 * 2 ** 20);
  }
  for (let offset = 0; offset < 40 * 2 ** 20; offset += 2 ** 20) rmSync(paris.file(`new/${offset}`));
  await copied(a, b);
  assert.equal(b.status().trouble, null);
});

test("a nearly full primary keeps the base of a secondary that has just gone away", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  await writeFile(paris.file("large"), Buffer.alloc(150 * 2 ** 20, 7), { flush: true });
  await copied(a, b);
  await rome.end();
  const { position } = a.status().life;
  await until("more snapshots are taken", 60_000, () => a.status().life.position > position + 3);
  await copied(a, await rome.start());
  assert.equal(rome.logged.filter((line) => line.startsWith("receiving a full")).length, 1);
});

test("of three sites, one that was disconnected catches up from the current primary", {
  skip,
}, async (t) => {
  const { paris, rome, oslo } = await sites(t);
  const [a, b, c] = [await paris.start(), await rome.start(), await oslo.start()];
  orThrow(await a.promote(1));
  writeFileSync(paris.file("first"), "everybody's");
  await copied(a, b);
  await copied(a, c);
  await rome.end();
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, c);
  await paris.end();
  orThrow(await c.promote(2));
  assert.equal(oslo.read("paid"), "yes");
  const back = await rome.start();
  await copied(c, back);
  await back.demote(true);
  orThrow(await back.promote(3));
  assert.deepEqual([rome.read("first"), rome.read("paid")], ["everybody's", "yes"]);
});

test("a secondary reports its full disk, and receives later snapshots", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  await copied(a, b);
  const much = join(rome.layout.replicaDirectory, "moments", "much");
  assert.throws(() => writeFileSync(much, Buffer.alloc(FACTS.bytes)), { code: "ENOSPC" });
  writeFileSync(paris.file("more"), Buffer.alloc(30 * 2 ** 20, 1));
  await until("people are told", 60_000, () => /No space left/.test(b.status().trouble ?? ""));
  assert.equal(b.status().content, "whole");
  rmSync(much);
  await copied(a, b);
  assert.equal(b.status().trouble, null);
});

test("however long the snapshot interval, a new primary's first writes are replicated soon", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(3_600_000), await rome.start()];
  orThrow(await a.promote(1));
  a.snapshotNow();
  const { position } = a.status().life;
  await until("the next moment is taken", 60_000, () => a.status().life.position > position);
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, b);
  await b.demote(true);
  orThrow(await b.promote(2));
  assert.equal(rome.read("paid"), "yes");
});

test("a snapshot that the secondary has confirmed survives a power failure there", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(3_600_000), await rome.start()];
  orThrow(await a.promote(1));
  await copied(a, b);
  const orders = randomBytes(8 * 2 ** 20);
  writeFileSync(paris.file("orders"), orders);
  a.snapshotNow();
  await copied(a, b);
  await b.demote(true);
  const image = join(rome.layout.replicaDirectory, "image");
  await runCommandOk(["cp", "--sparse=always", image, `${image}.cut`]);
  await paris.end();
  await rome.end();
  renameSync(`${image}.cut`, image);
  orThrow(await (await rome.start()).promote(2));
  assert.ok(readFileSync(rome.file("orders")).equals(orders));
});

const RECORD = ".outlast-moment.json";

/** Overwrites the record of the current snapshot of a running replica, and returns the snapshot's name. */
async function overwriteRecord(volume: string, text: string): Promise<string> {
  const { btrfs } = await btrfsTools();
  const top = join(volume, "moments");
  // A newer directory may be a transfer that was cut short.
  const name = (await readAsyncMetadata(volume))?.current ?? assert.fail("the replica has no snapshot");
  const [snapshot, clone] = [join(top, name), join(top, "clone")];
  await runCommandOk([btrfs, "subvolume", "snapshot", snapshot, clone]);
  writeFileSync(join(clone, RECORD), text);
  await runCommandOk([btrfs, "subvolume", "delete", snapshot]);
  await runCommandOk([btrfs, "subvolume", "snapshot", "-r", clone, snapshot]);
  await runCommandOk([btrfs, "subvolume", "delete", clone]);
  return name;
}

test("a snapshot with an unreadable record is not promoted, and is preserved when the replica catches up", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  writeFileSync(paris.file("paid"), "yes");
  await copied(a, b);
  await b.demote(true);
  const name = await overwriteRecord(rome.layout.replicaDirectory, "");
  await rome.end();
  const back = await rome.start();
  const refused = await back.promote(2);
  assert.equal(refused.kind === "done" ? null : refused.failure.code, "VOLUME_EMPTY");
  const preserved = join(rome.layout.replicaDirectory, "moments", `unreadable-${name}`);
  assert.deepEqual(back.status().unreadable, [preserved]);
  await back.demote(false);
  await copied(a, back);
  assert.equal(readFileSync(join(preserved, "paid"), "utf8"), "yes");

  await back.demote(true);
  orThrow(await back.promote(2)); // the report must also end on a primary, which receives no snapshots
  const problems = () =>
    secondaryObservation(
      { replica: back.status(), engine: "none", acknowledgement: { count: 0, members: [] } },
      { name: "paris", address: "192.0.2.1" },
    ).problems ?? [];
  const [problem] = problems();
  assert.equal(problem?.code, "VOLUME_UNREADABLE");
  assert.ok(problem.what.includes(preserved));
  const [, remedy] = problem.next.split("run: btrfs ");
  await runCommandOk(["sh", "-c", `"$0" ${remedy}`, (await btrfsTools()).btrfs]);
  await until("the problem has ended", 30_000, () => problems().length === 0);
});

test("a snapshot of a newer release is refused by name", { skip }, async (t) => {
  const { paris } = await sites(t);
  await paris.start();
  await overwriteRecord(paris.layout.replicaDirectory, '{"format":"outlast-moment/v2"}');
  await paris.end();
  await assert.rejects(paris.start(), /outlast-moment\/v2, which only a newer release/);
});

test("a primary whose application has deleted the record keeps its latest writes", { skip }, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(3_600_000), await rome.start()];
  orThrow(await a.promote(1));
  await until("the first snapshot arrives", 60_000, () => b.status().content === "whole");
  await b.demote(true);
  await a.demote(true);
  await rome.end();
  orThrow(await a.promote(2));
  const { position } = a.status().life;
  await until("a snapshot is taken", 60_000, () => {
    const newest =
      paris
        .snapshots()
        .filter((name) => /^\d.*Z$/.test(name))
        .toSorted()
        .at(-1) ?? "";
    return readFileSync(join(paris.layout.replicaDirectory, "moments", newest, RECORD), "utf8").includes(
      '"epoch":2',
    );
  });
  writeFileSync(paris.file("paid"), "yes");
  rmSync(paris.file(RECORD));
  await a.demote(true);
  assert.equal(a.status().life.position, position);
  orThrow(await a.promote(3));
  assert.equal(paris.read("paid"), "yes");
});

test("a replica that is sealed without a snapshot still receives one, and then no more", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  await b.demote(true);
  orThrow(await a.promote(1));
  await until("a snapshot arrives", 30_000, () => b.status().content === "whole");
  const { position } = b.status().life;
  await until("the primary is rejected", 30_000, () => rome.logged.some((each) => each.includes("sealed")));
  assert.equal(b.status().life.position, position);
});

test("a replica that returns without its snapshots is not reported at its former position", {
  skip,
}, async (t) => {
  const { paris, rome } = await sites(t);
  const [a, b] = [await paris.start(), await rome.start()];
  orThrow(await a.promote(1));
  writeFileSync(paris.file("orders"), randomBytes(16 * 2 ** 20));
  await copied(a, b);
  await until("it is confirmed", 60_000, () => a.status().copies[0]?.isWhole === true);
  await rome.end();
  await until("it is disconnected", 60_000, () => a.status().copies.length === 0);
  await asynchronousVolumeMode.detach(rome.layout);
  rmSync(rome.layout.replicaDirectory, { recursive: true });
  const again = await rome.start();
  const copy = await until("it is connected", 60_000, () => a.status().copies[0] ?? null, 1);
  assert.equal(copy.isWhole, again.status().content === "whole");
});
