// Tests `outlast failover --lost` with three sites against a stand-in for the survivor's agent.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { AGENT_ROUTES } from "../../src/core/api/agent-routes.ts";
import { PORTS } from "../../src/core/plan/plan.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { sentStatusOf, siteResponse } from "../failover/status/example-responses.ts";
import { NET } from "../support/loopback.ts";

const addressOf = (site: string) => `127.${NET}.156.${["paris", "frankfurt", "london"].indexOf(site) + 1}`;

test("if another site is the primary of the new store, no failover is started against it", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-failover-"));
  t.after(() => rm(directory, { recursive: true }));
  const example = await readFile("examples/postgresql-synchronous.yaml", "utf8");
  const plan = example.replaceAll(/\{ name: (\w+),/g, (text, site) => `${text} address: ${addressOf(site)},`);
  await writeFile(join(directory, "plan.yaml"), plan);
  await writeFile(join(directory, "token"), "a token\n");
  const otherRequests: unknown[] = [];
  const london = createServer((request, response) => {
    const status = sentStatusOf(siteResponse("london"));
    if (request.method !== "POST") return response.end(JSON.stringify(status));
    if (request.url !== AGENT_ROUTES.rebuildStore.path) otherRequests.push(request.url);
    return response.writeHead(202).end(JSON.stringify({ site: "london", generation: 1, what: "forced" }));
  });
  await new Promise<void>((resolve) => london.listen(PORTS.agent, addressOf("london"), resolve));
  t.after(() => london.close());
  const files = ["-f", join(directory, "plan.yaml"), "--token-file", join(directory, "token")];
  const forced = ["--to=london", "--lost=paris,frankfurt", "--reason=flood", "--allow-data-loss"];
  const { code, stderr } = await runCommand(
    outlastCommand("failover", ...files, ...forced, "--workload=ledger-synchronous"),
  );
  assert.deepEqual(otherRequests, []);
  assert.match(stderr, /outlast switchover --to london/);
  assert.equal(code, 5);
});
