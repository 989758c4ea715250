// Enables packet forwarding in this network namespace.
import type { IpFamily } from "../../core/plan/site-address.ts";
import { runCommandOk } from "../runtime/process.ts";
import type { NetworkTools } from "./network-tools.ts";
import { readSysctl, setSysctl } from "./sysctl.ts";

const IP_TIMEOUT_MS = 10_000;

const FORWARDING = { 4: "net/ipv4/ip_forward", 6: "net/ipv6/conf/all/forwarding" } as const;

/** The accept_ra setting of each device that has a route from a router advertisement. */
async function advertisementSysctls(tools: Pick<NetworkTools, "ip">): Promise<string[]> {
  const { stdout } = await runCommandOk([tools.ip, "-6", "route", "show", "proto", "ra"], {
    timeoutMs: IP_TIMEOUT_MS,
  });
  const devices = new Set([...stdout.matchAll(/\bdev (\S+)/g)].map(([, name]) => name));
  return [...devices].map((device) => `net/ipv6/conf/${device}/accept_ra`);
}

/** The settings that `enableIpForwarding` may change, in the order in which to restore them. */
export const forwardingSysctls = async (
  tools: Pick<NetworkTools, "ip">,
  family: IpFamily,
): Promise<string[]> => [
  FORWARDING[family],
  // The kernel overwrites accept_redirects whenever ip_forward changes.
  ...(family === 4 ? ["net/ipv4/conf/all/accept_redirects"] : await advertisementSysctls(tools)),
];

/** Throws SYSCTL_FAILED or PROGRAM_FAILED. */
export async function enableIpForwarding(tools: Pick<NetworkTools, "ip">, family: IpFamily): Promise<void> {
  // When forwarding is enabled, the kernel deletes the default routes that it has learnt from router advertisements,
  // except on devices with accept_ra = 2. That would disconnect a machine that is configured by SLAAC.
  // With 0, a network manager handles the advertisements itself.
  for (const setting of family === 4 ? [] : await advertisementSysctls(tools))
    if ((await readSysctl(setting)) === "1") await setSysctl(setting, "2");
  await setSysctl(FORWARDING[family], "1");
}
