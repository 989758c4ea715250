// Property test: for generated applications with known losses, the read-back is exact or unknown, never wrong.
import assert from "node:assert/strict";
import { test } from "node:test";
import { done, externalCode, type Outcome } from "../../../src/core/outcome.ts";
import { fillRequestTemplate } from "../../../src/engines/http/target/request-template.ts";
import type { ListSource } from "../../../src/engines/http/target/listing.ts";
import { definiteFailure } from "../../../src/engines/shared/failures.ts";
import {
  END_OF_LIST,
  firstCursor,
  isPastLastPage,
  parseListPage,
} from "../../../src/engines/http/target/pages.ts";
import { verifiedList } from "../../../src/engines/http/target/verified-list.ts";
import { parseApplication } from "../../../src/plan/application/parse.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { type Convention, conventions, type Order } from "./servers/list-conventions.ts";
import { virtualClock } from "../../support/virtual-time.ts";

const FIRST_SEED = 20_261_226;
const RUNS = 390;
const PREFIX = "outlast-own1-";
const FLAWS = [
  "none",
  "capped",
  "first page only",
  "time window",
  "lag",
  "lag out of order",
  "cache",
  "cache from before the outage",
  "unstable order",
  "skips at boundaries",
  "concurrent traffic",
  "hidden rows",
  "transient errors",
] as const;
type Flaw = (typeof FLAWS)[number];

const FRAMEWORKS = Object.values<Convention>(conventions("https://internal.example")).flatMap(
  ({ lists, reply }) =>
    lists.map((list) => ({
      reply,
      list: parseApplication(`write: { path: "/{id}" }\nlist: ${list}`, "a.yaml").list,
    })),
);
const onPage = (list: string) => parseApplication(`write: { path: "/{id}" }\nlist: ${list}`, "a.yaml").list;

async function simulate(seed: number, flaw: Flaw) {
  const random = seededRandom(seed);
  const clock = virtualClock();
  const size = 1 + random.below(random.pick([5, 30, 120]));
  const order = random.pick(
    flaw === "skips at boundaries" ? ["oldest", "newest"] : ["oldest", "newest", "random"],
  );
  const limit = 1 + random.below(120);
  const lagMs = random.below(random.pick([3_000, 15_000, 40_000]));

  let rows: (Order & { readonly atMs: number; readonly rank: number; readonly delayMs: number })[] = [];
  let lastId = 0;
  const store = (ref: string | null, atMs = clock.nowMs()) => {
    lastId += 1;
    const rank = order === "random" ? random.next() : order === "oldest" ? lastId : -lastId;
    const delayMs = flaw === "lag" ? lagMs : flaw === "lag out of order" ? random.next() * lagMs : 0;
    rows.push({ id: lastId, ref, atMs, rank, delayMs });
  };
  for (let others = random.pick([0, random.below(40)]); others > 0; others -= 1)
    store(random.pick([null, "other"]), -1e5);

  const count = 20 + random.below(80);
  const loss = random.pick(["none", "before an outage", "everything before an outage", "scattered"]);
  const outage = 5 + random.below(count - 9);
  const lostFrom = loss === "before an outage" ? random.below(outage) : 0;
  if (loss !== "everything before an outage") store(`${PREFIX}made`, -1e4);
  const writes = Array.from({ length: count }, (_, at) => {
    const acknowledged = at < outage || at > outage + 2;
    const lost =
      loss === "scattered" ? random.next() < 0.03 : loss !== "none" && at >= lostFrom && at < outage;
    const stored = acknowledged ? !lost : random.next() < 0.2;
    if (stored) store(`${PREFIX}w${at}`, (at - count) * 100);
    return { id: `w${at}`, invokedNs: at, acknowledged, stored };
  });

  let cached = { atMs: -random.below(lagMs + 1), rows: [] as typeof rows };
  cached.rows = rows.filter(({ atMs }) => atMs <= cached.atMs);
  function visible(): readonly Order[] {
    if (flaw === "cache from before the outage" && clock.nowMs() < lagMs)
      return writes.slice(0, outage).map(({ id }, at) => ({ id: 1_000 + at, ref: PREFIX + id }));
    if (flaw === "concurrent traffic" && random.next() < 0.3) {
      const other = rows.find(({ ref }) => !ref?.startsWith(PREFIX));
      if (random.next() < 0.5) store("other");
      else rows = rows.filter((row) => row !== other);
    }
    if (flaw === "cache" && clock.nowMs() - cached.atMs >= lagMs)
      cached = { atMs: clock.nowMs(), rows: [...rows] };
    const jitter = () => (flaw === "unstable order" ? random.next() * (order === "random" ? 0.1 : 4) : 0);
    return (flaw === "cache" ? cached.rows : rows)
      .filter(({ atMs, delayMs }) => atMs + delayMs <= clock.nowMs())
      .filter(({ atMs }) => flaw !== "time window" || atMs >= clock.nowMs() - limit * 100)
      .map(({ id, ref, rank }) => ({ id, ref, rank: rank + jitter() }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, flaw === "capped" ? limit : flaw === "first page only" ? size : undefined)
      .map(({ id, ref }) => ({ id, ref }));
  }

  const skipped = 1 + random.below(3);
  const paged = onPage("{ path: '/o?page={page}', ids: items.*.ref }");
  const special: Partial<Record<Flaw, Convention["reply"]>> = {
    "skips at boundaries": (orders, _size, { query }) => ({
      body: { items: orders.slice((Number(query.get("page")) - 1) * (size + skipped)).slice(0, size) },
    }),
    "hidden rows": (orders, _size, { query }) => ({
      body: {
        total: orders.length,
        items: orders
          .filter(({ id }) => id % 17 !== 0)
          .slice((Number(query.get("page")) - 1) * size)
          .slice(0, size),
      },
    }),
  };
  const { list, reply } =
    special[flaw] === undefined ? random.pick(FRAMEWORKS) : { list: paged, reply: special[flaw] };
  const error = (what: string) => definiteFailure(externalCode("ERROR"), what, "", "");
  const source: ListSource = {
    where: "",
    prefix: PREFIX,
    firstCursor: firstCursor(list),
    async page(cursor) {
      await clock.sleep(5);
      if (flaw === "transient errors" && random.next() < 0.1) return error("503");
      const request = fillRequestTemplate(list, cursor.placeholders, {});
      const url = new URL(cursor.address ?? request.path, "http://shop.example");
      const {
        status = 200,
        headers = {},
        body,
      } = reply(visible(), size, { ...request, query: url.searchParams, body: request.body ?? "" });
      if (isPastLastPage(list, cursor, status)) return done(END_OF_LIST);
      if (status >= 300) return error(String(status));
      const page = parseListPage(list, null, cursor, { text: JSON.stringify(body), headers, url: url.href });
      return typeof page === "string" ? error(page) : done(page);
    },
  };
  const append = (id: string): Promise<Outcome<true>> => {
    store(PREFIX + id);
    return Promise.resolve(done(true));
  };
  const listed = await verifiedList(
    source,
    { writes, append, withinMs: 60_000, clock },
    new AbortController().signal,
  );
  return {
    listed,
    writes,
    loss,
    about: JSON.stringify({ seed, flaw, loss, order, size, limit, lagMs, path: list.path, ids: list.ids }),
  };
}

test("the reported loss is exact or unknown, and a healthy list makes the loss of a failover exact", async (context) => {
  const tally = { exact: 0, exactWithLoss: 0, unknown: 0, failovers: 0, failoversUnknown: 0 };
  for (let run = 0; run < RUNS; run += 1) {
    const flaw = FLAWS[run % FLAWS.length] ?? "none";
    const { listed, writes, loss, about } = await simulate(FIRST_SEED + run, flaw);
    const healthy = flaw === "none" || flaw === "transient errors";
    const failover = healthy && loss.includes("outage");
    if (failover) tally.failovers += 1;
    if (listed.kind !== "done") {
      assert.ok(!healthy || loss !== "none", `${about}: ${listed.failure.what}`);
      tally.unknown += 1;
      if (failover) tally.failoversUnknown += 1;
      continue;
    }
    const acknowledged = writes.filter((write) => write.acknowledged);
    const lost = acknowledged.filter(({ stored }) => !stored);
    assert.deepEqual(
      acknowledged.filter(({ id }) => !listed.value.includes(id)),
      lost,
      about,
    );
    assert.equal(new Set(listed.value).size, listed.value.length, `${about}: false duplicates`);
    tally.exact += 1;
    if (lost.length > 0) tally.exactWithLoss += 1;
  }
  context.diagnostic(JSON.stringify(tally));
  assert.ok(
    tally.exactWithLoss > RUNS / 5 && tally.failoversUnknown <= tally.failovers / 20,
    JSON.stringify(tally),
  );
});
