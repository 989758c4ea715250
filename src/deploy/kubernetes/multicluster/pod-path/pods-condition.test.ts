import assert from "node:assert/strict";
import { test } from "node:test";
import { type PodProbe, podsCondition } from "./pods-condition.ts";

const PODS = ["a", "b"].map((address) => ({ name: `dns-${address}`, address, node: "first" }));

/** Each probe is "FROM TO KIND". */
function verdict(probeAddresses: readonly string[] | null, ...probes: readonly string[]): string {
  const parsed = probes.map((text) => {
    const [from, to, kind] = text.split(" ");
    return { from, to, kind, problem: "cause" } as PodProbe;
  });
  const { status, reason, message } = podsCondition(
    [{ cluster: "london", probeAddresses }],
    { pods: PODS, nodes: ["first"] },
    parsed,
  );
  return `${status} ${reason}: ${message}`;
}

test("every local pod that probes must reach all of the other cluster's pods", () => {
  assert.match(verdict(["x", "y"], "a x reached", "a y reached", "b x untested"), /^True/);
  assert.match(
    verdict(["x", "y"], "a x unreachable", "a y reached"),
    /^False PodsUnreachable: pod dns-a .* x in/,
  );
  assert.match(
    verdict(["x"], "a x reached", "b x unreachable"),
    /^False PodsUnreachable: pod dns-b .* x in london \(cause\).*OVN-Kubernetes/,
  );
});

test("without a probe between two current pods, the path is unknown", () => {
  assert.match(verdict(null), /^Unknown NotProbed: .*has not named/);
  assert.match(verdict([], "a x reached"), /^Unknown NotProbed: london has no ready DNS pod/);
  assert.match(verdict(["x"], "gone x reached", "a gone reached"), /^Unknown NotProbed: .* yet/);
  assert.match(verdict(["x"], "a x untested"), /^Unknown NotProbed: pod dns-a did not probe london/);
});

test("a pod of every ready node must have reached the other cluster", () => {
  const sources = {
    pods: [...PODS, { name: "probe-c", address: "c", node: "second" }],
    nodes: ["first", "second"],
  };
  const after = (...probes: readonly PodProbe[]) =>
    podsCondition([{ cluster: "london", probeAddresses: ["x"] }], sources, [
      { from: "a", to: "x", kind: "reached" },
      ...probes,
    ]);
  assert.match(after().message, /^no pod on these nodes has probed london: second\./);
  assert.equal(after({ from: "c", to: "x", kind: "untested", problem: "" }).status, "Unknown");
  assert.equal(after({ from: "c", to: "x", kind: "unreachable", problem: "" }).status, "False");
  assert.equal(after({ from: "c", to: "x", kind: "reached" }).status, "True");
});
