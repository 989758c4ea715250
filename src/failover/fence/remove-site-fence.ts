// Removes the fence's rules and routes, and the store's filter, when a site is decommissioned. An agent that exits leaves its fence in place,
// closed.
import { isFencedEngineAddress } from "../../core/plan/site-address.ts";
import { BASE_LEASE_TIMINGS } from "../../core/failover/lease-timings.ts";
import { orThrow } from "../../core/outcome.ts";
import { localAddresses } from "../../platform/runtime/local-addresses.ts";
import { buildFenceSpec } from "./build-spec.ts";
import { removeKernelFence } from "./kernel/remove.ts";
import type { NetworkTools } from "../../platform/linux/network-tools.ts";
import { removePartition } from "../../platform/linux/site-partition.ts";
import { findSystemTool, provideSystemTools } from "../../platform/provisioning/system-tools.ts";
import { applyNftScript } from "../../platform/linux/nftables.ts";
import { storeFilterRemovalRules } from "./store-filter.ts";

/**
 * A witness has only the store's filter and a drill's leftover rules. `cacheDirectory` holds the tools that the agent downloaded.
 */
export async function removeSiteFence(
  workload: string,
  dataDirectory: string,
  cacheDirectory: string,
  signal: AbortSignal,
): Promise<void> {
  const engineAddresses = localAddresses().filter(isFencedEngineAddress);
  if (engineAddresses.length === 0) return await removeUnfencedSiteRules(workload, cacheDirectory, signal);
  const tools = orThrow(await provideSystemTools(["ip", "nft", "conntrack"], cacheDirectory, signal))
    .paths as unknown as NetworkTools;
  // A site that has changed its address family has both addresses.
  for (const engineAddress of engineAddresses) {
    // Only the names and the engine's address determine what is removed.
    const spec = buildFenceSpec({
      workload,
      address: engineAddress,
      engineAddress,
      peers: [],
      ports: { readWrite: 1, readOnly: 2, replication: 3 },
      timings: BASE_LEASE_TIMINGS,
      engineUser: null,
    });
    await removeKernelFence(tools, { ...spec, dataDirectory }, signal);
  }
  await removePartition(tools, workload);
  await applyNftScript(tools, storeFilterRemovalRules(workload), signal);
}

/** nft is not downloaded for this: if the agent had none, it has installed no rules. */
async function removeUnfencedSiteRules(
  workload: string,
  cacheDirectory: string,
  signal: AbortSignal,
): Promise<void> {
  const nft = process.getuid?.() === 0 ? await findSystemTool("nft", cacheDirectory) : null;
  if (nft === null) return;
  await removePartition({ nft }, workload);
  await applyNftScript({ nft }, storeFilterRemovalRules(workload), signal);
}
