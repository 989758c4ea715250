// Tests the commit check's failures that need no database.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { test } from "node:test";
import { NET } from "../../../support/loopback.ts";
import { until } from "../../../support/until.ts";
import { startBalancers } from "./balancers-rig.ts";
import { startProbe } from "./probe-rig.ts";

const HOST = `127.${NET}.50.1`;
const urlsAt = (port: number) =>
  ["postgres://", "mysql://", "mongodb://"]
    .map((scheme) => `${scheme}health@${HOST}:${port}/shop`)
    .concat(`etcd://health@${HOST}:${port}`, `redis://health@${HOST}:${port}?wait=1`);

test("balancers start without their password file, say so, and read it once it exists", async () => {
  const url = `postgres://health@${HOST}:15432/shop`;
  await using balancers = await startBalancers({ paris: url, frankfurt: url.replace("15432", "15434") });
  const atBoth = (code: string) => [`paris ${code}`, `frankfurt ${code}`];
  const { problems } = await balancers.settles(null, atBoth("COMMIT_CHECK_PASSWORD_FILE"));
  assert.match(problems[0]?.what ?? "", /password cannot be read \(ENOENT\)/);
  assert.ok(problems[0]?.next.includes(balancers.passwordFile));
  await writeFile(balancers.passwordFile, "s3cr3tXq\n");
  await balancers.settles(null, atBoth("COMMIT_CHECK_UNREACHABLE"));
  assert.ok(!balancers.output.join().includes("s3cr3tXq"));
});

test("an empty password file and a missing CA file are configuration errors", async () => {
  await using probe = await startProbe(`etcds://health@${HOST}?cacert=/nonexistent/ca.pem`, "s3cr3tXq");
  await probe.failsWith("COMMIT_CHECK_SETTINGS", /ca\.pem/);
  await probe.setPassword("");
  await probe.failsWith("COMMIT_CHECK_PASSWORD_FILE", /is empty/);
});

test("a closed port and a silent server are unreachable, and no connection stays open", async () => {
  const sockets = new Set<Socket>();
  await using silent = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => undefined).on("close", () => sockets.delete(socket));
    socket.resume();
  });
  await once(silent.listen(15_433, HOST), "listening");
  for (const url of [...urlsAt(15_432), ...urlsAt(15_433)]) {
    await using probe = await startProbe(url, "s3cr3tXq", { timeoutMs: 200 });
    const { cause } = await probe.failsWith("COMMIT_CHECK_UNREACHABLE");
    assert.doesNotMatch(cause, /terminated unexpectedly/);
    await until(`the connections to ${url} are closed`, 20_000, () => sockets.size === 0);
  }
});
