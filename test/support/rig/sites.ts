// Builds three sites and a client host as network namespaces on one bridge. Each site has its own PID namespace, so
// that it can be killed in an instant. `isolateRigSite` detaches a site from the bridge, which drops its packets silently.
import { underInitProcess } from "../../../src/platform/linux/init-process.ts";
import { type ManagedProcess, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";

export const RIG_SITES = ["paris", "frankfurt", "london"] as const;
export type RigSiteName = (typeof RIG_SITES)[number];
/** With OUTLAST_TEST_FAMILY=6, the hosts have only IPv6 addresses. */
export const RIG_FAMILY = process.env["OUTLAST_TEST_FAMILY"] === "6" ? 6 : 4;
const hostAddress = (number: number): string =>
  RIG_FAMILY === 4 ? `10.77.${number}.1` : `fd77::${number}:1`;
/** The arguments of `ip address add`. Duplicate address detection would take a second. */
export const onLink = (address: string, ipv4Length: number): string[] =>
  RIG_FAMILY === 4 ? [`${address}/${ipv4Length}`] : [`${address}/64`, "nodad"];
export const rigAddressOf = (site: RigSiteName): string => hostAddress(RIG_SITES.indexOf(site) + 1);
export const RIG_ADDRESS = hostAddress(8);
export const CLIENT_ADDRESS = hostAddress(9);

const ip = (...args: string[]) => runCommandOk(["ip", ...args]);
const portOf = (name: string) => `p-${name}`;

export async function buildRigNetwork(): Promise<void> {
  await runCommandOk(["mount", "-t", "tmpfs", "tmpfs", "/run"]);
  await ip("link", "set", "lo", "up");
  await ip("link", "add", "lan", "type", "bridge", "forward_delay", "0", "mcast_snooping", "0");
  await ip("addr", "add", ...onLink(RIG_ADDRESS, 16), "dev", "lan");
  await ip("link", "set", "lan", "up");
  const hosts: readonly (readonly [string, string])[] = [
    ...RIG_SITES.map((site) => [site, rigAddressOf(site)] as const),
    ["client", CLIENT_ADDRESS],
  ];
  for (const [name, address] of hosts) {
    await ip("netns", "add", name);
    await ip("-n", name, "link", "set", "lo", "up");
    await ip("link", "add", "e0", "netns", name, "type", "veth", "peer", "name", portOf(name));
    await ip("-n", name, "addr", "add", ...onLink(address, 16), "dev", "e0");
    await ip("-n", name, "link", "set", "e0", "up");
    await ip("link", "set", portOf(name), "master", "lan", "up");
  }
}

export const isolateRigSite = (site: RigSiteName) => ip("link", "set", portOf(site), "nomaster");
export const reconnectRigSite = (site: RigSiteName) => ip("link", "set", portOf(site), "master", "lan");

/** Cuts or heals the links between two groups of sites, which the client keeps reaching. Frames go to an unknown hardware address. */
export async function setRigPartition(
  side: readonly RigSiteName[],
  otherSide: readonly RigSiteName[],
  isCut: boolean,
): Promise<void> {
  const pairs = side.flatMap((a) => otherSide.flatMap((b) => [[a, b] as const, [b, a] as const]));
  for (const [from, to] of pairs) {
    const neighbour = [rigAddressOf(to), "dev", "e0"];
    const change = isCut
      ? ["replace", ...neighbour, "lladdr", "02:00:00:00:00:99"]
      : ["delete", ...neighbour];
    await ip("-n", from, "neighbour", ...change);
  }
}

/** Runs in each site, and starts each line of its input as a background command. */
const STARTER = `while IFS= read -r line; do sh -c "$line" & done; while :; do sleep 1; done`;

export interface RigSite {
  /** Runs a command in the background inside the site. */
  runInBackground(commandLine: string): void;
  /** Kills all of the site's processes at once. */
  lose(): Promise<void>;
}

export async function startRigSite(site: RigSiteName | "client"): Promise<RigSite> {
  const own = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const child: ManagedProcess = await startProcess(
    ["ip", "netns", "exec", site, ...own, ...underInitProcess(["sh", "-c", STARTER])],
    {
      stdio: ["pipe", "inherit", "inherit"],
    },
  );
  return {
    runInBackground: (commandLine) => void child.process.stdin?.write(`${commandLine}\n`),
    lose: async () => {
      child.process.kill("SIGKILL");
      await child.exited;
    },
  };
}
