// Tests the Redis measurement target, including ACLs, servers without scripting, replicas and TLS.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { openRedisTarget } from "../../../src/engines/redis/target/target.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { REDIS_PASSWORD, type RedisServer, startRedisServer } from "./servers/redis-server.ts";
import { allIds, expectValue, targetSuite } from "./suite.ts";

const soon = (ms = 10_000) => AbortSignal.timeout(ms);
const open = (url: string, env: Readonly<Record<string, string>> = {}) =>
  openRedisTarget({ url: parseTargetUrl(url), run: "run1", env, home: "/nonexistent" });

targetSuite("Redis", openRedisTarget, async () => {
  const server = await startRedisServer(`127.${NET}.71.1`);
  await server.call("SET", "basket:1", "somebody's");
  return server;
});

describe("a primary and its replica", () => {
  let primary: RedisServer;
  let replica: RedisServer;
  const url = (server: RedisServer, more = "") => `${server.url(server.host, server.port)}${more}`;
  before(async () => {
    primary = await startRedisServer(`127.${NET}.71.2`);
    const of = ["--replicaof", `${primary.host} ${primary.port}`, "--masterauth", REDIS_PASSWORD];
    replica = await startRedisServer(`127.${NET}.71.3`, 6379, of);
    await until("a replica that follows", 20_000, async () =>
      String(await replica.call("INFO", "replication")).includes("master_link_status:up"),
    );
  });
  after(async () => {
    await replica?.[Symbol.asyncDispose]();
    await primary?.[Symbol.asyncDispose]();
  });

  test("a native command is split at spaces outside quotes, and also reaches a replica", async () => {
    await using target = await open(`redis://:${encodeURIComponent(REDIS_PASSWORD)}@${replica.host}`);
    assert.deepEqual(await target.native?.(`ECHO "two 'words'"`, soon()), {
      kind: "done",
      value: "two 'words'",
    });
    assert.equal((await target.native?.("SET key value", soon()))?.kind, "failed");
  });

  test("the writable one of several hosts is chosen, and a replica that is named directly can be read", async () => {
    await using pair = await open(url(replica).replace(replica.host, `${replica.host}:6379,${primary.host}`));
    expectValue(await pair.prepare(soon()));
    const connection = expectValue(await pair.connect(soon()));
    expectValue(await connection.send({ op: "append", id: "id-1" }, soon()));
    expectValue(await connection.send({ op: "write", key: "r1", value: "a" }, soon()));
    connection.end();

    await using one = await open(url(replica));
    assert.match(expectValue(await one.inspect(soon())).readOnly ?? "", /replica/);
    await until("the id on the replica", 20_000, async () => (await allIds(one)).includes("id-1"));
    const reader = expectValue(await one.connect(soon()));
    assert.equal(expectValue(await reader.send({ op: "read", key: "r1" }, soon())), "a");
    reader.end();
    for (const request of [
      { op: "append", id: "id-2" },
      { op: "cas", key: "r1", from: "a", to: "b" },
    ] as const) {
      const writer = expectValue(await one.connect(soon()));
      const outcome = await writer.send(request, soon());
      assert.equal(outcome.kind, "failed");
      assert.match(JSON.stringify(outcome), /REDIS_READONLY/);
      assert.equal(writer.isClosed(), true);
    }
  });

  test("with ?wait=1 a write that the replica lacks is unknown; otherwise the primary's reply counts", async () => {
    await primary.call("ACL", "SETUSER", "app", "-wait");
    await using waits = await open(url(primary, "?wait=1"));
    assert.match(JSON.stringify(await waits.inspect(soon())), /ACL SETUSER app ~outlast:measure:\* \+wait/);
    await primary.call("ACL", "SETUSER", "app", "+wait");
    assert.match(expectValue(await waits.inspect(soon())).durability ?? "", /1 replica has it/);
    const connection = expectValue(await waits.connect(soon()));
    expectValue(await connection.send({ op: "append", id: "waited-1" }, soon()));
    await replica.call("REPLICAOF", "NO", "ONE");
    await until("a primary without its replica", 20_000, async () =>
      String(await primary.call("INFO", "replication")).includes("connected_slaves:0"),
    );
    const alone = await connection.send({ op: "append", id: "waited-2" }, soon());
    assert.equal(alone.kind, "unknown");
    assert.match(JSON.stringify(alone), /0 of 1 replicas/);
    const again = await connection.send({ op: "write", key: "r1", value: "b" }, soon());
    assert.equal(again.kind, "unknown", "a value written over another one");
    const none = await connection.send({ op: "cas", key: "r1", from: "x", to: "c" }, soon());
    assert.equal(expectValue(none), false);
    assert.equal(connection.isClosed(), false);
    connection.end();
    await using plain = await open(url(primary));
    const other = expectValue(await plain.connect(soon()));
    expectValue(await other.send({ op: "append", id: "plain-1" }, soon()));
    other.end();
    assert.match(expectValue(await plain.inspect(soon())).durability ?? "", /no replica.*snapshot/);
    await primary.call("ACL", "SETUSER", "app", "+config|get");
    assert.match(
      expectValue(await plain.inspect(soon())).durability ?? "",
      /no replica.*persistence is disabled/,
    );
  });

  test("without EVAL, compare-and-set uses WATCH serially, and one of many wins", async () => {
    const rights = (...rules: string[]) => primary.call("ACL", "SETUSER", "app", ...rules);
    await rights("-eval", "-zadd");
    await using target = await open(url(primary));
    const refusal = await target.inspect(soon());
    assert.match(JSON.stringify(refusal), /ACL SETUSER app ~outlast:measure:\* \+zadd \+eval"/);
    await rights("+zadd", "+watch", "+multi", "+exec");
    expectValue(await target.inspect(soon()));
    const connection = expectValue(await target.connect(soon()));
    const other = expectValue(await target.connect(soon()));
    for (let round = 0; round < 20; round += 1) {
      const key = `race-${round}`;
      const from = round % 2 === 0 ? null : "start";
      if (from !== null) expectValue(await connection.send({ op: "write", key, value: from }, soon()));
      const swaps = await Promise.all(
        Array.from({ length: 6 }, (_, at) =>
          (at % 2 === 0 ? connection : other).send({ op: "cas", key, from, to: `w${at}` }, soon()),
        ),
      );
      assert.equal(swaps.filter((one) => expectValue(one) === true).length, 1);
    }
    const late = await connection.send(
      { op: "cas", key: "race-0", from: null, to: "x" },
      AbortSignal.abort(),
    );
    assert.equal(late.kind, "failed");
    connection.end();
    other.end();
    await rights("+eval");
  });

  test("inspection warns of eviction, and a write to full memory fails definitely", async () => {
    await primary.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
    await primary.call("CONFIG", "SET", "maxmemory", "100mb");
    await using target = await open(url(primary));
    assert.match(
      expectValue(await target.inspect(soon())).warnings?.join("; ") ?? "",
      /evicted when memory is full \(allkeys-lru\)/,
    );
    await primary.call("CONFIG", "SET", "maxmemory-policy", "noeviction");
    await primary.call("CONFIG", "SET", "maxmemory", "1");
    const connection = expectValue(await target.connect(soon()));
    const outcome = await connection.send({ op: "append", id: "full-1" }, soon());
    connection.end();
    await primary.call("CONFIG", "SET", "maxmemory", "0");
    assert.equal(outcome.kind, "failed");
    assert.match(JSON.stringify(outcome), /REDIS_OOM/);
  });

  test("a wrong password is distinguished from a missing one, and is never shown", async () => {
    const at = `${primary.host}:${primary.port}`;
    await using none = await open(`redis://${at}`);
    await using wrong = await open(`redis://app:sesame@${at}`);
    await using withPassword = await open(`redis://${at}`, { REDISCLI_AUTH: REDIS_PASSWORD });
    assert.match(JSON.stringify(await none.inspect(soon())), /NOAUTH.*REDISCLI_AUTH/);
    const output = JSON.stringify(await wrong.connect(soon()));
    assert.match(output, /WRONGPASS/);
    assert.doesNotMatch(output, /sesame/);
    assert.equal(expectValue(await withPassword.inspect(soon())).readOnly, null);
  });
});

test("a server without HELLO is identified with INFO", async () => {
  await using server = await startRedisServer(`127.${NET}.71.5`, 6379, ["--rename-command", "HELLO", ""]);
  await using target = await open(server.url(server.host, server.port));
  const facts = expectValue(await target.inspect(soon()));
  assert.match(facts.product, /^(?:Redis|Valkey) \d/);
  await server.call("REPLICAOF", "127.0.0.1", "1");
  assert.match(expectValue(await target.inspect(soon())).readOnly ?? "", /replica/);
});

test("TLS: an unknown CA is refused with a remedy, and accepted once it is specified", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-certificate-"));
  context.after(() => removeTree(directory));
  await makeCertificate(directory, `127.${NET}.71.4`);
  const files = { cert: `${directory}/cert.pem`, key: `${directory}/key.pem` };
  const settings = `--tls-port 6390 --tls-auth-clients no --tls-cert-file ${files.cert} --tls-key-file ${files.key} --tls-ca-cert-file ${files.cert}`;
  await using server = await startRedisServer(`127.${NET}.71.4`, 6379, settings.split(" "));
  const url = server.url(server.host, 6390).replace("redis:", "rediss:");
  await using unknown = await open(url);
  assert.match(JSON.stringify(await unknown.inspect(soon())), /CERTIFICATE_NOT_TRUSTED.*ssl_ca_certs/);
  await using known = await open(`${url}?ssl_ca_certs=${files.cert}`);
  expectValue(await known.inspect(soon()));
  await using plain = await open(server.url(server.host, server.port).replace("redis:", "rediss:"));
  assert.match(JSON.stringify(await plain.inspect(soon(500))), /NO_TLS.*redis:\/\//);
  await using bare = await open(server.url(server.host, 6390));
  assert.match(JSON.stringify(await bare.inspect(soon(500))), /rediss:\/\//);
});

async function makeCertificate(directory: string, address: string): Promise<void> {
  const command = `openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=cache -addext subjectAltName=IP:${address}`;
  await runCommandOk([
    ...command.split(" "),
    "-keyout",
    `${directory}/key.pem`,
    "-out",
    `${directory}/cert.pem`,
  ]);
}
