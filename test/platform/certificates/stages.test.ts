// A process changes its transport in place as its workload moves to TLS, and a restart never takes it back.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { TLS_STAGE_PATH, type TlsStage } from "../../../src/core/api/tls-stage.ts";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { newJoinToken, sharedAgentToken } from "../../../src/platform/certificates/join-token.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
} from "../../../src/platform/certificates/load-identity.ts";
import { readRecordedStage, recordStage } from "../../../src/platform/certificates/stage-file.ts";
import {
  componentUrl,
  loadedTlsIdentity,
  setTlsStage,
  tlsStage,
  withClientIdentity,
} from "../../../src/platform/certificates/tls-identity.ts";
import { writeJoinToken } from "../../../src/platform/certificates/token-directory.ts";
import { requestJson } from "../../../src/platform/protocols/http/client.ts";
import { newComponentServer } from "../../../src/platform/protocols/http/component-server.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-stages-"));
after(() => removeTree(root));
const { certificates: _key, ...example } = await loadPlan("examples/postgresql-yours.yaml");
const sites = example.sites.map((site, index) => ({ ...site, address: `127.89.0.${index + 1}` }));
const plan = { ...example, sites };
const certificates = join(root, "certificates");
await writeJoinToken(certificates, newJoinToken(plan.name));

async function stageAtStart(options: Omit<CertificatesOption, "certificates">): Promise<TlsStage> {
  await loadTlsIdentity(plan, { certificates, ...options }, { site: "paris" }, clock);
  return tlsStage();
}

async function startAgentApi(stage: TlsStage): Promise<AsyncDisposable> {
  setTlsStage("clear");
  const app = newComponentServer(1_024).get(TLS_STAGE_PATH, () => ({ stage }));
  await app.listen({ host: "127.89.0.1", port: PORTS.agent });
  return { [Symbol.asyncDispose]: () => app.close() };
}

test("a stored token leaves a site that has run in clear text, and gives a new site TLS for good", async () => {
  const stageDirectory = join(root, "agent");
  assert.equal(await stageAtStart({ stageDirectory, agent: { hasRunBefore: true } }), "clear");
  assert.equal(await stageAtStart({ stageDirectory, agent: { hasRunBefore: false } }), "secured");
  assert.equal(await stageAtStart({ stageDirectory, agent: { hasRunBefore: true } }), "secured");
});

test("'certificates: required' does not complete an unfinished stage", async () => {
  const options = { certificates, stageDirectory: join(root, "midway"), agent: { hasRunBefore: true } };
  await recordStage(options.stageDirectory, "connect");
  await loadTlsIdentity({ ...plan, certificates: "required" }, options, { site: "paris" }, clock);
  assert.deepEqual([tlsStage(), await readRecordedStage(options.stageDirectory)], ["connect", "connect"]);
});

test("a client follows the agents, has no token to send in clear text, and uses TLS if none answers", async () => {
  assert.equal(await stageAtStart({}), "require");
  await using _api = await startAgentApi("accept");
  const stageDirectory = join(root, "balancer");
  assert.equal(await stageAtStart({ stageDirectory }), "accept");
  assert.deepEqual([await readRecordedStage(stageDirectory), sharedAgentToken()], ["accept", null]);
});

test("one port serves both transports, and then refuses clear text even on an open connection", async () => {
  await using _api = await startAgentApi("clear");
  const ask = () =>
    requestJson(componentUrl("127.89.0.1", PORTS.agent) + TLS_STAGE_PATH, AbortSignal.timeout(30_000));
  for (const identity of [null, loadedTlsIdentity()])
    assert.equal((await withClientIdentity(identity, ask)).status, 200);
  setTlsStage("require");
  await assert.rejects(withClientIdentity(null, ask), /ECONNRESET|socket hang up|EPIPE/);
  assert.equal((await ask()).status, 200);
});
