// Emulates servers for tests. Each has its own network, files, processes and systemd, and shares only a network bridge
// and the directory /mnt/shared with the others. They need root, as systemd does. A server's disk is discarded with it.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type ManagedProcess,
  type CommandResult,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { newId } from "../../../src/platform/runtime/random.ts";
import type { DebianRoot } from "../../support/debian-root.ts";
import { assertInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { until } from "../../support/until.ts";

const BOOT = fileURLToPath(new URL("boot-server.sh", import.meta.url));
const BOOT_TIMEOUT_MS = 120_000;
/** Longer than the agent's TimeoutStopSec. */
const SHUTDOWN_TIMEOUT_MS = 240_000;
/** The address from which the test process reaches the servers. */
export const CLIENT_ADDRESS = "192.0.2.30";

/** Disposing of a server is a power loss: every process is killed, and no peer is notified. */
export interface EmulatedServer extends AsyncDisposable {
  readonly name: string;
  /** Runs a shell command on the server as root, after /etc/profile. */
  type(command: string, timeoutMs?: number): Promise<CommandResult>;
  /** Shuts the server down cleanly, and boots it again from its disk. */
  reboot(): Promise<void>;
}

export interface ServerNetwork {
  /** `setup` is a shell script that runs on the server at each boot, before systemd. */
  startServer(name: string, address: string, setup?: string): Promise<EmulatedServer>;
}

interface ServerSpec {
  readonly name: string;
  readonly address: string;
  readonly setup: string;
  readonly root: DebianRoot;
  readonly work: string;
}

/** Creates the bridge in this process's network namespace. `work` is an empty directory for mounts. */
export async function startServerNetwork(root: DebianRoot, work: string): Promise<ServerNetwork> {
  assertInPrivateNamespaces();
  const script = `
    ip link set lo up
    ip link add wire address 02:00:00:00:00:01 type bridge
    ip link set wire up
    ip address add ${CLIENT_ADDRESS}/32 dev wire
    ip route add default dev wire
    mount -t tmpfs tmpfs "$0"
    mkdir -m 1777 "$0/shared" "$0/groups"
    mount -t cgroup2 cgroup "$0/groups"`;
  await runCommandOk(["sh", "-ec", script, work]);
  return { startServer: (name, address, setup = "") => startServer({ name, address, setup, root, work }) };
}

async function startServer(spec: ServerSpec): Promise<EmulatedServer> {
  const disk = mkdtempSync(join(spec.work, `${spec.name}-`)); // a replacement server may reuse a name
  let running = await boot(spec, disk);
  return {
    name: spec.name,
    type: (command, timeoutMs) => running.type(command, timeoutMs),
    async reboot() {
      await running.shutDown();
      running = await boot(spec, disk);
    },
    async [Symbol.asyncDispose]() {
      await running[Symbol.asyncDispose]();
      rmSync(disk, { recursive: true, force: true });
    },
  };
}

interface BootedServer extends AsyncDisposable, Pick<EmulatedServer, "type"> {
  shutDown(): Promise<void>;
}

async function boot({ name, address, setup, root, work }: ServerSpec, disk: string): Promise<BootedServer> {
  // Several systemd instances would collide in one cgroup tree, so each gets a subtree as its root.
  const group = join(work, "groups", `outlast-test-${newId().slice(0, 8)}-${name}`);
  mkdirSync(group);
  const spaces = ["--cgroup", "--mount", "--net", "--pid", "--ipc", "--uts", "--fork", "--kill-child"];
  const script = [BOOT, name, address, root.layers.join(":"), disk, join(work, "shared"), setup];
  const enter = 'echo $$ >"$0/cgroup.procs" && exec "$@"';
  const holder = await startProcess(["sh", "-c", enter, group, "unshare", ...spaces, "sh", ...script], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  const hasExited = () => holder.process.exitCode !== null || holder.process.signalCode !== null;
  const link = `to-${name}`;
  await using stack = new AsyncDisposableStack();
  stack.defer(async () => {
    // The link goes first, so that the kernel cannot reset the server's connections. It is already gone after a shutdown.
    await runCommand(["ip", "link", "del", link]);
    // unshare ignores SIGTERM. SIGKILL also kills its child, and with it every process of the server.
    holder.process.kill("SIGKILL");
    await holder.exited;
    await until(`the processes of ${name} exit`, BOOT_TIMEOUT_MS, () => {
      removeCgroups(group);
      return !existsSync(group);
    });
  });
  const first = String(await firstChildOf(holder));
  // A server keeps its MAC address across reboots, so the other servers' neighbour caches stay valid.
  const mac = [2, 1, ...address.split(".").map(Number)].map((byte) => byte.toString(16).padStart(2, "0"));
  const peer = ["peer", "name", "eth0", "address", mac.join(":"), "netns", first];
  await runCommandOk(["ip", "link", "add", link, "type", "veth", ...peer]);
  await runCommandOk(["ip", "link", "set", link, "master", "wire", "up"]);
  const inside = ["nsenter", "-t", first, "-m", "-n", "-p", "-i", "-u", "-C", "-r", "-w", "--"];
  const shell = ["/usr/bin/env", "-i", "HOME=/root", "USER=root", "/bin/sh", "-c"];
  const type = (command: string, timeoutMs = 60_000) =>
    runCommand([...inside, ...shell, `. /etc/profile; cd /root && ${command}`], { timeoutMs });
  // Until PID 1 is systemd, its root may still be this machine's.
  await until(`${name} runs systemd`, BOOT_TIMEOUT_MS, () => {
    if (hasExited()) throw new Error(`${name} exited while it was booting`);
    return readFileSync(`/proc/${first}/comm`, "utf8") === "systemd\n";
  });
  await until(`${name} has booted`, BOOT_TIMEOUT_MS, async () => {
    const state = (await type("systemctl is-system-running")).stdout.trim();
    if (state === "degraded" || hasExited())
      throw new Error(
        `${name} has not booted: ${(await type("systemctl --failed; journalctl -n 40")).stdout}`,
      );
    return state === "running";
  });
  const all = stack.move();
  return {
    type,
    async shutDown() {
      await type("systemctl --no-block start exit.target"); // the shutdown may kill this command
      await until(`${name} has shut down`, SHUTDOWN_TIMEOUT_MS, hasExited);
      await all.disposeAsync();
    },
    [Symbol.asyncDispose]: () => all.disposeAsync(),
  };
}

async function firstChildOf({ pid, process: holder }: ManagedProcess): Promise<number> {
  while (holder.exitCode === null) {
    const found = (await runCommand(["cat", `/proc/${pid}/task/${pid}/children`])).stdout
      .trim()
      .split(" ")[0];
    if (found) return Number(found);
    await clock.sleep(10);
  }
  throw new Error("the server exited before it had started");
}

/** A cgroup can be removed only when it has no processes. */
function removeCgroups(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroups(join(directory, entry.name));
  try {
    rmdirSync(directory);
  } catch {
    // Its processes are still exiting. The caller retries.
  }
}
