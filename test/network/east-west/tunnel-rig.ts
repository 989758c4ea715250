// Runs tunnel members on hosts that are network namespaces, inside the private namespaces of a test or benchmark.
//
//   host N (10.99.N.2, fd99:N::2) ── veth ── this namespace, which routes between the hosts
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { TunnelLinkStatus, TunnelStatus } from "../../../src/core/api/tunnel.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { TUNNEL_TOOLS } from "../../../src/network/east-west/device/tools.ts";
import type { TunnelMember } from "../../../src/network/east-west/member.ts";
import { newTunnelSecret } from "../../../src/network/east-west/secret.ts";
import { fetchTunnelStatus } from "../../../src/network/east-west/tunnel-client.ts";
import type { TunnelOptions } from "../../../src/network/east-west/tunnel.ts";
import { provideSystemTools, toolDirectories } from "../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { type ManagedProcess, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { assertInPrivateNamespaces, rerunInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { until } from "../../support/until.ts";

export const NETWORK = "rig";
export const PORT = 7420;
export const MTU = 1420;
export const WAIT_MS = 30_000;
const ROOT = "/run/rig";
export const SECRET_FILE = join(ROOT, "secret");
const MEMBER_PROCESS = fileURLToPath(new URL("member-process.ts", import.meta.url));

/** Returns true inside the private namespaces. A TUN device needs the host's root. */
export const inTunnelNamespaces = (file: string): Promise<boolean> =>
  rerunInPrivateNamespaces(
    file,
    async () => {
      const tools = orThrow(
        await provideSystemTools(TUNNEL_TOOLS, defaultCacheDirectory(), AbortSignal.timeout(120_000)),
      );
      process.env["PATH"] = [...toolDirectories(tools), process.env["PATH"]].join(":");
    },
    false,
  );

export const shell = async (script: string): Promise<string> =>
  (await runCommandOk(["sh", "-ec", script])).stdout;

export async function prepareRouter(): Promise<void> {
  assertInPrivateNamespaces();
  await shell(`mount -t tmpfs tmpfs /run; mkdir ${ROOT}; ip link set lo up
    echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
    echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad`);
  await writeFile(SECRET_FILE, newTunnelSecret());
}

/** Replaces the router's rules, which stand for the firewalls and NAT gateways between the hosts. */
export async function setRouterRules(rules: {
  forward?: string;
  prerouting?: string;
  postrouting?: string;
}): Promise<void> {
  await runCommandOk(["nft", "-f", "-"], {
    input: `table inet router\ndelete table inet router\ntable inet router {
      chain passing { type filter hook forward priority 0\n${rules.forward ?? ""}\n}
      chain arriving { type nat hook prerouting priority -100\n${rules.prerouting ?? ""}\n}
      chain leaving { type nat hook postrouting priority 100\n${rules.postrouting ?? ""}\n}\n}\n`,
  });
}

export interface Host extends AsyncDisposable {
  readonly ipv4: string;
  readonly ipv6: string;
  /** The host's /etc/hosts. */
  readonly hostsFile: string;
  /** A directory that all hosts can see. */
  readonly volume: string;
  command(...argv: string[]): string[];
  shell(script: string): Promise<string>;
}

let hosts = 0;

/** Like a pod, a host has its own processes and /var/run/wireguard. Disposing it kills all its processes at once. */
export async function startHost(): Promise<Host> {
  assertInPrivateNamespaces();
  const n = (hosts += 1);
  const [volume, hostsFile] = [join(ROOT, `volume-${n}`), join(ROOT, `hosts-${n}`)];
  await mkdir(volume);
  await writeFile(hostsFile, "");
  const prepare = `mkdir -p /run/wireguard; mount -t tmpfs tmpfs /run/wireguard; mount --bind ${hostsFile} /etc/hosts
    echo 'hosts: files' > /run/wireguard/nsswitch; mount --bind /run/wireguard/nsswitch /etc/nsswitch.conf
    echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad; echo ready; sleep infinity & wait`;
  const unshare = "unshare --net --mount --pid --fork --kill-child --mount-proc".split(" ");
  const holder = await startProcess([...unshare, "sh", "-ec", prepare], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await new Promise((resolve) => holder.process.stdout?.once("data", resolve));
  const spaces = `/proc/${holder.pid}/ns`;
  const enter = [
    "nsenter",
    `--net=${spaces}/net`,
    `--mount=${spaces}/mnt`,
    `--pid=${spaces}/pid_for_children`,
  ];
  const command = (...argv: string[]) => [...enter, ...argv];
  const inside = async (script: string) => (await runCommandOk(command("sh", "-ec", script))).stdout;
  await shell(`ip link add host${n} up type veth peer name eth0 netns ${holder.pid}
    ip address add 10.99.${n}.1/24 dev host${n}; ip address add fd99:${n}::1/64 dev host${n}`);
  await inside(`ip link set lo up; ip link set eth0 up
    ip address add 10.99.${n}.2/24 dev eth0; ip route add default via 10.99.${n}.1
    ip address add fd99:${n}::2/64 dev eth0; ip route add default via fd99:${n}::1`);
  return {
    ipv4: `10.99.${n}.2`,
    ipv6: `fd99:${n}::2`,
    hostsFile,
    volume,
    command,
    shell: inside,
    [Symbol.asyncDispose]: () => holder.stop(0),
  };
}

export interface RunningMember {
  readonly at: { readonly directory: string };
  readonly process: ManagedProcess;
  /** Everything that the process has printed. */
  output(): string;
  status(): Promise<TunnelStatus>;
  /** Waits until the link to `peer` is in this state, or has the problem with this code. */
  link(peer: string, wanted: string): Promise<TunnelLinkStatus>;
  /** Kills only the process, and leaves its data path. */
  kill(signal?: "KILL" | "TERM"): Promise<void>;
}

export async function launchMember(
  host: Host,
  self: string,
  members: readonly TunnelMember[],
  changes: Partial<TunnelOptions> = {},
): Promise<RunningMember> {
  const defaults = {
    network: NETWORK,
    listenPort: PORT,
    mtu: MTU,
    rotateKeysEveryMs: 86_400_000,
    secretFile: SECRET_FILE,
  };
  const options = { ...defaults, self, members, directory: host.volume, ...changes };
  const argv = host.command(process.execPath, MEMBER_PROCESS, JSON.stringify(options));
  const child = await startProcess(argv, { stdio: "pipe" });
  let output = "";
  for (const stream of [child.process.stdout, child.process.stderr])
    stream?.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
  const at = { directory: options.directory };
  const poll = async <T extends {}>(what: string, pick: (status: TunnelStatus) => T | null): Promise<T> => {
    let last: unknown;
    return await until(
      what,
      WAIT_MS,
      async () => {
        if (child.process.exitCode !== null) throw new Error(`${self} has exited`);
        const outcome = await fetchTunnelStatus(at, AbortSignal.timeout(WAIT_MS));
        last = outcome;
        return outcome.kind === "done" ? pick(outcome.value) : null;
      },
      100,
    ).catch((cause: Error) => {
      throw new Error(`${cause.message}\n${JSON.stringify(last)}\n${output}`);
    });
  };
  return {
    at,
    process: child,
    output: () => output,
    status: () => poll(`${self} answers`, (status) => status),
    link: (peer, wanted) =>
      poll(
        `the link from ${self} to ${peer} is ${wanted}`,
        ({ links }) =>
          links.find((link) => link.peer === peer && [link.state, link.problem?.code].includes(wanted)) ??
          null,
      ),
    async kill(signal = "KILL") {
      // nsenter forks to enter the PID namespace, and exits with its child.
      await shell(`kill -${signal} $(cat /proc/${child.pid}/task/${child.pid}/children)`);
      await child.exited;
    },
  };
}

/** A member that is reached at the host's own address. */
export const memberOn = (host: Host, name: string, address: string): TunnelMember => ({
  name,
  address,
  endpoint: { host: host.ipv4, port: PORT },
});
