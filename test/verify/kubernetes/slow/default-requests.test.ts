// Runs a plan with only a join token and a repository in two real clusters, and carries out requests on it.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { allCrds } from "../../../../src/deploy/kubernetes/manifests/deploy-files.ts";
import { defaultOperatorManifests } from "../../../../src/deploy/kubernetes/manifests/operator-manifests.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { installedDataDirectory } from "../../../../src/deploy/systemd/layout.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { newJoinToken } from "../../../../src/platform/certificates/join-token.ts";
import { eventually } from "../../../support/until.ts";
import { startBareClusters } from "../bare-clusters.ts";
import { sftpVault } from "../claims/team.ts";
import { KEPT_LOGS } from "../cluster-access.ts";

const SITES = ["paris", "frankfurt"];
const POD = `${siteNamespaceName("default", "shop")}-0`;
const SOCKET_DIRECTORY = `${installedDataDirectory("shop")}/member/socket`;
const STEP_MS = 420_000;
const POLL_MS = 5_000;

function planOf(site: string, repository: string): object {
  const { spec, ...resource } = parse(readFileSync("test/verify/kubernetes/east-west-backups.yaml", "utf8"));
  const { certificates: _default, ...others } = spec;
  const lease = { ticket: "2s", fence: "3s", renewal: "1s" };
  return {
    ...resource,
    metadata: { name: "shop", annotations: { "outlast.dev/site": site } },
    spec: {
      ...others,
      sites: SITES.map((_, at) => ({ ...spec.sites[at], endpoint: `10.77.${at + 1}.1:7420` })),
      links: spec.links.slice(0, 1),
      workload: { engine: "postgresql" },
      // The slower timings of ../slower-timings.ts.
      strategy: { ...spec.strategy, trigger: "human", whenReplicaLost: "block", tolerance: "5s", lease },
      backup: { repository },
      objectives: [{ survive: "site", rto: "15m", rpo: "0s" }],
      balancer: {
        ...spec.balancer,
        policy: { primarySecondary: SITES },
        health: { interval: "1s", timeout: "900ms" },
      },
    },
  };
}

const secret = (purpose: string, stringData: object): object => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: `outlast-shop-${purpose}` },
  stringData,
});

test("a plan with a join token and only a repository is backed up, restored and switched over on request", async ({
  signal,
}) => {
  await using stack = new AsyncDisposableStack();
  const clusters = stack.use(
    await startBareClusters({
      signal,
      sites: SITES,
      hasBackupServer: true,
      manifests: (_cluster, image) => [
        ...allCrds(),
        ...JSON.parse(
          JSON.stringify(defaultOperatorManifests("VERSION")).replaceAll("outlast:VERSION", image),
        ),
      ],
    }),
  );
  stack.defer(async () => void (KEPT_LOGS !== undefined && (await clusters.describe(KEPT_LOGS))));
  const { kubectl } = clusters;
  const step = (what: string, attempt: () => Promise<string | false>) => {
    process.stderr.write(`${new Date().toISOString()} ${what}\n`);
    return eventually<string>(what, STEP_MS, attempt, POLL_MS);
  };
  const request = (site: string, verb: string, ...args: string[]) => {
    process.stderr.write(`${new Date().toISOString()} ${verb}\n`);
    return kubectl(site, "outlast", verb, "shop", ...args);
  };
  const exec = (site: string, container: string, ...argv: string[]) =>
    kubectl(site, "exec", `-n=${SITE_NAMESPACE}`, POD, `-c=${container}`, "--", ...argv);
  const sql = (site: string, statement: string) =>
    exec(site, "agent", "psql", "-XAtq", "-Upostgres", `-h${SOCKET_DIRECTORY}`, `-c${statement}`);
  const waitFor = (type: string) =>
    step(type, () => kubectl("paris", "wait", "rplan/shop", `--for=condition=${type}`, "--timeout=30s"));

  const { keys, prefix } = await sftpVault(clusters);
  const secrets = [
    secret("certificates", { "join-token": newJoinToken("shop") }),
    secret("east-west", { "east-west.secret": newTunnelSecret() }),
    secret("backup", keys),
  ];
  for (const site of SITES)
    await step(`the plan in ${site}`, async () => {
      await clusters.apply(site, [...secrets, planOf(site, `${prefix}shop`)]);
      return site;
    });
  await waitFor("Protected");
  await sql("paris", "CREATE TABLE orders AS SELECT generate_series(4701, 4711) AS id");
  assert.match(await request("paris", "review", "--reason=nothing was lost"), /no data loss awaits a review/);
  await step("the first backup", async () => {
    const listed = await exec("paris", "backup", "outlast", "backup", "list", "-o", "json");
    return JSON.parse(listed).items.length > 0 && listed;
  });
  await request("paris", "backup", "--name=first");
  const query = "--query=postgres: SELECT max(id) FROM orders";
  assert.match(await request("frankfurt", "restore", "--backup=first", query), /\b4711\b/);
  await request("paris", "switchover", "--to=frankfurt");
  assert.equal(await sql("frankfurt", "SELECT pg_is_in_recovery(), count(*) FROM orders"), "f|11");
});
