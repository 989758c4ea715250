// Loads a gateway's virtual IP rules in the guest, and connects through them to two sites.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import {
  conntrackMark,
  type VipTable,
  vipTableChanges,
  vipTableScript,
} from "../../../../src/network/balancer/virtual-ip/ruleset.ts";
import { addNamespaces, connect, ip, nft, on, sysctls } from "./scripts.ts";
import type { VirtualMachine } from "./virtual-machine.ts";

const PORT = 5432;
const [FIRST, SECOND] = [conntrackMark(1, 1), conntrackMark(2, 2)];
const FAMILIES = {
  IPv4: (network: number, host: number) => `10.${network}.0.${host}`,
  IPv6: (network: number, host: number) => `fd00:${network}::${host}`,
};
const NETWORKS = { client: 11, first: 12, second: 13 };

export function virtualIpChecks(guest: Pick<VirtualMachine, "run">): void {
  before(() =>
    guest.run(
      ...addNamespaces("gateway", ...Object.keys(NETWORKS)),
      sysctls("gateway", { "net/ipv4/ip_forward": "1", "net/ipv6/conf/all/forwarding": "1" }),
      ...Object.entries(NETWORKS).flatMap(([name, network]) => [
        ...connect(network, "gateway", name),
        ip(name, ...Object.values(FAMILIES).map((address) => `route add default via ${address(network, 1)}`)),
      ]),
    ),
  );

  for (const [family, address] of Object.entries(FAMILIES))
    test(`${family}: connections follow the route, and those to a failed site are reset`, async () => {
      const client = address(NETWORKS.client, 2);
      const [first, second] = [address(NETWORKS.first, 2), address(NETWORKS.second, 2)];
      const toFirst: VipTable = {
        table: "outlast_test",
        virtualAddress: address(99, 1),
        port: PORT,
        shares: [{ mark: FIRST, weight: 1 }],
        targets: [
          { mark: FIRST, address: first },
          { mark: SECOND, address: second },
        ],
        dead: [],
      };
      const toSecond = { ...toFirst, shares: [{ mark: SECOND, weight: 1 }] };
      const failedOver = { ...toFirst, dead: [SECOND] };
      const change = (from: VipTable, to: VipTable) => nft("gateway", ...vipTableChanges(from, to));
      const ask = (...script: string[]) =>
        guest.run(on("client", "peer", "ask", toFirst.virtualAddress, PORT, ...script));
      await guest.run(
        on("first", "peer", "serve", first, PORT, "first"),
        on("second", "peer", "serve", second, PORT, "second"),
        nft("gateway", vipTableScript(toFirst)),
      );
      assert.equal(await ask(change(toFirst, toSecond)), `first ${client}, then first ${client}`);
      assert.equal(await ask(change(toSecond, failedOver)), `second ${client}, then ECONNRESET`);
      assert.equal(await ask(), `first ${client}`);
      await guest.run(change(failedOver, { ...failedOver, shares: [] }));
      assert.equal(await ask(), "ECONNREFUSED");
    });
}
