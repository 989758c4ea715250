// Tests `outlast route drain`, `enable` and `history` against running DNS servers and gateways.
import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { BALANCER_ROUTES } from "../../../src/core/api/balancer.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { PORTS } from "../../../src/core/plan/plan.ts";
import type { DrainRecord } from "../../../src/core/routing/drain-log.ts";
import { fetchHistory } from "../../../src/failover/client/history.ts";
import { planBalancers, selectBalancers } from "../../../src/network/balancer/balancer-client.ts";
import {
  confirmDrain,
  type DrainOrder,
  requestDrain,
  requireConfirmedDrain,
  drainResultJson,
} from "../../../src/network/balancer/drains/request-drain.ts";
import { fetchBalancerStatus } from "../../../src/network/balancer/status-client.ts";
import { requestComponent, requestJson } from "../../../src/platform/protocols/http/client.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import {
  CENTRAL_CLIENT,
  type DrainRig,
  SITE_ADDRESSES,
  startDrainRig,
  WAIT_MS,
  WEST_CLIENT,
} from "./drain-rig.ts";

const SITES = Object.keys(SITE_ADDRESSES);
const PARIS = `http://${SITE_ADDRESSES.paris}:${PORTS.balancer}`;
const signal = () => AbortSignal.timeout(WAIT_MS);

/** Does what the command does, and returns "0" or the exit code with the error. */
async function order(
  { plan }: Pick<DrainRig, "plan">,
  action: DrainOrder["action"],
  site: string,
  more: Partial<DrainOrder> = {},
): Promise<string> {
  try {
    const record = await requestDrain(plan, selectBalancers(plan, undefined), {
      action,
      site,
      by: "ada",
      ...more,
    });
    requireConfirmedDrain(await confirmDrain(record, planBalancers(plan), systemClock));
    return "0";
  } catch (error) {
    if (!(error instanceof OutlastError)) throw error;
    return `${error.exitCode} ${error.message} (at ${error.failure.where})`;
  }
}

async function assertWestGoesTo(rig: DrainRig, site: string): Promise<void> {
  for (const server of SITES) assert.deepEqual(await rig.resolve(server, WEST_CLIENT), [site], server);
  assert.deepEqual(rig.paths.get("eu-west")?.weights, { [site]: 1 });
}

test("when the command succeeds, every balancer has moved new clients, and the history lists who did it", async () => {
  await using rig = await startDrainRig();
  const outlast = (...args: string[]) =>
    runCommand(outlastCommand(...args, "-f", rig.planFile), { timeoutMs: 60_000 });
  await assertWestGoesTo(rig, "paris");
  const drained = await outlast("route", "drain", "paris", "--by", "grace", "--reason", "new switches");
  assert.equal(drained.code, 0, drained.stderr);
  assert.doesNotMatch(drained.stdout, /not saved/);
  await assertWestGoesTo(rig, "frankfurt");
  assert.deepEqual(rig.paths.get("eu-west")?.usable, SITES, "existing connections are kept");
  const { text } = await requestComponent(PARIS + BALANCER_ROUTES.metrics.path, { signal: signal() });
  assert.match(text, /^outlast_balancer_site_drained\{place="paris"\} 1$/m);
  const { route } = await fetchBalancerStatus(selectBalancers(rig.plan, "paris"));
  assert.doesNotMatch(JSON.stringify(route), /grace|switches/, "DNS clients can read the route's reasons");

  assert.equal(await order(rig, "drain", "frankfurt"), "0");
  assert.match(
    await order(rig, "drain", "london"),
    /^4 DRAIN_REFUSED .*no other site can serve .*already drained: paris, frankfurt/,
  );
  await assertWestGoesTo(rig, "london");
  const enabled = await outlast("route", "enable", "paris", "--by", "ada", "-o", "json");
  assert.equal(enabled.code, 0);
  assert.match(enabled.stdout, /"place": "paris",\s+"state": "confirmed"/);
  await assertWestGoesTo(rig, "paris");

  const history = await outlast("history");
  assert.deepEqual(history.stdout.match(/(drain|enable) \w+ {2}by .*|reason: .*/g), [
    "drain paris  by grace  done",
    "reason: new switches",
    "drain frankfurt  by ada  done",
    "drain london  by ada  refused",
    "enable paris  by ada  done",
  ]);
});

test("a plan without agents or gateways can be drained, and has a history", async () => {
  await using rig = await startDrainRig("port: 8080", { balancerOnly: true });
  assert.equal(await order(rig, "drain", "paris"), "0");
  for (const server of SITES) assert.deepEqual(await rig.resolve(server, WEST_CLIENT), ["frankfurt"]);
  const { items, drainsFrom } = await fetchHistory(rig.plan, undefined, signal());
  assert.deepEqual([items.map(({ kind, from }) => `${kind} ${from}`), drainsFrom], [["drain paris"], SITES]);
});

test("a drained site takes the clients back if all others fail, and repeating the drain reports that", async () => {
  await using rig = await startDrainRig();
  assert.equal(await order(rig, "drain", "paris"), "0");
  rig.failing.add("frankfurt").add("london");
  for (const server of SITES)
    await until(
      "paris is the last resort",
      WAIT_MS,
      async () => (await rig.resolve(server, CENTRAL_CLIENT))[0] === "paris",
    );
  assert.match(await order(rig, "drain", "paris"), /^1 DRAIN_UNCONFIRMED/);
  assert.equal(await order(rig, "enable", "paris"), "0");
  assert.match(await order(rig, "drain", "paris"), /^4 DRAIN_REFUSED/);
  assert.match(await order(rig, "drain", "paris", { force: true }), /^2 USAGE --force requires --reason/);
  assert.match(await order(rig, "drain", "paris", { force: true, reason: "flood" }), /^1 DRAIN_UNCONFIRMED/);
  rig.failing.delete("london");
  await until(
    "the forced drain takes effect",
    WAIT_MS,
    async () => (await rig.resolve("paris", WEST_CLIENT))[0] === "london",
  );
});

test("a balancer that missed a drain is reported as unknown and catches up, and drains survive restarts", async () => {
  await using rig = await startDrainRig();
  await rig.stop("paris");
  await rig.stop("gateway/eu-west");
  assert.match(await order(rig, "drain", "paris"), /^5 DRAIN_UNCONFIRMED .*\(at paris, gateway\/eu-west\)$/);
  await writeFile(join(rig.directory, "drains-paris.json"), "{ damaged");
  const newerFile = join(rig.directory, "drains-gateway-eu-west.json");
  await writeFile(newerFile, '{"version":2}');
  await rig.start("paris");
  await rig.start("gateway/eu-west");
  await until(
    "both have caught up",
    WAIT_MS,
    async () =>
      (await rig.resolve("paris", WEST_CLIENT))[0] === "frankfurt" &&
      rig.paths.get("eu-west")?.weights["frankfurt"] === 1,
  );
  assert.equal(rig.warnings.filter((line) => line.includes(rig.directory)).length, 2);

  for (const { name: balancerName } of planBalancers(rig.plan)) await rig.stop(balancerName);
  assert.equal(await readFile(newerFile, "utf8"), '{"version":2}');
  await rig.start("paris");
  const { drains } = await fetchBalancerStatus(selectBalancers(rig.plan, "paris"));
  assert.deepEqual(
    drains?.sites.map(({ record }) => [record.action, record.site]),
    [["drain", "paris"]],
  );
  assert.match(
    await order(rig, "drain", "london"),
    /^4 DRAIN_REFUSED .*no site is known to be able to serve/,
  );
});

test("of two requests made on either side of a partition, the later one holds everywhere", async () => {
  await using rig = await startDrainRig();
  await rig.stop("london");
  await order(rig, "drain", "paris");
  const others = planBalancers(rig.plan).filter(({ name: balancerName }) => balancerName !== "london");
  for (const { name: balancerName } of others) await rig.stop(balancerName);
  await rig.start("london");
  assert.match(await order(rig, "enable", "paris"), /^5 DRAIN_UNCONFIRMED/);
  for (const { name: balancerName } of others) await rig.start(balancerName);
  for (const server of SITES)
    await until(
      `${server} routes to paris`,
      WAIT_MS,
      async () => (await rig.resolve(server, WEST_CLIENT))[0] === "paris",
    );
  const { items } = await fetchHistory(rig.plan, undefined, signal());
  assert.deepEqual(
    items.map(({ kind }) => kind),
    ["drain", "enable"],
  );
  const [drain, enable] = items;
  assert.ok(drain !== undefined && enable !== undefined);
  rig.failovers.push(
    { ...drain, kind: "founding", at: "2001-01-01T00:00:00.000Z" },
    { ...enable, kind: "switchover" },
  );
  const merged = await fetchHistory(rig.plan, undefined, signal());
  assert.deepEqual(
    merged.items.map(({ kind }) => kind),
    ["founding", "drain", "switchover", "enable"],
  );
});

test("a balancer older than 0.1.0 leaves a drain unconfirmed, and takes no request", async () => {
  await using rig = await startDrainRig();
  const { drains: _, ...status } = await fetchBalancerStatus(selectBalancers(rig.plan, "london"));
  await rig.stop("london");
  await using earlier = createServer((request, response) => {
    const isKnown = request.url === BALANCER_ROUTES.status.path;
    response
      .writeHead(isKnown ? 200 : 404, { connection: "close" })
      .end(JSON.stringify(isKnown ? status : {}));
  });
  await new Promise<void>((resolve) => earlier.listen(PORTS.balancer, SITE_ADDRESSES.london, resolve));
  assert.match(await order(rig, "drain", "paris"), /^5 DRAIN_UNCONFIRMED .*\(at london\)$/);
  for (const site of ["paris", "frankfurt"]) await rig.stop(site);
  assert.match(await order(rig, "drain", "paris"), /^4 BALANCER_TOO_OLD/);
});

test("a refusal is not final if another server may have accepted the request", async () => {
  await using rig = await startDrainRig("port: 8080", { balancerOnly: true });
  for (const site of ["frankfurt", "london"]) assert.equal(await order(rig, "drain", site), "0");
  const status = await fetchBalancerStatus(selectBalancers(rig.plan, "paris"));
  await rig.stop("frankfurt");
  await using dropping = createServer((request, response) => {
    if (request.url !== BALANCER_ROUTES.status.path) return void request.socket.destroy();
    // More reports than the others have, so that this server is asked first.
    const rows = [...status.rows, ...status.rows];
    response.writeHead(200, { connection: "close" }).end(JSON.stringify({ ...status, rows }));
  });
  await new Promise<void>((resolve) => dropping.listen(PORTS.balancer, SITE_ADDRESSES.frankfurt, resolve));
  assert.match(await order(rig, "drain", "paris"), /^5 DRAIN_UNCONFIRMED .*refused.*may have recorded it/);
});

test("invalid requests change nothing, and a repeated request is recorded once", async () => {
  await using rig = await startDrainRig();
  assert.match(await order(rig, "drain", "mars"), /^2 UNKNOWN_SITE/);
  assert.match(
    await order(rig, "drain", "paris", { reason: "one\ntwo" }),
    /^2 USAGE --reason must be one line/,
  );
  assert.match(
    await order(rig, "drain", "paris", { by: "x".repeat(201) }),
    /^2 USAGE --by must not be longer/,
  );
  assert.match(
    await order({ plan: { ...rig.plan, name: "shop" } }, "drain", "paris"),
    /^4 BALANCER_PLAN_DIFFERS/,
  );
  const request = { plan: "ledger", id: "first", action: "drain", site: "paris", by: "ada" };
  const post = async (base: string, path: string, body: unknown) =>
    (await requestJson(base + path, signal(), body)).status;
  const { drain, drainExchange } = BALANCER_ROUTES;
  assert.equal(await post(PARIS, drain.path, { ...request, action: "remove" }), 400);
  assert.equal(
    await post(`http://${rig.plan.regions[0]?.gateway}:${PORTS.balancer}`, drain.path, request),
    409,
  );
  assert.equal(await post(PARIS, drainExchange.path, { plan: "shop", from: "london", digest: "" }), 409);
  assert.equal(
    await post(PARIS, drainExchange.path, { plan: "ledger", from: "london", digest: "", records: [{}] }),
    400,
  );
  assert.deepEqual((await fetchHistory(rig.plan, undefined, signal())).items, []);

  assert.equal(await post(PARIS, drain.path, request), 200);
  assert.equal(await order(rig, "enable", "paris"), "0");
  assert.equal(await post(`http://${SITE_ADDRESSES.london}:${PORTS.balancer}`, drain.path, request), 200);
  await assertWestGoesTo(rig, "paris");
  assert.equal((await fetchHistory(rig.plan, undefined, signal())).items.length, 2);
});

test("if a DNS provider has not applied a drain, the error points to the balancers' reasons", () => {
  const record = { action: "drain", site: "paris" } as DrainRecord;
  const balancers = [{ name: "london", state: "applying", because: "route53/Z1: AccessDenied" }] as const;
  assert.deepEqual(drainResultJson({ record, balancers }).balancers, [
    { place: "london", state: "applying", because: "route53/Z1: AccessDenied" },
  ]);
  assert.throws(
    () => requireConfirmedDrain({ record, balancers }),
    (error: OutlastError) => error.exitCode === 5 && error.failure.next.startsWith("see the reason"),
  );
});

test("a drain that no balancer can save is in effect, but does not succeed", async () => {
  await using rig = await startDrainRig("port: 8080", { balancerOnly: true });
  // A directory in its place makes the file impossible to write, even for root.
  for (const site of SITES) await mkdir(join(rig.directory, `drains-${site}.json`));
  assert.match(await order(rig, "drain", "paris"), /^1 DRAIN_UNCONFIRMED .*no balancer has saved it/);
  assert.deepEqual(await rig.resolve("london", WEST_CLIENT), ["frankfurt"]);
});
