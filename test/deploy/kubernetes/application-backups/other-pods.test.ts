// Pods that write to the claims although the application seems to be paused, and pods that Kubernetes does not stop.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFinished } from "../../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { simulatedCluster } from "./simulated-cluster.ts";
import { type Cluster, confirmedRequest, direct, hooks, newRepository, scaleDown } from "./simulated-team.ts";

const volumes = ["a", "b"].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
const addPod = (cluster: Cluster, name: string, owner: object, status: object) =>
  cluster.add("Pod", name, {
    metadata: { ownerReferences: [owner] },
    spec: { volumes, nodeName: "node" },
    status,
  });
function write(cluster: Cluster): void {
  for (const claim of cluster.all("PersistentVolumeClaim")) claim.count += 1;
}

for (const [name, spec] of Object.entries({ "scaling down": { scaleDown }, hooks: { hooks } }))
  test(`with ${name}, a pod that runs between two polls fails the backup, and one that ran earlier does not`, async () => {
    const repository = newRepository();
    using cluster = simulatedCluster(repository, { ...spec, ...direct }, 0);
    await cluster.until(120, () => repository.snapshots.length === 1);
    write(cluster);
    addPod(cluster, "cron-1", { kind: "Job", name: "cron" }, { phase: "Succeeded" });
    await cluster.until(60, () => cluster.ready().reason === "ClaimsInUse");
    assert.match(cluster.ready().message, /cron-1/);
    assert.equal(repository.backups.length, 0);
    cluster.resource.metadata.annotations = { "outlast.dev/backup-now": "1" };
    await cluster.until(120, () => cluster.ready().reason === "ApplicationConsistent");
  });

for (const [pause, paused] of Object.entries({ "scaling down": { scaleDown }, hooks: { hooks } }))
  for (const [capture, captured] of Object.entries({ "a direct copy": direct, snapshots: {} }))
    test(`with ${pause} and ${capture}, a pod that is created and deleted between two polls fails the backup`, async () => {
      const repository = newRepository();
      using cluster = simulatedCluster(repository, { ...paused, ...captured }, 0);
      await cluster.until(120, () => repository.snapshots.length + cluster.all("VolumeSnapshot").length > 0);
      write(cluster);
      cluster.remove(addPod(cluster, "cron-1", { kind: "Job", name: "cron" }, { phase: "Running" }));
      await cluster.until(60, () => cluster.ready().reason === "ClaimsInUse");
      assert.match(cluster.ready().message, /cron-1/);
      assert.equal(repository.backups.length, 0);
      assert.deepEqual([cluster.deployment.spec.replicas, cluster.state.isFrozen], [3, false]);
    });

for (const [what, response, message] of [
  ["has a gap", [{ type: "ERROR", object: { code: 410, message: "too old resource version" } }], /too old/],
  ["always ends without an event", [], /lagging/],
] as const)
  test(`a paused backup fails without a longer pause if the watch of the pods ${what}`, async () => {
    const repository = newRepository();
    using cluster = simulatedCluster(repository, { scaleDown, ...direct }, 0);
    cluster.state.podWatchResponse = [...response];
    await cluster.until(120, () => cluster.deployment.spec.replicas === 0);
    await cluster.until(20, () => cluster.deployment.spec.replicas > 0);
    await cluster.until(300, () => cluster.ready().reason === "PodsChanged");
    assert.match(cluster.ready().message, message);
    assert.equal(repository.backups.length, 0);
  });

for (const [when, reason] of [
  ["during", "ClaimsInUse"],
  ["after", "ApplicationConsistent"],
])
  test(`a watch that is refused for a while gives ${reason} for a short pod ${when} the pause`, async () => {
    const repository = newRepository();
    using cluster = simulatedCluster(repository, { scaleDown, ...direct }, 0);
    const runPod = () => cluster.remove(addPod(cluster, "cron-1", { kind: "Job", name: "cron" }, {}));
    cluster.state.podWatchResponse = [{ code: 429, message: "too many requests" }];
    await cluster.until(120, () => repository.snapshots.length === 1);
    if (when === "during") runPod();
    await cluster.until(20, () => cluster.deployment.spec.replicas > 0);
    if (when === "after") runPod();
    let secondsLeft = 30;
    await cluster.until(60, () => (secondsLeft -= 1) === 0);
    assert.equal(repository.backups.length, 0);
    cluster.state.podWatchResponse = null;
    await cluster.until(60, () => cluster.ready().reason === reason);
  });

for (const [name, spec] of Object.entries({ "live files": direct, snapshots: {} }))
  test(`a backup of ${name} after a scale-down has what the pods wrote while they stopped`, async () => {
    const repository = newRepository();
    using cluster = simulatedCluster(repository, spec, 0);
    await cluster.until(120, () => cluster.ready().status === "True");
    cluster.deployment.spec.replicas = 0;
    const pod = addPod(cluster, "web-2", { kind: "ReplicaSet", name: "web-1" }, { phase: "Running" });
    pod.metadata.deletionTimestamp = "now";
    cluster.resource.metadata.annotations = { "outlast.dev/backup-now": "1" };
    let writesLeft = 60;
    await cluster.until(180, () => {
      if ((writesLeft -= 1) > 0) write(cluster);
      else pod.status.phase = "Succeeded";
      return writesLeft <= 0 && repository.backups.length === 2;
    });
    assert.deepEqual(
      repository.snapshots.slice(-2),
      cluster
        .all("PersistentVolumeClaim")
        .slice(0, 2)
        .map(({ count }) => count),
    );
  });

for (const [mounts, isReady, exitCode, consistency] of [
  ["a", true, 137, "CrashConsistent"],
  ["a", false, 0, "CrashConsistent"],
  ["a", true, 0, "ApplicationConsistent"],
  ["certificates", false, 137, "ApplicationConsistent"],
] as const)
  test(`a sidecar that mounts ${mounts}, is ${isReady ? "ready" : "not ready"} and exits with ${exitCode} gives ${consistency}`, async () => {
    using cluster = simulatedCluster(newRepository(), { scaleDown }, 0);
    cluster.state.sidecar = { mounts, isReady, exitCode };
    await cluster.until(120, () => cluster.ready().status === "True");
    assert.equal(cluster.ready().reason, consistency);
  });

test("a Deployment without replicas does not hold up the backup of an Argo Rollout with its name", async () => {
  using cluster = simulatedCluster(newRepository(), direct, 0);
  cluster.deployment.spec.replicas = 0;
  addPod(cluster, "web-2", { kind: "ReplicaSet", name: "web-1" }, { phase: "Running" });
  await cluster.until(120, () => cluster.ready().reason === "LiveFiles");
});

test("a StatefulSet whose unready pods Kubernetes does not remove is restored in place", async () => {
  using cluster = simulatedCluster(newRepository(), { scaleDown }, 0);
  await cluster.until(120, () => cluster.ready().status === "True");
  const status = { observedGeneration: 9, replicas: 2, readyReplicas: 2 };
  cluster.add("StatefulSet", "db", { spec: { replicas: 2, template: { spec: { volumes } } }, status });
  const unready = { phase: "Running", conditions: [{ type: "Ready", status: "False" }] };
  addPod(cluster, "db-0", { kind: "StatefulSet", name: "db" }, unready).spec.volumes = [];
  addPod(cluster, "db-1", { kind: "StatefulSet", name: "db" }, unready);
  const request = await confirmedRequest(cluster, { overwrite: true });
  await cluster.until(900, () => isFinished(request.status.phase));
  assert.equal(request.status.reason, "Succeeded");
});
