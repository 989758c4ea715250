import assert from "node:assert/strict";
import { test } from "node:test";
import { buildCheckPods } from "./check-pod.ts";

const pod = (spec: object) => ({ apiVersion: "v1", kind: "Pod", metadata: { name: "db" }, spec });
const requesting = (memory: string) => ({ resources: { requests: { memory } } });

test("a start check also requests the room of the plan's other pods, and runs none of their programs", () => {
  const others = [
    pod({ containers: [{ ...requesting("2Gi"), image: "other", command: ["run"] }] }),
    pod({ ...requesting("3Gi"), containers: [{}] }),
  ];
  const containers = ["1Gi", "2Gi", "3Gi"].map((each) => ({
    ...requesting(each),
    image: "own",
    command: ["/"],
  }));
  assert.partialDeepStrictEqual(
    buildCheckPods(pod({ containers: [{ ...requesting("1Gi"), image: "own" }] }), "node", others),
    [{ spec: { containers } }],
  );
});

test("a pod's own resources do not hide the room of the other pods", () => {
  const each = pod({ ...requesting("4Gi"), containers: [{}] });
  const spec = buildCheckPods(each, "node", [each])[0]?.["spec"] as object;
  assert.ok(!("resources" in spec));
  assert.partialDeepStrictEqual(spec, { containers: [requesting("4Gi"), requesting("4Gi")] });
});

test("a start check keeps the topology constraints, and needs no file from an init container", () => {
  const topologySpreadConstraints = [{ topologyKey: "zone" }];
  const env = [
    { name: "A", valueFrom: { secretKeyRef: {} } },
    { name: "B", valueFrom: { fileKeyRef: {} } },
  ];
  const pods = buildCheckPods(pod({ topologySpreadConstraints, containers: [{ env }] }), "node", []);
  assert.partialDeepStrictEqual(pods, [
    { spec: { topologySpreadConstraints, containers: [{ env: [env[0]] }] } },
  ]);
  assert.doesNotMatch(JSON.stringify(pods), /fileKeyRef/);
});

test("a start check has the pod's labels, but the pod's controller cannot adopt it", () => {
  for (const [own, controller] of [
    [{ "pod-template-hash": "a" }, false],
    [{ "statefulset.kubernetes.io/pod-name": "db-0" }, false],
    [{}, true],
  ] as const) {
    const spec = { containers: [{}], topologySpreadConstraints: [{ matchLabelKeys: ["app"] }] };
    const metadata = { name: "db", labels: { app: "db", ...own } };
    const [copy] = buildCheckPods({ ...pod(spec), metadata }, "node", []);
    assert.partialDeepStrictEqual(copy?.metadata, {
      labels: { app: "db" },
      ownerReferences: [{ controller }],
    });
    assert.doesNotMatch(JSON.stringify(copy), /pod-template-hash|matchLabelKeys/);
  }
});
