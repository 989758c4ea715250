// Tests `outlast failover --dry-run` and `--if-state` against stand-ins for the agents.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { PORTS } from "../../src/core/plan/plan.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { siteResponse, withEpochRecord } from "../failover/status/example-responses.ts";
import { NET } from "../support/loopback.ts";

const addressOf = (site: string) => `127.${NET}.53.${site === "paris" ? 1 : 2}`;

test("a dry run sends no request, and a failover is sent only in the state that it printed", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-failover-"));
  t.after(() => rm(directory, { recursive: true }));
  const example = await readFile("examples/postgresql-two-sites.yaml", "utf8");
  const plan = example.replaceAll(/\{ name: (\w+),/g, (text, site) => `${text} address: ${addressOf(site)},`);
  await writeFile(join(directory, "plan.yaml"), plan);
  await writeFile(join(directory, "token"), "a token\n");
  let epoch = 7;
  const requests: Promise<unknown>[] = [];
  const frankfurt = createServer((request, response) => {
    const { status } = siteResponse("frankfurt", { leaseAgeMs: 9_000, ...withEpochRecord({ epoch }) });
    if (request.method !== "POST")
      return response.end(JSON.stringify(status.kind === "known" && status.value));
    requests.push(json(request));
    const ended = { id: "7-a", kind: "failover", step: null, proofs: [], ended: "done", endedBecause: null };
    return response.writeHead(202).end(JSON.stringify(ended));
  });
  await new Promise<void>((resolve) => frankfurt.listen(PORTS.agent, addressOf("frankfurt"), resolve));
  t.after(() => frankfurt.close());
  const files = ["-f", join(directory, "plan.yaml"), "--token-file", join(directory, "token")];
  const failover = (...args: string[]) =>
    runCommand(outlastCommand("failover", ...files, "--reason=fire", ...args), { timeoutMs: 60_000 });

  const dryRun = await failover("--dry-run", "--lost=paris", "--allow-data-loss");
  assert.match(
    dryRun.stdout,
    /^expected data loss: unknown: .*\n.*--allow-data-loss.*\nstate: epoch-7\/down\/frankfurt\n$/,
  );
  assert.equal(requests.length, 0);
  assert.equal((await failover("--if-state=epoch-7/down/frankfurt")).code, 0);
  epoch = 8;
  const stale = await failover("--if-state=epoch-7/down/frankfurt", "--lost=paris");
  assert.match(stale.stderr, /WORKFLOW_REFUSED .* to epoch-8\/down\/frankfurt/);
  assert.equal(stale.code, 4);
  assert.equal(requests.length, 1);
  assert.partialDeepStrictEqual(await requests[0], { kind: "failover", lastEpoch: 7 });
});
