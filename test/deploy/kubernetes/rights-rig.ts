// What the tests of the operator's and the teams' rights share: a real API server, plans, and their conditions.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { KubernetesConnection } from "../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { until } from "../../support/until.ts";
import type { RealApiServer } from "./real-api-server.ts";
import { examplePlan } from "./example-plan.ts";

/** The image of startOperator. */
export const TEST_IMAGE = "registry.test/outlast:1";
export const AS_OPERATOR = "--as=system:serviceaccount:outlast-system:outlast-operator";

const example = examplePlan("east-west") as KubernetesObject & { spec: object };

/** A plan with a tunnel, and its Secrets. */
export const tunnelPlan = (namespace: string, name: string, more: object = {}): readonly object[] => [
  ...Object.entries({ "east-west": "east-west.secret", backup: "password" }).map(([purpose, key]) => ({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: `outlast-${name}-${purpose}`, namespace },
    stringData: { [key]: "secret" },
  })),
  { ...example, metadata: { name, namespace }, spec: { ...example.spec, ...more } },
];

export const S3_BACKUP = {
  source: "postgres://backup@ledger.example.test/postgres",
  repository: "s3:https://s3.example.test/backups",
  passwordFile: "/etc/outlast/password",
};

/** Commands are split at spaces. */
export function rightsRig(cluster: RealApiServer) {
  async function kubectl(line: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await cluster.kubectl(line.split(" "), input);
    assert.equal(code, 0, `kubectl ${line}: ${stderr}`);
    return stdout.trim();
  }
  async function waitFor(object: string, path: string, pattern: RegExp): Promise<string> {
    let last = "";
    return await until(`${object}: ${path} matches ${pattern.source}`, 60_000, async () => {
      last = (await cluster.kubectl(["get", ...object.split(" "), `--output=jsonpath=${path}`])).stdout;
      return pattern.test(last) ? last : null;
    }).catch((cause: unknown) => assert.fail(`${String(cause)}; it is ${last}`));
  }
  return {
    kubectl,
    waitFor,
    apply: (items: readonly object[]) =>
      kubectl("apply -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items })),
    /** `pattern` is matched against the reason and the message. */
    waitForReason: (namespace: string, plan: string, type: string, pattern: RegExp) =>
      waitFor(
        `rplan/${plan} -n ${namespace}`,
        `{.status.conditions[?(@.type=="${type}")]['reason','message']}`,
        pattern,
      ),
    async operatorConnection(): Promise<KubernetesConnection> {
      const token = await kubectl("create token outlast-operator -n outlast-system");
      return {
        server: cluster.server,
        authority: readFileSync(cluster.authorityFile, "utf8"),
        token: async () => token,
      };
    },
  };
}
