// Tests the command that copies lost rows into a live PostgreSQL from a directory that `outlast restore` produced.
import assert from "node:assert/strict";
import { mkdtemp, readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { postgresqlRowRestoreDriver as driver } from "../../../../src/engines/postgresql/backup/rows/driver.ts";
import { openUndoRecord } from "../../../../src/storage/backup/row-restore/undo-record.ts";
import { OutlastError } from "../../../../src/core/outcome.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../targets/servers/postgresql-server.ts";
import { openRowRestoreRig, type RowRestoreRig } from "../../../storage/backup/row-restore-rig.ts";

const TIMEOUT_MS = 60_000;
let root: string;
let server: PostgresqlServer;
let from: string;
let rig: RowRestoreRig;

const sql = (text: string) => server.sql(text, "shop");
const url = (user = "admin", database = "shop") =>
  `postgres://${user}:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${server.host}:${server.port}/${database}?sslmode=disable`;

const putBack = (...args: string[]) =>
  runCommand(outlastCommand("restore-rows", ...args), { timeoutMs: TIMEOUT_MS });
const refusedWith = (code: string) => (cause: unknown) => {
  assert.ok(cause instanceof OutlastError, String(cause));
  assert.equal(cause.failure.code, code, cause.failure.what);
  return true;
};

const TABLES = ["customers", "orders", "parts", "shop.notes", "days"];
const contents = async () =>
  await Promise.all(
    TABLES.map(
      async (name) =>
        (await sql(`select count(*), md5(string_agg(t::text, '|' order by t::text)) from ${name} t`))[0],
    ),
  );

const SETUP = `drop table orders;
  create type mood as enum ('glad', 'so so');
  create schema shop;
  create table customers (id int generated always as identity primary key, mail text unique, mood mood, "odd ""name" numeric(10,2)[]);
  create table orders (
    id bigserial primary key, customer int not null references customers on delete cascade, price numeric(10,2), note text,
    at timestamptz default now(), data bytea, whole numeric generated always as (price * 2) stored);
  create table parts (part text, number int, inside text, of int, primary key (part, number), foreign key (inside, of) references parts);
  create table shop.notes (id uuid primary key, what json, spot point);
  create table days (day date, visits int, primary key (day)) partition by range (day);
  create table days_2026 partition of days for values from ('2026-01-01') to ('2027-01-01');
  create table loose (what text);
  insert into customers (mail, mood, "odd ""name") select 'c' || n, 'so so', array[n, null, 1.5] from generate_series(1, 50) n;
  insert into orders (customer, price, note, data) select n % 50 + 1, n, case n % 3 when 0 then null when 1 then '' else E'a "b", (c) \\\\ {d}\\n' end,
    decode(md5(n::text), 'hex') from generate_series(1, 2500) n;
  insert into parts select 'part', n, case when n < 100 then 'part' end, case when n < 100 then n + 1 end from generate_series(1, 100) n;
  insert into shop.notes select md5(n::text)::uuid, '{"a": [1, 2]}', point(n, 0.1) from generate_series(1, 10) n;
  insert into days select '2026-01-01'::date + n, n from generate_series(0, 99) n;
  insert into loose values ('x');`;

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-put-back-"));
  server = await startPostgresqlServer(`127.${NET}.9.1`);
  await sql(SETUP);
  from = join(root, "back");
  const env = { PGPASSWORD: POSTGRESQL_PASSWORD };
  const address = ["-h", server.host, "-p", String(server.port), "-U", "admin"];
  await runCommandOk([join(server.programs, "pg_basebackup"), ...address, "-D", from, "-c", "fast"], { env });
});
after(async () => {
  await rig?.[Symbol.asyncDispose]();
  await server?.[Symbol.asyncDispose]();
  await removeTree(root);
});

test("the command line shows missing rows, restores them, and undoes the restore", async () => {
  const original = await contents();
  await sql("delete from customers where id > 30");
  const since = await contents();
  const [fromArgs, into] = [
    ["--from", from],
    ["--into", url()],
  ];
  const dry = await putBack(...fromArgs, ...into, "--dry-run");
  assert.equal(
    dry.stdout,
    "public.customers: 20 rows missing\npublic.orders: 1000 rows missing\n",
    dry.stderr,
  );
  assert.match(
    dry.stderr,
    /^skipped public.loose: the table has no primary key or unique key that identifies its rows; /m,
  );
  assert.deepEqual(await contents(), since, "a dry run changes nothing");
  const record = join(root, "record");
  const { stdout, stderr } = await putBack(
    ...fromArgs,
    ...into,
    "--yes",
    "--record",
    record,
    "--triggers",
    "run",
  );
  assert.equal(
    stdout.split("\n").slice(2, 4).join("; "),
    "public.customers: 20 rows restored; public.orders: 1000 rows restored",
    stderr,
  );
  assert.ok(!stderr.includes(encodeURIComponent(POSTGRESQL_PASSWORD)), "no password is told");
  assert.match(stderr, /^to undo this: .* --triggers run$/m);
  assert.deepEqual(await contents(), original);
  const undone = await putBack("--undo", record, ...into, "--yes");
  assert.match(undone.stdout, /^public.customers: 20 rows removed, 0 rows reverted$/m);
  assert.deepEqual(await contents(), since);
  rig = await openRowRestoreRig(driver, { from, into: url(), root });
  await rig.putBack();
  assert.deepEqual(await contents(), original);
});

test("deleted rows are restored exactly with their dependent rows, and later writes are kept", async () => {
  const original = await contents();
  await sql("delete from customers; delete from parts; delete from shop.notes; truncate days");
  await sql(
    "insert into customers (mail, mood) values ('new', 'glad'); insert into orders (customer, note) values (51, 'new')",
  );
  const { differences } = await rig.plan();
  assert.deepEqual(
    differences.map(({ table, missing }) => [table.name, missing]),
    [
      ["public.customers", 50],
      ["public.days", 100],
      ["public.orders", 2_500],
      ["public.parts", 100],
      ["shop.notes", 10],
    ],
  );
  const { record } = await rig.putBack();
  await sql("delete from orders where note = 'new'; delete from customers where mail = 'new'");
  assert.deepEqual(await contents(), original);
  // Undo keeps a copied row that a newer row references, so that the newer row is not deleted with it.
  await sql(
    "insert into orders (customer, note) values (7, 'newer'); update customers set mood = 'glad' where id = 8",
  );
  const [customers] = await rig.undo(record);
  assert.deepEqual(customers, { table: "public.customers", removed: 48, givenBack: 0, left: 2 });
  assert.deepEqual(await sql("select id from customers order by id"), [{ id: 7 }, { id: 8 }]);
  assert.deepEqual(await sql("select note from orders"), [{ note: "newer" }]);
  assert.deepEqual(
    (await rig.putBack()).skipped.slice(0, 2).map(({ reason, rows }) => `${reason} ${rows}`),
    ["changed 1", "parent-differs 50"],
    "customer 8 may be somebody else now",
  );
  await rig.putBack({ assumeUpdated: ["customers"] });
  await sql("delete from orders where note = 'newer'; update customers set mood = 'so so' where id = 8");
  assert.deepEqual(await contents(), original);
});

test("overwritten rows get their old values back unless they have changed since", async () => {
  const original = await contents();
  await sql("update orders set price = 0, note = 'oops'");
  await sql("update orders set price = 12 where id = 17");
  const { differences, tablesToChange } = await rig.plan({ tables: ["orders"] });
  const [orders] = differences;
  const [mistake, later] = orders?.by ?? [];
  assert.deepEqual([orders?.missing, orders?.changed, mistake?.[1], later?.[1]], [0, 2_500, 2_499, 1]);
  assert.deepEqual(tablesToChange, [], "only when asked for");
  assert.deepEqual(orders?.shown[0]?.now.slice(2, 4), ["0.00", "oops"]);
  const overwritten = await contents();
  const { done, record } = await rig.putBack({ changedBy: [mistake?.[0] ?? ""] });
  assert.equal(done[0]?.overwritten, 2_499);
  assert.deepEqual(await sql("select id, price from orders where note = 'oops'"), [
    { id: "17", price: "12.00" },
  ]);
  await rig.undo(record);
  assert.deepEqual(await contents(), overwritten);
  await rig.putBack({ changedBy: ["all"] });
  assert.deepEqual(await contents(), original);
});

test("a sequence that was restarted does not generate the restored keys again", async () => {
  const original = await contents();
  await sql("truncate customers restart identity cascade; insert into customers (mail) values ('new')");
  const { done, skipped } = await rig.putBack();
  assert.equal(done[0]?.put, 49, "somebody else has the place of the first");
  assert.deepEqual(
    skipped.map(({ table, reason, rows }) => [table, reason, rows]),
    [
      ["public.customers", "key-reused", 1],
      ["public.orders", "parent-differs", 50],
    ],
  );
  const [row] = await sql("insert into customers (mail) values ('newer') returning id > 50 as beyond");
  assert.deepEqual(row, { beyond: true });
  await sql("delete from customers where mail like 'new%'");
  await rig.putBack();
  assert.deepEqual(await contents(), original);
});

test("a dropped table is recreated if it is named, with its keys, partitions and sequence", async () => {
  const original = await contents();
  await sql("drop table orders, days");
  const { leftOut, tablesToChange } = await rig.plan();
  assert.deepEqual(
    leftOut.map(({ name, code }) => `${name} ${code}`),
    ["public.days TABLE_GONE", "public.loose TABLE_WITHOUT_KEY", "public.orders TABLE_GONE"],
  );
  assert.deepEqual(tablesToChange, []);
  await rig.putBack({ tables: ["orders", "days"] });
  assert.deepEqual(await contents(), original);
  await assert.rejects(sql("insert into orders (customer) values (999)"), /foreign key/);
  const [row] = await sql("insert into orders (customer) values (1) returning id > 2500 as beyond");
  assert.deepEqual(row, { beyond: true });
  await sql("delete from orders where id > 2500");
});

test("a connection that breaks midway leaves no row and no undo record", async () => {
  const original = await contents();
  await sql(`delete from customers;
    create function breaks() returns trigger language plpgsql as $$ begin perform pg_terminate_backend(pg_backend_pid()); return new; end $$;
    create trigger breaks before insert on orders for each row when (new.id = 2200) execute function breaks()`);
  const records = await readdir(root);
  const broken = rig.putBack({ triggers: "run" });
  await assert.rejects(broken, (cause) => cause instanceof OutlastError && cause.failure.definite);
  assert.deepEqual(await sql("select from customers"), []);
  assert.deepEqual(await readdir(root), records);
  await sql("drop function breaks cascade");
  await rig.putBack();
  assert.deepEqual(await contents(), original);
});

test("rows that cannot be restored are refused with the reason, and nothing is partly applied", async () => {
  const into = url("app");
  await sql("delete from customers");
  const untouched = await contents();
  await assert.rejects(rig.plan({ tables: ["order"] }), refusedWith("TABLE_UNKNOWN"));
  await assert.rejects(rig.plan({ tables: ["loose"] }), refusedWith("TABLE_WITHOUT_KEY"));
  await assert.rejects(rig.plan({ tables: ["orders"], into }), refusedWith("RIGHT_MISSING"));
  await assert.rejects(rig.plan({ into: url("admin", "shops") }), refusedWith("NO_SUCH_DATABASE"));
  await assert.rejects(rig.undo(root), refusedWith("NO_RECORD"));
  const about = { into: "", at: "", tables: [] };
  const unwritten = openUndoRecord("/proc/record", about, AbortSignal.timeout(TIMEOUT_MS));
  await assert.rejects(unwritten, refusedWith("RECORD_NOT_WRITTEN"));
  await assert.rejects(rig.putBack({ tables: ["orders"] }), refusedWith("ROWS_NEED_OTHERS"));
  await sql(`create function stamp() returns trigger language plpgsql as $$ begin new.note = 'stamped'; return new; end $$;
    create trigger stamps before insert on orders for each row execute function stamp()`);
  await assert.rejects(rig.putBack(), refusedWith("TRIGGERS"));
  assert.deepEqual(await contents(), untouched);
  await rig.putBack({ triggers: "off" });
  const stamped = () => sql("select count(*)::int from orders where note = 'stamped'");
  assert.deepEqual(await stamped(), [{ count: 0 }]);
  await sql("insert into orders (customer) values (1)");
  assert.deepEqual(await stamped(), [{ count: 1 }], "they run again");
  await sql("alter table customers alter mail type varchar(50)");
  await assert.rejects(rig.plan({ tables: ["customers"] }), refusedWith("TABLE_CHANGED"));
});
