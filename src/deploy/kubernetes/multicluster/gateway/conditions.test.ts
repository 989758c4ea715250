import assert from "node:assert/strict";
import { test } from "node:test";
import type { TunnelLinkStatus } from "../../../../core/api/tunnel.ts";
import { clusterSetSpecSchema } from "../cluster-set.ts";
import type { PeerState } from "../services/exchange.ts";
import {
  connectedCondition,
  nodesCondition,
  withPendingLoadBalancer,
  withReadyCondition,
} from "./conditions.ts";

const spec = clusterSetSpecSchema.parse({
  localCluster: "paris",
  clusters: [
    { name: "paris", podRanges: ["10.1.0.0/16"] },
    { name: "london", podRanges: ["10.2.0.0/16"] },
  ],
});

function connected(link: Partial<TunnelLinkStatus>, peer: Partial<PeerState>): string {
  const links = [{ peer: "london", state: "up", problem: null, ...link } as TunnelLinkStatus];
  const london = {
    cluster: "london",
    services: [],
    isExpired: false,
    received: new Set<string>(),
    problem: null,
    routeProblem: null,
    clusters: spec.clusters,
    probeAddresses: [],
    ...peer,
  };
  const { status, reason, message } = connectedCondition(
    spec,
    { kind: "running", spec, tunnel: { problem: null, links } },
    [london],
  );
  return `${status} ${reason}: ${message}`;
}

test("a cluster is connected only if its link is up and it responds with the same ranges", () => {
  const problem = { code: "CODE", what: "cause", where: "", next: "remedy" };
  assert.match(connected({}, {}), /^True/);
  assert.match(
    connected({ state: "down", problem }, { isExpired: true }),
    /^False LinkDown: .*london.*expired: CODE: cause; remedy/,
  );
  assert.match(connected({ state: "degraded", problem }, {}), /^False LinkDegraded/);
  assert.match(connected({ peer: "rome" }, {}), /^False LinkDown/);
  assert.match(connected({}, { problem: "HTTP 503" }), /^False ExportsUnavailable: .*london: HTTP 503/);
  assert.match(
    connected({}, { clusters: [{ name: "london", podRanges: ["10.9.0.0/16"] }] }),
    /^False ConfigurationDiffers: the ClusterSet of london .*10.9.0.0\/16.*10.2.0.0\/16/,
  );
});

test("a link that is down names a load balancer without an address, if this cluster needs one", () => {
  const down = { status: "False", reason: "LinkDown", message: "down" } as const;
  const exposed = { ...spec, clusters: spec.clusters.map((each) => ({ ...each, endpoint: "a.test:7430" })) };
  assert.match(withPendingLoadBalancer(down, exposed, true).message, /has no address.*NodePort/);
  assert.equal(withPendingLoadBalancer(down, exposed, false), down);
  assert.equal(withPendingLoadBalancer(down, spec, true), down);
});

test("a ready node that has no agent, or has not reached the gateway, is named", () => {
  const nodes = ["one", "two", "failed"].map((name) => ({
    name,
    address: name,
    podRanges: [],
    isReady: name !== "failed",
  }));
  const agents = [{ node: "one" }, { node: "two" }];
  assert.match(nodesCondition(nodes, agents.slice(1), () => true).message, /no ready node agent.*: one\./);
  assert.match(nodesCondition(nodes, agents, (address) => address === "one").message, /clusters: two\./);
  assert.equal(nodesCondition(nodes, agents, (address) => address !== "failed").status, "True");
});

test("an unknown condition is never ready", () => {
  const ready = (...statuses: readonly ("True" | "False" | "Unknown")[]) =>
    withReadyCondition(
      Object.fromEntries(statuses.map((status, at) => [`C${at}`, { status, reason: "", message: "" }])),
    )["Ready"]?.status;
  assert.deepEqual(
    [ready("True", "True"), ready("True", "Unknown"), ready("Unknown", "False")],
    ["True", "Unknown", "False"],
  );
});
