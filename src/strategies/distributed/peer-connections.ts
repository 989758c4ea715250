// Closes peers' stale connections to a site that has crashed and returned. etcd 3.6 sets no read timeout on Raft
// streams (its transport has a DialContext, which Go prefers to the Dial that would set one), so only TCP keepalive
// ends them, after 15–30 s. Until then the returned member can use only its slower transport, and under load it cannot
// commit for 20–25 s, as measured in the lab (docs/explanation/failover.md#failure-modes). The returning agent
// therefore notifies its peers before it starts its member, and they close the old connections.
import { bracketed } from "../../core/text/host-port.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { runCommand } from "../../platform/runtime/process.ts";
import type { PeerAgent } from "../../failover/agent/loop/peer-status.ts";

/**
 * Closes the connections to and from a peer's engine with `ss --kill`, which needs CAP_NET_ADMIN and INET_DIAG_DESTROY.
 * Returns their number. On failure it logs a warning and returns 0, and TCP keepalive ends them later.
 */
export async function closePeerConnections(peer: PeerAgent, peerPort: number, log: Log): Promise<number> {
  const port = `:${peerPort}`;
  const filter = [
    "dst",
    bracketed(peer.address),
    "and",
    "(",
    "dport",
    "=",
    port,
    "or",
    "sport",
    "=",
    port,
    ")",
  ];
  try {
    const { code, stdout, stderr } = await runCommand(
      ["ss", "--kill", "--no-header", "--tcp", "--numeric", ...filter],
      { timeoutMs: 2_000 },
    );
    if (code !== 0) throw new Error(stderr.trim());
    const closedCount = stdout.split("\n").filter((line) => line.trim() !== "").length;
    if (closedCount > 0)
      log.info(`closed ${closedCount} stale connections to ${peer.name}, which has restarted`);
    return closedCount;
  } catch (cause) {
    log.warning(
      `cannot close stale connections to ${peer.name}, which remain until TCP keepalive expires them: ${String(cause)}`,
    );
    return 0;
  }
}
