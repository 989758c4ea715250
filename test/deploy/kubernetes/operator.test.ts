// Runs the operator against a fake API server: all shared scenarios, and responses that a real server gives too rarely
// to test.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { kubernetesClient } from "../../../src/deploy/kubernetes/api-client.ts";
import { formatMetrics } from "../../../src/core/api/metrics-text.ts";
import { failing, type Problem, problemSamples, unverified } from "../../../src/core/problem.ts";
import {
  BACKUP_EXPORTER,
  queryBackupExporter,
} from "../../../src/deploy/kubernetes/site/checks/backup-exporter.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { startFakeApiServer } from "./fake-api-server.ts";
import {
  applyObject,
  addNode,
  waitForCondition,
  operatorScenarios,
  planResourceNamed,
  readObject,
  startOperator,
  startSitePod,
} from "./operator-scenarios.ts";

operatorScenarios(async () => {
  const server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  return {
    admin,
    connection: server.connection,
    cut: async () => {
      server.cut();
      // The administrator's connections were closed too, and each fails once.
      const listNodes = () => admin.get("/api/v1/nodes", AbortSignal.timeout(5_000));
      await until("answers again", 10_000, () =>
        listNodes().then(
          () => true as const,
          () => null,
        ),
      );
    },
    async [Symbol.asyncDispose]() {
      admin.close();
      await server[Symbol.asyncDispose]();
    },
  };
});

test("an API error is reported with its cause, and the change is applied once it is allowed", async () => {
  await using server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  await addNode(admin, "node-1", "192.0.2.10");
  const cause = { reason: "NamespaceTerminating", message: "is being terminated" };
  const ends = {
    status: 403,
    body: { message: "unable to create new content", details: { causes: [cause] } },
  };
  server.refuse("/statefulsets/outlast-ledger", ends);
  {
    await using _operator = startOperator(server.connection);
    await applyObject(admin, planResourceNamed("ledger"));
    await waitForCondition(admin, "ledger", "Applied", "NamespaceEnds");
    server.refuse("/statefulsets/outlast-ledger", { status: 403, body: { message: "cannot patch" } });
    const { message } = await waitForCondition(admin, "ledger", "Applied", "Forbidden");
    assert.match(message, /cannot patch/);
    server.refuse("/statefulsets/outlast-ledger", null);
    await waitForCondition(admin, "ledger", "Applied", "NoPodYet");
  }
  admin.close();
});

test("a plan that is being deleted is not reconciled", async () => {
  await using server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  await addNode(admin, "node-1", "192.0.2.10");
  const { metadata, ...rest } = planResourceNamed("ledger");
  await applyObject(admin, { ...rest, metadata: { ...metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  {
    await using _operator = startOperator(server.connection);
    await applyObject(admin, planResourceNamed("other"));
    await waitForCondition(admin, "other", "Applied", "NoPodYet");
    const before = process.cpuUsage();
    await sleep(1_000);
    const { user, system } = process.cpuUsage(before);
    assert.ok((user + system) / 1e6 < 0.8, "it waits");
  }
  assert.equal(await readObject(admin, "StatefulSet", "outlast-ledger"), null);
  admin.close();
});

test("a plan is not ready while its DNS servers report a problem, even without DNS providers", async (t) => {
  await using server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  t.after(() => admin.close());
  await addNode(admin, "node-1", "192.0.2.10");
  const problems = [{ code: "NO_ROUTE", what: "", where: "paris", next: "" } as const];
  await using _operator = startOperator(server.connection, {
    askBalancers: async () => problems,
  });
  await applyObject(admin, planResourceNamed("ledger"));
  const { message } = await waitForCondition(admin, "ledger", "Ready", "NotAsPromised");
  assert.match(message, /NO_ROUTE/);
  problems.pop();
  await startSitePod(admin, "ledger");
  await waitForCondition(admin, "ledger", "Ready", "AsPromised");
});

test("a plan on the host network is ready only while its backups are known to meet their objectives", async (t) => {
  await using server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  t.after(() => admin.close());
  await addNode(admin, "node-1", "192.0.2.10");
  const host = `127.${NET}.79.2`;
  await using _operator = startOperator(server.connection, {
    askBackups: (_plan, _address, pod, signal) => queryBackupExporter(host, pod, signal),
  });
  const backup = {
    source: "postgres://backup@ledger.example.test/postgres",
    repository: "sftp:backup@vault.example.test:/ledger",
    passwordFile: "/etc/outlast/backup.password",
    every: "1d",
  };
  const workload = { engine: "postgresql", version: "15", databases: "yours" };
  await applyObject(
    admin,
    planResourceNamed("ledger", (spec) => Object.assign(spec, { workload, backup })),
  );
  const ready = (reason: string, message: RegExp) =>
    until(`Ready is ${reason} with ${message}`, 10_000, async () =>
      message.test((await waitForCondition(admin, "ledger", "Ready", reason)).message),
    );
  await startSitePod(admin, "ledger");
  await ready("NotChecked", /backup-status container is not running/);

  const containerStatuses = [{ name: BACKUP_EXPORTER.container, state: { running: {} } }];
  await startSitePod(admin, "ledger", { containerStatuses });
  await ready("NotChecked", /ECONNREFUSED/);

  let metrics = "another program\n";
  const serve = (...problems: Problem[]) => {
    metrics = formatMetrics([{ name: "outlast_backups", value: 1 }, ...problemSamples("backups", problems)]);
  };
  await using exporter = createServer((_request, response) =>
    response.setHeader("connection", "close").end(metrics),
  );
  await once(exporter.listen(BACKUP_EXPORTER.port, host), "listening");
  await ready("CheckFailed", /serves no backup metrics/);
  serve(failing("BACKUP_RPO_EXCEEDED", "", ""));
  await ready("BackupProblem", /BACKUP_RPO_EXCEEDED.*kubectl exec outlast-ledger-0/);
  serve(unverified("REPOSITORY_UNREACHABLE", "", ""));
  await ready("CheckFailed", /REPOSITORY_UNREACHABLE/);
  serve();
  await ready("AsPromised", /healthy/);
});
