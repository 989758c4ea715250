// Checks on a real API server that the history of pods shows one that was created and deleted between two checks.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { type KubernetesClient, kubernetesClient } from "../../../../src/deploy/kubernetes/api-client.ts";
import { namespaceClient } from "../../../../src/deploy/kubernetes/application-backups/namespace-client.ts";
import { startPodHistory } from "../../../../src/deploy/kubernetes/application-backups/pod-history.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { type RealApiServer, startRealApiServer } from "../real-api-server.ts";

let cluster: RealApiServer;
let api: KubernetesClient;

async function kubectl(args: string, input?: object): Promise<void> {
  const { code, stderr } = await cluster.kubectl(args.split(" "), JSON.stringify(input));
  assert.equal(code, 0, `kubectl ${args}: ${stderr}`);
}

const createPod = (name: string, claimName: string) =>
  kubectl("create -f -", {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: {
      containers: [{ name: "main", image: "none" }],
      volumes: [{ name: "data", persistentVolumeClaim: { claimName } }],
    },
  });

const startHistory = (signal: AbortSignal) =>
  startPodHistory(
    {
      api,
      client: namespaceClient(api, "default", signal),
      clock: systemClock,
      resource: {
        apiVersion: "",
        kind: "ApplicationBackup",
        metadata: { name: "shop", namespace: "default" },
      },
      signal,
    },
    ["uploads"],
  );

before(async () => {
  cluster = await startRealApiServer(21);
  const authority = readFileSync(cluster.authorityFile, "utf8");
  api = kubernetesClient({ server: cluster.server, authority, token: () => Promise.resolve(cluster.token) });
  await kubectl("create serviceaccount default");
});

after(async () => {
  api.close();
  await cluster[Symbol.asyncDispose]();
});

test("only a new pod that has used the claim and is gone fails the check", async ({ signal }) => {
  await createPod("earlier", "uploads");
  const history = await startHistory(signal);
  await createPod("unrelated", "cache");
  await createPod("resumed", "uploads");
  await kubectl("delete pod earlier unrelated");
  await history.check();
  await createPod("cron", "uploads");
  await kubectl("delete pod cron");
  await assert.rejects(history.check(), { reason: "ClaimsInUse", message: /^pod cron / });
});

test("a restart of the API server does not hide a pod", async ({ signal }) => {
  const history = await startHistory(signal);
  await createPod("cron", "uploads");
  await kubectl("delete pod cron");
  await cluster.stop();
  await cluster.start();
  await assert.rejects(history.check(), { reason: "Interrupted", message: /too old resource version/ });
});
