// Rehearses PostgreSQL backups that are incomplete, unusual, or more than this host has.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";
import { createRehearsalRig, type RehearsalRig } from "./rig.ts";

let rig: RehearsalRig;
let live: PostgresqlServer;

/** The script writes the backup to `dump`. */
async function rehearse(script: string, ...args: string[]) {
  const path = `${live.programs}:${process.env["PATH"]}`;
  await runCommandOk(["sh", "-ec", `rm -rf dump; ${script}`], {
    cwd: rig.root,
    env: { PATH: path, PGHOST: live.host, PGUSER: "admin", PGPASSWORD: POSTGRESQL_PASSWORD, DATA: live.data },
  });
  const result = await rig.run([join(rig.root, "dump"), ...args]);
  return { ...result, causes: result.status.problems.map(({ cause }) => cause).join("\n") };
}

before(async () => {
  rig = await createRehearsalRig();
  live = await startPostgresqlServer(`127.${NET}.0.1`, 5432, ["autovacuum=off"]);
  await live.sql(
    `CREATE EXTENSION bloom; CREATE INDEX ON orders USING bloom (id); ALTER TABLE orders OWNER TO app;
     CREATE TABLE events (id int, note text) PARTITION BY RANGE (id);
     CREATE TABLE events_all PARTITION OF events DEFAULT;
     INSERT INTO events SELECT n, md5(n::text) FROM generate_series(1, 5000) n;
     CREATE SCHEMA audit; CREATE TABLE audit.log (id int);
     CREATE FUNCTION logged() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM audit.log';
     CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN\nINSERT INTO audit.log VALUES (1); RETURN NULL; END$$;
     CREATE TRIGGER log AFTER INSERT ON orders EXECUTE FUNCTION log();
     SELECT lo_from_bytea(0, 'attachment')`,
    "shop",
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

const LARGEST = "$(ls -S dump/[0-9]*.dat* | head -1)";

for (const [title, script, cause] of [
  [
    "a directory with an empty data file",
    `pg_dump -Fd shop -f dump; : >${LARGEST}`,
    /data file .* is truncated/,
  ],
  [
    "a directory whose data file ends after a row",
    `pg_dump -Fd -Z0 shop -f dump; sed -i 10q ${LARGEST}`,
    /data file .* is truncated/,
  ],
  [
    "a directory without its list of large objects",
    "pg_dump -Fd shop -f dump; : >$(ls dump/blobs*.toc)",
    /large objects/,
  ],
  [
    "a tar archive that ends in its last rows",
    "pg_dump -Ft -t 'events*' shop | head -c 100000 >dump",
    /archive is truncated/,
  ],
  ["two archives in one file", "(pg_dump -Fc shop; pg_dump -Fc postgres) >dump", /several archives/],
  [
    "a cut script before a whole one",
    "(pg_dump -C shop | sed '/^CREATE INDEX/q'; pg_dump postgres) >dump",
    /truncated/,
  ],
  [
    "an archive without the rows of one table",
    "pg_dump -Fc --exclude-table-data=orders shop >dump",
    /the rows of shop\.public\.orders$/,
  ],
  [
    "a script without the table of two functions",
    "pg_dump -N audit shop >dump",
    /\.log\(\).*audit.*\n.*logged\(\).*audit/,
  ],
  [
    "a base backup with a shortened file",
    "pg_basebackup -c fast -D dump; truncate -s -8192 $(ls -S dump/base/*/* | head -1)",
    /differs from its manifest/,
  ],
] as const)
  test(`${title} fails`, async () => {
    const { code, all, causes } = await rehearse(script);
    assert.equal(code, 1, all);
    assert.match(causes, cause);
    assert.doesNotMatch(all, /extension or locale/);
  });

test("a table whose rows are left out on purpose can be exempted", async () => {
  const script = "pg_dump --exclude-table-data=orders shop >dump";
  const { code, all } = await rehearse(script, "--exempt-table", "backup.public.orders");
  assert.equal(code, 0, all);
});

test("roles joined with a database are loaded, every table is counted, and a check may have several statements", async () => {
  const script = "(pg_dumpall --globals-only; pg_dump --create --clean shop) | gzip >dump";
  const { code, all, status } = await rehearse(
    script,
    "--check",
    "set search_path = audit; select count(*) = 0 from log",
  );
  assert.equal(code, 0, all);
  assert.deepEqual(status.sources[0]?.additions, []);
  assert.deepEqual(status.sources[0]?.inventory?.tables, [
    { database: "shop", table: "audit.log", partitionOf: null, rows: 0 },
    { database: "shop", table: "public.events_all", partitionOf: "public.events", rows: 5000 },
    { database: "shop", table: "public.orders", partitionOf: null, rows: 1 },
  ]);
});

test("a sound dump with --clean and --inserts passes, and no role that Outlast creates stays a superuser", async () => {
  await live.sql("CREATE DATABASE odd");
  await live.sql(
    `CREATE ROLE chief SUPERUSER; CREATE TABLE notes (id int PRIMARY KEY, body text);
     INSERT INTO notes VALUES (1, E'\\nALTER PUBLICATION p OWNER TO bob;\\n');
     CREATE VIEW grouped AS SELECT id, body FROM notes GROUP BY id;
     CREATE PUBLICATION p; ALTER PUBLICATION p OWNER TO app;
     CREATE FOREIGN DATA WRAPPER w; ALTER FOREIGN DATA WRAPPER w OWNER TO chief;
     CREATE TABLE gone (); CREATE FUNCTION unused() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM public.gone'; DROP TABLE gone;
     CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO changes VALUES (1); RETURN NULL; END';
     CREATE TRIGGER note AFTER UPDATE ON notes EXECUTE FUNCTION note()`,
    "odd",
  );
  const { code, all, status } = await rehearse(
    "pg_dump --clean --inserts odd >dump; dropdb odd; dropuser chief",
    "--check",
    "select count(*) = 1 from pg_roles where rolsuper or rolname = 'bob'",
  );
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.problems.map(({ code, severity }) => `${code} ${severity}`),
    ["DEPENDENCY_MISSING warning", "DEPENDENCY_MISSING warning"],
  );
  assert.deepEqual(
    status.sources[0]?.additions
      .filter((each) => each.includes("superuser"))
      .map((each) => each.split(",")[0]),
    ["the role chief"],
  );
});

test("a missing locale is generated and listed, with the roles", async () => {
  const script = `pg_dump --create shop | sed "s/LOCALE = 'C.UTF-8'/LOCALE = 'sv_FI.UTF-8'/" >dump`;
  const { code, all, status } = await rehearse(
    script,
    "--check",
    "select 'a' < 'B' and 'z' < 'ä' and ('a' < 'B' collate \"sv_FI\")",
  );
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.sources[0]?.additions.map((each) => each.split(",")[0]),
    ["the locale sv_FI.utf8", "the role admin", "the role app"],
  );
});

test("a script as Rails writes it is neither blamed nor taken for a backup of the data", async () => {
  const versions =
    "CREATE TABLE public.schema_migrations (v text);\\nINSERT INTO public.schema_migrations VALUES (1);";
  const { code, all, causes } = await rehearse(
    `pg_dump -sOx shop | sed -n '/^SET /,$p' | grep -v restrict >dump; printf '${versions}' >>dump`,
  );
  assert.equal(code, 5, all);
  assert.match(causes, /^the script defines a schema/);
});

test("a setting that only a newer pg_dump writes is reported with the server's version", async () => {
  const script =
    "pg_dump shop | sed 's/^SET lock_timeout/SET transaction_timeout/; s/by pg_dump version.*/by pg_dump version 19.0/' >dump";
  const { code, all, causes } = await rehearse(script);
  assert.equal(code, 0, all);
  const [{ server_version_num: version } = {}] = await live.sql("SHOW server_version_num");
  assert.equal(/PostgreSQL \d+ rejects/.test(causes), Number(version) < 170_000);
});

test("a base backup passes, and fails once an index lacks rows", async () => {
  await live.sql("CREATE TABLE users AS SELECT 1 AS id; CREATE UNIQUE INDEX by_id ON users (id)", "shop");
  const sound = await rehearse("pg_basebackup -c fast -Ft -z -D dump");
  assert.equal(sound.code, 0, sound.all);
  const setReady = (isReady: boolean) =>
    `UPDATE pg_index SET indisready = ${isReady} WHERE indexrelid = 'by_id'::regclass`;
  for (const text of [setReady(false), "INSERT INTO users VALUES (2)", setReady(true)])
    await live.sql(text, "shop");
  const { code, all, causes } = await rehearse("pg_basebackup -c fast -D dump");
  assert.equal(code, 1, all);
  assert.match(causes, /^the index public\.by_id of the database shop is corrupt/);
});
