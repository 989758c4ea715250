// Runs the operator against a real API server with only the permissions of deploy/operator.yaml and
// deploy/host-network.yaml: all shared scenarios, and those that need a real server.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { kubernetesClient } from "../../../../src/deploy/kubernetes/api-client.ts";
import { newJoinToken } from "../../../../src/platform/certificates/join-token.ts";
import { silentResponse, EXAMPLE_SITES } from "../../../failover/status/example-responses.ts";
import {
  applyObject,
  waitForCondition,
  operatorScenarios,
  planResourceNamed,
  readObject,
  type OperatorRig,
  startOperator,
  startSitePod,
  withNode,
} from "../operator-scenarios.ts";
import { type RealApiServer, startRealApiServer } from "../real-api-server.ts";

let cluster: RealApiServer;
let rig: OperatorRig;

async function kubectl(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubectl(args);
  assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
  return stdout.trim();
}

operatorScenarios(async () => {
  cluster = await startRealApiServer();
  await kubectl("apply", "--server-side", "-f", "deploy/crd.yaml");
  await kubectl("wait", "--for=condition=Established", "crd/recoveryplans.outlast.dev", "--timeout=30s");
  await kubectl("apply", "-f", "deploy/operator.yaml", "-f", "deploy/host-network.yaml");
  await kubectl("create", "namespace", "shop");
  const token = await kubectl("create", "token", "outlast-operator", "--namespace=outlast-system");
  rig = {
    admin: kubernetesClient({
      server: cluster.server,
      authority: readFileSync(cluster.authorityFile, "utf8"),
      token: async () => cluster.token,
    }),
    connection: {
      server: cluster.server,
      authority: readFileSync(cluster.authorityFile, "utf8"),
      token: async () => token,
    },
    cut: async () => {
      await cluster.stop();
      await cluster.start();
    },
    async [Symbol.asyncDispose]() {
      rig.admin.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
  return rig;
});

test("kubectl shows the primary, whether the workload is protected, and the last proof of recovery", async () => {
  await applyObject(rig.admin, (await withNode(rig.admin, "shown"))());
  await using _operator = startOperator(rig.connection);
  await startSitePod(rig.admin, "shown");
  await waitForCondition(rig.admin, "shown", "Ready", "AsPromised");
  const [head = "", row = ""] = (await kubectl("get", "recoveryplans", "shown", "--namespace=shop")).split(
    "\n",
  );
  assert.match(head, /^NAME +SERVES +PROTECTED +READY +LAST PROOF +AGE$/);
  assert.match(
    row,
    /^shown +paris +True +True +failover or switchover: paris became the primary of epoch 7 +\d+s$/,
  );
  assert.equal(
    await kubectl("get", "rplan/shown", "--namespace=shop", "-o=jsonpath={.status.serving}"),
    "paris",
  );
  await kubectl("wait", "--for=condition=Ready", "rplan/shown", "--namespace=shop", "--timeout=5s");
});

test("a brief API server hang is not treated as a failure", async () => {
  await applyObject(rig.admin, (await withNode(rig.admin, "frozen"))());
  await using operator = startOperator(rig.connection);
  await startSitePod(rig.admin, "frozen");
  await waitForCondition(rig.admin, "frozen", "Ready", "AsPromised");
  cluster.freeze(true);
  operator.answers(EXAMPLE_SITES.map(silentResponse));
  await sleep(3_000);
  cluster.freeze(false);
  await waitForCondition(rig.admin, "frozen", "Available", "NotKnown");
});

test("a field that a user has set is not overwritten, and the plan's status reports it", async () => {
  await applyObject(rig.admin, (await withNode(rig.admin, "scaled"))());
  {
    await using _operator = startOperator(rig.connection);
    await waitForCondition(rig.admin, "scaled", "Applied", "NoPodYet");
  }
  const patch = [
    "--namespace=shop",
    "--field-manager=person",
    "--type=merge",
    '--patch={"spec":{"replicas":0}}',
  ];
  await kubectl("patch", "statefulset", "outlast-scaled", ...patch);
  await using _operator = startOperator(rig.connection);
  const { message } = await waitForCondition(rig.admin, "scaled", "Applied", "SetByAnother");
  assert.match(message, /\.spec\.replicas: .*person/);
  const { spec } = (await readObject(rig.admin, "StatefulSet", "outlast-scaled")) as unknown as {
    spec: { replicas: number };
  };
  assert.equal(spec.replicas, 0);
});

test("a new plan on the host network gets TLS once the operator may read that one Secret, and keeps its token", async () => {
  const applied = (reason: string) => waitForCondition(rig.admin, "joined", "Applied", reason);
  const setToken = () =>
    applyObject(rig.admin, {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "outlast-joined-certificates", namespace: "shop" },
      data: { "join-token": btoa(newJoinToken("joined")) },
    });
  async function runRemedy({ message }: { readonly message: string }): Promise<void> {
    const commands = message.slice(message.lastIndexOf(": kubectl ") + 2).split(" && ");
    for (const command of commands) await kubectl(...command.split(" ").slice(1));
  }
  await applyObject(
    rig.admin,
    (await withNode(rig.admin, "joined"))((spec) => delete spec["certificates"]),
  );
  await using _operator = startOperator(rig.connection);
  await runRemedy(await applied("Forbidden"));
  await applied("SecretMissing");
  assert.equal(await readObject(rig.admin, "PersistentVolumeClaim", "outlast-joined"), null);
  await setToken();
  await applied("NoPodYet");
  const secrets = "-o=jsonpath={..secretName}";
  assert.equal(
    await kubectl("get", "statefulset/outlast-joined", "--namespace=shop", secrets),
    "outlast-joined-certificates",
  );
  await setToken();
  await runRemedy(await applied("JoinTokenInvalid"));
  await applied("NoPodYet");
});

test("the plan's status reports a missing permission, and a namespace that is being deleted", async () => {
  const rule = `[{"op":"replace","path":"/rules","value":[
    {"apiGroups":["outlast.dev"],"resources":["recoveryplans","recoveryplans/status"],"verbs":["list","watch","patch"]}]}]`;
  await kubectl("patch", "clusterrole", "outlast-operator-host-network", "--type=json", `--patch=${rule}`);
  {
    await using _operator = startOperator(rig.connection);
    await applyObject(rig.admin, planResourceNamed("forbidden"));
    const { message } = await waitForCondition(rig.admin, "forbidden", "Applied", "Forbidden");
    assert.match(message, /outlast-operator.*cannot list resource "nodes"/);
  }
  await kubectl("apply", "-f", "deploy/host-network.yaml", "--server-side", "--force-conflicts");
  await applyObject(rig.admin, (await withNode(rig.admin, "ending"))());
  await kubectl("delete", "namespace", "shop", "--wait=false");
  await using _operator = startOperator(rig.connection);
  await waitForCondition(rig.admin, "ending", "Applied", "NamespaceEnds");
});
