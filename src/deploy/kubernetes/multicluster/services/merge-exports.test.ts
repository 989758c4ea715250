import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ExportedPort, ExportedService } from "./exported-services.ts";
import { derivedService, derivedServiceName, importedSlices } from "./import-objects.ts";
import { type ClusterExport, mergeExports } from "./merge-exports.ts";

const OWNER = { apiVersion: "v", kind: "ServiceImport", name: "web", uid: "1" };
const tcp = (name: string, port: number): ExportedPort => ({ name, port, protocol: "TCP" });

const exportOf = (cluster: string, second: number, more: Partial<ExportedService> = {}): ClusterExport => ({
  cluster,
  service: {
    namespace: "shop",
    name: "web",
    createdAt: `2026-01-01T00:00:0${second}Z`,
    type: "ClusterSetIP",
    ports: [tcp("http", 80)],
    sessionAffinity: "None",
    internalTrafficPolicy: "Cluster",
    labels: {},
    annotations: {},
    slices: [],
    ...more,
  },
});
const merge = (...exports: readonly ClusterExport[]) => mergeExports(exports) ?? assert.fail("no export");

test("equal exports have no conflict, whatever the order of their ports", () => {
  const ports = [tcp("http", 80), tcp("https", 443)];
  const { conflict } = merge(exportOf("a", 1, { ports }), exportOf("b", 2, { ports: ports.toReversed() }));
  assert.deepEqual([conflict.status, conflict.reason], ["False", "NoConflicts"]);
});

test("the oldest export wins, and the conflict names the fields and the clusters", () => {
  const { oldest, conflict } = merge(
    exportOf("a", 2, { labels: { tier: "web" } }),
    exportOf("b", 1, { type: "Headless" }),
  );
  assert.equal(oldest.type, "Headless");
  assert.deepEqual([conflict.status, conflict.reason], ["True", "TypeConflict,LabelsConflict"]);
  assert.match(conflict.message, /type: "Headless" in b, "ClusterSetIP" in a.*The oldest export, in b,/);
});

test("ports are united, and a younger port with a used name or number is dropped", () => {
  const younger = [tcp("http", 8080), tcp("web", 80), tcp("metrics", 9090)];
  const { ports, conflict } = merge(exportOf("a", 1), exportOf("b", 2, { ports: younger }));
  assert.deepEqual([ports, conflict.reason], [[tcp("http", 80), tcp("metrics", 9090)], "PortConflict"]);
});

test("a port leads only to the clusters that offer it, under the combined Service's name for it", () => {
  const endpoints = [
    { address: "10.2.0.1", nodeName: "node", ready: true, serving: true, terminating: false },
  ];
  const younger = exportOf("b", 2, {
    ports: [tcp("", 80)],
    slices: [{ name: "s", ports: [tcp("", 8080)], endpoints }],
  });
  const merged = merge(exportOf("a", 1, { ports: [tcp("http", 80), tcp("metrics", 9090)] }), younger);
  const [slice] = importedSlices(merged, younger, false, OWNER);
  assert.deepEqual(slice?.["ports"], [tcp("http", 8080)]);
  assert.doesNotMatch(JSON.stringify(slice), /nodeName/);
});

test("a port does not lead to a cluster that uses its name for another number", () => {
  const endpoints = [{ address: "10.2.0.1", ready: true, serving: true, terminating: false }];
  const ports = [tcp("http", 8080)];
  const younger = exportOf("b", 2, { ports, slices: [{ name: "s", ports, endpoints }] });
  const [slice] = importedSlices(merge(exportOf("a", 1), younger), younger, false, OWNER);
  assert.deepEqual(slice?.["ports"], []);
});

test("every cluster derives the same valid Service from the same exports", () => {
  const port = fc.record({
    name: fc.constantFrom("a", "b", "c"),
    port: fc.constantFrom(1, 2, 3),
    protocol: fc.constantFrom("TCP" as const, "UDP" as const),
  });
  const ports = fc.oneof(
    port.map((only) => [{ ...only, name: "" }]),
    fc.uniqueArray(port, {
      minLength: 1,
      comparator: (a, b) => a.name === b.name || (a.port === b.port && a.protocol === b.protocol),
    }),
  );
  const exports = fc
    .array(fc.tuple(fc.nat(2), ports), { minLength: 1, maxLength: 4 })
    .map((all) => all.map(([second, own], at) => exportOf(`c${at}`, second, { ports: own })));
  fc.assert(
    fc.property(exports, (all) => {
      const merged = merge(...all);
      assert.deepEqual(merge(...all.toReversed()), merged);
      const united = (derivedService(merged, OWNER)["spec"] as { ports: Partial<ExportedPort>[] }).ports;
      assert.equal(new Set(united.map(({ name }) => name)).size, united.length);
      assert.equal(new Set(united.map((each) => `${each.port}/${each.protocol}`)).size, united.length);
      assert.ok(united.length === 1 || united.every(({ name }) => name !== undefined));
      assert.deepEqual(merged.ports.slice(0, merged.oldest.ports.length), merged.oldest.ports);
    }),
    { seed: 39, numRuns: 300 },
  );
});

test("long names that differ only at the end get different Services", () => {
  const [one = "", other] = ["a", "b"].map((last) => derivedServiceName(`${"x".repeat(62)}${last}`));
  assert.ok(one.length <= 63 && one !== other);
});
