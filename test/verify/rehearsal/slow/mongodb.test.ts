// Rehearses MongoDB from mongodump's archive and directory.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { after, before, test } from "node:test";
import { runCommandOk, startProcess } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import { startMongodbPrimary } from "../damage/mongodb.ts";
import { checkOutcomes, createRehearsalRig, type RehearsalRig } from "../rig.ts";

let rig: RehearsalRig;
let live: Awaited<ReturnType<typeof startMongodbPrimary>>;

const shell = (script: string) =>
  runCommandOk(["sh", "-ec", script], { cwd: rig.root, env: { PATH: live.PATH, HOST: live.host } });

before(async () => {
  rig = await createRehearsalRig();
  live = await startMongodbPrimary(`127.${NET}.0.1`);
  const shop = live.client.db("shop");
  const created = new Date("2020-01-01T00:00:00Z");
  await shop
    .collection("orders")
    .insertMany(Array.from({ length: 2_000 }, (_, n) => ({ n, created, note: "private-".repeat(100) })));
  await shop.command({ collMod: "orders", validator: { n: { $gt: 0 } } });
  await shop.createCollection("listing", { viewOn: "orders", pipeline: [] });
  await shop.createCollection("empty");
  await (await shop.createCollection("metrics", { timeseries: { timeField: "at" } })).insertOne({
    at: created,
  });
  await shell('mongodump --host="$HOST" --db=shop --out=dump');
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

test("an archive's oplog is replayed, and the application logs in at production's address", async () => {
  const dump = await startProcess(["mongodump", `--host=${live.host}`, "--oplog", "--archive"], {
    env: { PATH: live.PATH },
    stdio: ["ignore", "pipe", "ignore"],
  });
  // mongodump has listed the collections, and cannot finish until its output is read.
  await once(dump.process.stdout ?? assert.fail(), "readable");
  await live.client.db("shop").collection("late").insertOne({ n: 7 });
  await pipeline(dump.process.stdout ?? assert.fail(), createWriteStream(join(rig.root, "archive")));
  const mongoexport = (await shell("command -v mongoexport")).stdout.trim();
  const url = "mongodb://app:secret@db.example.com/shop?tls=true&tlsCAFile=/run/outlast/ca.crt";
  const timeQuery =
    'shop: {"find": "orders", "projection": {"created": 1}, "sort": {"created": -1}, "limit": 1}';
  const { all, status } = await rig.rehearse({
    databases: [
      {
        name: "shop",
        from: "archive",
        hosts: ["db.example.com"],
        dump: { user: "app", password: "secret", timeQuery },
      },
    ],
    checks: [
      { name: "application", command: [mongoexport, url, "--collection=late"] },
      { name: "oplog", sql: 'shop: {"count": "late", "query": {"n": 7}}' },
      { name: "several", sql: 'shop: [{"insert": "empty", "documents": [{"a": 1}]}, {"find": "empty"}]' },
      { name: "none", sql: 'shop: {"find": "orders", "filter": {"n": -1}}' },
      { name: "write error", sql: 'shop: [{"insert": "orders", "documents": [{"n": 0}]}, {"ping": 1}]' },
      { name: "not JSON", sql: "shop: select 1" },
    ],
  });
  assert.deepEqual(
    checkOutcomes(status),
    {
      application: true,
      oplog: true,
      several: true,
      none: "the query returned NULL or no rows",
      "write error": "the query failed with error 121",
      "not JSON": "the query failed with error NOT_JSON",
      "every table of shop is readable": true,
    },
    all,
  );
  assert.equal(status.checks.at(-1)?.output, "2 002 rows in 4 tables");
  assert.equal(status.sources[0]?.dataTime, "2020-01-01T00:00:00.000Z");
  assert.match(
    status.sources[0]?.additions?.join("\n") ?? "",
    /shop\.orders violate its validator\n.*user app/,
  );
});

test("the directory of one database passes, and is unknown without the file that mongodump writes last", async () => {
  const whole = await rig.run(["dump/shop"]);
  assert.equal(whole.code, 0, whole.all);
  await shell("cp -a dump unfinished; rm unfinished/shop/prelude.json");
  const unfinished = await rig.run(["unfinished"]);
  assert.equal(unfinished.code, 5, unfinished.all);
});

test("a directory fails if a collection lacks a file, or a view its collection", async () => {
  for (const [name, files, cause] of [
    ["documents", "empty.bson", /lacks shop\/empty\.bson/],
    ["indexes", "orders.metadata.json", /lacks shop\/orders\.metadata\.json/],
    ["collection", "orders.*", /the view shop\.listing reads the collection shop\.orders/],
  ] as const) {
    await shell(`cp -a dump ${name}; rm ${name}/shop/${files}`);
    const { code, all, status } = await rig.run([name]);
    assert.equal(code, 1, all);
    assert.match(status.problems[0]?.cause ?? "", cause);
  }
});

test("an archive without an oplog is inconclusive if a collection ends after the first batch", async () => {
  const items = live.client.db("cut").collection("items");
  const rehearse = async (name: string, options: string) => {
    await shell(`mongodump --host="$HOST" ${options} --archive=${name}`);
    return await rig.rehearse({ databases: [{ name, from: name }] });
  };
  await items.insertMany(Array.from({ length: 101 }, (_, n) => ({ n })));
  const cut = await rehearse("first-batch", "--db=cut");
  assert.deepEqual(
    [cut.code, cut.status.problems.map(({ code }) => code)],
    [5, ["DUMP_END_UNKNOWN"]],
    cut.all,
  );
  const withOplog = await rehearse("with-oplog", "--oplog");
  assert.equal(withOplog.code, 0, withOplog.all);
  await items.insertOne({ n: 101 });
  const longer = await rehearse("longer", "--db=cut");
  assert.equal(longer.code, 0, longer.all);
});
