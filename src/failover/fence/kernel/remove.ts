// Removes a fence permanently, even if its agent has exited. Another workload's fence on this machine keeps working.
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import { applyNftScript } from "../../../platform/linux/nftables.ts";
import { restoreEarlierSysctls } from "../../../platform/linux/earlier-sysctls.ts";
import { removeFirewallCopies } from "../../../platform/linux/host-firewall/firewall-copies.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { DEFAULT_SYSCTLS } from "./routing.ts";
import { removeFenceRouting } from "./install-routing.ts";
import { FIREWALL_COPY_OWNER } from "./install-rules.ts";
import { fenceTable, fenceRemovalRules } from "./rules.ts";
import type { FenceSpec } from "./spec.ts";

const LIST_MS = 10_000;

/** `printed` is the output of `nft list tables`. */
export const otherFenceTables = (printed: string, own: string): string[] =>
  [...printed.matchAll(/^table inet (outlast_fence_\w+)/gm)]
    .map((match) => match[1] ?? "")
    .filter((table) => table !== own);

export async function listOtherFences(
  tools: NetworkTools,
  own: string,
  signal?: AbortSignal,
): Promise<string[]> {
  const waiting = { timeoutMs: LIST_MS, ...(signal === undefined ? {} : { signal }) };
  return otherFenceTables((await runCommandOk([tools.nft, "list", "tables"], waiting)).stdout, own);
}

/** Removes the routing first, so that deleting the rules cannot expose the engine's address. Throws PROGRAM_FAILED. */
export async function removeKernelFence(
  tools: NetworkTools,
  spec: FenceSpec,
  signal: AbortSignal,
): Promise<void> {
  const alone = (await listOtherFences(tools, fenceTable(spec), signal)).length === 0;
  if (alone) await removeFenceRouting(tools, spec, signal);
  await applyNftScript(tools, fenceRemovalRules(spec), signal);
  await removeFirewallCopies(tools, FIREWALL_COPY_OWNER, signal);
  if (alone) await restoreEarlierSysctls(spec.dataDirectory, DEFAULT_SYSCTLS);
}
