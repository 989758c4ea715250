import assert from "node:assert/strict";
import { test } from "node:test";
import { objectKey } from "../../informer.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { decideImports, type PeerExports } from "./decide-imports.ts";
import { type ExportedService, localExports } from "./exported-services.ts";
import type { ExportObject, ImportObject, ServiceObject, SliceObject } from "./summaries.ts";

const PORTS = [{ name: "http", protocol: "TCP", port: 80 } as const];
const metadata = { namespace: "shop", name: "web", creationTimestamp: "2026-01-01T00:00:05Z" };
const object = (kind: string, more: object = {}): KubernetesObject => ({
  apiVersion: "v1",
  kind,
  metadata,
  ...more,
});
const EXPORT = object("ServiceExport");
const SERVICE = object("Service", { spec: { clusterIP: "10.96.0.1", ports: PORTS } });
const sliceWith = (...addresses: readonly string[]) =>
  object("EndpointSlice", {
    metadata: { ...metadata, labels: { "kubernetes.io/service-name": "web" } },
    ports: PORTS,
    endpoints: addresses.map((address) => ({ addresses: [address] })),
  });

function london(state: Partial<PeerExports> = {}, service: Partial<ExportedService> = {}): PeerExports {
  const endpoints = [{ address: "10.2.0.1", ready: true, serving: true, terminating: false }];
  const web: ExportedService = {
    namespace: "shop",
    name: "web",
    createdAt: "2026-01-01T00:00:00Z",
    type: "ClusterSetIP",
    ports: PORTS,
    sessionAffinity: "None",
    internalTrafficPolicy: "Cluster",
    labels: {},
    annotations: {},
    slices: [{ name: "web-1", ports: PORTS, endpoints }],
    ...service,
  };
  return { cluster: "london", services: [web], isExpired: false, received: new Set(["shop/web"]), ...state };
}

/** The cluster paris, whose objects are stored as an API server would store them. */
function paris(...initial: readonly KubernetesObject[]) {
  const keyOf = (each: KubernetesObject) => `${each.kind} ${objectKey(each)}`;
  const stored = new Map(initial.map((each) => [keyOf(each), each]));
  const all = <T extends KubernetesObject>(kind: string) =>
    new Map(
      [...stored.values()].filter((each) => each.kind === kind).map((each) => [objectKey(each), each as T]),
    );
  let serial = 0;

  function round(peer: PeerExports, namespace: string): number {
    const sources = {
      exports: all<ExportObject>("ServiceExport"),
      services: all<ServiceObject>("Service"),
      slices: all<SliceObject>("EndpointSlice"),
    };
    const decided = decideImports({
      ...sources,
      clusterSet: { apiVersion: "v1", kind: "ClusterSet", name: "default", uid: "0" },
      localCluster: "paris",
      local: localExports(sources, ["10.1.0.0/16"]),
      peers: [peer],
      imports: all<ImportObject>("ServiceImport"),
      namespaces: new Set([namespace]),
      refusals: new Map(),
      now: "2026-01-01T00:01:00.000Z",
    });
    const changes = [...decided.values()].flat();
    for (const { kind, object: next } of changes) {
      const key = keyOf(next);
      const before = stored.get(key);
      const uid = before?.metadata.uid ?? String(++serial);
      const spec =
        next.kind === "Service" ? { spec: { ...(next["spec"] as object), clusterIP: `10.96.1.${uid}` } } : {};
      if (kind === "delete") stored.delete(key);
      else if (kind === "status")
        stored.set(key, { ...(before ?? assert.fail(key)), status: next["status"] });
      else
        stored.set(key, {
          ...next,
          ...spec,
          metadata: { ...next.metadata, uid },
          status: before?.["status"],
        });
    }
    return changes.length;
  }
  return {
    stored,
    /** Returns the number of rounds with changes. */
    settle(peer: PeerExports, namespace = "shop"): number {
      for (let rounds = 0; rounds < 6; rounds += 1) if (round(peer, namespace) === 0) return rounds;
      return assert.fail("the changes never end");
    },
    imported: () => all<ImportObject>("ServiceImport").get("shop/web"),
    endpoints: () =>
      [...all<SliceObject>("EndpointSlice").values()]
        .filter((each) => each.metadata.ownerReferences !== undefined)
        .flatMap((each) => (each.endpoints ?? []).flatMap(({ addresses }) => addresses))
        .toSorted(),
    conditions: (kind: string) =>
      (all<ExportObject>(kind).get("shop/web")?.status?.conditions ?? []).map(
        ({ type, status, reason }) => `${type}=${status} ${reason}`,
      ),
  };
}

test("an import has the endpoints of every exporting cluster, and goes with the last export", () => {
  const cluster = paris(EXPORT, SERVICE, sliceWith("10.1.0.1"));
  cluster.settle(london());
  assert.deepEqual(cluster.endpoints(), ["10.1.0.1", "10.2.0.1"]);
  assert.deepEqual(cluster.imported()?.status?.clusters, [{ cluster: "london" }, { cluster: "paris" }]);
  assert.deepEqual(cluster.conditions("ServiceExport"), [
    "Valid=True Valid",
    "Ready=True Exported",
    "Conflict=False NoConflicts",
  ]);
  cluster.stored.delete("ServiceExport shop/web");
  cluster.settle(london());
  assert.deepEqual(cluster.endpoints(), ["10.2.0.1"]);
  cluster.settle(london({ services: [] }));
  assert.deepEqual([...cluster.stored.values()], [SERVICE, sliceWith("10.1.0.1")]);
});

test("a silent cluster's endpoints expire, but the ClusterSetIP stays", () => {
  const cluster = paris();
  cluster.settle(london());
  const before = cluster.imported()?.spec;
  assert.equal(before?.ips?.length, 1);
  for (const silent of [london({ isExpired: true }), london({ isExpired: true, services: null })]) {
    cluster.settle(silent);
    assert.deepEqual([cluster.endpoints(), cluster.imported()?.spec], [[], before]);
    assert.deepEqual(cluster.conditions("ServiceImport"), ["Ready=False ClustersSilent"]);
    cluster.settle(london());
    assert.deepEqual([cluster.endpoints(), cluster.imported()?.spec], [["10.2.0.1"], before]);
  }
});

test("a restarted gateway changes no import until it has heard from its clusters", () => {
  const cluster = paris(EXPORT, SERVICE, sliceWith("10.1.0.1"));
  cluster.settle(london({}, { type: "Headless" }));
  const before = cluster.imported();
  cluster.settle(london({ services: null, received: new Set() }));
  assert.deepEqual([cluster.imported(), cluster.endpoints()], [before, ["10.1.0.1", "10.2.0.1"]]);
  assert.deepEqual(cluster.conditions("ServiceExport").slice(1), [
    "Ready=False Pending",
    "Conflict=Unknown Pending",
  ]);
});

test("an export that conflicts is not ready, and neither is an import without a ready pod", () => {
  const cluster = paris(EXPORT, SERVICE);
  cluster.settle(london({}, { sessionAffinity: "ClientIP" }));
  assert.ok(cluster.conditions("ServiceExport").includes("Ready=False Conflict"));
  assert.deepEqual(cluster.conditions("ServiceImport"), ["Ready=True Ready"]);
  const endpoints = [{ address: "10.2.0.1", ready: false, serving: false, terminating: false }];
  for (const peer of [
    london({}, { slices: [{ name: "web-1", ports: PORTS, endpoints }] }),
    london({ isExpired: true }),
  ]) {
    cluster.settle(peer);
    assert.ok(cluster.conditions("ServiceExport").includes("Ready=True Exported"));
    assert.deepEqual(cluster.conditions("ServiceImport"), ["Ready=False NoReadyEndpoints"]);
  }
});

test("an import that becomes headless loses its Service and its address", () => {
  const cluster = paris();
  cluster.settle(london());
  cluster.settle(london({}, { type: "Headless" }));
  assert.deepEqual(
    [...cluster.stored.values()].map(({ kind }) => kind),
    ["ServiceImport", "EndpointSlice"],
  );
  assert.equal(cluster.imported()?.spec?.ips, undefined);
});

test("a headless import's slices have a Service name for CoreDNS, and are hidden from service proxies", () => {
  const cluster = paris();
  const labels = () =>
    [...cluster.stored.values()].find(({ kind }) => kind === "EndpointSlice")?.metadata.labels;
  cluster.settle(london({}, { type: "Headless" }));
  assert.match(labels()?.["kubernetes.io/service-name"] ?? "", /^web-clusterset-/);
  assert.equal(labels()?.["service.kubernetes.io/headless"], "");
  cluster.settle(london());
  assert.equal(labels()?.["service.kubernetes.io/headless"], undefined);
});

test("an import has the fields that the conformance suite of the API requires", () => {
  const cluster = paris();
  cluster.settle(london());
  assert.partialDeepStrictEqual(cluster.imported(), {
    spec: { sessionAffinity: "None", internalTrafficPolicy: "Cluster" },
    status: { endpointSliceObjects: "Present" },
  });
});

test("nothing is imported into a missing namespace, or over another controller's import", () => {
  assert.equal(paris().settle(london(), "other"), 0);
  const cluster = paris(EXPORT, SERVICE, object("ServiceImport"));
  cluster.settle(london());
  assert.deepEqual([cluster.imported(), cluster.endpoints()], [object("ServiceImport"), []]);
  assert.ok(cluster.conditions("ServiceExport").includes("Ready=False Failed"));
});

test("an export that cannot work says why", () => {
  const serviceWith = (spec: object) => object("Service", { spec });
  for (const [objects, condition] of [
    [[], "Valid=False NoService"],
    [[serviceWith({ type: "ExternalName" })], "Valid=False InvalidServiceType"],
    [[serviceWith({ ipFamilies: ["IPv6"] })], "Valid=False IPFamilyNotSupported"],
    [
      [SERVICE, object("ServiceExport", { spec: { exportedAnnotations: { a: "x".repeat(20_000) } } })],
      "Valid=False TooLarge",
    ],
    [[SERVICE, sliceWith("192.0.2.1")], "Ready=False Failed"],
  ] as const) {
    const cluster = paris(EXPORT, ...objects);
    cluster.settle(london({ services: [] }));
    assert.ok(cluster.conditions("ServiceExport").includes(condition), condition);
    assert.deepEqual(cluster.endpoints(), []);
  }
});
