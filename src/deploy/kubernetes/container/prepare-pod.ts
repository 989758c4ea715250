// Does what only a privileged init container can: sets the sysctls of the pod's network namespace, and creates the tun
// device. The other containers read the sysctls, and refuse to start unless they are in effect. Idempotent.
import { join } from "node:path";
import type { IpFamily } from "../../../core/plan/site-address.ts";
import { enforceFenceSysctls } from "../../../failover/fence/kernel/install-routing.ts";
import { enableIpForwarding } from "../../../platform/linux/ip-forwarding.ts";
import { TOOLS_ON_PATH } from "../../../platform/linux/network-tools.ts";
import { applyNftScript, nftOwnedName } from "../../../platform/linux/nftables.ts";
import { PROMPT_RETRANSMISSION, readSysctl, setSysctl } from "../../../platform/linux/sysctl.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";

export interface PodPreparation {
  readonly fence?: boolean;
  readonly forwarding?: IpFamily;
  /** The directory in which to create the device. */
  readonly tun?: string;
}

/** Makes the kernel load nf_conntrack, whose sysctls do not exist before that. It leaves no table behind. */
const TABLE = `table inet ${nftOwnedName("prepare")}`;
const LOAD_CONNTRACK = `${TABLE} { chain probe { ct state new; }; }\ndelete ${TABLE}\n`;

/** The defaults that a gateway's packet injector needs its new device to inherit. */
const GATEWAY_SYSCTLS: Readonly<Record<IpFamily, readonly string[]>> = {
  4: ["net/ipv4/conf/all/rp_filter", "net/ipv4/conf/default/rp_filter"],
  6: ["net/ipv6/conf/default/disable_ipv6"],
};

/** The device number of /dev/net/tun, from the kernel's Documentation/admin-guide/devices.txt. */
const TUN_DEVICE = ["c", "10", "200"];
const MKNOD_TIMEOUT_MS = 10_000;

/** Throws SYSCTL_FAILED or PROGRAM_FAILED. */
export async function preparePod({ fence, forwarding, tun }: PodPreparation): Promise<void> {
  if (fence === true) {
    await applyNftScript(TOOLS_ON_PATH, LOAD_CONNTRACK);
    await enforceFenceSysctls();
    // Until the store's connections have resumed, a failover cannot count on this site.
    const { name, value } = PROMPT_RETRANSMISSION;
    if ((await readSysctl(name)) !== null) await setSysctl(name, value);
  }
  if (forwarding !== undefined) {
    await enableIpForwarding(TOOLS_ON_PATH, forwarding);
    for (const name of GATEWAY_SYSCTLS[forwarding]) await setSysctl(name, "0");
    // The injected packets have the pod's own address as their source.
    if (forwarding === 4) await setSysctl("net/ipv4/conf/all/accept_local", "1");
  }
  if (tun !== undefined) {
    // The device is not opened: a node with WireGuard in its kernel need not have the tun driver.
    const device = join(await makeDirectory(tun), "tun");
    await removeTree(device);
    await runCommandOk(["mknod", "-m", "600", "--", device, ...TUN_DEVICE], { timeoutMs: MKNOD_TIMEOUT_MS });
  }
}
