import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { permittedCondition, requiredPermissions } from "./permissions.ts";

const resource = (spec: object): KubernetesObject => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind: "RecoveryPlan",
  metadata: { name: "shop", namespace: "team" },
  spec,
});
const eastWest = { tunnel: "wireguard" };
const needs = (spec: object) =>
  requiredPermissions(resource({ eastWest, ...spec })).map(({ permission }) => permission);

test("each setting that reaches beyond the team needs its permission, for all sites or for one", () => {
  assert.deepEqual(needs({ hooks: { onRoleChange: { url: "https://example.test" } } }), ["hooks"]);
  assert.deepEqual(needs({ workload: { program: { command: ["true"] } } }), ["custom-commands"]);
  for (const [settings, expected] of [
    [{ tolerations: [] }, ["scheduling"]],
    [{ priorityClassName: "high" }, ["scheduling"]],
    [{ affinity: { podAntiAffinity: {} } }, ["scheduling"]],
    [{ podAnnotations: { "karpenter.sh/do-not-disrupt": "true" } }, ["scheduling"]],
    [
      {
        podAnnotations: {
          "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
          "example.com/role": "a",
        },
      },
      ["scheduling", "pod-metadata"],
    ],
    [{ podLabels: { "karpenter.sh/do-not-disrupt": "true" } }, ["pod-metadata"]],
    [{ endpointService: { loadBalancerIP: "192.0.2.1" } }, ["service-settings"]],
    [{ dnsService: { annotations: {} } }, ["service-settings"]],
    [{ geographyClaim: "data", imagePullSecrets: [] }, ["shared-objects", "shared-objects"]],
    [
      {
        affinity: { nodeAffinity: {} },
        nodeSelector: {},
        resources: {},
        endpointService: { type: "NodePort" },
      },
      [],
    ],
  ] as const) {
    assert.deepEqual(needs({ kubernetes: settings }), expected);
    assert.deepEqual(needs({ kubernetes: { sites: { paris: settings } } }), expected);
  }
});

test("the remedy keeps the namespace's other permissions, and names a misspelt one", () => {
  const required = requiredPermissions(resource({}));
  const verdict = (granted: string[], annotation: string) =>
    permittedCondition(required, {
      namespace: "team",
      granted,
      annotations: { "outlast.dev/allow": annotation },
    });
  assert.equal(verdict(["host-network"], "").status, "True");
  assert.equal(verdict([], "hooks, host-network").status, "True");
  const { status, message } = verdict([], "hooks,hostNetwork");
  assert.equal(status, "False");
  assert.match(
    message,
    /allows hostNetwork, which is not a permission.*namespace team outlast.dev\/allow=hooks,host-network$/,
  );
});
