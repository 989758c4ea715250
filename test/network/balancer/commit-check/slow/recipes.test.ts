// Tests the commit check on three sites under each product's recipe, from a client host that reaches all of them.
import assert from "node:assert/strict";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { orThrow, type Outcome } from "../../../../../src/core/outcome.ts";
import type { DatabaseProbeResult } from "../../../../../src/network/balancer/health/commit/database-probe.ts";
import { loadRecipePlan } from "../../../../../src/plan/recipe/load.ts";
import { startProcess } from "../../../../../src/platform/runtime/process.ts";
import {
  openRecipeLab,
  provisionRecipeLab,
  type RecipeLab,
} from "../../../../../src/verify/sessions/recipe-lab.ts";
import { isolateSite } from "../../../../../src/verify/sites/lab/faults/partitions.ts";
import { injectFault } from "../../../../../src/verify/sites/lab/inject-fault.ts";
import { waitForMembers, watchRecipeLab } from "../../../../../src/verify/sites/recipe/watch.ts";
import { eventually } from "../../../../support/until.ts";
import type { LabCheckerRequest } from "../lab-checker.ts";

interface Product {
  readonly recipe: string;
  readonly url: (address: string) => string;
  readonly createTable?: string;
  /** Set if every site accepts writes, so that none is read-only by itself. */
  readonly makeReadOnly?: string;
  /** The first number in the response to each of these requests is the count. */
  readonly countRecords: string;
  readonly countSessions: string;
}

const TABLE =
  "CREATE TABLE IF NOT EXISTS outlast_health (name varchar(255) PRIMARY KEY, checked_at text NOT NULL)";
const PRODUCTS: readonly Product[] = [
  {
    recipe: "patroni",
    url: (address) => `postgres://postgres@${address}/postgres`,
    createTable: TABLE,
    countRecords: "SELECT count(*) FROM outlast_health",
    countSessions: "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'outlast health check'",
  },
  {
    recipe: "galera",
    url: (address) => `mysql://outlast@${address}/mysql`,
    createTable: TABLE,
    makeReadOnly: "SET GLOBAL read_only = 1",
    countRecords: "SELECT count(*) FROM outlast_health",
    countSessions: "SELECT count(*) FROM information_schema.processlist WHERE user = 'outlast'",
  },
  {
    recipe: "mongodb",
    url: (address) => `mongodb://${address}/shop?directConnection=true`,
    countRecords: '{"count": "outlast_health", "$db": "shop"}',
    countSessions: JSON.stringify({
      aggregate: 1,
      pipeline: [
        { $currentOp: { idleConnections: true } },
        { $match: { "clientMetadata.driver.name": "nodejs" } },
        { $count: "sessions" },
      ],
      cursor: {},
    }),
  },
  {
    recipe: "valkey-sentinel",
    url: (address) => `valkey://${address}?wait=1`,
    countRecords: "DBSIZE",
    countSessions: "INFO clients",
  },
];

const WAIT_MS = 120_000;
const POLL_MS = 250;
const REPEATS = 10;
/** The recipe's own probes come and go. A leak would add one session for each of the REPEATS. */
const SESSIONS_SPARE = 3;
const [PASSES, READ_ONLY] = ["passes", "COMMIT_CHECK_READ_ONLY"];

async function startChecker({ addresses, commandOn, context }: RecipeLab, product: Product) {
  const argv = [
    process.execPath,
    "--disable-warning=ExperimentalWarning",
    join(import.meta.dirname, "../lab-checker.ts"),
  ];
  const child = await startProcess(await commandOn(`clients/${context.plan.sites[0]?.region}`, argv), {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const { stdin, stdout } = child.process;
  assert.ok(stdin !== null && stdout !== null);
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  const send = async <Response>(request: LabCheckerRequest) => {
    stdin.write(`${JSON.stringify(request)}\n`);
    return JSON.parse(String((await lines.next()).value)) as Response;
  };
  const urlOf = (site: string) => product.url(addresses[site] ?? "");
  const native = async (site: string, text: string) =>
    orThrow(await send<Outcome<unknown>>({ kind: "native", url: urlOf(site), text }));
  return {
    native,
    count: async (site: string, text: string) =>
      Number(/\d+/.exec(JSON.stringify(await native(site, text)))?.[0]),
    async probe(site: string): Promise<string> {
      const result = await send<DatabaseProbeResult>({ kind: "probe", url: urlOf(site), site });
      return "code" in result ? result.code : result.isLocalOnly ? `${PASSES} locally` : PASSES;
    },
    async [Symbol.asyncDispose]() {
      stdin.end(); // A signal would reach only nsenter.
      await child.stop(5_000);
    },
  };
}

for (const product of PRODUCTS)
  test(`${product.recipe}: an isolated site and a read-only one fail, and neither records nor sessions accumulate`, async (t) => {
    const plan = await loadRecipePlan(`examples/recipes/${product.recipe}.yaml`, { preset: "tuned" });
    const session = await provisionRecipeLab(plan, "relay", t.signal);
    await using lab = await openRecipeLab({ ...session, onProgress: () => undefined }, { seed: 1 });
    using watch = watchRecipeLab(lab.context, 0n);
    await waitForMembers(watch, lab.context);
    await using checker = await startChecker(lab, product);
    const { probe, native, count } = checker;
    const { createTable, makeReadOnly, countRecords, countSessions } = product;
    const sites = plan.sites.map(({ name }) => name);
    const soon = <T>(what: string, attempt: () => Promise<T | false>) =>
      eventually(what, WAIT_MS, attempt, POLL_MS);

    /** Returns a site that passes, if the others are in the state that is normal for the product. */
    async function writerAmong(names: readonly string[]): Promise<string> {
      const states: string[] = [];
      for (const site of names) states.push(await probe(site));
      const others = names.slice(1).map(() => (makeReadOnly === undefined ? READ_ONLY : PASSES));
      assert.deepEqual(states.toSorted(), [...others, PASSES]);
      return names[states.indexOf(PASSES)] ?? "";
    }

    const isolated = await soon("a healthy cluster", async () => {
      for (const site of sites)
        if (createTable !== undefined && (await probe(site)) === "COMMIT_CHECK_WRITE_DENIED")
          await native(site, createTable);
      return await writerAmong(sites);
    });
    const sessionsMax = (await count(isolated, countSessions)) + SESSIONS_SPARE;
    const sessionsAreBounded = () =>
      soon("few sessions", async () => (await count(isolated, countSessions)) <= sessionsMax);

    const target = { site: isolated, peer: null, process: "" };
    await injectFault(
      { id: "partition", fault: isolateSite, target, longestMs: 3 * WAIT_MS },
      lab.context,
      async () => {
        const states = new Set<string>();
        for (let repeat = 0; repeat < REPEATS; repeat += 1) states.add(await probe(isolated));
        await sessionsAreBounded();
        await soon("the majority commits", async () => {
          states.add(await probe(isolated));
          return await writerAmong(sites.filter((site) => site !== isolated));
        });
        t.diagnostic(`the isolated site reported ${[...states].join(", ")}`);
        assert.ok(![...states].some((state) => state.startsWith(PASSES)), "the isolated site passed");
        assert.ok(states.has("COMMIT_CHECK_NOT_ACKNOWLEDGED") || states.has(READ_ONLY), "it never responded");
      },
    );

    const writer = await soon("the site rejoins", () => writerAmong(sites));
    for (let repeat = 0; repeat < REPEATS; repeat += 1) await soon("a commit", () => writerAmong(sites));
    const records = await count(writer, countRecords);
    assert.ok(records >= 2 && records <= sites.length, `${records} records`);
    await sessionsAreBounded();
    if (makeReadOnly === undefined) return;
    await native(writer, makeReadOnly);
    await soon("the site is read-only", async () => (await probe(writer)) === READ_ONLY);
  });
