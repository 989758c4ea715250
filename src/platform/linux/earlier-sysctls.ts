// Records the values that sysctls had before a service changed them, so that uninstalling can restore them. A record
// applies to one boot, because the kernel's values do.
import { join } from "node:path";
import * as z from "zod";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { orDiskFailure } from "../runtime/files/disk-failure.ts";
import { readText, removeTree, writeFileAtomic } from "../runtime/files/files.ts";
import type { Log } from "../runtime/log.ts";
import { bootId } from "../runtime/process-identity.ts";
import { readSysctl, setSysctl } from "./sysctl.ts";

export type SysctlValues = Readonly<Record<string, string>>;

const FILE = "earlier-sysctls.json";

/** The service's user can write the file, and root applies it. So it can name only the settings that services change. */
const RESTORABLE =
  /^net\/(netfilter\/nf_conntrack_tcp_loose|ipv4\/(ip_early_demux|ip_forward|conf\/all\/(accept_redirects|rp_filter))|ipv6\/conf\/(all\/forwarding|[\w-][\w.-]*\/accept_ra))$/;

const schema = z.object({
  version: z.literal(1),
  boot: z.string(),
  values: z.record(z.string().regex(RESTORABLE), z.string().regex(/^\d$/)),
});

async function readRecord(directory: string): Promise<SysctlValues | null> {
  const parsed = schema.safeParse(parseJsonOrNull((await readText(join(directory, FILE))) ?? ""));
  return parsed.success && parsed.data.boot === bootId() ? parsed.data.values : null;
}

/** Omits the names that this kernel lacks. */
export async function readSysctls(names: readonly string[]): Promise<SysctlValues> {
  const values: Record<string, string> = {};
  for (const name of names) {
    const value = await readSysctl(name);
    if (value !== null) values[name] = value;
  }
  return values;
}

/** The first record of a boot is kept. A full or failing disk only causes a warning, because the service must start. */
export async function recordEarlierSysctls(
  directory: string,
  values: SysctlValues,
  log?: Pick<Log, "warning">,
): Promise<void> {
  if ((await readRecord(directory)) !== null) return;
  const text = `${JSON.stringify({ version: 1, boot: bootId(), values })}\n`;
  const writeResult = await orDiskFailure(writeFileAtomic(join(directory, FILE), text));
  if (writeResult.kind !== "done")
    log?.warning(`cannot record the sysctls that uninstall restores: ${writeResult.failure.what}`);
}

/** Docker, Podman, libvirt and LXC enable forwarding once, when they create one of these devices. */
const FORWARDING_DEVICE = /^\s*((?:docker|podman|cni|virbr|lxcbr|lxdbr|incusbr)[\w-]*):/m;

/**
 * Sets the recorded values in their order, or `fallback` if this boot has no record. Returns a message for each value that it
 * leaves because other software now depends on it. Throws SYSCTL_FAILED.
 */
export async function restoreEarlierSysctls(
  directory: string | undefined,
  fallback: SysctlValues = {},
): Promise<string[]> {
  const recorded = directory === undefined ? null : await readRecord(directory);
  const device = FORWARDING_DEVICE.exec((await readText("/proc/net/dev")) ?? "")?.[1];
  const messages: string[] = [];
  for (const [name, value] of Object.entries(recorded ?? fallback)) {
    const current = await readSysctl(name); // null if its device is gone
    if (current === null || current === value) continue;
    if (device === undefined || !/forward/.test(name)) await setSysctl(name, value);
    else
      messages.push(
        `${name.replaceAll("/", ".")} was ${value}, but is left at ${current} because ${device} needs it`,
      );
  }
  if (directory !== undefined) await removeTree(join(directory, FILE));
  return messages;
}
