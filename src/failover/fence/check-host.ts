// Checks that a site's fence can work on this host, for commands that must know before they change anything.
import { type Failure, OutlastError } from "../../core/outcome.ts";
import { checkFirewallCopies } from "../../platform/linux/host-firewall/firewall-copies.ts";
import type { NetworkTools } from "../../platform/linux/network-tools.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { FIREWALL_COPY_OWNER } from "./kernel/install-rules.ts";
import { testFence } from "./kernel/self-test.ts";

/** Whether the kernel accepts a copy of the firewall's rules does not depend on the port. */
const ANY_PORT = 5432;

/** `address` is the site's. Returns FENCE_TEST_FAILED, FIREWALL_BYPASSED or null. Needs CAP_NET_ADMIN. */
export async function findFenceObstacle(
  tools: Pick<NetworkTools, "nft">,
  address: string,
  signal: AbortSignal,
): Promise<Failure | null> {
  const tested = await testFence({ tools, clock, siteAddresses: [address], signal });
  signal.throwIfAborted();
  if (tested.kind !== "done") return tested.failure;
  const translated = { owner: FIREWALL_COPY_OWNER, addresses: [address], ports: [ANY_PORT] };
  return await checkFirewallCopies(tools, translated, signal);
}

/** Throws what `findFenceObstacle` finds (exit 3). */
export async function requireWorkingFence(...args: Parameters<typeof findFenceObstacle>): Promise<void> {
  const obstacle = await findFenceObstacle(...args);
  if (obstacle !== null) throw new OutlastError(obstacle, 3);
}
