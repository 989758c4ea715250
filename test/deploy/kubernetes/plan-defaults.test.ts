// Runs the operator against a fake API server, and checks what a new plan gets and what an existing one keeps.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createClearServer } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { parse } from "yaml";
import type { AgentStatus } from "../../../src/core/api/agent.ts";
import { failing } from "../../../src/core/problem.ts";
import {
  kubernetesClient,
  type ResourceKind,
  resourcePath,
} from "../../../src/deploy/kubernetes/api-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { planIdentity, withIdentityMemory } from "../../../src/deploy/kubernetes/operator-identity.ts";
import { runningPlan } from "../../../src/deploy/kubernetes/site/observed-pod.ts";
import { SITE_NAMESPACE, siteNamespaceName } from "../../../src/deploy/kubernetes/teams/placement.ts";
import { TOKEN_HOLDER } from "../../../src/platform/certificates/holders.ts";
import { issueCa, issueCertificate } from "../../../src/platform/certificates/issue.ts";
import { newJoinToken, parseJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { componentUrl, withClientIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { issueFromToken } from "../../../src/platform/certificates/token-certificates.ts";
import { type Connector, requestJson, withConnector } from "../../../src/platform/protocols/http/client.ts";
import { EXAMPLE_SITES, examplePostgresPlan, siteResponse } from "../../failover/status/example-responses.ts";
import { until } from "../../support/until.ts";
import { startFakeApiServer } from "./fake-api-server.ts";
import { applyObject, startOperator, waitForCondition } from "./operator-scenarios.ts";

const example = parse(readFileSync("examples/east-west.yaml", "utf8")) as KubernetesObject & { spec: object };
const SITE = siteNamespaceName("shop", "ledger");
const TOKEN = newJoinToken("ledger");
const BACKED_UP = { backup: { external: true } };
const EARLIER = { "outlast.dev/defaults": "0.1.0" };
const CLAIM_LABELS = {
  "app.kubernetes.io/managed-by": "outlast-operator",
  "outlast.dev/plan": "ledger",
  "outlast.dev/namespace": "shop",
  "outlast.dev/site": "paris",
};

/** The responses of healthy agents, with these fields changed. */
const responsesWith = (change: (site: string) => Partial<AgentStatus>) =>
  EXAMPLE_SITES.map((site) => {
    const response = siteResponse(site);
    assert.ok(response.status.kind === "known");
    return {
      ...response,
      status: { ...response.status, value: { ...response.status.value, ...change(site) } },
    };
  });

async function startCluster() {
  const server = await startFakeApiServer();
  const admin = kubernetesClient(server.connection);
  const apply = (kind: ResourceKind, metadata: KubernetesObject["metadata"], more: object = {}) =>
    applyObject(admin, { apiVersion: "v1", kind, metadata, ...more });
  const setSecret = (purpose: string, key: string, text: string) =>
    apply(
      "Secret",
      { name: `outlast-ledger-${purpose}`, namespace: "shop" },
      { data: { [key]: btoa(text) } },
    );
  async function read(kind: ResourceKind, name: string): Promise<KubernetesObject | null> {
    const { status, body } = await admin.get(
      resourcePath(kind, SITE_NAMESPACE, name),
      AbortSignal.timeout(10_000),
    );
    return status === 200 ? (body as KubernetesObject) : null;
  }
  await apply("ClusterRole", { name: "outlast-edit" });
  await apply("Namespace", { name: "shop" });
  await setSecret("east-west", "east-west.secret", "tunnel");
  await apply(
    "Service",
    { name: `${SITE}-endpoint`, namespace: SITE_NAMESPACE },
    { spec: { clusterIP: "10.96.0.9" } },
  );
  return {
    admin,
    apply,
    read,
    setToken: (text: string) => setSecret("certificates", "join-token", text),
    start: (more: Parameters<typeof startOperator>[1] = {}) =>
      startOperator(server.connection, { site: "paris", allow: ["load-balancer"], ...more }),
    applyPlan: (spec: object = {}, annotations: Record<string, string> = {}) =>
      applyObject(admin, {
        ...example,
        metadata: { name: "ledger", namespace: "shop", annotations },
        spec: { ...example.spec, workload: { engine: "postgresql" }, ...spec },
      }),
    applied: (reason: string) => waitForCondition(admin, "ledger", "Applied", reason),
    /** The settings of the plan that the site's pod gets. */
    async podSettings() {
      const plan = runningPlan((await read("StatefulSet", SITE)) ?? undefined, undefined);
      return plan && [plan.certificates, plan.workload.databases];
    },
    async mountedSecrets(suffix: string) {
      const text = JSON.stringify(
        await until("StatefulSet", 10_000, () => read("StatefulSet", SITE + suffix)),
      );
      return [...text.matchAll(/"secretName":"([^"]+)"/g)].map(([, name]) => name?.replace(`${SITE}-`, ""));
    },
    tokenIn: async (secret: string) =>
      atob(
        ((await read("Secret", secret))?.["data"] as Record<string, string> | undefined)?.["join-token"] ??
          "",
      ),
    async [Symbol.asyncDispose]() {
      admin.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

test("a new plan starts nothing without its join token and a backup, and then runs user databases with TLS", async () => {
  await using cluster = await startCluster();
  await using _operator = cluster.start();
  await cluster.applyPlan();
  const { message } = await cluster.applied("SecretMissing");
  assert.match(message, /generic outlast-ledger-certificates --namespace=shop --from-file=join-token/);
  await cluster.setToken(newJoinToken("orders"));
  assert.match((await cluster.applied("JoinTokenInvalid")).message, /belongs to the workload orders/);
  await cluster.setToken(TOKEN);
  await cluster.applied("NoBackupInPlan");
  assert.equal(await cluster.read("PersistentVolumeClaim", SITE), null);
  assert.equal(await cluster.podSettings(), null);

  await cluster.applyPlan(BACKED_UP);
  await cluster.applied("NoPodYet");
  assert.deepEqual(await cluster.podSettings(), ["required", "yours"]);
  assert.equal(await cluster.tokenIn(`${SITE}-certificates`), TOKEN);

  assert.deepEqual(await cluster.mountedSecrets("-gateway"), ["east-west", "gateway-certificates"]);
  const gatewayToken = await cluster.tokenIn(`${SITE}-gateway-certificates`);
  assert.equal(parseJoinToken(gatewayToken, "ledger", "").kind, "gateway");

  await cluster.setToken(gatewayToken);
  assert.match((await cluster.applied("JoinTokenInvalid")).message, /gateway's token/);
  await cluster.setToken(TOKEN);
  await cluster.applied("NoPodYet");
  await cluster.setToken(newJoinToken("ledger"));
  assert.match((await cluster.applied("JoinTokenInvalid")).message, /not the token that this site got first/);
  assert.equal(await cluster.tokenIn(`${SITE}-certificates`), TOKEN);
  assert.equal(await cluster.tokenIn(`${SITE}-gateway-certificates`), gatewayToken);
});

test("a plan that says so runs without TLS, and needs neither a token nor a grant", async () => {
  await using cluster = await startCluster();
  await using _operator = cluster.start();
  await cluster.applyPlan({ ...BACKED_UP, certificates: "none" });
  await cluster.applied("NoPodYet");
  assert.deepEqual(await cluster.podSettings(), ["none", "yours"]);
});

test("a plan that is applied again over a claim has the defaults of that claim", async () => {
  for (const [claimAnnotations, planAnnotations, settings] of [
    [{}, {}, [undefined, undefined]],
    [{ "outlast.dev/defaults": "secure" }, EARLIER, ["required", "yours"]],
  ] as const) {
    await using cluster = await startCluster();
    const claim = {
      name: SITE,
      namespace: SITE_NAMESPACE,
      labels: CLAIM_LABELS,
      annotations: claimAnnotations,
    };
    await cluster.apply("PersistentVolumeClaim", claim);
    await cluster.setToken(TOKEN);
    await using _operator = cluster.start();
    await cluster.applyPlan({}, planAnnotations);
    await cluster.applied("NoPodYet");
    assert.deepEqual(await cluster.podSettings(), settings);
  }
});

test("a cluster joins a workload of 0.1.0 with its values, and reports what the workload lacks", async () => {
  await using cluster = await startCluster();
  await using _operator = cluster.start();
  await cluster.applyPlan();
  assert.match((await cluster.applied("SecretMissing")).message, /outlast.dev\/defaults=0.1.0/);
  await cluster.applyPlan({}, EARLIER);
  await cluster.applied("NoPodYet");
  assert.deepEqual(await cluster.podSettings(), [undefined, undefined]);
  await waitForCondition(cluster.admin, "ledger", "SafeDefaults", "TlsMissing");
  await cluster.applyPlan(
    { certificates: "none", workload: { engine: "postgresql", databases: "yours" } },
    EARLIER,
  );
  await waitForCondition(cluster.admin, "ledger", "SafeDefaults", "NoBackupInPlan");
  assert.deepEqual(await cluster.podSettings(), ["none", "yours"]);
});

test("the operator reaches the sites with a certificate from the token, and never with its own without a grant", async () => {
  const token = parseJoinToken(TOKEN, "ledger", "");
  assert.ok(token.kind === "site");
  const pems = await issueFromToken(token, TOKEN_HOLDER, new Date(Date.now() + 60_000));
  const tls = { ca: pems.authority, cert: pems.certificate, key: pems.key, requestCert: true };
  await using agent = createServer(tls, (_, response) => response.setHeader("connection", "close").end("{}"));
  await once(agent.listen(0, "127.0.0.1"), "listening");
  const { port } = agent.address() as AddressInfo;
  const direct: Connector = async (target) => {
    const socket = connect(target);
    await once(socket, "connect");
    return socket;
  };
  let outcome = "";
  await using cluster = await startCluster();
  await using _operator = cluster.start({
    async askBalancers(plan, signal) {
      outcome = await planIdentity(plan, "/nonexistent", new Date())
        .then((identity) =>
          withClientIdentity(identity, () =>
            withConnector(direct, () => requestJson(componentUrl("127.0.0.1", port), signal)),
          ),
        )
        .then(({ status }) => `HTTP ${status}`, String);
      return [];
    },
  });
  await cluster.applyPlan(BACKED_UP);
  await cluster.applied("SecretMissing");
  assert.match(outcome, /has not read the plan's join token/);
  await cluster.setToken(TOKEN);
  await cluster.applied("NoPodYet");
  assert.equal(outcome, "HTTP 200");
  // The site's pod has `certificates: required` by now, which must not count as an earlier use of the grant.
  await cluster.applyPlan({ ...BACKED_UP, certificates: "required" });
  await waitForCondition(cluster.admin, "ledger", "Permitted", "NotPermitted");
});

test("a new ledger has a password, and an earlier one keeps its plan", async () => {
  for (const [annotations, expected] of [
    [{}, "required"],
    [EARLIER, undefined],
  ] as const) {
    await using cluster = await startCluster();
    await cluster.setToken(TOKEN);
    await using _operator = cluster.start();
    await cluster.applyPlan({ workload: { engine: "postgresql", databases: "ledger" } }, annotations);
    await cluster.applied("NoPodYet");
    const plan = runningPlan((await cluster.read("StatefulSet", SITE)) ?? undefined, undefined);
    assert.deepEqual([plan?.workload.engine, plan?.workload.ledgerPassword], ["postgresql", expected]);
  }
});

test("gateways get their own certificate and no other key, but those of 0.1.0 keep their site's until they have one", async () => {
  const term = { from: new Date(Date.now() - 60_000), days: 1 };
  const authority = await issueCa("ledger", term);
  const holder = { name: "gateway/eu-west", directory: "", addresses: ["198.19.9.9"], dnsNames: [] };
  const gateway = await issueCertificate(holder, "ledger", authority, term);
  const site = {
    "ca.crt": btoa(authority.certificate),
    "tls.crt": btoa("site"),
    "tls.key": btoa("site key"),
  };
  const [certificate, key] = [btoa(gateway.certificate), btoa(gateway.key)];
  for (const isEarlier of [true, false]) {
    await using cluster = await startCluster();
    const setFiles = (more: object) =>
      cluster.apply(
        "Secret",
        { name: "outlast-ledger-certificates", namespace: "shop" },
        { data: { ...site, "user.key": btoa("user key"), ...more } },
      );
    const gatewayFiles = async () => (await cluster.read("Secret", `${SITE}-gateway-certificates`))?.["data"];
    await cluster.apply("Namespace", { name: "shop", annotations: { "outlast.dev/certificates": "ledger" } });
    await setFiles({});
    await using _operator = cluster.start();
    await cluster.applyPlan({ ...BACKED_UP, certificates: "required" }, isEarlier ? EARLIER : {});
    await waitForCondition(cluster.admin, "ledger", "SafeDefaults", "GatewayCertificateMissing");
    await cluster.applied(isEarlier ? "NoPodYet" : "GatewayCertificateMissing");
    assert.deepEqual(await gatewayFiles(), isEarlier ? site : undefined);

    await setFiles({ "gateway.crt": certificate, "gateway.key": btoa(authority.key) });
    assert.match((await cluster.applied("GatewayCertificateInvalid")).message, /does not match/);
    assert.deepEqual(await gatewayFiles(), isEarlier ? site : undefined);

    await setFiles({ "gateway.crt": certificate, "gateway.key": key });
    await cluster.applied("NoPodYet");
    await waitForCondition(cluster.admin, "ledger", "SafeDefaults", "SafeDefaults");
    assert.deepEqual(await gatewayFiles(), { ...site, "tls.crt": certificate, "tls.key": key });
    assert.deepEqual(await cluster.mountedSecrets("-gateway"), ["east-west", "gateway-certificates"]);
  }
});

test("a workload of 0.1.0 gets its join token with an unchanged plan, and is safe once every agent is secured", async () => {
  await using cluster = await startCluster();
  await using operator = cluster.start();
  const condition = (type: string, reason: string) => waitForCondition(cluster.admin, "ledger", type, reason);
  await cluster.applyPlan({}, EARLIER);
  assert.match(
    (await condition("SafeDefaults", "TlsMissing")).message,
    /create Secret .* outlast secure ledger/,
  );
  assert.deepEqual(await cluster.mountedSecrets(""), ["east-west"]);

  operator.answers(responsesWith(() => ({ tlsStage: "secured" })));
  await cluster.setToken(TOKEN);
  await condition("SafeDefaults", "SafeDefaults");
  assert.deepEqual(await cluster.mountedSecrets(""), ["east-west", "certificates"]);
  assert.deepEqual(await cluster.podSettings(), [undefined, undefined]);
  assert.equal(
    parseJoinToken(await cluster.tokenIn(`${SITE}-gateway-certificates`), null, "").kind,
    "gateway",
  );
  operator.answers(responsesWith((site) => ({ tlsStage: site === "london" ? "require" : "secured" })));
  assert.match((await condition("SafeDefaults", "TlsMissing")).message, /restarted with the join token/);

  // A pod of this plan could not reach the others, so nothing may replace the running one.
  await cluster.apply("Namespace", { name: "shop", annotations: { "outlast.dev/certificates": "ledger" } });
  await cluster.applyPlan({ certificates: "required" }, EARLIER);
  await condition("Available", "TlsMissing");
  await condition("Evictable", "StatusUnknown");
});

test("a site of 0.1.0 that has had a join token gets no pod without it", async () => {
  await using cluster = await startCluster();
  const annotations = { "outlast.dev/join-token": "0123456789abcdef" };
  await cluster.apply("PersistentVolumeClaim", {
    name: SITE,
    namespace: SITE_NAMESPACE,
    labels: CLAIM_LABELS,
    annotations,
  });
  await using _operator = cluster.start();
  await cluster.applyPlan();
  await cluster.applied("SecretMissing");
  assert.equal(await cluster.podSettings(), null);
});

test("the operator speaks clear text to a workload of 0.1.0 until its agents accept TLS", async () => {
  const joinToken = parseJoinToken(TOKEN, "ledger", "");
  assert.ok(joinToken.kind === "site");
  const pems = await issueFromToken(joinToken, TOKEN_HOLDER, new Date(Date.now() + 60_000));
  const example = examplePostgresPlan();
  const plan = { ...example, sites: example.sites.map((site) => ({ ...site, address: "127.0.0.1" })) };
  const usesTls = async (stage: string | null) => {
    await using agent = (
      stage === null
        ? createClearServer()
        : createServer({ ca: pems.authority, cert: pems.certificate, key: pems.key, requestCert: true })
    ).on("request", (_, response) =>
      response.setHeader("connection", "close").end(JSON.stringify({ stage })),
    );
    await once(agent.listen(0, "127.0.0.1"), "listening");
    const toAgent: Connector = async () => {
      const socket = connect((agent.address() as AddressInfo).port, "127.0.0.1");
      await once(socket, "connect");
      return socket;
    };
    const identity = await withIdentityMemory({ joinToken, mayUseOwnCertificate: true, issued: null }, () =>
      withConnector(toAgent, () => planIdentity(plan, "/nonexistent", new Date())),
    );
    return identity !== null;
  };
  assert.deepEqual(
    [await usesTls(null), await usesTls("clear"), await usesTls("accept")],
    [false, false, true],
  );
});

test("a data loss keeps the plan from being ready until it has been reviewed, but holds up no drain", async () => {
  await using cluster = await startCluster();
  const loss = failing("DATA_LOSS_UNREVIEWED", "epoch 7 lost 3 transactions", "");
  let losses = [{ ...loss, where: "paris" }];
  await using operator = cluster.start({ queryLosses: async () => losses });
  operator.answers(responsesWith(() => ({})));
  await cluster.applyPlan({ ...BACKED_UP, certificates: "none" });
  const { status, message } = await waitForCondition(cluster.admin, "ledger", "Ready", "DataLossUnreviewed");
  assert.equal(status, "False");
  assert.match(message, /lost 3 transactions.*kubectl outlast review ledger --reason/);
  await waitForCondition(cluster.admin, "ledger", "Evictable", "Spare");
  losses = [];
  await waitForCondition(cluster.admin, "ledger", "Ready", "NoPodYet");
});
