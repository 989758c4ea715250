// Generates the nftables rules that cut a pod off from everything but its own loopback while its site has no lease.
// The site's tickets and confirmations renew them, so they close within P + F of the last renewal (../contract.ts).
import { PORTS } from "../../../core/plan/plan.ts";
import { nftMark, nftOwnedName } from "../../../platform/linux/nftables.ts";
import type { FenceTimings } from "../contract.ts";
import { epochMark } from "../kernel/marks.ts";
import { BEFORE_FIREWALLS, chainBlock, DATAGRAM_ADDRESS, refreshRules } from "../kernel/rules.ts";

export const POD_FENCE_TABLE = nftOwnedName("pod_fence");

const CONTROL_PORTS = { ticket: PORTS.fenceTicket, confirm: PORTS.fenceConfirm };
const CONTROL_MATCH = `ip daddr ${DATAGRAM_ADDRESS} udp dport { ${CONTROL_PORTS.ticket}, ${CONTROL_PORTS.confirm} }`;

/** Replaces the table in one transaction. It is closed, and only renewals of `epoch` can open it. */
export function podFenceRules(epoch: number, timings: FenceTimings): string {
  // nft cannot look up a constant, so the key is one that every packet's mark yields.
  const mark = nftMark(epochMark(epoch));
  const whileLeased = `meta mark & ${mark} | ${mark} @lease accept`;
  const hook = (name: string) => `type filter hook ${name} priority ${BEFORE_FIREWALLS}; policy drop;`;
  return [
    `table inet ${POD_FENCE_TABLE}\ndelete table inet ${POD_FENCE_TABLE}\ntable inet ${POD_FENCE_TABLE} {\n`,
    ...["ticket", "lease", "held"].map(
      (name) => `  set ${name} { typeof meta mark; flags timeout,dynamic; size 4096; }\n`,
    ),
    chainBlock("refresh", refreshRules({ ports: CONTROL_PORTS, timings }, { epoch })),
    chainBlock("renewing", [
      hook("output"),
      `${CONTROL_MATCH} jump refresh`,
      `${CONTROL_MATCH} drop`,
      "accept",
    ]),
    chainBlock("arriving", [hook("prerouting"), `${CONTROL_MATCH} drop`, 'iifname "lo" accept', whileLeased]),
    chainBlock("leaving", [hook("postrouting"), 'oifname "lo" accept', whileLeased]),
    "}\n",
  ].join("");
}
