// Tests application routing in two clusters with real API servers. Each has an operator with only the permissions of
// deploy/operator.yaml.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { kubernetesClient } from "../../../../src/deploy/kubernetes/api-client.ts";
import type { OperatorRig } from "../operator-scenarios.ts";
import { trafficScenarios } from "../traffic-scenarios.ts";
import { THIRD_PARTY_CRDS } from "../third-party-crds.ts";
import { grantNamespace, type RealApiServer, startRealApiServer } from "../real-api-server.ts";

interface Cluster extends OperatorRig {
  readonly server: RealApiServer;
}

async function startCluster(number: number): Promise<Cluster> {
  const server = await startRealApiServer(number);
  const kubectl = async (...args: string[]) => {
    const { code, stdout, stderr } = await server.kubectl(args);
    assert.equal(code, 0, `kubectl ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  };
  await kubectl("apply", "--server-side", "-f", "deploy/crd.yaml");
  await kubectl("wait", "--for=condition=Established", "crd/recoveryplans.outlast.dev", "--timeout=30s");
  const others = await server.kubectl(
    ["apply", "-f", "-"],
    JSON.stringify({ apiVersion: "v1", kind: "List", items: THIRD_PARTY_CRDS }),
  );
  assert.equal(others.code, 0, others.stderr);
  await kubectl("apply", "-f", "deploy/operator.yaml", "-f", "deploy/host-network.yaml");
  await kubectl("create", "namespace", "shop");
  await kubectl(...grantNamespace("shop"));
  const token = await kubectl("create", "token", "outlast-operator", "--namespace=outlast-system");
  const authority = readFileSync(server.authorityFile, "utf8");
  const admin = kubernetesClient({ server: server.server, authority, token: async () => server.token });
  return {
    server,
    admin,
    connection: { server: server.server, authority, token: async () => token },
    cut: async () => {
      await server.stop();
      await server.start();
    },
    async [Symbol.asyncDispose]() {
      admin.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

trafficScenarios(async () => {
  const paris = await startCluster(1);
  const frankfurt = await startCluster(2);
  return {
    paris,
    frankfurt,
    async [Symbol.asyncDispose]() {
      await paris[Symbol.asyncDispose]();
      await frankfurt[Symbol.asyncDispose]();
    },
  };
});
