// Tests the commit check on MongoDB: a server with access control, and a replica set of which a majority is both members.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { signalProcess } from "../../../../../src/platform/runtime/process.ts";
import { startMongodb } from "../../../../engines/mongodb/server.ts";
import { NET } from "../../../../support/loopback.ts";
import { eventually } from "../../../../support/until.ts";
import { IMPATIENT, RECORD, startProbe, WRONG_PASSWORD } from "../probe-rig.ts";

const [PRIMARY, SECONDARY] = [`127.${NET}.1.20`, `127.${NET}.2.20`];
const PASSWORD = "correct horse@battery/staple";

test("the check needs its password, and the privileges to insert and update its one document", async () => {
  // MongoDB lets only 127.0.0.1 create the first user, which is the source of every loopback connection.
  await using server = await startMongodb("mongod", PRIMARY, ["--auth"]);
  await server.client.db("admin").command({ createUser: "root", pwd: PASSWORD, roles: ["root"] });
  await using root = new MongoClient(`mongodb://${PRIMARY}`, {
    auth: { username: "root", password: PASSWORD },
  });
  const shop = root.db("shop");
  await shop.command({ createUser: "health", pwd: PASSWORD, roles: [] });
  await using probe = await startProbe(`mongodb://health@${PRIMARY}/shop`, PASSWORD);
  await probe.failsWith("COMMIT_CHECK_WRITE_DENIED");
  const privileges = [
    { resource: { db: "shop", collection: "outlast_health" }, actions: ["insert", "update"] },
  ];
  await shop.command({ createRole: "outlastHealth", privileges, roles: [] });
  await shop.command({ grantRolesToUser: "health", roles: ["outlastHealth"] });
  await probe.passes(20);
  await probe.acknowledges({ isLocalOnly: true });
  assert.deepEqual(await shop.collection("outlast_health").distinct("_id"), [RECORD]);
  await probe.setPassword(WRONG_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_LOGIN_REFUSED");
});

test("a secondary does not forward the check, and a primary without a majority fails despite w=1", async () => {
  await using primary = await startMongodb("mongod", PRIMARY, ["--replSet=rs0"]);
  await using secondary = await startMongodb("mongod", SECONDARY, ["--replSet=rs0"]);
  const admin = primary.client.db("admin");
  const members = [PRIMARY, SECONDARY].map((host, _id) => ({ _id, host, priority: 1 - _id }));
  // The primary must not step down by itself, so the test calls the only election.
  await admin.command({
    replSetInitiate: { _id: "rs0", members, settings: { electionTimeoutMillis: 600_000 } },
  });
  await eventually("a primary", 90_000, () => admin.command({ replSetStepUp: 1 }), 500);
  const urlOf = (host: string) => `mongodb://${host}/shop?replicaSet=rs0&w=1`;
  await using probe = await startProbe(urlOf(PRIMARY), null, IMPATIENT);
  await using atSecondary = await startProbe(urlOf(SECONDARY), null);
  await probe.eventuallyPasses();
  await atSecondary.eventuallyFailsWith("COMMIT_CHECK_READ_ONLY");

  signalProcess(secondary.pid, "SIGSTOP");
  try {
    for (let count = 0; count < 4; count += 1)
      await probe.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /write concern/);
    await eventually("no write waits", 30_000, async () => {
      const { inprog } = await admin.command({ currentOp: 1, "command.update": "outlast_health" });
      return inprog.length === 0;
    });
  } finally {
    signalProcess(secondary.pid, "SIGCONT");
  }
  await probe.eventuallyPasses();
});
