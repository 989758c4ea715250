// A claim that no provisioner serves can bind to any available volume, including another application's.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFinished } from "../../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { simulatedCluster } from "./simulated-cluster.ts";
import { backedUp, type Cluster, confirmedRequest, newRepository, scaleDown } from "./simulated-team.ts";

const pins = {
  volumeName: "nfs-1",
  selector: { matchExpressions: [{ key: "share", operator: "In", values: ["1"] }] },
};

for (const [what, annotation, options, expected] of [
  ["the volume and selector that the team chose", "team", {}, pins],
  [
    "no volume that Kubernetes chose",
    "pv.kubernetes.io/bound-by-controller",
    {},
    { selector: pins.selector },
  ],
  ["no provisioned volume", "volume.kubernetes.io/storage-provisioner", {}, { selector: pins.selector }],
  ["neither volume nor selector in another class", "team", { storageClassName: "other" }, {}],
] as const)
  test(`a restored claim has ${what}`, async () => {
    const repository = await backedUp((source) => {
      const [claim] = source.all("PersistentVolumeClaim");
      Object.assign(claim.spec, pins);
      claim.metadata.annotations = { [annotation]: "yes" };
    });
    using cluster = simulatedCluster(repository, { scaleDown });
    const request = await confirmedRequest(cluster, options);
    await cluster.until(120, () => request.status.phase === "Succeeded");
    const { volumeName, selector } = cluster.all("PersistentVolumeClaim")[0].spec;
    assert.deepEqual({ volumeName, selector }, { volumeName: undefined, selector: undefined, ...expected });
  });

test("overwrite replaces the data that a new claim binds to only once that claim is annotated", async () => {
  using cluster = simulatedCluster(await backedUp(), { scaleDown });
  async function outcomeOf(name: string) {
    const request = await confirmedRequest(cluster, { overwrite: true }, name);
    await cluster.until(60, () => cluster.all("PersistentVolumeClaim").length > 0);
    cluster.all("PersistentVolumeClaim")[0].count ??= -1;
    await cluster.until(120, () => isFinished(request.status.phase));
    return request.status;
  }
  for (const name of ["first", "second"]) {
    const { reason, message } = await outcomeOf(name);
    assert.deepEqual([reason, cluster.all("PersistentVolumeClaim")[0].count], ["ClaimNotEmpty", -1]);
    assert.match(message, /outlast\.dev\/overwrite=true/);
  }
  cluster.all("PersistentVolumeClaim")[0].metadata.annotations["outlast.dev/overwrite"] = "true";
  assert.equal((await outcomeOf("third")).phase, "Succeeded");
});

const claimSpec = { accessModes: [], storageClassName: "disk", resources: { requests: { storage: "1Gi" } } };
function addForeignClaims(cluster: Cluster, waitsForPod: boolean): void {
  cluster.deployment.spec.replicas = 0;
  for (const name of ["a", "b"])
    cluster.add("PersistentVolumeClaim", name, { waitsForPod, count: -1, spec: claimSpec });
}
async function assertRefused(cluster: Cluster, request: ReturnType<Cluster["add"]>): Promise<void> {
  await cluster.until(300, () => isFinished(request.status.phase));
  assert.match(request.status.message, /outlast\.dev\/overwrite=true/);
  assert.deepEqual(
    cluster.all("PersistentVolumeClaim").map(({ count }) => count),
    [-1, -1],
  );
}

test("a team's unbound claim still counts as new after an evicted Job or a failed request has bound it", async () => {
  using cluster = simulatedCluster(await backedUp(), { scaleDown });
  addForeignClaims(cluster, true);
  await cluster.until(60, () => cluster.ready().status === "False");
  const first = await confirmedRequest(cluster, { overwrite: true }, "first");
  await cluster.until(120, () => first.status.reason === "Restoring");
  cluster.state.fault = { kind: "job", at: 1 };
  await assertRefused(cluster, first);
  assert.equal(first.status.attempts, 2);
  await assertRefused(cluster, await confirmedRequest(cluster, { overwrite: true }, "second"));
});

for (const what of ["created", "bound"])
  test(`no request overwrites a claim that was ${what} after the first was offered, and the team can keep its data`, async () => {
    using cluster = simulatedCluster(await backedUp(), { scaleDown });
    if (what === "bound") addForeignClaims(cluster, true);
    const first = await confirmedRequest(cluster, { overwrite: true }, "first");
    if (what === "created") addForeignClaims(cluster, false);
    for (const claim of cluster.all("PersistentVolumeClaim")) claim.waitsForPod = false;
    await assertRefused(cluster, first);
    await assertRefused(cluster, await confirmedRequest(cluster, { overwrite: true }, "second"));
    await cluster.until(60, () => cluster.ready().reason === "RestoreIncomplete");
    for (const { metadata } of cluster.all("PersistentVolumeClaim"))
      delete metadata.annotations["outlast.dev/restoring-for"];
    await cluster.until(120, () => cluster.resource.status.heldClaims.length === 0);
  });

test("a claim that has lost its volume is refused before anything is scaled down", async () => {
  using cluster = simulatedCluster(newRepository(), { scaleDown }, 0);
  await cluster.until(120, () => cluster.ready().status === "True");
  cluster.all("PersistentVolumeClaim")[0].status.phase = "Lost";
  const request = cluster.add("ApplicationRestoreRequest", "repair", {
    spec: { application: "shop", overwrite: true },
  });
  await cluster.until(60, () => request.status !== undefined);
  assert.deepEqual([request.status.reason, cluster.deployment.spec.replicas], ["ClaimUnusable", 3]);
});
