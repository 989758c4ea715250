// `outlast volume status` and `attach` for a synchronous volume without agents. Needs root.
import assert from "node:assert/strict";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import type { ProblemJson } from "../../../../src/core/problem.ts";
import { descendantsOf } from "../../../../src/platform/runtime/process-identity.ts";
import { captureTail } from "../../../../src/platform/runtime/pipeline/pipeline.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import { serveVolumeControl } from "../../../../src/storage/volumes/control-socket.ts";
import { findVolumeMount, volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { until } from "../../../support/until.ts";
import { freePort } from "../free-port.ts";
import { openNbdClient } from "../nbd-client.ts";
import { startReplicaPair, TEST_VOLUME } from "../replica-pair.ts";
import { hangingDisk } from "../test-disks.ts";

const skip = (await volumeMountObstacle())?.message ?? false;
const command = (verb: string, directory: string, ...options: string[]) =>
  outlastCommand("volume", verb, "--folder", directory, ...options);

async function failingInMetrics(directory: string): Promise<string[]> {
  await using undo = new AsyncDisposableStack();
  const address = `127.0.0.1:${await freePort()}`;
  const child = await startProcess(command("status", directory, "--listen", address), {
    stdio: ["ignore", "ignore", "pipe"],
  });
  undo.defer(() => child.stop(20_000));
  const output = captureTail(child.process.stderr);
  await until("the exporter listens", 60_000, () => output().includes(address));
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  return [...metrics.matchAll(/subject="volume",code="(\w+)",severity="failing"/g)].map(
    ([, code = ""]) => code,
  );
}

/** Checks the exit code, the JSON and the text, and returns the text. */
async function assertProblems(
  directory: string,
  codes: readonly string[],
  exitCode = codes.length === 0 ? 0 : 1,
): Promise<string> {
  const json = await runCommand(command("status", directory, "--json"));
  const text = await runCommand(command("status", directory));
  for (const { code } of [json, text]) assert.equal(code, exitCode, text.stdout);
  const { problems = [] } = JSON.parse(json.stdout) as { problems?: ProblemJson[] };
  assert.deepEqual(
    problems.map(({ code }) => code),
    codes,
  );
  for (const code of codes) assert.ok(text.stdout.includes(`(${code})`));
  return text.stdout;
}

/** The replicas run in processes of their own, because this one opens files on the volume. */
async function mountedVolume(undo: AsyncDisposableStack, wrapper: readonly string[] = []) {
  const root = mkdtempSync(join(tmpdir(), "outlast volume-"));
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  const start = async (argv: readonly string[], ready: RegExp) => {
    const child = await startProcess(argv, { stdio: ["ignore", "pipe", "pipe"] });
    undo.defer(() => child.stop(20_000));
    const outputs = [captureTail(child.process.stdout), captureTail(child.process.stderr)];
    const output = () => outputs.map((each) => each()).join("");
    await until(String(ready), 90_000, () => ready.test(output()));
    return { child, output };
  };
  const [directory, at] = [join(root, "a"), join(root, "mounted")];
  mkdirSync(at);
  const [localAddress, peerAddress] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const common = ["--name", "data", "--size", "48MiB", "--peer-timeout", "30"];
  await start(
    command("serve", directory, ...common, "--listen", localAddress, "--peer", peerAddress),
    /started/,
  );
  await start(
    command("serve", join(root, "b"), ...common, "--listen", peerAddress, "--peer", localAddress),
    /started/,
  );
  await runCommandOk(command("promote", directory, "--epoch", "1", "--new"));
  const attach = (...options: string[]) =>
    start(
      [...wrapper, ...command("attach", directory, "--at", at, ...options)],
      /is mounted at|VOLUME_IN_USE/,
    );
  return { directory, at, attach, first: await attach("--format") };
}

test("status fails unless both replicas are in sync, and names a split brain", async () => {
  await using undo = new AsyncDisposableStack();
  const { a, b, cut, heal } = await startReplicaPair(undo);
  assert.deepEqual(await failingInMetrics(a.directory), ["VOLUME_SILENT"]);
  for (const { directory, volume } of [a, b]) undo.use(await serveVolumeControl(directory, volume));
  await assertProblems(b.directory, ["VOLUME_EMPTY"], 0);
  orThrow(await a.volume.promote(1, true));
  await until("the peer is in sync", 20_000, () => a.volume.status().link === "whole");
  for (const { directory } of [a, b]) await assertProblems(directory, []);
  assert.deepEqual(await failingInMetrics(a.directory), []);
  cut();
  await until("the link is away", 20_000, () => a.volume.status().link === "away");
  await assertProblems(a.directory, ["WORKLOAD_UNAVAILABLE"]);
  assert.deepEqual(await failingInMetrics(a.directory), ["WORKLOAD_UNAVAILABLE"]);
  orThrow(await a.volume.setDegradedPolicy());
  for (const { directory } of [a, b]) await assertProblems(directory, ["WRITES_UNPROTECTED"]);
  for (const { volume } of [a, b]) orThrow(await volume.promote(2, false));
  heal();
  await until("the peer has answered", 20_000, () => a.logged.some((each) => each.includes("peer rejected")));
  assert.match(await assertProblems(a.directory, ["WORKLOAD_UNAVAILABLE"]), /itself the primary in epoch 2/);
});

test("a primary reports that its own disk hangs", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const host = await hangingDisk(undo);
  const { a } = await startReplicaPair(undo, TEST_VOLUME, { under: { a: host.at }, silenceMs: 500 });
  orThrow(await a.volume.promote(1, true));
  const disk = await openNbdClient(a.volume.socket);
  assert.equal(await disk.flush(), 0);
  await disk.write(0, "paid");
  await using _hung = await host.hang();
  void disk.flush();
  await until("the disk is reported", 20_000, () => a.volume.status().disk?.state === "stalled");
});

test("status fails while the mounted volume is full or read-only", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { directory, at } = await mountedVolume(undo);
  await assertProblems(directory, []);
  await runCommand(["fallocate", "--length", "48M", join(at, "filler")]); // ends with ENOSPC
  await assertProblems(directory, ["DISK_FULL"]);
  rmSync(join(at, "filler"));
  for (const option of ["ro", "rw,abort"]) {
    await runCommand(["mount", "-o", `remount,${option}`, at]);
    await assertProblems(directory, ["DISK_ERROR"]);
  }
});

test("a volume is never mounted twice, even after 'attach' was killed", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { at, attach, first } = await mountedVolume(undo);
  assert.match((await attach()).output(), /VOLUME_IN_USE/);
  {
    using application = new DisposableStack();
    const file = application.adopt(openSync(join(at, "orders"), "w"), closeSync);
    first.child.process.kill("SIGKILL");
    await first.child.exited;
    assert.match((await attach()).output(), /VOLUME_IN_USE/);
    writeFileSync(file, "paid");
  }
  assert.match((await attach()).output(), /is mounted at/);
  assert.equal(readFileSync(join(at, "orders"), "utf8"), "paid");
});

test("a range that a program zeroes is zeroed completely", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { directory } = await mountedVolume(undo);
  // The range is in the file system's unused blocks.
  const script = `
    set -- "$0"/nbd*
    yes | dd of="$1" bs=64k seek=600 count=1 iflag=fullblock oflag=direct conv=notrunc status=none
    fallocate --zero-range --offset 38400KiB --length 64KiB "$1"
    dd if="$1" bs=64k skip=600 count=1 iflag=direct status=none | tr -d '\\0' | wc -c`;
  const { stdout } = await runCommandOk(["sh", "-ec", script, join(directory, "shown")]);
  assert.equal(stdout.trim(), "0");
});

test("status fails while ext4 has recorded errors, also after the next mount", { skip }, async () => {
  await using undo = new AsyncDisposableStack();
  const { directory, at, attach, first } = await mountedVolume(undo);
  const mount = await findVolumeMount(directory, AbortSignal.timeout(20_000));
  writeFileSync(`/sys/fs/ext4/${basename(mount?.device ?? "")}/trigger_fs_error`, "a test");
  await runCommandOk(["sync", "--file-system", at]);
  assert.match(await assertProblems(directory, ["DISK_ERROR"]), /e2fsck/);
  await first.child.stop(20_000);
  await attach();
  await assertProblems(directory, ["DISK_ERROR"]);
});

// systemd and Ctrl-C signal all of a command's processes at once.
for (const signal of ["SIGTERM", "SIGINT"] as const)
  test(`${signal} to 'attach' and its children loses no cached write`, { skip }, async () => {
    await using undo = new AsyncDisposableStack();
    const { at, attach, first } = await mountedVolume(undo);
    const { pid, exited } = first.child;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
    {
      using application = new DisposableStack();
      writeFileSync(application.adopt(openSync(join(at, "orders"), "w"), closeSync), "paid");
      for (const each of [...children.map(Number), pid]) process.kill(each, signal);
      assert.equal((await exited).code, 0, first.output());
    }
    await attach();
    assert.equal(readFileSync(join(at, "orders"), "utf8"), "paid");
  });

test("nbdfuse can be killed as the last process of a mount namespace, as in a container", {
  skip,
}, async () => {
  await using undo = new AsyncDisposableStack();
  const { at, first } = await mountedVolume(undo, ["unshare", "--mount"]);
  const [fuse, ...others] = descendantsOf(first.child.pid);
  assert.ok(fuse !== undefined && others.length === 0);
  const mounts = readFileSync(`/proc/${fuse.pid}/mountinfo`, "utf8").split("\n");
  const connection = mounts
    .find((line) => line.includes(`${basename(dirname(at)).replace(" ", "\\040")}/a/shown`))
    ?.match(/ 0:(\d+) /)?.[1];
  assert.ok(connection !== undefined);
  const hasExited = () =>
    !existsSync(`/proc/${fuse.pid}`) || readdirSync(`/proc/${fuse.pid}/task`).length === 1;
  // A deadlock would block every later losetup on this machine.
  undo.defer(async () => {
    const abort = 'mount -t fusectl none "$0" && echo 1 >"$0/$1/abort"';
    if (!hasExited()) await runCommandOk(["unshare", "--mount", "sh", "-c", abort, at, connection]);
  });
  assert.ok(!hasExited(), "nbdfuse has several threads");
  first.child.process.kill("SIGKILL");
  await until("the command has exited", 20_000, () => !existsSync(`/proc/${first.child.pid}`));
  process.kill(fuse.pid, "SIGKILL");
  await until("nbdfuse has exited", 20_000, hasExited);
});
