// Loses a cluster with applications of three strategies that need each other: transaction replication, volume replication, and backups with a warm or cold standby.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { analyseApplications } from "../../../../src/deploy/kubernetes/application-backups/check/analyse.ts";
import { applicationBackupManifests } from "../../../../src/deploy/kubernetes/application-backups/manifests.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { DATA_SITES } from "../claims/application.ts";
import { type ClaimClusters, startClaimClusters } from "../claims/clusters.ts";
import { wiki } from "../claims/shop.ts";
import { openTeam, startS3Vault } from "../claims/team.ts";
import { loadWithSlowerTimings } from "../slower-timings.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { labClustersOf } from "../../../../src/verify/sites/kubernetes/cluster.ts";

const SPECS = {
  wiki: { standby: "Warm", after: [{ kind: "RecoveryPlan", name: "shop" }] },
  blog: { after: [{ name: "wiki" }], services: ["blog"] },
};
const NAMES = Object.keys(SPECS);
const HOSTNAME = "blog.example.test";
const addressAt = (site: string) => `192.0.2.${DATA_SITES.indexOf(site) + 1}`;

/** A second plan in the same clusters, with its own tunnel. */
async function deployAccounts({ topology, apply }: ClaimClusters) {
  const plan = parse((await loadWithSlowerTimings("examples/east-west.yaml", 3)).planText);
  plan.metadata.name = "accounts";
  plan.spec.eastWest = { tunnel: "wireguard", gatewayPods: 1 };
  plan.spec.workload.databases = "yours";
  Object.assign(plan.spec, { certificates: "none", backup: { external: true } });
  plan.spec.sites = labClustersOf(topology).map(({ name, address }) => ({
    name,
    region: name,
    endpoint: `${address}:7430`,
    ...(DATA_SITES.includes(name) ? {} : { witness: true }),
  }));
  plan.spec.strategy.whenReplicaLost = "continue";
  plan.spec.balancer.policy = { primarySecondary: DATA_SITES };
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "outlast-accounts-east-west" },
    stringData: { "east-west.secret": newTunnelSecret() },
  };
  for (const { name } of plan.spec.sites) await apply(name, [secret, plan]);
}

test("applications recover in order, and their name follows them", { timeout: 2_400_000 }, async (t) => {
  await using clusters = await startClaimClusters("asynchronous", t.signal);
  await using vault = await startS3Vault(clusters, t.signal);
  async function prepare(site: string) {
    await clusters.apply(site, applicationBackupManifests(clusters.image));
    await clusters.deploy(site);
    const team = await openTeam(clusters, vault, site, "default", "baseline");
    await team.enable();
    for (const [name, spec] of Object.entries(SPECS)) {
      const [deployment = {}, pages = {}] = wiki(clusters.image, name);
      await team.apply(deployment);
      if (site === "paris") {
        await team.apply(pages);
        await team.shows(`deployment/${name}`, /1\/1/);
        await team.kubectl(`exec deployment/${name} -- touch /pages/${name}`);
      }
      await team.protect(
        {
          ...spec,
          selector: { matchLabels: { app: name } },
          ignoredClaims: ["data-db-0", "wal-db-0"],
          scaleDown: undefined,
        },
        name,
      );
    }
    const annotations = {
      "outlast.dev/hostname": HOSTNAME,
      "outlast.dev/addresses": addressAt(site),
      "outlast.dev/depends-on": "shop",
    };
    await team.apply({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "blog", annotations },
      spec: { selector: { app: "blog" }, ports: [{ port: 80 }] },
    });
    for (const name of NAMES)
      await team.shows(
        `applicationbackup/${name}`,
        site === "paris" ? /True/ : /Standby.*(hold|bring) backup/,
      );
    return team;
  }
  await prepare("paris");
  const frankfurt = await prepare("frankfurt");
  // This plan comes last, because it leaves two cores little time for the first backups.
  await deployAccounts(clusters);
  const untilAccounts = (field: string, pattern: RegExp) =>
    clusters.retry(`${field} of accounts is ${pattern}`, async () => {
      assert.match(
        await clusters.kubectl("frankfurt", "get", "rplan/accounts", `-o=jsonpath={.status.${field}}`),
        pattern,
      );
      return true;
    });
  await untilAccounts('conditions[?(@.type=="Protected")].status', /True/);
  await untilAccounts("serving", /paris/);
  const after = [...SPECS.wiki.after, { kind: "RecoveryPlan", name: "accounts" }];
  await frankfurt.kubectl(
    `patch applicationbackup/wiki --type=merge -p=${JSON.stringify({ spec: { after } })}`,
  );
  await clusters.untilReady();
  const nameLeadsTo = (site: string) =>
    clusters.retry(`the name leads to ${site}`, async () => {
      assert.deepEqual(await clusters.resolve("frankfurt", HOSTNAME), [addressAt(site)]);
      return true;
    });
  await nameLeadsTo("paris");
  const { explanation, errors } = await analyseApplications(
    await clusters.kubectl("frankfurt", "get", "applicationbackups,recoveryplans", "-o=yaml"),
    "",
  );
  assert.deepEqual(errors, []);

  const changes = [{ kind: "lose-host", host: "paris", wipeDisks: true }] as const;
  await clusters.lab.call("apply", {
    id: "1",
    fault: "delete-cluster",
    target: "paris",
    changes,
    deadlineMs: 1_800_000,
  });
  const requests = await Promise.all(NAMES.map((name) => frankfurt.request(name, { application: name })));
  const confirmedMs = Date.now();
  // The plan's primary moves by itself, and the name must not follow it.
  assert.deepEqual(await clusters.resolve("frankfurt", HOSTNAME), [addressAt("paris")]);
  for (const finished of requests) assert.match(await finished(), /Succeeded/);
  await untilAccounts("serving", /frankfurt/);
  await nameLeadsTo("frankfurt");

  const times: number[] = [];
  for (const name of ["db", ...NAMES]) {
    const [{ metadata, status }] = JSON.parse(
      await frankfurt.kubectl(`get pods -l=app=${name} -o=json`),
    ).items;
    if (name !== "db") times.push(Date.parse(metadata.creationTimestamp));
    times.push(
      Date.parse(
        name === "db"
          ? status.containerStatuses[1].state.running.startedAt
          : status.conditions.find(({ type }: { type: string }) => type === "Ready").lastTransitionTime,
      ),
    );
  }
  const logs = await clusters.kubectl(
    "frankfurt",
    "logs",
    `-n=${SITE_NAMESPACE}`,
    `${siteNamespaceName("default", "accounts")}-0`,
    "-c=agent",
    "--timestamps",
  );
  const opening = logs
    .split("\n")
    .find((line) => line.includes('"phase":"opened"') && line.includes('"primary":"frankfurt"'));
  const accountsMs = Date.parse(opening?.split(" ")[0] ?? "");
  t.diagnostic(`accounts served after ${accountsMs - confirmedMs} ms`);
  t.diagnostic(JSON.stringify({ measuredMs: times.map((ms) => ms - confirmedMs), predicted: explanation }));
  assert.deepEqual(
    times,
    times.toSorted((a, b) => a - b),
  );
  // Kubernetes truncates its times to seconds.
  assert.ok(accountsMs < (times[1] ?? 0) + 1_000, `the wiki started before accounts served: ${opening}`);
  for (const name of NAMES) await frankfurt.kubectl(`exec deployment/${name} -- test -e /pages/${name}`);
});
