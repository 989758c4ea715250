// Runs the check of the condition Tested as a site's pod would, with the pod's plan and a bucket on MinIO.
import assert from "node:assert/strict";
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { parsePlanResource } from "../../../src/deploy/kubernetes/plan-cache.ts";
import { proofCheck } from "../../../src/deploy/kubernetes/site/checks/proof-check.ts";
import { podPlanText } from "../../../src/deploy/kubernetes/site/objects.ts";
import { POD_DIRECTORIES } from "../../../src/deploy/kubernetes/site/pod-files.ts";
import { planProofSubject } from "../../../src/plan/analysis/proof.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { updateSchedules } from "../../../src/storage/proof/schedules.ts";
import { writeProof } from "../../../src/storage/proof/store.ts";
import { MINIO_KEYS, startMinio } from "../../storage/backup/minio-server.ts";
import { exampleFailover, exampleProof } from "../../support/example-proofs.ts";
import { NET } from "../../support/loopback.ts";

test("Tested follows the records, which the pod reads with the key in its backup Secret", async ({
  signal,
}) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-pod-proofs-"));
  const address = `127.${NET}.80.1:9000`;
  await using _server = await startMinio(address, directory.path, signal);
  const example = parse(await readFile("test/verify/kubernetes/east-west-backups.yaml", "utf8"));
  const proof = { records: `s3:http://${address}/backups/proof`, credentialsFile: "/home/team/records.keys" };
  const sites = example.spec.sites.map((site: object, at: number) => ({
    ...site,
    endpoint: `192.0.2.${at + 1}:7420`,
  }));
  const credentialsFile = join(directory.path, "records.keys");
  await writeFile(
    credentialsFile,
    `[default]\naws_access_key_id = ${MINIO_KEYS.AWS_ACCESS_KEY_ID}\naws_secret_access_key = ${MINIO_KEYS.AWS_SECRET_ACCESS_KEY}\n`,
  );
  const planFile = join(directory.path, "plan.yaml");
  async function deploy(changes: object) {
    const resource = { ...example, spec: { ...example.spec, sites, proof, ...changes } };
    const parsed = parsePlanResource(resource);
    assert.ok("plan" in parsed, JSON.stringify(parsed));
    const podPlan = podPlanText({ plan: parsed.plan, resource, site: "paris" });
    await writeFile(planFile, podPlan.replaceAll(POD_DIRECTORIES.backup, directory.path));
    return parsed.plan;
  }
  const { proof: _proof, restoreTest: _restoreTest, ...backup } = example.spec.backup;
  let plan = await deploy({ backup });
  async function condition(): Promise<string> {
    const check = proofCheck(plan, plan);
    const env = { OUTLAST_PLAN: planFile, OUTLAST_STATE: directory.path };
    const { code, stdout, stderr } = await runCommand(outlastCommand(...check.argv.slice(1)), { env });
    const { status, reason, message } = check.condition(code ?? -1, stdout + stderr);
    return `${status} ${reason}: ${message}`;
  }
  assert.match(await condition(), /^Unknown NoTests/);

  const location = { kind: "s3", address: `http://${address}/backups/proof`, credentialsFile } as const;
  await writeProof(location, exampleFailover("2025-01-01", "failover", 3), signal);
  assert.match(await condition(), /^False.*lost 3 transactions/s);
  await writeProof(location, exampleFailover("2025-01-02", "switchover", null), signal);

  plan = await deploy({});
  assert.match(await condition(), /^Unknown.*SCHEDULE_NOT_INSTALLED.*kubectl outlast restart shop/s);
  const { scheduled } = planProofSubject(plan) ?? assert.fail();
  const { type, scope, configuration } = scheduled[0] ?? assert.fail();
  await updateSchedules(
    location,
    { name: "shop", owns: () => true, scheduled },
    new Date().toISOString(),
    signal,
  );
  for (const [outcome, expected] of [
    ["passed", /^True/],
    ["failed", /^False.*PROOF_FAILED/s],
  ] as const) {
    const record = exampleProof(new Date().toISOString(), outcome, { type });
    const versions = { ...record.versions, configuration };
    await writeProof(location, { ...record, versions, scope: { ...record.scope, ...scope } }, signal);
    assert.match(await condition(), expected);
  }
});
