import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { epochMark, MARK_PERIOD, readsMark } from "./marks.ts";
import { fenceChangeRules, fenceRules, readRefreshRules, recordedDataDirectory } from "./rules.ts";
import type { FenceSpec } from "./spec.ts";

const spec: FenceSpec = {
  owner: "ledger",
  addresses: [{ family: "ip", site: "10.77.1.1", engine: "169.254.77.1", peers: ["10.77.2.1", "10.77.3.1"] }],
  ports: { engine: 5432, readWrite: 5432, replication: 5433, readOnly: 5434, ticket: 7461, confirm: 7462 },
  users: { agent: 990, engine: 991 },
  timings: { ticketMs: 400, fenceMs: 600, holdMs: 5_550 },
  dataDirectory: "/var/lib/outlast",
};
const closed = { epoch: null, readerGeneration: null };

test("the complete table for a primary in epoch 7", () => {
  assert.equal(
    fenceRules(spec, { ...closed, epoch: 7 }),
    `table inet outlast_fence_ledger
delete table inet outlast_fence_ledger
table inet outlast_fence_ledger {
  comment "outlast: fence of outlast_fence_ledger"
  set ticket { typeof meta mark; flags timeout,dynamic; size 4096; }
  set lease { typeof meta mark; flags timeout,dynamic; size 64; }
  set readers { typeof meta mark; flags timeout; size 64; }
  set held { typeof meta mark; flags timeout,dynamic; size 64; }
  set readers_held { typeof meta mark; flags timeout; size 64; }
  set seen { typeof meta mark; flags timeout,dynamic; size 4096; }
  set refused_ip { typeof ip saddr; flags timeout,dynamic; size 4096; }
  counter to_engine_passed { }
  counter from_engine_passed { }
  counter refused { }
  counter withheld { }
  counter dropped { }
  chain data_directory {
    return comment "/var/lib/outlast"
  }
  chain refresh {
    udp dport 7461 @th,96,32 0x00700080 meta mark set @th,64,32 update @ticket { meta mark timeout 400ms } meta mark set 0 accept
    udp dport 7462 @th,96,32 0x00700080 meta mark set @th,64,32 meta mark @ticket meta mark set 0x80007000 update @lease { meta mark timeout 600ms } update @held { meta mark timeout 5550ms } meta mark set 0 accept
  }
  chain current {
    tcp dport 5432 ct mark set ct mark & 0x00000fff | 0x80007000
  }
  chain begins {
    ip saddr { 10.77.2.1, 10.77.3.1 } tcp dport 5433 ct mark set ct mark & 0x00000fff | 0x70000000
    jump current
  }
  chain arriving {
    type filter hook prerouting priority mangle; policy accept;
    iifname != "lo" ip daddr 169.254.77.1 counter name "refused" drop
    ip daddr 10.77.1.1 tcp dport { 5432, 5434, 5433 } ct state new tcp flags & (fin|syn|rst|ack) == syn jump begins
  }
  chain steering {
    type filter hook prerouting priority 1000000; policy accept;
    icmp type destination-unreachable icmp code frag-needed ct reply ip saddr 169.254.77.1 meta mark set meta mark & 0xffffff80 | 0x00000075
    ip daddr 169.254.77.1 tcp dport 5432 ct original ip daddr 10.77.1.1 meta mark set meta mark & 0xffffff80 | 0x00000075
  }
  chain departing {
    type filter hook output priority mangle; policy accept;
    ip daddr 10.77.1.1 tcp dport { 5432, 5434, 5433 } ct state new tcp flags & (fin|syn|rst|ack) == syn jump begins
    ip daddr 169.254.77.1 tcp dport 5432 meta skuid { 990, 991 } ct state new tcp flags & (fin|syn|rst|ack) == syn ct mark set ct mark & 0x00000fff | 0x71000000
  }
  chain translate {
    type nat hook prerouting priority dstnat; policy accept;
    ip daddr 10.77.1.1 tcp dport { 5432, 5434, 5433 } dnat ip to 169.254.77.1:5432
  }
  chain translate_local {
    type nat hook output priority -100; policy accept;
    ip daddr 10.77.1.1 tcp dport { 5432, 5434, 5433 } dnat ip to 169.254.77.1:5432
  }
  chain holding {
    tcp flags & rst == rst accept
    tcp flags & (syn|psh) == psh counter name "dropped" reject with icmpx type no-route
    counter name "dropped" drop
  }
  chain to_engine {
    ct mark & 0xfffff000 == { 0x70000000, 0x71000000 } accept
    ct original ip saddr 169.254.77.1 counter name "refused" reject with tcp reset
    ct mark & 0xfffff000 @lease counter name "to_engine_passed" accept
    ct mark & 0xfffff000 @readers counter name "to_engine_passed" accept
    ct mark & 0xfffff000 @held goto holding
    ct mark & 0xfffff000 @readers_held goto holding
    meta l4proto tcp ct original proto-dst 5432 update @refused_ip { ip saddr timeout 5000ms }
    counter name "refused" reject with tcp reset
  }
  chain from_engine {
    tcp flags & rst == rst accept
    ct mark & 0xfffff000 == { 0x70000000, 0x71000000 } accept
    ct mark & 0xfffff000 @lease update @seen { ct mark & 0xfffff000 timeout 1h } counter name "from_engine_passed" accept
    ct mark & 0xfffff000 @readers update @seen { ct mark & 0xfffff000 timeout 1h } counter name "from_engine_passed" accept
    counter name "withheld" drop
  }
  chain untranslate {
    type filter hook input priority -1000000; policy accept;
    ip daddr 169.254.77.1 tcp dport 5432 ct original ip daddr 10.77.1.1 ct original proto-dst 5432 ip daddr set 10.77.1.1 tcp dport set 5432
    ip daddr 169.254.77.1 tcp dport 5432 ct original ip daddr 10.77.1.1 ct original proto-dst 5434 ip daddr set 10.77.1.1 tcp dport set 5434
    ip daddr 169.254.77.1 tcp dport 5432 ct original ip daddr 10.77.1.1 ct original proto-dst 5433 ip daddr set 10.77.1.1 tcp dport set 5433
  }
  chain entering {
    type filter hook input priority 1000000; policy accept;
    ip daddr 127.0.0.1 udp dport { 7461, 7462 } drop
    ip daddr 10.77.1.1 tcp dport { 5432, 5434, 5433 } ct reply ip saddr 169.254.77.1 ip daddr set 169.254.77.1 tcp dport set 5432
    ip daddr 169.254.77.1 tcp dport 5432 jump to_engine
  }
  chain passing {
    type filter hook forward priority filter; policy accept;
    ip daddr 169.254.77.1 tcp dport 5432 jump to_engine
    ip saddr 169.254.77.1 tcp sport 5432 jump from_engine
    ip daddr { 10.77.2.1, 10.77.3.1 } tcp dport 5433 counter name "refused" reject with tcp reset
  }
  chain renewing {
    type filter hook output priority -1000000; policy accept;
    oifname "lo" meta skuid 990 ip daddr 127.0.0.1 udp dport { 7461, 7462 } jump refresh
    ip daddr 127.0.0.1 udp dport { 7461, 7462 } counter name "refused" drop
  }
  chain leaving {
    type filter hook output priority filter; policy accept;
    ip saddr 169.254.77.1 tcp sport 5432 jump from_engine
    ip daddr { 10.77.2.1, 10.77.3.1 } tcp dport 5433 meta skuid != { 990, 991 } counter name "refused" reject with tcp reset
  }
}
`,
  );
});

test("beginning an epoch flushes the previous epoch's tickets and lease in the same transaction", () => {
  assert.deepEqual(fenceChangeRules(spec, { ...closed, epoch: 7 }, { ...closed, epoch: 8 }), [
    "flush chain inet outlast_fence_ledger refresh",
    "add rule inet outlast_fence_ledger refresh udp dport 7461 @th,96,32 0x00800080 meta mark set @th,64,32 update @ticket { meta mark timeout 400ms } meta mark set 0 accept",
    "add rule inet outlast_fence_ledger refresh udp dport 7462 @th,96,32 0x00800080 meta mark set @th,64,32 meta mark @ticket meta mark set 0x80008000 update @lease { meta mark timeout 600ms } update @held { meta mark timeout 5550ms } meta mark set 0 accept",
    "flush chain inet outlast_fence_ledger current",
    "add rule inet outlast_fence_ledger current tcp dport 5432 ct mark set ct mark & 0x00000fff | 0x80008000",
    "flush set inet outlast_fence_ledger ticket",
    "flush set inet outlast_fence_ledger lease",
    "flush set inet outlast_fence_ledger held",
    "flush set inet outlast_fence_ledger readers",
    "flush set inet outlast_fence_ledger readers_held",
  ]);
});

test("closing removes the refresh rules, the mark, the tickets and the lease together", () => {
  assert.deepEqual(
    fenceChangeRules(spec, { ...closed, epoch: 7, readerGeneration: 2 }, { ...closed, readerGeneration: 2 }),
    [
      "flush chain inet outlast_fence_ledger refresh",
      "flush chain inet outlast_fence_ledger current",
      "add rule inet outlast_fence_ledger current tcp dport 5434 ct mark set ct mark & 0x00000fff | 0xc0002000",
      "flush set inet outlast_fence_ledger ticket",
      "flush set inet outlast_fence_ledger lease",
      "flush set inet outlast_fence_ledger held",
    ],
  );
});

test("read-only connections have their own mark", () => {
  assert.deepEqual(readRefreshRules(spec, 2, 500), [
    "flush set inet outlast_fence_ledger readers",
    "add set inet outlast_fence_ledger readers { typeof meta mark; flags timeout; size 64; elements = { 0xc0002000 timeout 500ms }; }",
    "flush set inet outlast_fence_ledger readers_held",
    "add set inet outlast_fence_ledger readers_held { typeof meta mark; flags timeout; size 64; elements = { 0xc0002000 timeout 5450ms }; }",
  ]);
});

test("no epoch or generation has another kind's mark, an exempt mark, or another program's bit", () => {
  fc.assert(
    fc.property(fc.integer({ min: 1 }), fc.integer({ min: 1, max: MARK_PERIOD - 1 }), (number, later) => {
      const marks = [number, number + later].flatMap((each) => [epochMark(each), readsMark(each)]);
      assert.equal(new Set(marks).size, 4);
      for (const mark of marks) assert.ok(mark >= 0x80000000 && mark <= 0xffffffff && mark % 0x1000 === 0);
    }),
  );
  for (const not of [0, -1, 1.5, Number.NaN])
    for (const mark of [epochMark, readsMark]) assert.throws(() => mark(not), RangeError);
});

test("values from a plan cannot inject rules", () => {
  const [addresses] = spec.addresses;
  assert.ok(addresses !== undefined);
  for (const site of ["10.77.1.1 accept", "fd77::1", "10.77.1"])
    assert.throws(() => fenceRules({ ...spec, addresses: [{ ...addresses, site }] }, closed), RangeError);
  for (const site of ["fe80::1%eth0", "10.77.1.1", "::1 }"])
    assert.throws(
      () => fenceRules({ ...spec, addresses: [{ ...addresses, family: "ip6", site }] }, closed),
      RangeError,
    );
  assert.match(
    fenceRules({ ...spec, owner: "a; flush ruleset" }, closed),
    /^table inet outlast_fence_a__flush_ruleset\n/,
  );
});

test("a primary accepts the read-only port only if configured to, and marks those clients with its epoch", () => {
  const current = (readersAtPrimary: boolean, state: object) =>
    fenceChangeRules({ ...spec, readersAtPrimary }, closed, { ...closed, ...state }).filter((command) =>
      command.includes("tcp dport 5434"),
    );
  assert.deepEqual(current(false, { epoch: 7 }), []);
  assert.deepEqual(current(true, { epoch: 7 }), [
    "add rule inet outlast_fence_ledger current tcp dport 5434 ct mark set ct mark & 0x00000fff | 0x80007000",
  ]);
  assert.deepEqual(current(true, { readerGeneration: 7 }), current(false, { readerGeneration: 7 }));
  assert.deepEqual(current(true, {}), []);
});

test("any data directory is recorded in the table as text, and read back", () => {
  const dataDirectory = `/srv/"; flush ruleset\n\\$x 100%/${"é".repeat(100)}`;
  const rules = fenceRules({ ...spec, dataDirectory }, closed);
  assert.equal(recordedDataDirectory(rules), dataDirectory);
  assert.doesNotMatch(rules, /flush ruleset|comment "[^"\n]{129}/);
  assert.equal(recordedDataDirectory(fenceRules({ ...spec, dataDirectory: "" }, closed)), null);
});
