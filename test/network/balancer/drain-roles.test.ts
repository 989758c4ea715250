// Tests who may drain a site in a workload with named users.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BALANCER_ROUTES } from "../../../src/core/api/balancer.ts";
import { drainRecordSchema } from "../../../src/core/api/drains.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { startDnsBalancer } from "../../../src/network/balancer/dns-balancer.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import { parseUserHolder } from "../../../src/platform/certificates/users.ts";
import { loadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import { https, jsonPost, requestText } from "../../../src/platform/protocols/http/request.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { readText, removeTree } from "../../../src/platform/runtime/files/files.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { CLIENTS_NET, NET } from "../../support/loopback.ts";

const plan: Plan = { ...exampleBalancerPlan({ sites: NET, clients: CLIENTS_NET }), certificates: "required" };

test("a drain needs the role operate and records the certified name, and only machines exchange logs", async () => {
  await using stack = new AsyncDisposableStack();
  const directory = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-drain-roles-")), removeTree);
  const now = new Date(systemClock.wall());
  const issuing = {
    plan,
    directory,
    caDirectory: join(directory, "authority"),
    days: 30,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  };
  await ensureUserCertificate(issuing, parseUserHolder("ada", ["operate"]));
  await ensureUserCertificate(issuing, parseUserHolder("linus", ["look"]));
  await loadTlsIdentity(plan, { certificates: directory }, { site: "paris" }, systemClock);
  const log = startLog("balancer", "paris", systemClock, () => undefined);
  stack.use(await startDnsBalancer({ plan, site: "paris", stateDirectory: null, log, dnsPort: 0 }));

  const post = async (holder: string, path: string, body: unknown) => {
    const read = async (name: string) => (await readText(join(directory, holder, name))) ?? "";
    const agent = new https.Agent({
      ca: await read("ca.crt"),
      cert: await read("tls.crt"),
      key: await read("tls.key"),
    });
    const url = `https://${plan.sites[0]?.address}:${PORTS.balancer}${path}`;
    const { text } = await requestText(url, { ...jsonPost(JSON.stringify(body)), agent }, 65_536);
    return JSON.parse(text) as { error?: { code: string } };
  };
  const { drain, drainExchange } = BALANCER_ROUTES;
  const request = { plan: plan.name, id: "first", action: "enable", site: "paris", by: "the night shift" };
  assert.equal((await post("persons/linus", drain.path, request)).error?.code, "NEEDS_OPERATE");
  for (const path of [drain.path, `${drain.path}?any`, `${BALANCER_ROUTES.offers.path}?any`])
    assert.equal((await post("sites/london", path, request)).error?.code, "NEEDS_PERSON", path);
  const { by, person: user } = drainRecordSchema.parse(await post("persons/ada", drain.path, request));
  assert.deepEqual([by, user], ["ada (the night shift)", "ada"]);
  const exchange = { plan: plan.name, from: "london", digest: "" };
  assert.equal((await post("persons/ada", drainExchange.path, exchange)).error?.code, "NEEDS_MACHINE");
  assert.equal((await post("sites/london", drainExchange.path, exchange)).error, undefined);
});
