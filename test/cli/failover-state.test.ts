// Tests `outlast failover --dry-run`, `--lost` and `--if-state` against stand-ins for the agents.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { AGENT_ROUTES } from "../../src/core/api/agent-routes.ts";
import { PORTS } from "../../src/core/plan/plan.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { sentStatusOf, siteResponse, withEpochRecord } from "../failover/status/example-responses.ts";
import { NET } from "../support/loopback.ts";

const addressOf = (site: string) => `127.${NET}.53.${site === "paris" ? 1 : 2}`;

type Reply = readonly [status: number, body: object];
interface Agent {
  recovery?(): Parameters<typeof siteResponse>[1];
  rebuild?(): Reply;
  workflow?(): Reply;
}

const rebuilt = (fields = {}): Reply => [
  202,
  { site: "frankfurt", generation: 1, what: "rebuilding", ...fields },
];
const DONE: Reply = [
  202,
  { id: "7-a", kind: "failover", step: null, proofs: [], ended: "done", endedBecause: null },
];
const REFUSED: Reply = [409, { error: "the loss is unknown" }];
const IF_STATE = "--if-state=epoch-7/down/frankfurt";

/** Only frankfurt's agent responds. */
async function startAgent(t: TestContext, { recovery, rebuild = rebuilt, workflow = () => DONE }: Agent) {
  const directory = await mkdtemp(join(tmpdir(), "outlast-failover-"));
  t.after(() => rm(directory, { recursive: true }));
  const example = await readFile("examples/postgresql-two-sites.yaml", "utf8");
  const plan = example.replaceAll(/\{ name: (\w+),/g, (text, site) => `${text} address: ${addressOf(site)},`);
  await writeFile(join(directory, "plan.yaml"), plan);
  await writeFile(join(directory, "token"), "a token\n");
  const requests: Promise<unknown>[] = [];
  const frankfurt = createServer((request, response) => {
    const status = sentStatusOf(siteResponse("frankfurt", { leaseAgeMs: 9_000, ...recovery?.() }));
    if (request.method !== "POST") return response.end(JSON.stringify(status));
    requests.push(json(request));
    const [code, body] = request.url === AGENT_ROUTES.rebuildStore.path ? rebuild() : workflow();
    return response.writeHead(code).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => frankfurt.listen(PORTS.agent, addressOf("frankfurt"), resolve));
  t.after(() => frankfurt.close());
  const files = ["-f", join(directory, "plan.yaml"), "--token-file", join(directory, "token")];
  const failover = (...args: string[]) =>
    runCommand(outlastCommand("failover", ...files, "--reason=fire", ...args), { timeoutMs: 60_000 });
  return { failover, requests: () => Promise.all(requests) };
}

test("a dry run prints the agent's estimate, and a failover is sent only in the state that it printed", async (t) => {
  let epoch = 7;
  const { failover, requests } = await startAgent(t, {
    recovery: () => withEpochRecord({ epoch }),
    rebuild: () => rebuilt({ what: "unknown: much", needsLossAccepted: true }),
  });
  assert.match(
    (await failover("--dry-run", "--lost=paris", "--allow-data-loss")).stdout,
    /^expected data loss: unknown: much\n.*--allow-data-loss.*\nstate: epoch-7\/down\/frankfurt\n$/,
  );
  assert.equal((await failover(IF_STATE)).code, 0);
  epoch = 8;
  const stale = await failover(IF_STATE, "--lost=paris");
  assert.match(stale.stderr, /WORKFLOW_REFUSED .* to epoch-8\/down\/frankfurt/);
  assert.equal(stale.code, 4);
  assert.equal((await requests()).length, 2);
  assert.partialDeepStrictEqual(await requests(), [{ lost: ["paris"] }, { kind: "failover", lastEpoch: 7 }]);
});

test("--lost sends the epoch with the rebuild, and the rebuilt store's epoch with the failover", async (t) => {
  const { failover, requests } = await startAgent(t, { rebuild: () => rebuilt({ lastEpoch: 8 }) });
  assert.equal((await failover(IF_STATE, "--lost=paris")).code, 0);
  assert.partialDeepStrictEqual(await requests(), [
    { lost: "paris", lastEpoch: 7, allowDataLoss: false },
    { kind: "failover", lastEpoch: 8 },
  ]);
});

test("a refusal exits with 4 only if the store is unchanged", async (t) => {
  const replies: Reply[] = [
    [409, { error: "no", code: "WORKFLOW_REFUSED" }],
    rebuilt({ unchanged: true }),
    rebuilt(),
  ];
  const { failover } = await startAgent(t, {
    rebuild: () => replies.shift() ?? assert.fail(),
    workflow: () => REFUSED,
  });
  for (const expected of [
    /^4 outlast: WORKFLOW_REFUSED no/,
    /^4 outlast: WORKFLOW_REFUSED the loss/,
    /^5 outlast: SITE_NOT_BACK .*was rebuilt without paris.*the loss is unknown/,
  ]) {
    const { code, stderr } = await failover("--lost=paris");
    assert.match(`${code} ${stderr}`, expected);
  }
});

test("neither the rebuild nor the failover is requested while the database starts", async (t) => {
  let pollsUntilUp = 3;
  const { failover } = await startAgent(t, {
    recovery: () => (--pollsUntilUp > 0 ? { role: "down", logEpoch: null } : {}),
    rebuild() {
      if (pollsUntilUp > 0) return REFUSED;
      pollsUntilUp = 3;
      return rebuilt();
    },
    workflow: () => (pollsUntilUp > 0 ? REFUSED : DONE),
  });
  const { code, stderr } = await failover("--lost=paris");
  assert.equal(code, 0, stderr);
});
