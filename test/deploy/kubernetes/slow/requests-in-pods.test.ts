// Requests that act on a real site pod. The cluster is one site of three, so the agent runs but has no quorum.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubernetesObject } from "../../../../src/deploy/kubernetes/kubernetes-object.ts";
import { allCrds } from "../../../../src/deploy/kubernetes/manifests/deploy-files.ts";
import { defaultOperatorManifests } from "../../../../src/deploy/kubernetes/manifests/operator-manifests.ts";
import {
  isFinished,
  requestStatusOf,
} from "../../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { until } from "../../../support/until.ts";
import { startBareClusters } from "../../../verify/kubernetes/bare-clusters.ts";
import { examplePlan } from "../example-plan.ts";

const example = examplePlan("east-west") as KubernetesObject & {
  spec: { sites: object[] };
};
const plan = example.metadata.name;

const manifests = (image: string): readonly object[] => [
  ...allCrds(),
  ...(JSON.parse(
    JSON.stringify(defaultOperatorManifests("VERSION")).replaceAll("outlast:VERSION", image),
  ) as object[]),
  {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: `outlast-${plan}-east-west` },
    stringData: { "east-west.secret": newTunnelSecret() },
  },
  {
    ...example,
    metadata: { name: plan, annotations: { "outlast.dev/site": "paris" } },
    spec: {
      ...example.spec,
      sites: example.spec.sites.map((site, at) => ({ ...site, endpoint: `10.77.${at + 1}.1:7420` })),
    },
  },
];

test("a switchover and a failover's estimate run in the site's pod, and report the command's error", async ({
  signal,
}) => {
  await using lab = await startBareClusters({
    signal,
    sites: ["paris"],
    manifests: (_, image) => manifests(image),
  });
  async function request(kind: string, fields: object = {}) {
    await lab.apply("paris", [
      { apiVersion: "outlast.dev/v1alpha1", kind, metadata: { name: "first" }, spec: { plan, ...fields } },
    ]);
    let last = "";
    return await until(`${kind} finishes`, 150_000, async () => {
      const status = requestStatusOf(
        JSON.parse(await lab.kubectl("paris", "get", kind, "first", "--output=json")) as KubernetesObject,
      );
      if (status !== null && status.message !== last)
        process.stderr.write(`${kind}: ${(last = status.message)}\n`);
      return isFinished(status?.phase) ? status : null;
    });
  }
  const switchover = await request("SwitchoverRequest");
  assert.deepEqual([switchover.phase, switchover.reason], ["Failed", "CommandFailed"]);
  assert.match(switchover.message, /^outlast switchover exited with code [34]: outlast: [A-Z_]+ /);
  const failover = await request("FailoverRequest", { lost: ["frankfurt", "london"], reason: "flood" });
  assert.equal(failover.phase, "Failed");
  assert.match(
    failover.message,
    /^nothing was changed: .* code 4: outlast: STORE_NOT_FOUNDED paris has no data/,
  );
  assert.equal((await request("BackupRequest")).reason, "NoBackups");
});
