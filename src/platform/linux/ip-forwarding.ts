// Enables packet forwarding in this network namespace.
import type { IpFamily } from "../../core/plan/site-address.ts";
import { runCommandOk } from "../runtime/process.ts";
import type { NetworkTools } from "./network-tools.ts";
import { readSysctl, setSysctl } from "./sysctl.ts";

const IP_TIMEOUT_MS = 10_000;

/** Throws SYSCTL_FAILED or PROGRAM_FAILED. */
export async function enableIpForwarding(tools: Pick<NetworkTools, "ip">, family: IpFamily): Promise<void> {
  if (family === 4) return await setSysctl("net/ipv4/ip_forward", "1");
  // When forwarding is enabled, the kernel deletes the default routes that it has learnt from router advertisements,
  // except on devices with accept_ra = 2. That would disconnect a machine that is configured by SLAAC.
  const { stdout } = await runCommandOk([tools.ip, "-6", "route", "show", "proto", "ra"], {
    timeoutMs: IP_TIMEOUT_MS,
  });
  for (const device of new Set([...stdout.matchAll(/\bdev (\S+)/g)].map(([, name]) => name))) {
    const setting = `net/ipv6/conf/${device}/accept_ra`;
    // With 0, a network manager handles the advertisements itself.
    if ((await readSysctl(setting)) === "1") await setSysctl(setting, "2");
  }
  await setSysctl("net/ipv6/conf/all/forwarding", "1");
}
