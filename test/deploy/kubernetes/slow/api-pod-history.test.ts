// Checks on a real API server that the history of pods shows one that was created and deleted between two polls.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { type KubernetesClient, kubernetesClient } from "../../../../src/deploy/kubernetes/api-client.ts";
import { namespaceClient } from "../../../../src/deploy/kubernetes/application-backups/namespace-client.ts";
import { watchPodHistory } from "../../../../src/deploy/kubernetes/application-backups/pod-history.ts";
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
  watchPodHistory(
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

test("pods that existed before the pause, began after it or use other claims are ignored", async ({
  signal,
}) => {
  await createPod("earlier", "uploads");
  using history = await startHistory(signal);
  await createPod("unrelated", "cache");
  await kubectl("delete pod earlier");
  // The version of a list can be later than that of any pod.
  await kubectl("create configmap later");
  await history.poll();
  await createPod("resumed", "uploads");
  await history.requireComplete();
  await assert.rejects(history.poll(), { reason: "ClaimsInUse", message: /^pod resumed / });
});

for (const restarts of [false, true])
  test(`a pod that is deleted before the poll is noticed${restarts ? " after a restart of the API server" : ""}`, async ({
    signal,
  }) => {
    using history = await startHistory(signal);
    if (restarts) {
      await cluster.stop();
      await cluster.start();
    }
    await createPod("cron", "uploads");
    await kubectl("delete pod cron");
    // A restarted server may no longer have the version from which the watch resumes.
    await assert.rejects(
      history.poll().then(() => history.requireComplete()),
      { message: restarts ? /^pod cron |too old resource version/ : /^pod cron / },
    );
  });
