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
