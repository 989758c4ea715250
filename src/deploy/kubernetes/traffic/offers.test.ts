import assert from "node:assert/strict";
import { test } from "node:test";
import { examplePostgresPlan } from "../../../../test/failover/status/example-responses.ts";
import { offeredCondition } from "./offered-condition.ts";
import { type ClusterTrafficState, computeOffers, type LocalPlan } from "./offers.ts";
import {
  summarizeAnnotatedObject,
  summarizeGateway,
  summarizeEndpointSlice,
  summarizeService,
} from "./object-summaries.ts";

const plan = examplePostgresPlan();
const ZONE = plan.balancer.hostname.replace(/^[^.]*\./, "");
const WEB = `web.${ZONE}`;
const localPlan: LocalPlan = { plan, site: "paris" };

interface ObjectSpec {
  readonly kind?: "Service" | "Ingress" | "HTTPRoute";
  readonly name?: string;
  readonly createdAt?: string;
  readonly hostname?: string;
  readonly dependsOn?: string;
  readonly addresses?: string;
  readonly ip?: string;
  readonly ingress?: readonly object[];
  readonly spec?: object;
}
function object({
  kind = "Service",
  name = "web",
  createdAt = "2026-01-01T00:00:00Z",
  ip,
  ingress = ip === undefined ? undefined : [{ ip }],
  spec = {},
  ...notes
}: ObjectSpec) {
  const annotations = {
    ...(notes.hostname === undefined ? {} : { "outlast.dev/hostname": notes.hostname }),
    ...(notes.dependsOn === undefined ? {} : { "outlast.dev/depends-on": notes.dependsOn }),
    ...(notes.addresses === undefined ? {} : { "outlast.dev/addresses": notes.addresses }),
  };
  return (
    summarizeAnnotatedObject({
      apiVersion: "v1",
      kind,
      metadata: { name, namespace: "shop", uid: name, creationTimestamp: createdAt, annotations },
      spec,
      status: { loadBalancer: ingress === undefined ? {} : { ingress } },
    }) ?? assert.fail("it has an annotation")
  );
}
const offersFor = (specs: readonly ObjectSpec[], more: Partial<ClusterTrafficState> = {}) =>
  computeOffers({
    objects: specs.map(object),
    gateways: new Map(),
    slices: [],
    services: new Map(
      ["web", "young", "old"].map((name) => [`shop/${name}`, { ports: [], isExternalName: false }]),
    ),
    plans: new Map([["shop/ledger", localPlan]]),
    addresses: new Map(),
    reachability: () => assert.fail("nothing is probed"),
    ...more,
  });
const reasons = (...of: Parameters<typeof offersFor>) =>
  offersFor(...of).conditions.map(({ condition }) => condition.reason);

test("a Service advertises its addresses under its host names, and is ready if its endpoints are", () => {
  const specs = [{ hostname: `${WEB}, Shop.${ZONE}.`, ip: "192.0.2.80" }];
  const endpoints = (ready: boolean) =>
    summarizeEndpointSlice({
      apiVersion: "",
      kind: "EndpointSlice",
      metadata: { name: "web-1", namespace: "shop", labels: { "kubernetes.io/service-name": "web" } },
      endpoints: [{ conditions: { ready } }],
    }) ?? assert.fail();
  const offered = (slices: ClusterTrafficState["slices"]) =>
    offersFor(specs, { slices }).offers.get("shop/ledger");
  const both = (ready: boolean) =>
    [WEB, `shop.${ZONE}`].map((hostname) => ({ hostname, addresses: ["192.0.2.80"], ready }));
  assert.deepEqual(offered([]), both(true));
  assert.deepEqual(offered([endpoints(false)]), both(false));
  assert.deepEqual(offered([endpoints(false), endpoints(true)]), both(true));
});

test("a load balancer's host name is advertised if it has no address, and IPv6 addresses like IPv4 ones", () => {
  const targets = (spec: ObjectSpec) =>
    offersFor([{ hostname: WEB, ...spec }]).offers.get("shop/ledger")?.[0]?.addresses;
  const named = { hostname: "Web-123.eu-west-3.elb.example.org" };
  assert.deepEqual(targets({ ingress: [named, named] }), ["web-123.eu-west-3.elb.example.org"]);
  assert.deepEqual(targets({ ingress: [named, { ip: "192.0.2.80" }] }), ["192.0.2.80"]);
  assert.deepEqual(targets({ addresses: "LB.example.org.", ip: "192.0.2.80" }), ["lb.example.org"]);
  assert.deepEqual(targets({ addresses: "2001:DB8:0::1, 192.0.2.80, 2001:db8::1" }), [
    "192.0.2.80",
    "2001:db8::1",
  ]);
});

test("an Ingress advertises its rules' host names at its own address", () => {
  const spec = { rules: [{ host: WEB, http: { paths: [{ backend: { service: { name: "web" } } }] } }] };
  const { offers } = offersFor([{ kind: "Ingress", dependsOn: "ledger", ip: "192.0.2.81", spec }]);
  assert.deepEqual(offers.get("shop/ledger"), [{ hostname: WEB, addresses: ["192.0.2.81"], ready: true }]);
});

/** The route and the Gateways below are in their second generation. */
const reported = (type: string, status = "True", reason = type, observedGeneration = 2) => ({
  type,
  status,
  reason,
  observedGeneration,
});
const ACCEPTED = reported("Accepted");
const REJECTED = reported("Accepted", "False", "NotAllowedByListeners");
const EDGE = { name: "edge", namespace: "net" };
const statusOf = (parentRef: object, ...conditions: readonly object[]) => ({ parentRef, conditions });

interface RouteSpec {
  readonly parentRefs?: readonly object[];
  readonly programmed?: object;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly lastAddresses?: readonly string[];
}

/** Returns the route's condition and, if it is offered, its addresses and readiness. */
function routeVerdict(parents: readonly object[], spec: RouteSpec = {}): string {
  const { parentRefs = [EDGE], programmed = reported("Programmed"), lastAddresses } = spec;
  const annotations = { "outlast.dev/depends-on": "ledger", ...spec.annotations };
  const route = summarizeAnnotatedObject({
    apiVersion: "",
    kind: "HTTPRoute",
    metadata: { name: "web", namespace: "shop", uid: "web", generation: 2, annotations },
    spec: { hostnames: [WEB], parentRefs },
    status: { parents },
  });
  const gateway = (value: string) =>
    summarizeGateway({
      apiVersion: "",
      kind: "Gateway",
      metadata: { name: "any", generation: 2 },
      status: { addresses: [{ value }], conditions: [programmed] },
    });
  const { offers, conditions } = offersFor([], {
    objects: [route ?? assert.fail("it has an annotation")],
    gateways: new Map([
      ["net/edge", gateway("192.0.2.90")],
      ["shop/own", gateway("192.0.2.91")],
    ]),
    addresses: new Map(lastAddresses === undefined ? [] : [["web", lastAddresses]]),
  });
  const { status, reason } = offeredCondition(conditions, [], null) ?? assert.fail("no condition");
  const offered = (offers.get("shop/ledger") ?? []).map(
    ({ addresses, ready }) => `${addresses.join()} ${ready ? "ready" : "not ready"}`,
  );
  return [status, reason, ...offered].join(" ");
}

test("a route is offered only once its Gateway has accepted it", () => {
  assert.equal(routeVerdict([statusOf(EDGE, ACCEPTED)]), "True Offered 192.0.2.90 ready");
  assert.equal(routeVerdict([statusOf(EDGE, REJECTED)]), "False RouteNotAccepted");
  assert.equal(routeVerdict([]), "Unknown RoutePending");
  assert.equal(routeVerdict([statusOf({ name: "edge" }, ACCEPTED)]), "Unknown RoutePending");
});

test("a route that loses its acceptance, a backend or its Gateway's data plane keeps its name, but is not ready", () => {
  assert.equal(
    routeVerdict([statusOf(EDGE, REJECTED)], { lastAddresses: ["192.0.2.90"] }),
    "False RouteNotAccepted 192.0.2.90 not ready",
  );
  assert.equal(
    routeVerdict([statusOf(EDGE, ACCEPTED, reported("ResolvedRefs", "False", "RefNotPermitted"))]),
    "False RefsNotResolved 192.0.2.90 not ready",
  );
  assert.equal(
    routeVerdict([statusOf(EDGE, ACCEPTED)], { programmed: reported("Programmed", "False", "NoResources") }),
    "False GatewayNotProgrammed 192.0.2.90 not ready",
  );
});

test("an edit that the controller has not confirmed moves no clients, and is reported as unknown", () => {
  const pending = "Unknown RoutePending 192.0.2.90 ready";
  const earlier = (type: string) => reported(type, "True", type, 1);
  assert.equal(routeVerdict([statusOf(EDGE, earlier("Accepted"))]), pending);
  assert.equal(routeVerdict([statusOf(EDGE, ACCEPTED)], { programmed: earlier("Programmed") }), pending);
  assert.equal(
    routeVerdict([statusOf(EDGE, earlier("Accepted")), statusOf(EDGE, REJECTED)]),
    "False RouteNotAccepted",
    "a former controller's entry does not count",
  );
});

test("clients are sent only to the Gateways whose listeners all accept the route", () => {
  const own = { name: "own" };
  assert.equal(
    routeVerdict([statusOf(EDGE, REJECTED), statusOf(own, ACCEPTED)], { parentRefs: [EDGE, own] }),
    "False RouteNotAccepted 192.0.2.91 ready",
  );
  const http = { ...EDGE, sectionName: "http" };
  const https = { ...EDGE, sectionName: "https" };
  const parentRefs = [http, https];
  assert.equal(
    routeVerdict([statusOf(http, ACCEPTED), statusOf(https, REJECTED)], { parentRefs }),
    "False RouteNotAccepted 192.0.2.90 not ready",
  );
  assert.equal(routeVerdict([statusOf(EDGE, ACCEPTED)], { parentRefs }), "True Offered 192.0.2.90 ready");
});

test("annotated addresses replace a Gateway's address, but not its acceptance", () => {
  const annotations = { "outlast.dev/addresses": "192.0.2.99" };
  const offered = "True Offered 192.0.2.99 ready";
  const programmed = reported("Programmed", "False", "AddressNotAssigned");
  assert.equal(routeVerdict([statusOf(EDGE, ACCEPTED)], { annotations, programmed }), offered);
  const unseen = { kind: "ListenerSet", name: "shared" };
  assert.equal(routeVerdict([statusOf(unseen, ACCEPTED)], { annotations, parentRefs: [unseen] }), offered);
  assert.equal(routeVerdict([statusOf(EDGE, REJECTED)], { annotations }), "False RouteNotAccepted");
  assert.equal(routeVerdict([], { annotations, parentRefs: [] }), "False RouteNotAccepted");
});

test("an invalid object is reported with the cause", () => {
  const ip = "192.0.2.80";
  assert.deepEqual(reasons([{ hostname: WEB }]), ["NoAddressYet"]);
  assert.deepEqual(reasons([{ hostname: "web.example.org", ip }]), ["OutsideZone"]);
  assert.deepEqual(reasons([{ hostname: `*.${ZONE}`, ip }]), ["NameRefused"]);
  assert.deepEqual(reasons([{ hostname: plan.balancer.hostname, ip }]), ["NameOfPlan"]);
  assert.deepEqual(reasons([{ dependsOn: "ledger", ip }]), ["NameMissing"]);
  assert.deepEqual(reasons([{ hostname: WEB, dependsOn: "other", ip }]), ["PlanMissing"]);
  for (const addresses of [
    "",
    "192.0.2.300",
    "lb",
    "a.example.org, b.example.org",
    `${ip}, lb.example.org`,
    WEB,
  ])
    assert.deepEqual(reasons([{ hostname: WEB, addresses }]), ["AddressRefused"], addresses);
  const two = [{ hostname: "a.example.org" }, { hostname: "b.example.org" }];
  assert.deepEqual(reasons([{ hostname: WEB, ingress: two }]), ["AddressRefused"]);
  const route = { kind: "HTTPRoute", hostname: WEB, spec: { parentRefs: [{ name: "edge" }] } } as const;
  assert.deepEqual(reasons([route]), ["GatewayMissing"]);
  const several = new Map([
    ["shop/ledger", localPlan],
    ["shop/second", localPlan],
  ]);
  assert.deepEqual(reasons([{ hostname: WEB, ip }], { plans: several }), ["PlanNotNamed"]);
  assert.deepEqual(reasons([{ hostname: WEB, ip }], { plans: new Map([["shop/ledger", null]]) }), [
    "PlanRefused",
  ]);
  const elsewhere = new Map([["shop/ledger", { plan, site: null }]]);
  assert.deepEqual(reasons([{ hostname: WEB, ip }], { plans: elsewhere }), ["NotASite"]);
});

test("if two objects claim one host name, the older one gets it, even while it has no address", () => {
  const young = { name: "young", createdAt: "2026-02-01T00:00:00Z", hostname: WEB, ip: "192.0.2.80" };
  const old = { name: "old", hostname: WEB };
  const { offers, conditions } = offersFor([young, old]);
  assert.deepEqual(
    conditions.map(({ condition }) => condition.reason),
    ["NameTaken", "NoAddressYet"],
  );
  assert.deepEqual(offers.get("shop/ledger"), []);
});

test("a briefly missing address keeps the host name and marks the application as not ready", () => {
  const before = offersFor([{ hostname: WEB, ip: "192.0.2.80" }]);
  const { offers, conditions, addresses } = offersFor([{ hostname: WEB }], { addresses: before.addresses });
  assert.deepEqual(offers.get("shop/ledger"), [{ hostname: WEB, addresses: ["192.0.2.80"], ready: false }]);
  assert.equal(conditions[0]?.condition.reason, "NoAddressYet");
  assert.deepEqual(addresses, before.addresses);
  assert.equal(offersFor([], { addresses }).addresses.size, 0);
});

test("an Ingress whose Services do not exist is not ready", () => {
  const spec = { defaultBackend: { service: { name: "absent" } } };
  const { offers, conditions } = offersFor([{ kind: "Ingress", hostname: WEB, ip: "192.0.2.80", spec }]);
  assert.deepEqual(offers.get("shop/ledger"), [{ hostname: WEB, addresses: ["192.0.2.80"], ready: false }]);
  assert.equal(conditions[0]?.condition.reason, "BackendMissing");
});

test("an object in another namespace cannot take a host name away", () => {
  const own = object({ createdAt: "2026-02-01T00:00:00Z", hostname: WEB, ip: "192.0.2.80" });
  const older = { ...object({ name: "old", hostname: WEB, ip: "192.0.2.81" }), namespace: "blog" };
  const plans = new Map([
    ["shop/ledger", localPlan],
    ["blog/ledger", localPlan],
  ]);
  const { offers } = offersFor([], { objects: [own, older], plans });
  assert.deepEqual(offers.get("shop/ledger"), [{ hostname: WEB, addresses: ["192.0.2.80"], ready: true }]);
});

test("a name is ready only if every Service that gets some of its requests is", () => {
  const to = (name: string, path = "/", port = {}) => ({ path, backend: { service: { name, port } } });
  const rule = (host: string, ...paths: readonly object[]) => ({ host, http: { paths } });
  const defaultBackend = to("old").backend;
  for (const [spec, expected] of [
    [{ rules: [rule(WEB, to("web"), to("old", "/api"))] }, "partly"],
    [{ rules: [rule(WEB, to("web"), to("absent", "/api"))] }, "partly"],
    [{ rules: [rule(WEB, to("old")), rule(`blog.${ZONE}`, to("web"))] }, false],
    [{ rules: [rule(WEB, to("web")), rule(`*.${ZONE}`, to("old"))] }, true],
    [{ rules: [rule(`blog.${ZONE}`, to("web")), rule(`*.${ZONE}`, to("old"))] }, false],
    [{ rules: [rule("www.example.org", to("old"))] }, false],
    [{ defaultBackend, rules: [rule(WEB, to("web"))] }, true],
    [{ defaultBackend, rules: [rule(WEB, to("web", "/api"))] }, "partly"],
    [{ rules: [rule(WEB, to("web"), to("redirect", "/old", { name: "use-annotation" }))] }, true],
  ] as const) {
    const slices = [{ service: "shop/old", ready: false, portNames: [] }];
    const { offers } = offersFor([{ kind: "Ingress", hostname: WEB, ip: "192.0.2.80", spec }], { slices });
    const offered = offers.get("shop/ledger")?.[0];
    assert.equal(offered?.partlyReady === true ? "partly" : offered?.ready, expected, JSON.stringify(spec));
  }
  const spec = {
    rules: [
      {
        backendRefs: [
          { name: "web", port: 80 },
          { name: "old", weight: 0 },
        ],
      },
    ],
  };
  assert.deepEqual(object({ kind: "HTTPRoute", hostname: WEB, spec }).backends, [
    { service: "shop/web", port: 80 },
  ]);
});

test("an invalid probe port is reported, and moves no clients", () => {
  for (const probePort of ["", "0", "https", "65536"]) {
    const { offers, conditions } = offersFor([], {
      objects: [{ ...object({ hostname: WEB, ip: "192.0.2.80" }), probePort }],
    });
    assert.equal(conditions[0]?.condition.reason, "ProbePortRefused");
    assert.deepEqual(offers.get("shop/ledger"), [{ hostname: WEB, addresses: ["192.0.2.80"], ready: true }]);
  }
});

const HTTP = { name: "http", port: 80 };
const METRICS = { name: "metrics", port: 9_090 };

/** Returns the readiness and the condition of an Ingress that leads to this port of the Service web. */
function ingressVerdict(
  port: object,
  slice: object | null,
  serviceSpec: object = { ports: [HTTP, METRICS] },
): string {
  const metadata = { name: "web", namespace: "shop", labels: { "kubernetes.io/service-name": "web" } };
  const common = { apiVersion: "", kind: "", metadata };
  const spec = { defaultBackend: { service: { name: "web", port } } };
  const { offers, conditions } = offersFor([{ kind: "Ingress", hostname: WEB, ip: "192.0.2.80", spec }], {
    services: new Map([["shop/web", summarizeService({ ...common, spec: serviceSpec })]]),
    slices:
      slice === null
        ? []
        : [summarizeEndpointSlice({ ...common, ports: [HTTP], endpoints: [{}], ...slice }) ?? assert.fail()],
  });
  return `${offers.get("shop/ledger")?.[0]?.ready} ${conditions[0]?.condition.message}`;
}

test("a backend is ready only if an endpoint serves its port", () => {
  for (const port of [{ number: 80 }, { name: "http" }]) {
    assert.match(ingressVerdict(port, {}), /^true/);
    for (const slice of [{ ports: null }, { ports: [METRICS] }, null])
      assert.match(ingressVerdict(port, slice), /^false/);
    assert.match(ingressVerdict(port, null, { type: "ExternalName" }), /^true/);
  }
  assert.match(ingressVerdict({ number: 8_080 }, {}), /^false Service shop\/web has no port 8080,/);
});

test("publishNotReadyAddresses does not make a failing or terminating pod count as ready", () => {
  for (const state of [{ serving: false }, { terminating: true }])
    assert.match(
      ingressVerdict({ number: 80 }, { endpoints: [{ conditions: { ready: true, ...state } }] }),
      /^false/,
    );
});
