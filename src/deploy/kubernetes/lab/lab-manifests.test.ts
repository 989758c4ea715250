import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../../core/plan/plan.ts";
import { formatPlan } from "../../../plan/format.ts";
import { loadPlan } from "../../../plan/load.ts";
import { LAB_TUNNEL_SECRET, topologyOf } from "../../../verify/lab/topology.ts";
import { labClustersOf } from "../../../verify/sites/kubernetes/cluster.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { labClusterManifests } from "./lab-manifests.ts";

function inputsOf(written: Plan, files: Readonly<Record<string, string>> = {}) {
  const topology = topologyOf(written);
  const [paris] = labClustersOf(topology);
  assert.ok(paris !== undefined);
  const lab = { planText: formatPlan(topology.plan), token: "of-all-agents", files };
  const inputs = labClusterManifests(topology.plan, paris, lab, {
    image: "localhost/outlast:tried",
    version: "0.1.0",
  });
  const objects = Object.values(inputs.manifests).flatMap(
    (text) => (JSON.parse(text) as { items: KubernetesObject[] }).items,
  );
  return { ...inputs, objects };
}
const onHost = inputsOf(await loadPlan("examples/etcd.yaml"));
const inPods = inputsOf(await loadPlan("examples/east-west.yaml"), {
  [LAB_TUNNEL_SECRET]: "shared",
  "certificates/join-token": "joins",
});

test("a site on the host network gets a volume that is reserved for its claim, with the token in it", () => {
  const volume = onHost.objects.find(({ kind }) => kind === "PersistentVolume");
  assert.partialDeepStrictEqual(volume, {
    spec: { claimRef: { namespace: "default", name: "outlast-ledger" }, local: { path: "/var/lib/outlast" } },
  });
  assert.deepEqual(Object.keys(onHost.nodeFiles), ["/var/lib/outlast/agent/ledger/token"]);
});

test("the operator and its pods use the lab's image, and no manifest contains the token", () => {
  const texts = Object.values(onHost.manifests).join("\n");
  assert.match(texts, /"--image=localhost\/outlast:tried"/);
  assert.doesNotMatch(texts, /outlast:0\.1\.0|of-all-agents/);
});

test("a cluster's Secrets hold the tunnel's secret and the join token", () => {
  const secrets = inPods.objects
    .filter(({ kind }) => kind === "Secret")
    .flatMap(({ metadata, data }) =>
      Object.entries(data as Record<string, string>).map(([key, value]) => [metadata.name, key, atob(value)]),
    );
  assert.deepEqual(secrets, [
    ["outlast-ledger-east-west-east-west", "east-west.secret", "shared"],
    ["outlast-ledger-east-west-certificates", "join-token", "joins"],
  ]);
});

test("each of Outlast's containers is followed by exactly one process", () => {
  const pod = /^\^(.*)-0\/agent/.exec(inPods.followedContainers["agent"] ?? "")?.[1];
  const followersOf = (container: string) =>
    Object.entries(inPods.followedContainers).flatMap(([name, pattern]) =>
      new RegExp(pattern).test(container) ? name : [],
    );
  assert.deepEqual(
    [
      `${pod}-0/agent`,
      `${pod}-0/names`,
      `${pod}-0/tunnel`,
      `${pod}-gateway-0/gateway`,
      "kube-system/coredns/coredns",
    ].map(followersOf),
    [["agent"], ["balancer"], ["pods"], ["pods"], []],
  );
});
