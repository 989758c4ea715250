// Follows "On Kubernetes" in docs/how-to/schedule.md on two real clusters, with pgbench's tables and a bucket on MinIO.
import assert from "node:assert/strict";
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import type { PlanResourceStatus } from "../../../../src/deploy/kubernetes/plan-status.ts";
import { provisionClusters } from "../../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../../src/deploy/kubernetes/teams/placement.ts";
import { installedDataDirectory } from "../../../../src/deploy/systemd/layout.ts";
import { parsePlan } from "../../../../src/plan/parse.ts";
import { outlastCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { joinNetworkCommand } from "../../../../src/verify/lab/apply-network.ts";
import { topologyOf } from "../../../../src/verify/lab/topology.ts";
import { newLabName } from "../../../../src/verify/sessions/lab-drill.ts";
import { openLab, provisionLab } from "../../../../src/verify/sessions/open-lab.ts";
import {
  BACKUP_SECRET_DIRECTORY,
  ROLES_SECRET_DIRECTORY,
} from "../../../../src/verify/sites/kubernetes/backup-server.ts";
import { LAB_PLAN_NAMESPACE } from "../../../../src/verify/sites/kubernetes/cluster.ts";
import type { ClusterParts } from "../../../../src/verify/sites/kubernetes/lab-with-clusters.ts";
import { MINIO_KEYS, startMinio } from "../../../storage/backup/minio-server.ts";
import { eventually } from "../../../support/until.ts";
import { clusterAccess, KEPT_LOGS } from "../cluster-access.ts";
import { loadWithSlowerTimings } from "../slower-timings.ts";

const STEP_MS = 420_000;
const POLL_MS = 5_000;
const SITES = ["paris", "frankfurt"];
const POD = `${siteNamespaceName(LAB_PLAN_NAMESPACE, "shop")}-0`;
const QUERY = "postgres: select count(*) = 100000 from pgbench_accounts";
const CREDENTIALS = `[default]\naws_access_key_id = ${MINIO_KEYS.AWS_ACCESS_KEY_ID}\naws_secret_access_key = ${MINIO_KEYS.AWS_SECRET_ACCESS_KEY}\n`;

const log = (line: string) => void process.stderr.write(`${new Date().toISOString()} ${line}\n`);

function retry<T>(what: string, attempt: () => Promise<T | false>): Promise<T> {
  log(`waiting: ${what}`);
  return eventually<T>(what, STEP_MS, attempt, POLL_MS);
}

async function twoSitePlan() {
  const document = parse(
    (await loadWithSlowerTimings("test/verify/kubernetes/east-west-backups.yaml")).planText,
  );
  const spec = { ...document.spec, certificates: "none" };
  spec.sites = spec.sites.slice(0, 2);
  spec.links = spec.links.slice(0, 1);
  spec.balancer.policy.primarySecondary = SITES;
  Object.assign(spec.strategy, { trigger: "human", whenReplicaLost: "continue" });
  spec.objectives[0].rto = "15m";
  Object.assign(spec.backup, { rpo: "1m", restoreTest: { every: "2m", queries: [QUERY] } });
  const parsed = parsePlan(JSON.stringify({ ...document, spec }), "plan.yaml");
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return parsed.plan;
}

/** A lab removes `spec.proof` from its plan. The backup role is withheld, so that no test runs before the tables exist. */
const withRecords = (parts: ClusterParts, records: string): ClusterParts => ({
  ...parts,
  inputsOf(cluster, lab) {
    const resource = parse(lab.planText);
    resource.spec.proof = { records, credentialsFile: "/etc/outlast/records.credentials" };
    const { [`${ROLES_SECRET_DIRECTORY}/backup`]: _withheld, ...files } = lab.files;
    return parts.inputsOf(cluster, {
      ...lab,
      planText: JSON.stringify(resource),
      files: { ...files, [`${BACKUP_SECRET_DIRECTORY}/records.credentials`]: CREDENTIALS },
    });
  },
});

test("pods record their restore tests and failovers, and Tested is true only while the records show a pass", async ({
  signal,
}) => {
  const plan = await twoSitePlan();
  const bucketHost = topologyOf(plan).hosts.find(({ kind }) => kind === "gateway") ?? assert.fail();
  const address = `${bucketHost.address}:9000`;
  const records = `s3:http://${address}/backups/proof`;
  const clusters = withRecords(await provisionClusters(plan, signal, log), records);
  const options = { name: newLabName(plan), seed: 1, detached: false, signal, agentArguments: [], clusters };
  await using stack = new AsyncDisposableStack();
  const directory = stack.use(await mkdtempDisposable(join(tmpdir(), "outlast-proof-records-"))).path;
  const opened = await openLab(plan, await provisionLab(plan, signal), options);
  const lab = stack.use(opened.lab);
  const { kubectl, describe } = clusterAccess(lab, opened.topology);
  stack.defer(() => (KEPT_LOGS === undefined ? undefined : describe(KEPT_LOGS)));
  const besideBucket = joinNetworkCommand("nsenter", lab.supervisorPid, bucketHost);
  const minio = stack.use(await startMinio(address, directory, signal, besideBucket));

  const onPrimary = (command: string) =>
    kubectl(
      "paris",
      "exec",
      `-n=${SITE_NAMESPACE}`,
      POD,
      "-c=agent",
      "--",
      "outlast-as-user",
      "sh",
      "-c",
      `/usr/lib/postgresql/*/bin/${command} -U postgres -h ${installedDataDirectory("shop")}/member/socket postgres`,
    );
  let lastLogged = "";
  async function expectCondition(type: string, expected: RegExp, sites = SITES): Promise<void> {
    for (const site of sites)
      await retry(`${type} in ${site} matches ${expected}`, async () => {
        const { conditions }: PlanResourceStatus = JSON.parse(
          await kubectl(site, "get", "rplan/shop", "-o=jsonpath={.status}"),
        );
        const { status, reason, message } = conditions.find((each) => each.type === type) ?? assert.fail();
        const text = `${status} ${reason}: ${message}`;
        if (text !== lastLogged) log(text);
        lastLogged = text;
        assert.match(text, expected);
      });
  }
  const setQueries = (...queries: string[]) =>
    kubectl(
      "paris",
      "patch",
      "rplan/shop",
      "--type=merge",
      `-p=${JSON.stringify({ spec: { backup: { restoreTest: { queries } } } })}`,
    );

  await expectCondition("Available", /^True .*paris/, ["paris"]);
  await retry("pgbench has created its tables", () => onPrimary("pgbench --initialize"));
  await expectCondition("Tested", /^(Unknown|False)/);
  for (const site of SITES)
    await kubectl(site, "create", "secret", "generic", "outlast-shop-roles", "--from-literal=backup=backup");
  await expectCondition("Tested", /^True/);

  await setQueries(QUERY, "postgres: select false");
  await expectCondition("Tested", /^Unknown RunsAsBefore/, ["paris"]);
  await setQueries(QUERY);
  await expectCondition("Tested", /^True/, ["paris"]);

  await retry("an account is deleted", () =>
    onPrimary("psql -c 'DELETE FROM pgbench_accounts WHERE aid = 1'"),
  );
  await expectCondition("Tested", /^False TestProblem: .*PROOF_FAILED/);
  await expectCondition("Ready", /^False/);

  const changes = [{ kind: "lose-host", host: "paris", wipeDisks: false }] as const;
  await lab.call("apply", {
    id: "paris",
    fault: "lose-site",
    target: "paris",
    changes: [...changes],
    deadlineMs: 4 * STEP_MS,
  });
  log(
    await retry("frankfurt is promoted", () =>
      kubectl(
        "frankfurt",
        "outlast",
        "failover",
        "shop",
        "--lost=paris",
        "--reason=fire",
        "--allow-data-loss",
      ),
    ),
  );

  const credentialsFile = join(directory, "records.credentials");
  await writeFile(credentialsFile, CREDENTIALS, { mode: 0o600 });
  const day = (offset: number) => new Date(Date.now() + offset * 86_400_000).toISOString().slice(0, 10);
  const report = outlastCommand(
    "report",
    `--from=${day(-1)}`,
    `--to=${day(1)}`,
    `--records=${records}`,
    `--credentials-file=${credentialsFile}`,
    `--out=${directory}/report`,
  );
  await retry("the report has the tests and the failover", async () => {
    const { stdout } = await runCommandOk([...besideBucket, ...report], { signal });
    log(stdout);
    assert.match(stdout, /Runs with your data +\d+ passed, \d+ failed.*Real incidents +1 failover/s);
  });
  assert.doesNotMatch(await readFile(join(directory, "report/report.json"), "utf8"), /pgbench_accounts/);

  await minio[Symbol.asyncDispose]();
  await expectCondition("Tested", /^Unknown CheckFailed: .*RECORDS_UNREADABLE/, ["frankfurt"]);
});
