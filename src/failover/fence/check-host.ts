// Checks that a site's fence can work on this host, for commands that must know before they change anything.
import type { Failure } from "../../core/outcome.ts";
import { checkFirewallCopies } from "../../platform/linux/host-firewall/firewall-copies.ts";
import type { NetworkTools } from "../../platform/linux/network-tools.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { FIREWALL_COPY_OWNER } from "./kernel/install-rules.ts";
import { testFence } from "./kernel/self-test.ts";

/** Returns FENCE_TEST_FAILED, FIREWALL_BYPASSED or null. `ports` are the site's fenced ports. Needs CAP_NET_ADMIN. */
export async function findFenceObstacle(
  tools: Pick<NetworkTools, "nft">,
  address: string,
  ports: readonly number[],
  signal: AbortSignal,
): Promise<Failure | null> {
  const tested = await testFence({ tools, clock, siteAddresses: [address], signal });
  signal.throwIfAborted();
  if (tested.kind !== "done") return tested.failure;
  return await checkFirewallCopies(
    tools,
    { owner: FIREWALL_COPY_OWNER, addresses: [address], ports },
    signal,
  );
}
