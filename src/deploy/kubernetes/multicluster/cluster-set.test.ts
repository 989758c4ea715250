import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { BlockList } from "node:net";
import { test } from "node:test";
import fc from "fast-check";
import { parse } from "yaml";
import { parseClusterSetSpec, tunnelledRanges } from "./cluster-set.ts";
import { acceptSpec } from "./gateway/accept-spec.ts";
import type { LocalAddress } from "./gateway/check-local-addresses.ts";

const PARIS = { name: "paris", podRanges: ["10.1.0.0/16"], endpoint: "192.0.2.1:7430" };
const LONDON = { name: "london", podRanges: ["10.2.0.0/16"], endpoint: "london.example.test:7430" };
const specWith = (london: object, more: object = {}) => ({
  localCluster: "paris",
  clusters: [PARIS, { ...LONDON, ...london }],
  ...more,
});

function refusalOf(spec: unknown): string | null {
  const checked = parseClusterSetSpec(spec);
  return "refusal" in checked ? `${checked.refusal.reason}: ${checked.refusal.message}` : null;
}

test("the example is accepted", () => {
  assert.equal(refusalOf(parse(readFileSync("examples/cluster-set/cluster-set.yaml", "utf8")).spec), null);
});

test("a contradictory spec is refused with the names of the clusters", () => {
  for (const [spec, refusal] of [
    [
      specWith({ podRanges: ["10.9.0.0/16", "10.1.4.0/24"] }),
      /^OverlappingRanges: 10.1.0.0\/16 of cluster paris overlaps 10.1.4.0\/24 of cluster london/,
    ],
    [
      specWith({}, { network: "10.2.7.0/24" }),
      /^OverlappingRanges: .* cluster london overlaps 10.2.7.0\/24 of spec.network/,
    ],
    [specWith({ endpoint: "10.2.0.9:7430" }), /^OverlappingRanges: the endpoint 10.2.0.9 of cluster london/],
    [specWith({ endpoint: PARIS.endpoint }), /paris and london have the same endpoint/],
    [specWith({ endpoint: "london:70000" }), /^Invalid: spec.clusters.1.endpoint/],
    [specWith({ name: "paris" }), /lists paris twice/],
    [specWith({ podRanges: ["10.2.0.1/16"] }), /^Invalid: spec.clusters.1.podRanges.0: .*without host bits/],
    [specWith({ podRanges: ["fd00::/64"] }), /^Invalid: spec.clusters.1.podRanges.0/],
    [specWith({}, { localCluster: "rome" }), /^NotAMember: .*"rome".* paris, london/],
    [specWith({}, { expireAfter: "1s" }), /^Invalid: spec.expireAfter: expected at least 5s/],
    [
      {
        localCluster: "paris",
        clusters: [PARIS, LONDON].map(({ name, podRanges }) => ({ name, podRanges })),
      },
      /^EndpointMissing: the clusters paris and london/,
    ],
  ] as const)
    assert.match(refusalOf(spec) ?? "accepted", refusal);
});

test("two ranges are refused exactly if Node's block list finds the start of one in the other", () => {
  const range = fc
    .tuple(fc.nat(255), fc.integer({ min: 16, max: 24 }))
    .map(([third, length]) => ({ start: `10.1.${(third >> (24 - length)) << (24 - length)}.0`, length }));
  fc.assert(
    fc.property(range, range, (one, other) => {
      const overlaps = [
        [one, other],
        [other, one],
      ].some(([outer = one, inner = one]) => {
        const list = new BlockList();
        list.addSubnet(outer.start, outer.length);
        return list.check(inner.start);
      });
      const clusters = [
        { ...PARIS, podRanges: [`${one.start}/${one.length}`] },
        { ...LONDON, podRanges: [`${other.start}/${other.length}`] },
      ];
      assert.equal(refusalOf({ localCluster: "paris", clusters }) !== null, overlaps);
    }),
    { seed: 39, numRuns: 200 },
  );
});

test("any other value is refused without an exception", () => {
  fc.assert(
    fc.property(
      fc.constantFrom("name", "podRanges", "endpoint", "routingDomain"),
      fc.jsonValue(),
      (key, value) => {
        refusalOf(specWith({ [key]: value }));
        assert.notEqual(refusalOf(value), null);
      },
    ),
    { seed: 39, numRuns: 200 },
  );
});

test("only clusters outside this cluster's routing domain are reached through the tunnel", () => {
  const rome = { name: "rome", podRanges: ["10.3.0.0/16"], routingDomain: "south" };
  const checked = parseClusterSetSpec({
    localCluster: "paris",
    clusters: [{ ...PARIS, routingDomain: "north" }, { ...LONDON, routingDomain: "north" }, rome],
  });
  assert.ok("spec" in checked);
  assert.deepEqual(tunnelledRanges(checked.spec), ["10.3.0.0/16"]);
});

const accept = (spec: object, gateway: string, addresses: readonly LocalAddress[] = [], active?: object) =>
  acceptSpec(
    { apiVersion: "", kind: "ClusterSet", metadata: { name: "default" }, spec, status: { active } },
    gateway,
    addresses,
  );

test("a cluster cannot join under another cluster's name", () => {
  const { spec, accepted } = accept(specWith({}), "10.2.0.7");
  assert.deepEqual([spec, accepted.reason], [null, "PodRangeMismatch"]);
});

test("another cluster's range must not contain an address that is in use here", () => {
  for (const kind of ["pod", "node", "Service"] as const)
    assert.match(
      accept(specWith({}), "10.1.0.7", [{ kind, name: "x", address: "10.2.3.4" }]).accepted.message,
      new RegExp(
        `^10.2.0.0/16 of cluster london contains 10.2.3.4, the address of ${kind} x in cluster paris`,
      ),
    );
});

test("within a routing domain, only a node may have an address in another cluster's range", () => {
  const clusters = [PARIS, LONDON].map((each) => ({ ...each, routingDomain: "north" }));
  const reasons = (["node", "pod", "Service"] as const).map(
    (kind) =>
      accept({ localCluster: "paris", clusters }, "10.1.0.7", [{ kind, name: "x", address: "10.2.3.4" }])
        .accepted.reason,
  );
  assert.deepEqual(reasons, ["Accepted", "OverlappingRanges", "OverlappingRanges"]);
});

test("the last accepted spec stays in effect while a newer one is refused", () => {
  const first = accept(specWith({}), "10.1.0.7");
  assert.equal(first.accepted.status, "True");
  const second = accept(specWith({ podRanges: ["10.0.0.0/8"] }), "10.1.0.7", [], first.spec ?? {});
  assert.deepEqual([second.spec, second.accepted.status], [first.spec, "False"]);
});
