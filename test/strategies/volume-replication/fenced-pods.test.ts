// Fences a server in a network namespace of its own, as the agent fences a pod with a claim, and sends it real packets.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { done } from "../../../src/core/outcome.ts";
import { isRealRoot } from "../../../src/platform/linux/real-root.ts";
import { provideNetworkTools } from "../../../src/platform/provisioning/network-tools.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import {
  gatePath,
  type Publication,
  writeDriverRecord,
} from "../../../src/storage/volumes/claims/site-directory.ts";
import { withFencedPods } from "../../../src/strategies/volume-replication/claims/fenced-pods.ts";
import { progress } from "../../support/provisioning.ts";
import { until } from "../../support/until.ts";

const skip = !isRealRoot() && "entering a network namespace needs root";
const EPOCH = 3;
const WAIT_MS = 20_000;
const LONG = { ticketMs: 60_000, fenceMs: 60_000 };

/** Sends a datagram on request, and reports whether the kernel let it leave. */
const SENDER = `const socket = require("node:dgram").createSocket("udp4");
process.on("message", (address) => socket.send("", 9, address, (error) => process.send(error?.code ?? "sent")));
process.send("ready");`;

async function startPod(stack: AsyncDisposableStack, timings: typeof LONG) {
  const tools = await provideNetworkTools({
    cacheDirectory: defaultCacheDirectory(),
    signal: AbortSignal.timeout(300_000),
    progress,
    warn: progress,
  });
  process.env["PATH"] = `${dirname(tools.nft)}:${dirname(tools.ip)}:${process.env["PATH"]}`;
  const network =
    "ip link set lo up; ip link add eth0 type veth peer eth1; ip link set eth0 up; ip link set eth1 up; ip address add 192.0.2.1/24 dev eth0";
  const pod = stack.use(
    await startProcess(
      ["unshare", "--net", "sh", "-ec", `${network}; exec "$0" -e "$1"`, process.execPath, SENDER],
      { stdio: ["ignore", "inherit", "inherit", "ipc"] },
    ),
  );
  await once(pod.process, "message", { signal: AbortSignal.timeout(WAIT_MS) });
  const site = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-claims-")), removeTree);
  const proc = join(site, "proc");
  for (const path of [`${proc}/${pod.pid}`, `${site}/exports/first`]) await mkdir(path, { recursive: true });
  await symlink(`/proc/${pod.pid}/ns`, `${proc}/${pod.pid}/ns`);
  await writeFile(`${proc}/${pod.pid}/cgroup`, "0::/kubepods.slice/kubepods-poda_b.slice/sandbox.scope\n");
  const publish = (publications: Publication[]) =>
    writeDriverRecord(site, { nodeDirectory: site, problems: [], publications });
  await publish([
    { uid: "a-b", exportId: "first", epoch: EPOCH, targets: [], sandboxPid: pod.pid, address: null },
  ]);
  const accept = async () => done(undefined);
  const alwaysOpen = {
    unfencedTraffic: [],
    beginEpoch: accept,
    ticket: accept,
    confirm: accept,
    close: accept,
    [Symbol.asyncDispose]: accept,
  };
  let passes = 0;
  const fence = stack.use(
    await withFencedPods(alwaysOpen as never, {
      paths: { site, proc },
      timings,
      clock,
      report: () => passes++,
    }),
  );
  let nonce = 0;
  return {
    pod,
    fence,
    publish,
    isGateOpen: () => existsSync(gatePath(site, "a-b")),
    nextPass: (before = passes) => until("a pass", WAIT_MS, () => passes > before),
    async canSend(address = "192.0.2.2") {
      pod.process.send(address);
      const [result] = await once(pod.process, "message", { signal: AbortSignal.timeout(WAIT_MS) });
      assert.match(result, /^(sent|EPERM)$/);
      return result === "sent";
    },
    async renew(epoch = EPOCH, delayMs = 0) {
      await fence.beginEpoch(epoch);
      await fence.ticket(++nonce);
      await sleep(delayMs);
      await fence.confirm(nonce, epoch);
    },
  };
}

test("only a renewal of its own epoch gives a pod its network and its volume", { skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { renew, canSend, isGateOpen, nextPass, fence, pod } = await startPod(stack, LONG);
  await renew(EPOCH + 1);
  await nextPass();
  assert.deepEqual([await canSend(), await canSend("127.0.0.1"), isGateOpen()], [false, true, false]);
  await renew();
  assert.equal(await canSend(), true);
  await until("the gate opens", WAIT_MS, isGateOpen);
  assert.equal((await fence.close()).kind, "done");
  assert.equal(await canSend(), false);
  await fence[Symbol.asyncDispose]();
  assert.equal(isGateOpen(), true);
  await pod.stop();
  assert.equal(isGateOpen(), false, "a gate closes with its sandbox, without the agent");
});

test("a pod's lease expires in the kernel, and a late confirmation does not renew it", { skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { renew, canSend } = await startPod(stack, { ticketMs: 200, fenceMs: 500 });
  await until("the fence opens", WAIT_MS, () => renew().then(() => canSend()));
  await until("the lease expires", WAIT_MS, async () => !(await canSend()));
  await renew(EPOCH, 300);
  assert.equal(await canSend(), false);
});

test("removed rules come back, and an unpublished pod is cut off", { skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { renew, canSend, isGateOpen, publish, pod } = await startPod(stack, LONG);
  await runCommandOk(["nsenter", `--net=/proc/${pod.pid}/ns/net`, "nft", "flush", "ruleset"]);
  await until("the rules are back", WAIT_MS, async () => !(await canSend()));
  await until("the gate opens", WAIT_MS, () => renew().then(isGateOpen));
  await publish([]);
  await until("the pod is cut off", WAIT_MS, async () => !(await renew().then(() => canSend())));
  assert.equal(isGateOpen(), false);
});
