// Tests the MongoDB measurement target against a replica set of two members, of which a majority is both, and then
// through mongos. The replica set is the cluster's config server and its only shard.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { MeasurementTarget, TestRequest } from "../../../../src/engines/contracts/target.ts";
import { openMongodbTarget } from "../../../../src/engines/mongodb/target/target.ts";
import { signalProcess } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import { until } from "../../../support/until.ts";
import { allIds, expectValue, targetSuite } from "../../targets/suite.ts";
import {
  collectionNames,
  failNextInsert,
  type MongodbServer,
  openTarget,
  PORT,
  soon,
  startMongodb,
} from "../server.ts";

const NOT_WRITABLE_PRIMARY = 10_107;
const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const startMember = async (number: number) =>
  stack.use(await startMongodb("mongod", `127.${NET}.91.${number}`, ["--replSet=rs0", "--configsvr"]));
let primary: MongodbServer;
let secondary: MongodbServer;
let router: MongodbServer;
const direct = (host: string) => `mongodb://${host}/shop?directConnection=true`;

before(async () => {
  primary = await startMember(1);
  secondary = await startMember(2);
  // As a recipe does: through `native`, before the server belongs to a replica set.
  await using target = await openTarget(direct(primary.host));
  const members = [primary, secondary].map(({ host }, _id) => ({ _id, host, priority: 1 - _id }));
  // No election may interfere on a slow machine, so the test calls the only one.
  const settings = { electionTimeoutMillis: 600_000 };
  const initiate = JSON.stringify({ replSetInitiate: { _id: "rs0", configsvr: true, members, settings } });
  assert.ok(target.native !== undefined);
  expectValue(await target.native(initiate, soon(60_000)));
  await until(
    "a primary",
    90_000,
    async () => (await target.native?.('{"replSetStepUp": 1}', soon()))?.kind === "done",
    500,
  );
  router = stack.use(
    await startMongodb("mongos", `127.${NET}.91.3`, [`--configdb=rs0/${primary.host}:${PORT}`]),
  );
  await router.client.db("admin").command({ transitionFromDedicatedConfigServer: 1 });
});

async function send(target: MeasurementTarget, request: TestRequest, ms?: number) {
  return await expectValue(await target.connect(soon())).send(request, soon(ms));
}
const append = (target: MeasurementTarget, id: string, ms?: number) => send(target, { op: "append", id }, ms);

targetSuite("MongoDB through mongos", openMongodbTarget, async () => ({
  host: router.host,
  port: PORT,
  url: (host, port) => `mongodb://${host}:${port}/routed?readConcernLevel=linearizable`,
  contents: () => collectionNames(router.client, "routed"),
  [Symbol.asyncDispose]: () => Promise.resolve(),
}));

test("through mongos, only one shard is measured, and a step-down error proves nothing", async () => {
  await using target = await openTarget(`mongodb://${router.host}/routed`);
  const facts = expectValue(await target.inspect(soon()));
  assert.match(facts.product, /sharded cluster/);
  assert.match(facts.warnings?.join("\n") ?? "", /only the primary shard/);
  await failNextInsert(router, NOT_WRITABLE_PRIMARY);
  assert.equal((await append(target, "routed-1")).kind, "unknown");
});

describe("a replica set", () => {
  const url = (options: string) => `mongodb://${secondary.host}/shop?${options}`;

  test("the primary is found from any member, and the default write concern is reported", async () => {
    await using target = await openTarget(url(""));
    const facts = expectValue(await target.inspect(soon()));
    assert.match(facts.product, /^MongoDB \d.* \(replica set rs0\)$/);
    assert.match(facts.durability ?? "", /^w=majority \(the server's default\)/);
    expectValue(await target.prepare(soon()));
    assert.deepEqual(await target.leader?.(soon()), {
      kind: "done",
      value: { host: primary.host, port: PORT },
    });
  });

  test("a wrong replicaSet is named as the cause", async () => {
    await using target = await openTarget(url("replicaSet=other"));
    const seen = await target.inspect(soon());
    assert.match(seen.kind === "failed" ? seen.failure.next : seen.kind, /correct the option replicaSet/);
  });

  test("a retryable error is not retried, although the URL asks for it", async () => {
    await using target = await openTarget(url("retryWrites=true"));
    await failNextInsert(primary, NOT_WRITABLE_PRIMARY);
    assert.equal((await append(target, "refused-1")).kind, "failed");
    assert.ok(!(await allIds(target)).includes("refused-1"));
  });

  test("a secondary refuses writes, and is listed only as a replica", async () => {
    await using target = await openTarget(direct(secondary.host));
    assert.match(expectValue(await target.inspect(soon())).readOnly ?? "", /not the primary/);
    assert.equal((await append(target, "refused-2")).kind, "failed");
    assert.equal((await target.list(null, soon())).kind, "failed");
    await using writer = await openTarget(url("w=2"));
    expectValue(await append(writer, "replicated-1"));
    await using replica = await openTarget(url(""), { isReplica: true });
    assert.notEqual(expectValue(await replica.inspect(soon())).readOnly, null);
    assert.deepEqual(await allIds(replica), ["replicated-1"]);
  });

  test("without a majority, write concern errors are unknown, and the read-back fails instead of omitting writes", async () => {
    await using fast = await openTarget(url("w=1"));
    await using safe = await openTarget(url("w=majority&wtimeoutMS=200&readConcernLevel=linearizable"));
    expectValue(await append(fast, "before-1"));
    await using patient = await openTarget(url("w=majority&readConcernLevel=linearizable"));
    expectValue(await send(patient, { op: "write", key: "k", value: "a" }));
    const admin = secondary.client.db("admin");
    await admin.command({ configureFailPoint: "stopReplProducer", mode: "alwaysOn" });
    // The fail point takes effect with the next batch, so writes may still be replicated at first.
    let attempt = 0;
    const late = await until("a write concern timeout", 20_000, async () => {
      const outcome = await append(safe, `late-${++attempt}`);
      return outcome.kind !== "done" && outcome;
    });
    assert.deepEqual([late.kind, late.failure.code], ["unknown", "MONGODB_64"]);
    expectValue(await append(fast, "unreplicated-1"));
    assert.equal((await fast.list(null, soon(1_000))).kind, "failed");
    assert.notEqual((await send(safe, { op: "cas", key: "k", from: "b", to: "c" }, 1_000)).kind, "done");
    await admin.command({ configureFailPoint: "stopReplProducer", mode: "off" });
    const ids = await allIds(fast);
    assert.ok(ids.includes("unreplicated-1") && ids.includes(`late-${attempt}`), ids.join());
  });

  test("native runs Extended JSON on the chosen database", async () => {
    await using target = await openTarget(url(""));
    const found = await target.native?.('{"find": "outlast_measure_run1_registers", "$db": "shop"}', soon());
    assert.match(JSON.stringify(found), /"firstBatch":\[{"_id":"k","value":"a"}\]/);
    for (const request of ["rs.status()", "[1]", '{"noSuchCommand": 1}'])
      assert.notEqual((await target.native?.(request, soon()))?.kind, "done", request);
  });

  test("a request that was sent late keeps its connection, and one that still waits for it is never sent", async () => {
    await using target = await openTarget(url("w=1&maxPoolSize=1"));
    const admin = primary.client.db("admin");
    const data = { nss: "shop.outlast_measure_run1_journal" };
    const hang = (mode: string) => admin.command({ configureFailPoint: "hangDuringBatchInsert", mode, data });
    // The server's count of connections would include those that the other members and the monitors open.
    const hangingConnections = async (): Promise<number[]> =>
      (await admin.command({ currentOp: 1, op: "insert", ns: data.nss }))["inprog"].map(
        ({ connectionId }: { connectionId: number }) => connectionId,
      );
    expectValue(await append(target, "first-1"));
    await hang("alwaysOn");
    // The first write holds the only connection, and closes it after 3 s. The second then opens another.
    const outcomes = await Promise.all([
      append(target, "hung-1", 3_000),
      append(target, "slow-1", 4_500),
      append(target, "unsent-1", 4_500),
    ]);
    const slowConnection = Math.max(...(await hangingConnections()));
    await hang("off");
    assert.deepEqual(
      outcomes.map(({ kind }) => kind),
      ["unknown", "unknown", "failed"],
    );
    expectValue(await append(target, "next-1"));
    await hang("alwaysOn");
    const last = append(target, "next-2");
    const used = await until(
      "a hanging write",
      5_000,
      async () => (await hangingConnections()).at(-1) ?? null,
    );
    await hang("off");
    expectValue(await last);
    assert.equal(used, slowConnection);
    assert.deepEqual(
      (await allIds(target)).filter((id) => /^(?:slow|unsent)/.test(id)),
      ["slow-1"],
    );
  });

  test("a target can be disposed of while its server is silent", { timeout: 20_000 }, async (t) => {
    const target = await openTarget(url("w=1"));
    expectValue(await append(target, "last-1"));
    t.after(() => signalProcess(primary.pid, "SIGCONT"));
    signalProcess(primary.pid, "SIGSTOP");
    // The abandoned request closes the only connection, so ending the sessions needs a new one.
    await until(
      "a silent server",
      10_000,
      async () => (await send(target, { op: "read", key: "k" }, 200)).kind !== "done",
    );
    await target[Symbol.asyncDispose]();
  });
});
