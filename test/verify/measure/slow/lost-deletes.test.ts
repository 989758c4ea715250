// Tests that acknowledged deletes count towards the RPO, on a server that loses nothing else.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startRedisServer } from "../../../engines/targets/servers/redis-server.ts";
import { NET } from "../../../support/loopback.ts";
import { measureBriefly } from "../measure-briefly.ts";

async function measure(privilege: string, settings: readonly string[] = []) {
  await using server = await startRedisServer(`127.${NET}.61.3`, 6379, settings);
  await server.call("ACL", "SETUSER", "app", privilege);
  const flags = [
    "--rate",
    "150",
    "--clients",
    "pool",
    "--duration",
    "15s",
    "--objective",
    "rpo 0, consistent",
  ];
  const { status } = await measureBriefly(server.url(server.host, server.port), flags);
  const serverErrors = status.errors?.filter(({ message }) => /ERR|NOPERM/.test(message ?? ""));
  return [status.lostAcknowledgedWrites, serverErrors, ...status.objectives.map(({ met }) => met)];
}

test("deleted keys that are still there miss an RPO of zero", async () => {
  const ignoresDeletes = ["--rename-command", "hdel", "unused", "--rename-command", "hexists", "hdel"];
  assert.deepEqual(await measure("+@all", ignoresDeletes), [0, [], false, false]);
});

test("a sound server meets it, also for an account that may not delete", async () => {
  for (const privilege of ["+hdel", "-hdel"]) assert.deepEqual(await measure(privilege), [0, [], true, true]);
});
