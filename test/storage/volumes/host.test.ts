// The volume host when the volume is full, its file system is read-only, or its disk hangs. Needs root and btrfs.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { done, orThrow } from "../../../src/core/outcome.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { runCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { btrfsDiskObstacle, btrfsTopOf } from "../../../src/storage/volumes/asynchronous/disk.ts";
import { serveAsyncReplica } from "../../../src/storage/volumes/asynchronous/replica.ts";
import {
  callVolumeHost,
  HANDOVER_SEND_MS,
  queryVolumeHostStatus,
} from "../../../src/storage/volumes/member/host-api.ts";
import { startVolumeHost, type VolumeHost } from "../../../src/storage/volumes/member/host.ts";
import { volumeMemberLayout } from "../../../src/storage/volumes/member/layout.ts";
import { loadVolumeMode } from "../../../src/storage/volumes/member/modes.ts";
import { secondaryObservation } from "../../../src/storage/volumes/member/replication-view.ts";
import { volumeMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { isSnapshotName } from "../../../src/storage/volumes/shipping/location.ts";
import { readSyncMetadata } from "../../../src/storage/volumes/synchronous/metadata.ts";
import { until } from "../../support/until.ts";
import { freePort } from "./free-port.ts";
import { btrfsTools, hangingDisk, thinDisk } from "./test-disks.ts";

const skip = ((await volumeMountObstacle()) ?? (await btrfsDiskObstacle()))?.message ?? false;
const WITHIN_MS = 30_000;
const MIB = 2 ** 20;

const context = () => ({
  cacheDirectory: defaultCacheDirectory(),
  clock,
  signal: AbortSignal.timeout(120_000),
  log: (_event: string): void => undefined,
});
const address = async () => ({ host: "127.0.0.1", port: await freePort() });

async function bindMount(source: string, point: string): Promise<AsyncDisposable> {
  await runCommandOk(["mount", "--mkdir", "--bind", source, point]);
  return { [Symbol.asyncDispose]: async () => void (await runCommandOk(["umount", point])) };
}

/** Files on the volume are written by other processes, because this one serves the disk. */
async function site(
  undo: AsyncDisposableStack,
  isAsynchronous: boolean,
  under = tmpdir(),
  argv = ["sleep", "600"],
) {
  const directory = mkdtempSync(join(under, "outlast-volume-host-"));
  undo.defer(() => rmSync(directory, { recursive: true, force: true }));
  const [layout, around, secretFile] = [volumeMemberLayout(directory), context(), join(directory, "secret")];
  const logged: string[] = [];
  around.log = (event) => void logged.push(event);
  const facts = { name: "data", bytes: (isAsynchronous ? 256 : 64) * MIB };
  const mode = await loadVolumeMode(isAsynchronous);
  orThrow(
    await mode.bootstrap(layout, facts, async () => done({ what: "", timeline: 0, position: 0 }), around),
  );
  writeFileSync(secretFile, "known to both");
  let host: VolumeHost | null = null;
  let exitReason: string | null = null;
  undo.defer(async () => await host?.[Symbol.asyncDispose]());
  const engineAddress = await address();
  const start = async () => {
    exitReason = null;
    host = await startVolumeHost(
      {
        ...facts,
        folder: directory,
        listen: await address(),
        other: await address(),
        ...(isAsynchronous ? { copies: { everyMs: 60_000, site: "paris", others: [] } } : {}),
        secretFile,
        engineAddress,
        engine: { argv, env: {} },
      },
      around,
    );
    void host.exitReason.then((reason) => (exitReason = reason));
  };
  await start();
  return {
    ...layout,
    logged,
    engineAddress,
    promote: async (epoch: number) =>
      orThrow(await callVolumeHost(directory, "begin", { epoch }, around.signal)),
    write: (name: string, ...more: string[]) =>
      runCommand([
        "dd",
        "if=/dev/zero",
        `of=${join(layout.mountPoint, name)}`,
        "bs=1M",
        "conv=fsync",
        ...more,
      ]),
    obstacle: () => callVolumeHost(directory, "hurry", {}, around.signal),
    async problems() {
      const status = await queryVolumeHostStatus(directory, around.signal);
      const { problems = [] } = secondaryObservation(status, { name: "rome", address: "192.0.2.1" });
      return problems.map(({ severity = "failing", code }) => `${severity} ${code}`).join();
    },
    async restart(whileStopped: () => Promise<unknown>) {
      await host?.[Symbol.asyncDispose]();
      host = null;
      await whileStopped();
      await start();
    },
    /** Does what the agent does, whether the host exits cleanly or not. */
    async restartAfterExit() {
      await until("the host exits", WITHIN_MS, () => exitReason !== null);
      await Promise.allSettled([host?.[Symbol.asyncDispose]()]);
      host = null;
      await start();
    },
  };
}

for (const isAsynchronous of [false, true]) {
  const volume = isAsynchronous ? "an asynchronous volume" : "a synchronous volume";

  test(`${volume} that is full is a blocking problem until files are deleted`, { skip }, async () => {
    await using undo = new AsyncDisposableStack();
    const { mountPoint, replicaDirectory, promote, write, problems } = await site(undo, isAsynchronous);
    const snapshots = () => readdirSync(btrfsTopOf(replicaDirectory)).filter(isSnapshotName);
    const initial = isAsynchronous ? snapshots() : null;
    await promote(1);
    // A snapshot during the write would hold part of the file until the interval ends.
    if (initial !== null)
      await until("the first snapshot is taken", WITHIN_MS, () =>
        snapshots().some((name) => !initial.includes(name)),
      );
    assert.notEqual((await write("filler")).code, 0);
    await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing DISK_FULL");
    await runCommandOk(["sh", "-c", 'rm "$0/filler" && sync -f "$0"', mountPoint]);
    await until("it is no longer reported", WITHIN_MS, async () => (await problems()) === "");
  });

  test(`${volume} that has become read-only is mounted again`, { skip }, async () => {
    await using undo = new AsyncDisposableStack();
    const { mountPoint, promote, write, restartAfterExit } = await site(undo, isAsynchronous);
    await promote(1);
    const remount = ["mount", "-o", isAsynchronous ? "remount,ro" : "remount,abort", mountPoint];
    // The kernel answers EBUSY while the new primary takes its first snapshot.
    await until("it is remounted", WITHIN_MS, async () => (await runCommand(remount)).code === 0);
    assert.notEqual((await write("refused", "count=1")).code, 0);
    await restartAfterExit();
    await promote(2);
    assert.equal((await write("accepted", "count=1")).code, 0);
  });

  for (const wrapper of [[], ["unshare", "--mount"]])
    test(`${volume} is flushed in a handover, which is unclean if another process is still writing${wrapper.length > 0 ? " in another mount namespace" : ""}`, {
      skip,
    }, async () => {
      await using undo = new AsyncDisposableStack();
      const { mountPoint, replicaDirectory, promote, write, logged } = await site(undo, isAsynchronous);
      await promote(1);
      const file = join(mountPoint, "unsynced");
      const writer = await startProcess(
        [...wrapper, "sh", "-c", 'exec 3>"$0"; printf saved >&3; echo; exec sleep 600', file],
        {
          stdio: ["ignore", "pipe", "inherit"],
        },
      );
      undo.defer(() => writer.stop());
      assert.ok(writer.process.stdout !== null);
      await once(writer.process.stdout, "data");
      const [directory, signal] = [dirname(replicaDirectory), AbortSignal.timeout(WITHIN_MS)];
      const handover = callVolumeHost(directory, "handOver", { target: "rome" }, signal);
      await until("the writer is reported", WITHIN_MS, () => /open for writing/.test(logged.join()));
      await callVolumeHost(directory, "follow", { sealed: true }, signal);
      assert.equal((await handover).isClean, false);
      await writer.stop();
      await promote(2);
      assert.equal((await runCommandOk(["cat", file])).stdout, "saved");
      assert.equal((await write("accepted", "count=1")).code, 0);
    });

  test(`${volume} keeps its synced files and accepts writes after its host's disk failed`, {
    skip,
  }, async () => {
    await using undo = new AsyncDisposableStack();
    const hostDisk = await thinDisk(undo, "ext4");
    const { mountPoint, promote, write, restartAfterExit } = await site(undo, isAsynchronous, hostDisk.at);
    await promote(1);
    assert.equal((await write("synced", "if=/dev/urandom", "count=2")).code, 0);
    const checksum = async () => (await runCommandOk(["md5sum", join(mountPoint, "synced")])).stdout;
    const before = await checksum();
    await hostDisk.fail();
    assert.notEqual((await write("refused", "count=24")).code, 0);
    hostDisk.heal();
    await restartAfterExit();
    await promote(2);
    assert.equal((await write("accepted", "count=1")).code, 0);
    assert.equal(await checksum(), before);
  });
}

test("deleting a file that a snapshot holds makes room on a full asynchronous volume, before the interval ends", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const { mountPoint, replicaDirectory, promote, write, problems, restart } = await site(undo, true);
  const top = btrfsTopOf(replicaDirectory);
  await promote(1);
  assert.equal((await write("old", "count=64")).code, 0);
  await restart(async () => undefined);
  await promote(2);
  await until("a snapshot holds the file", WITHIN_MS, () =>
    readdirSync(top).some((name) => name !== "live" && existsSync(join(top, name, "old"))),
  );
  for (const name of ["filler", "more"]) assert.notEqual((await write(name, "bs=4K")).code, 0);
  await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing DISK_FULL");
  await runCommandOk(["sh", "-c", 'rm "$0/old" && sync -f "$0"', mountPoint]);
  await until("it is no longer reported", WITHIN_MS, async () => (await problems()) === "");
  assert.equal((await write("accepted", "count=16")).code, 0);
});

test("errors in a synchronous volume's file system are a blocking problem until the documented repair", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const { mountPoint, replicaDirectory, promote, problems, restart } = await site(undo, false);
  await promote(1);
  const device = (await runCommandOk(["findmnt", "-no", "SOURCE", mountPoint])).stdout.trim();
  const trigger = `/sys/fs/ext4/${basename(device)}/trigger_fs_error`;
  await runCommandOk(["sh", "-c", 'echo test >"$0" && sync -f "$1"', trigger, mountPoint]);
  await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing DISK_ERROR");
  await restart(async () => {
    assert.ok(
      [0, 1].includes((await runCommand(["e2fsck", "-fy", join(replicaDirectory, "image")])).code ?? -1),
    );
    rmSync(join(replicaDirectory, "marks"));
  });
  await promote(2);
  const status = () => callVolumeHost(dirname(replicaDirectory), "look", {}, AbortSignal.timeout(WITHIN_MS));
  await until(
    "the file system has been checked",
    WITHIN_MS,
    async () => (await status()).space !== undefined,
  );
  assert.equal((await status()).standing.role, "leads");
  assert.equal(await problems(), "");
  assert.deepEqual(
    (await readSyncMetadata(replicaDirectory))?.points,
    [],
    "the replicas will be compared in full",
  );
});

test("an asynchronous secondary that has become read-only is mounted again", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { replicaDirectory, promote, restartAfterExit } = await site(undo, true);
  await runCommandOk(["mount", "-o", "remount,ro", join(replicaDirectory, "moments")]);
  await restartAfterExit();
  await promote(1);
});

test("a failover does not wait for a handover whose target is unreachable", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { replicaDirectory, mountPoint, promote, write } = await site(undo, true);
  const [directory, signal] = [dirname(replicaDirectory), AbortSignal.timeout(HANDOVER_SEND_MS / 2)];
  await promote(1);
  assert.equal((await write("unsent", "count=1")).code, 0);
  const handover = callVolumeHost(directory, "handOver", { target: "rome" }, signal);
  await until("the volume is unmounted", WITHIN_MS, () => !existsSync(join(mountPoint, "unsent")));
  await callVolumeHost(directory, "follow", { sealed: true }, signal);
  assert.ok(((await handover).position ?? 0) > 0);
  await promote(2);
  assert.ok(existsSync(join(mountPoint, "unsent")));
});

test("a process that the application leaves behind does not keep its state from being sent", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const ready = join(tmpdir(), `outlast-leftover-${process.pid}`);
  undo.defer(() => rmSync(ready, { force: true }));
  const script = `trap 'exit 0' TERM; (trap '' TERM; touch "$0"; exec sleep 600) & wait`;
  const { replicaDirectory, promote } = await site(undo, true, tmpdir(), ["sh", "-c", script, ready]);
  await promote(1);
  await until("the application runs", WITHIN_MS, () => existsSync(ready));
  const [directory, signal] = [dirname(replicaDirectory), AbortSignal.timeout(WITHIN_MS)];
  const handover = callVolumeHost(directory, "handOver", { target: "rome" }, signal);
  await until(
    "the final snapshot is taken",
    WITHIN_MS,
    () => !existsSync(join(btrfsTopOf(replicaDirectory), "live")),
  );
  await callVolumeHost(directory, "follow", { sealed: true }, signal);
  const { position, isClean } = await handover;
  assert.deepEqual([position !== null, isClean], [true, false]);
});

test("a daemon that outlives the application's command makes a handover unclean, and prevents a promotion", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const { replicaDirectory, promote, problems, engineAddress, logged } = await site(undo, true);
  await promote(1);
  const daemon = createServer((socket) => socket.destroy()).listen(engineAddress);
  undo.defer(() => void daemon.close());
  await once(daemon, "listening");
  const [directory, signal] = [dirname(replicaDirectory), AbortSignal.timeout(WITHIN_MS)];
  const handover = callVolumeHost(directory, "handOver", { target: "rome" }, signal);
  await until("the daemon is reported", WITHIN_MS, () => /a process listens/.test(logged.join()));
  await callVolumeHost(directory, "follow", { sealed: true }, signal);
  assert.equal((await handover).isClean, false);
  await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing PORT_IN_USE");
  await assert.rejects(promote(2), /PORT_IN_USE/);
  daemon.close();
  await until("it is no longer reported", WITHIN_MS, async () => (await problems()) === "");
  await promote(2);
});

test("a file system that is mounted inside the volume or over it is a blocking problem, and refuses a switchover", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const { mountPoint, promote, problems, obstacle } = await site(undo, false);
  await promote(1);
  const [outside, inside] = [mkdtempSync("/var/tmp/outlast-outside-"), join(mountPoint, "in side")];
  undo.defer(() => rmSync(outside, { recursive: true }));
  for (const point of [inside, mountPoint]) {
    await using _mounted = await bindMount(outside, point);
    assert.match((await obstacle())?.what ?? "", new RegExp(`mounted at ${point} is not replicated`));
    await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing NESTED_MOUNT");
  }
  await using _ownData = await bindMount(inside, join(mountPoint, "alias"));
  assert.equal(await obstacle(), null, "a bind mount within the volume is replicated");
  await until("it is no longer reported", WITHIN_MS, async () => (await problems()) === "");
});

test("a writable mount in the application's own namespace refuses a switchover", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const outside = mkdtempSync("/var/tmp/outlast-outside-");
  undo.defer(() => rmSync(outside, { recursive: true }));
  const mounts = `cd "$0"/outlast-volume-host-*/disk && mount -m --bind "$0" data && mount -m -o bind,ro "$0" settings && touch "$0/ready" && exec sleep 600`;
  // A worker's child belongs to a thread other than the main one.
  const spawn = `require("node:child_process").spawnSync("unshare", ${JSON.stringify(["--mount", "sh", "-c", mounts, outside])})`;
  const argv = [process.execPath, "-e", "new worker_threads.Worker(process.argv[1], { eval: true })", spawn];
  const { promote, obstacle } = await site(undo, false, outside, argv);
  await promote(1);
  await until("the application runs", WITHIN_MS, () => existsSync(join(outside, "ready")));
  assert.match((await obstacle())?.what ?? "", /^what is mounted at \S+\/disk\/data is not replicated$/);
});

test("a nested subvolume is a blocking problem", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { mountPoint, promote, problems, restart } = await site(undo, true);
  await promote(1);
  await runCommandOk([(await btrfsTools()).btrfs, "subvolume", "create", join(mountPoint, "nested")]);
  await restart(async () => undefined);
  await promote(2);
  await until("it is reported", WITHIN_MS, async () => (await problems()) === "failing NESTED_SUBVOLUME");
});

test("an asynchronous replica whose image was deleted is a blocking problem", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { replicaDirectory, problems } = await site(undo, true);
  rmSync(join(replicaDirectory, "image"));
  assert.equal(await problems(), "failing DISK_ERROR");
});

test("an asynchronous secondary reports a seal that its disk holds up", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const disk = await hangingDisk(undo);
  const replica = undo.use(
    await serveAsyncReplica({
      ...context(),
      name: "data",
      bytes: 256 * MIB,
      directory: join(disk.at, "volume"),
      mountPoint: join(disk.at, "disk"),
      site: "rome",
      listen: await address(),
      others: [],
      secret: Buffer.from("known to both"),
      everyMs: 60_000,
      peerTimeoutMs: 100,
    }),
  );
  const hang = undo.use(await disk.hang());
  const sealed = replica.demote(true);
  await until("the stall is reported", WITHIN_MS, () => replica.status().disk?.state === "stalled");
  await hang[Symbol.asyncDispose]();
  await sealed;
  assert.equal(replica.status().disk?.state, "working");
});
