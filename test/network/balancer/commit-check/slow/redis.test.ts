// Tests the commit check on a Redis primary and its replica.
import assert from "node:assert/strict";
import { test } from "node:test";
import { REDIS_PASSWORD, startRedisServer } from "../../../../engines/targets/servers/redis-server.ts";
import { NET } from "../../../../support/loopback.ts";
import { IMPATIENT, RECORD, startProbe, statementsOf, WRONG_PASSWORD } from "../probe-rig.ts";

const [PRIMARY, REPLICA] = [`127.${NET}.1.20`, `127.${NET}.2.20`];

test("a primary passes only with as many replicas as the URL requires, and a replica never does", async () => {
  await using primary = await startRedisServer(PRIMARY, 6379, ["--repl-diskless-sync-delay", "0"]);
  await using replica = await startRedisServer(REPLICA, 6379, ["--masterauth", REDIS_PASSWORD]);
  await using alone = await startProbe(`redis://app@${PRIMARY}?wait=0`, REDIS_PASSWORD);
  const [grant = ""] = statementsOf(await alone.failsWith("COMMIT_CHECK_WRITE_DENIED"));
  for (const server of [primary, replica]) await server.call(...(grant.split(" ") as [string, ...string[]]));
  await alone.passes(20);
  await alone.acknowledges({ isLocalOnly: true });
  assert.deepEqual(await primary.contents(), [`outlast:health:${RECORD}`]);

  await using probe = await startProbe(`redis://app@${PRIMARY}?wait=1`, REDIS_PASSWORD, IMPATIENT);
  await probe.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /0 of 1 required replicas/);
  await replica.call("REPLICAOF", PRIMARY, "6379");
  await probe.eventuallyPasses();

  await using atReplica = await startProbe(`redis://app@${REPLICA}?wait=0`, REDIS_PASSWORD);
  await atReplica.failsWith("COMMIT_CHECK_READ_ONLY");
  await replica.call("CONFIG", "SET", "replica-read-only", "no");
  await atReplica.failsWith("COMMIT_CHECK_READ_ONLY");
  await alone.setPassword(WRONG_PASSWORD);
  await alone.failsWith("COMMIT_CHECK_LOGIN_REFUSED");
});

test("a Redis Cluster node is refused", async () => {
  await using _node = await startRedisServer(PRIMARY, 6379, ["--cluster-enabled", "yes"]);
  await using probe = await startProbe(`redis://${PRIMARY}?wait=0`, REDIS_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_SETTINGS", /Redis Cluster/);
});

test("a server without WAIT is a configuration error", async () => {
  await using _server = await startRedisServer(PRIMARY, 6379, ["--rename-command", "WAIT", "HIDDEN"]);
  await using probe = await startProbe(`redis://${PRIMARY}?wait=1`, REDIS_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_SETTINGS", /unknown command/);
});
