// Paging conventions, the preflight and the read-back of an HTTP application, over real connections.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { Operation } from "../../../src/core/history.ts";
import { openHttpTarget } from "../../../src/engines/http/target/target.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import { readBackTarget } from "../../../src/verify/load/read-back/target.ts";
import { parseApplication } from "../../../src/plan/application/parse.ts";
import { type Convention, conventions, type Order } from "./servers/list-conventions.ts";
import { allIds, expectValue } from "./suite.ts";
import { virtualClock } from "../../support/virtual-time.ts";

const soon = (ms = 20_000) => AbortSignal.timeout(ms);
const PAGE_SIZE = 12;

/** Serves `reply` under /api, as a proxy that strips this prefix would. */
async function startShop(reply: Convention["reply"], list: string) {
  const orders: Order[] = [];
  let lastId = 0;
  const add = (ref: string | null) => orders.push({ id: ++lastId, ref });
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { pathname, searchParams: query } = new URL(request.url ?? "", "http://localhost");
      if (pathname === "/api/new") add(body);
      const replied =
        pathname === "/api/o" ? reply(orders, PAGE_SIZE, { query, headers: request.headers, body }) : null;
      response.writeHead(
        replied?.status ?? (replied !== null || pathname === "/api/new" ? 200 : 404),
        replied?.headers,
      );
      response.end(typeof replied?.body === "string" ? replied.body : JSON.stringify(replied?.body ?? {}));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const yaml = `headers: { authorization: secret }\nwrite: { path: /new, body: "{id}" }\nlist: ${list}`;
  const target = await openHttpTarget(parseApplication(yaml, "shop.yaml"))({
    url: parseTargetUrl(`http://127.0.0.1:${(server.address() as AddressInfo).port}/api`),
    run: "own1",
    env: {},
    home: "/nonexistent",
  });
  return { orders, add, target, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

/** Acknowledges 40 writes, stores those that `lost` does not name, and reads them back. */
async function readBack(shop: Awaited<ReturnType<typeof startShop>>, lost: readonly string[]) {
  const writes = Array.from({ length: 40 }, (_, at) => ({ id: `w${at}`, invokedNs: at, acknowledged: true }));
  const kept = writes.map(({ id }) => id).filter((id) => !lost.includes(id));
  for (const id of kept) shop.add(`outlast-own1-${id}`);
  const history: Operation[] = [];
  const { missing } = await readBackTarget(
    {
      target: shop.target,
      replicas: [],
      registers: [],
      writes,
      history: { append: (operation) => void history.push(operation) },
      nowNs: () => 0,
      withinMs: 60_000,
      clock: virtualClock(),
    },
    soon(),
  );
  return { kept, missing, journal: history[0] };
}

const CONVENTIONS = conventions("https://127.0.0.1:1");

for (const name of Object.keys(CONVENTIONS) as (keyof typeof CONVENTIONS)[])
  test(`${name}: the preflight passes and a loss is exact`, async (context) => {
    // Links name this server, as they would name an application's internal address.
    let contacted = 0;
    const internal = createServer().on("connection", (socket) => {
      contacted += 1;
      socket.destroy();
    });
    await new Promise<void>((resolve) => internal.listen(0, "127.0.0.1", resolve));
    context.after(() => internal.close());
    const { lists, reply } = conventions(`https://127.0.0.1:${(internal.address() as AddressInfo).port}`)[
      name
    ];
    for (const list of lists) {
      await using shop = await startShop(reply, list);
      assert.deepEqual(expectValue(await shop.target.inspect(soon())).warnings, [], list);
      expectValue(await shop.target.prepare(soon()));
      for (let others = 0; others < 2 * PAGE_SIZE; others += 1) shop.add(null);
      const { kept, missing, journal } = await readBack(shop, ["w5", "w6", "w7"]);
      assert.deepEqual([missing, journal?.output], [[], kept], list);
    }
    assert.equal(contacted, 0);
  });

test("the preflight refuses a file that reads one page of several, and says what to add", async () => {
  const newest: Convention["reply"] = (orders) => ({ body: orders.slice(-73).toReversed() });
  const refusals: [Convention["reply"], string, RegExp][] = [
    [CONVENTIONS.Stripe.reply, "{ path: /o, ids: data.*.ref }", /has_more.*starting_after=\{after\}/],
    [
      CONVENTIONS.Google.reply,
      "{ path: /o, ids: orders.*.ref }",
      /`next: nextPageToken`.*pageToken=\{after\}/,
    ],
    [CONVENTIONS["Spring Data"].reply, "{ path: /o, ids: content.*.ref }", /add page=\{page\}/],
    [
      CONVENTIONS["GraphQL Relay"].reply,
      "{ path: /o, ids: data.orders.edges.*.node.ref, body: { query: q } }",
      /`next: data.orders.pageInfo.endCursor`/,
    ],
    [
      CONVENTIONS.Google.reply,
      "{ path: '/o?token={after}', ids: orders.*.ref, next: nextPageToken }",
      /ignores the paging parameter/,
    ],
    [CONVENTIONS.Stripe.reply, "{ path: /o, ids: data.*.ref, total: sum }", /no number at \\"sum/],
    [CONVENTIONS.PostgREST.reply, "{ path: /o, ids: '*.ref' }", /ends after 12 rows.*\{offset\}/],
    [CONVENTIONS.PostgREST.reply, "{ path: '/o?page={page}', ids: '*.ref' }", /ends after 12 rows/],
    [newest, "{ path: /o, ids: '*.ref' }", /ends after 73 rows/],
  ];
  await Promise.all(
    refusals.map(async ([reply, list, message]) => {
      await using shop = await startShop(reply, list);
      const refusal = await shop.target.prepare(soon());
      assert.equal(refusal.kind, "failed", list);
      assert.match(JSON.stringify(refusal), message);
    }),
  );
});

test("the preflight refuses a newest-first list that is at its limit only if the run will not fit", async () => {
  for (const maxWrites of [501, 40, null]) {
    await using shop = await startShop(
      (orders) => ({ body: orders.slice(-500).toReversed() }),
      "{ path: /o, ids: '*.ref' }",
    );
    for (let others = 0; others < 500; others += 1) shop.add("a customer's");
    const warnings: string[] = [];
    const prepared = await shop.target.prepare(soon(), {
      maxWrites,
      warn: (text) => void warnings.push(text),
    });
    if (maxWrites === 501) {
      assert.match(JSON.stringify(prepared), /LIST_INCOMPLETE.*limited to 500 rows.*501 writes/);
      continue;
    }
    expectValue(prepared);
    assert.match(warnings.join(), /limited to 500 rows/);
    const { kept, journal } = await readBack(shop, []);
    assert.deepEqual(journal?.output, kept.toReversed());
  }
});

test("test ids do not fill a limited list that is filtered by {run} and can hold the run", async () => {
  await using shop = await startShop(
    (orders) => ({ body: orders.slice(0, 45) }),
    "{ path: '/o?run={run}', ids: '*.ref' }",
  );
  expectValue(await shop.target.prepare(soon(), { maxWrites: 40, warn: assert.fail }));
  const { kept, journal } = await readBack(shop, []);
  assert.deepEqual(journal?.output, kept);
});

test("a list that is limited despite `next: none` makes the loss unknown, with the reason", async () => {
  await using shop = await startShop(
    (orders) => ({ body: orders.slice(0, 13) }),
    "{ path: /o, ids: '*.ref', next: none }",
  );
  expectValue(await shop.target.prepare(soon()));
  const { missing, journal } = await readBack(shop, []);
  assert.equal(journal?.outcome, "unknown");
  assert.match(missing.join(), /not listed \(28\).*limited to 13 rows.*\{page\}/);
});

test("a total that the list does not reach is announced before the run", async () => {
  const reply: Convention["reply"] = (orders) => ({ body: { total: 900, orders } });
  await using shop = await startShop(reply, "{ path: /o, ids: orders.*.ref }");
  await using ignoring = await startShop(reply, "{ path: /o, ids: orders.*.ref, total: none }");
  assert.match(
    expectValue(await shop.target.inspect(soon())).warnings?.join() ?? "",
    /total of 900.*`total: none`/,
  );
  assert.equal((await readBack(shop, ["w1"])).journal?.outcome, "unknown");
  assert.equal((await readBack(ignoring, ["w1"])).journal?.outcome, "ok");
});

test("a cursor above 2^53 is sent back unrounded", async () => {
  await using shop = await startShop(
    (_orders, _size, { query }) => ({
      body: query.has("after")
        ? { ids: [`outlast-own1-${query.get("after")}`] }
        : '{"ids": [], "cursor": 9007199254740993}',
    }),
    "{ path: '/o?after={after}', ids: ids.*, next: cursor }",
  );
  assert.deepEqual(await allIds(shop.target), ["9007199254740993"]);
});

test("a write stored twice is listed twice, and a row repeated by paging once", async () => {
  await using shop = await startShop(
    (orders, size, { query }) => ({
      body: orders.slice(Math.max(0, Number(query.get("offset")) - 1)).slice(0, size),
    }),
    "{ path: '/o?offset={offset}', ids: '*.ref' }",
  );
  shop.add("outlast-own1-w39");
  const { kept, journal } = await readBack(shop, []);
  assert.deepEqual(journal?.output, ["w39", ...kept]);
});
