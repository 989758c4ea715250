import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterSetSpecSchema } from "../cluster-set.ts";
import { summariseNode } from "./summaries.ts";
import { gatewayLayout, gatewayRoutes, nodeLayout } from "./vxlan-layout.ts";

const GATEWAY = { pod: "gateway", address: "10.1.0.2", nodeAddress: "192.0.2.1" };

test("only the ranges of other routing domains are routed to the gateway, and refused outside its tunnel", () => {
  for (const [domains, tunnelled] of [
    [["north", "north", "south"], ["10.3.0.0/16"]],
    [["north", "north", undefined], ["10.3.0.0/16"]],
    [["north", "north", "north"], []],
    [
      [undefined, "north", "north"],
      ["10.2.0.0/16", "10.3.0.0/16"],
    ],
    [
      [undefined, undefined, undefined],
      ["10.2.0.0/16", "10.3.0.0/16"],
    ],
  ] as const) {
    const spec = clusterSetSpecSchema.parse({
      localCluster: "c1",
      clusters: domains.map((routingDomain, at) => ({
        name: `c${at + 1}`,
        podRanges: [`10.${at + 1}.0.0/16`],
        routingDomain,
      })),
    });
    const wanted = [...tunnelled, spec.network];
    assert.deepEqual([...nodeLayout(spec, GATEWAY, "192.0.2.2").routes.keys()], wanted);
    const { chains } = gatewayLayout(spec, { gateway: GATEWAY, nodes: [], pods: [] }, "tunnel");
    assert.equal(/ip saddr \{ (.*) \} drop/.exec(chains)?.[1], wanted.join(", "));
  }
});

test("an address that two pods claim is routed to the newer pod's node", () => {
  const spec = clusterSetSpecSchema.parse({
    localCluster: "c1",
    clusters: [{ name: "c1", podRanges: ["10.1.0.0/16"] }],
  });
  const nodes = [1, 2].map((n) => ({
    name: `node-${n}`,
    address: `192.0.2.${n}`,
    podRanges: [],
    isReady: true,
  }));
  const pods = [2, 1].map((n) => ({
    key: `shop/${n}`,
    address: "10.1.0.9",
    node: `node-${n}`,
    createdAt: `202${n}`,
    isGateway: false,
  }));
  assert.equal(gatewayRoutes(spec, { gateway: GATEWAY, nodes, pods }).get("10.1.0.9"), "192.0.2.2");
});

test("a node has the address that the kubelet gives its pods as hostIP", () => {
  const addressOf = (...addresses: readonly object[]) =>
    summariseNode({ apiVersion: "v1", kind: "Node", metadata: { name: "node" }, status: { addresses } })
      ?.address;
  const external = { type: "ExternalIP", address: "192.0.2.1" };
  assert.equal(addressOf(external, { type: "InternalIP", address: "10.0.0.1" }), "10.0.0.1");
  assert.equal(addressOf({ type: "Hostname", address: "node" }, external), "192.0.2.1");
});
