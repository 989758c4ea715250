import assert from "node:assert/strict";
import { test } from "node:test";
import { tunnelRules } from "./rules.ts";

test("the peers' addresses are dropped on every other interface, in both directions", () => {
  const lines = tunnelRules({
    table: "t",
    interfaceName: "wg",
    listenPort: 7420,
    exchangePort: 40_000,
    self: { name: "a", address: "198.19.0.1", endpoint: null },
    peers: [{ name: "b", address: "198.19.0.2", endpoint: null, prefixes: ["fd00::/64"] }],
  }).split(/\n */);
  assert.deepEqual(
    lines.filter((line) => line.includes("addr")),
    [
      'ip saddr { 198.19.0.2 } iifname != { "wg", "lo" } counter drop',
      'ip daddr { 198.19.0.2/32 } oifname != { "wg", "lo" } counter drop',
      'ip6 daddr { fd00::/64 } oifname != { "wg", "lo" } counter drop',
    ],
  );
});
