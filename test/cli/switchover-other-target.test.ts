// Tests how the CLI reports a finished switchover if another site became the primary, or no client gets through.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { PORTS } from "../../src/core/plan/plan.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { sentStatusOf, siteResponse } from "../failover/status/example-responses.ts";
import { NET } from "../support/loopback.ts";

const addresses = ["paris", "frankfurt", "london"].map(
  (name, at) => [name, `127.${NET}.52.${at + 1}`] as const,
);
const healthy = sentStatusOf(siteResponse("paris"));
const problem = {
  code: "CLIENT_PATH_BROKEN",
  severity: "blocking",
  cause: "no client gets in",
  remedy: "open the port",
};
const blocked = {
  ...healthy,
  clientPath: { ports: [], problems: [] },
  recovery: { ...healthy.recovery, readiness: { ageMs: 0, problems: [problem] } },
};
/** What the agent of paris reports; null if it drops the connection. */
let primaryStatus: object | null = healthy;
const DONE = { id: "7-a", kind: "switchover", step: null, proofs: [], ended: "done", endedBecause: null };
let ended: object = DONE;

let changeCount = 0;

let directory = "";
const servers = addresses.map(([name, address]) => ({
  address,
  server: createServer((request, answer) => {
    const status = name === "paris" ? primaryStatus : healthy;
    if (status === null) return void answer.destroy();
    if (request.method === "POST") changeCount += 1;
    answer.statusCode = request.method === "POST" ? 202 : 200;
    answer.end(JSON.stringify(request.url === "/v1/status" ? status : ended));
  }),
}));

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-asked-"));
  const example = await readFile("examples/postgresql-synchronous.yaml", "utf8");
  const withAddresses = addresses.reduce(
    (text, [name, address]) => text.replace(`{ name: ${name},`, `{ name: ${name}, address: ${address},`),
    example,
  );
  await writeFile(join(directory, "plan.yaml"), withAddresses);
  await writeFile(join(directory, "token"), "a token\n");
  for (const { server, address } of servers)
    await new Promise<void>((resolve) => server.listen(PORTS.agent, address, resolve));
});
after(async () => {
  for (const { server } of servers) server.close();
  await rm(directory, { recursive: true });
});

const outlast = (...command: string[]) => {
  const args = ["-f", join(directory, "plan.yaml"), "--token-file", join(directory, "token")];
  return runCommand(outlastCommand(...command, ...args), { timeoutMs: 30_000 });
};
const switchover = (to: string, ...more: string[]) => outlast("switchover", "--to", to, ...more);

test("a switchover fails if a site other than the target becomes the primary", async () => {
  assert.equal((await switchover("paris")).code, 0);
  const { code, stderr } = await switchover("london");
  assert.match(stderr, /^outlast: ANOTHER_SERVES the primary is paris, not london$/m);
  assert.equal(code, 1);
});

test("a failover that promotes another site advises a switchover, and not another failover", async (t) => {
  t.after(() => (ended = DONE));
  ended = { ...DONE, kind: "failover", from: "frankfurt" };
  const { code, stderr } = await outlast(
    "failover",
    "--depose-primary",
    "--reason",
    "disk",
    "--to",
    "london",
  );
  assert.match(stderr, /ANOTHER_SERVES the primary is paris, not london.*'outlast switchover --to london'/s);
  assert.equal(code, 1);
});

test("a failover fails if the healthy primary that it was to replace serves again", async (t) => {
  t.after(() => (ended = DONE));
  ended = { ...DONE, kind: "failover" };
  assert.equal((await outlast("failover")).code, 0);
  ended = { ...DONE, kind: "failover", from: "paris" };
  assert.match(
    (await outlast("failover", "--depose-primary", "--reason", "suspect disk")).stderr,
    /ANOTHER_SERVES/,
  );
});

test("the outcome of a command that a forced recovery cancelled is unknown", async (t) => {
  t.after(() => (ended = DONE));
  const cancelled = { ...DONE, ended: "cancelled", endedBecause: "paris was declared lost" };
  const operation = { ...cancelled, kind: "restart", summary: "restart", by: "ada", changed: false };
  for (const [command, response] of [
    ["pause", { ...cancelled, kind: "pause" }],
    ["restart", operation],
  ] as const) {
    ended = response;
    const { code, stderr } = await outlast(command);
    assert.match(stderr, /OUTCOME_UNKNOWN paris was declared lost/);
    assert.equal(code, 5);
  }
});

test("an agent older than 0.1.0 gets no request, and the status names it", async (t) => {
  t.after(() => (primaryStatus = healthy));
  primaryStatus = { ...healthy, clientPath: undefined };
  changeCount = 0;
  const { code, stderr } = await outlast("pause", "--via", "paris");
  assert.match(stderr, /^outlast: AGENT_TOO_OLD the agent of paris runs a version .* older than 0\.1\.0/);
  assert.deepEqual([code, changeCount], [4, 0]);
  const status = () => runCommand(outlastCommand("status", "-f", join(directory, "plan.yaml")));
  assert.match((await status()).stdout, /AGENT_TOO_OLD/);
  primaryStatus = healthy;
  assert.doesNotMatch((await status()).stdout, /AGENT_TOO_OLD/);
});

test("with --via, the new primary's client port is checked too, or a warning says that it was not", async () => {
  primaryStatus = blocked;
  const checked = await switchover("paris", "--via", "london");
  assert.match(checked.stderr, /SWITCHOVER_INCOMPLETE paris is the primary, but no client gets in/);
  assert.equal(checked.code, 1);
  primaryStatus = null;
  const unchecked = await switchover("paris", "--via", "london");
  assert.match(unchecked.stderr, /warning: .* its client port was not checked/);
  assert.equal(unchecked.code, 0);
});
