// The check that every user database can be used on this host, against a real server whose catalogs are edited to refer to
// things that the host lacks.
import assert from "node:assert/strict";
import { chmodSync, renameSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { MemberSpec } from "../../../src/engines/contracts/engine.ts";
import { postgresqlPasswordFile } from "../../../src/engines/postgresql/connection/password.ts";
import { postgresqlDatabaseChecks } from "../../../src/engines/postgresql/checks/databases.ts";
import { startDatabasePool } from "../../../src/engines/postgresql/connection/agent-pool.ts";
import { runStatements } from "../../../src/engines/shared/run-statements.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { expectDone } from "../cluster.ts";
import { type PostgresqlServer, startPostgresqlServer } from "../targets/servers/postgresql-server.ts";

const within = (ms: number) => AbortSignal.timeout(ms);
const site = { name: "paris", address: `127.${NET}.96.1` };
let server: PostgresqlServer;
let member: MemberSpec;

before(async () => {
  server = await startPostgresqlServer(site.address, 5432, [], { pgpass: postgresqlPasswordFile("secret") });
  const passwordFile = join(server.data, "pgpass");
  member = {
    ...site,
    members: [site],
    memberDirectory: server.data,
    clusterState: "existing",
    hasUserDatabases: true,
    passwordFile,
  };
  await server.sql("CREATE ROLE outlast SUPERUSER LOGIN PASSWORD 'secret'");
  await server.sql("CREATE DATABASE outlast");
  await server.sql("DROP DATABASE shop");
});
after(() => server[Symbol.asyncDispose]());

async function sql(database: string, ...statements: string[]): Promise<void> {
  await using connection = startDatabasePool(member, database);
  expectDone(await runStatements(connection, statements, within(60_000)));
}

/** Runs `body` with a new database named shop. */
async function withShop(body: () => Promise<void>): Promise<void> {
  await sql("postgres", "CREATE DATABASE shop");
  try {
    await body();
  } finally {
    await sql("postgres", "DROP DATABASE shop WITH (FORCE)");
  }
}

/** Returns the problems that a new agent finds, as "promotion or severity: cause; remedy". */
async function problems(): Promise<string> {
  const checks = postgresqlDatabaseChecks(member, systemClock);
  const found = await until("the databases are checked", 60_000, () =>
    checks.examine("process", within(10_000)),
  );
  return found
    .map(({ promotion, severity = "failing", what, next }) => `${promotion ?? severity}: ${what}; ${next}`)
    .join("\n");
}

test("ordinary databases have no problem, whatever their owner has set", () =>
  withShop(async () => {
    await sql(
      "shop",
      "CREATE EXTENSION pg_buffercache",
      'CREATE TABLE t (name text COLLATE "und-x-icu" UNIQUE)',
      "CREATE FUNCTION public.quote_ident(name) RETURNS text LANGUAGE sql AS 'SELECT (1 / 0)::text'",
      "ALTER DATABASE shop SET search_path = public, pg_catalog",
      "ALTER DATABASE shop SET role = pg_monitor",
    );
    assert.equal(await problems(), "");
  }));

test("a database whose locale is missing impairs the site, unless it is closed to clients", () =>
  withShop(async () => {
    await sql("postgres", "UPDATE pg_database SET datcollate = 'xx_XX.utf8' WHERE datname = 'shop'");
    assert.match(
      await problems(),
      /^last-resort: database shop cannot be opened: .*LC_COLLATE "xx_XX\.utf8"/,
    );
    await sql("postgres", "ALTER DATABASE shop ALLOW_CONNECTIONS false");
    assert.equal(await problems(), "");
  }));

test("a database whose files the server may not read impairs the site", () =>
  withShop(async () => {
    const [{ oid } = {}] = await server.sql("SELECT oid FROM pg_database WHERE datname = 'shop'");
    const directory = join(server.data, "base", String(oid));
    chmodSync(directory, 0);
    const found = await problems().finally(() => chmodSync(directory, 0o700));
    assert.match(found, /^last-resort: database shop cannot be opened: .*Permission denied/);
  }));

test("a missing or unreadable tablespace is damage only if it holds a permanent table", () =>
  withShop(async () => {
    await sql("postgres", "SET allow_in_place_tablespaces = on", "CREATE TABLESPACE fast LOCATION ''");
    const [{ oid } = {}] = await server.sql("SELECT oid FROM pg_tablespace WHERE spcname = 'fast'");
    const [directory, aside] = [join(server.data, "pg_tblspc", String(oid)), join(server.data, "aside")];
    const whileMissing = () => {
      renameSync(directory, aside);
      return problems().finally(() => renameSync(aside, directory));
    };
    const whileUnreadable = () => {
      chmodSync(directory, 0);
      return problems().finally(() => chmodSync(directory, 0o700));
    };
    assert.deepEqual([await whileMissing(), await whileUnreadable()], ["", ""]);
    await sql("shop", "CREATE TABLE t (id int) TABLESPACE fast", "CHECKPOINT");
    assert.equal(await problems(), "");
    assert.match(
      await whileMissing(),
      /^last-resort: the directory of database shop in tablespace fast is missing/,
    );
    assert.match(
      await whileUnreadable(),
      /^last-resort: database shop cannot read a tablespace: .*Permission denied.*make the files readable/,
    );
  }));

test("damage is confirmed only while the latest two attempts have found it", () =>
  withShop(async () => {
    const [{ oid } = {}] = await server.sql("SELECT oid FROM pg_database WHERE datname = 'shop'");
    const [map, aside] = [
      join(server.data, "base", String(oid), "pg_filenode.map"),
      join(server.data, "aside"),
    ];
    const checks = postgresqlDatabaseChecks(member, systemClock);
    await until("the databases are checked", 60_000, () => checks.examine("process", within(10_000)));
    const isConfirmedAfter = async (signal: AbortSignal) => {
      await checks.examineNamed(["shop"], signal);
      return checks.damage("process")?.isConfirmed;
    };
    renameSync(map, aside);
    try {
      assert.equal(await isConfirmedAfter(within(10_000)), false);
      assert.equal(await isConfirmedAfter(within(10_000)), true);
      assert.equal(await isConfirmedAfter(AbortSignal.abort()), false);
      assert.deepEqual(checks.damage("process")?.lostIds, [String(oid)]);
      assert.ok(checks.listedIds()?.includes(String(oid)));
    } finally {
      renameSync(aside, map);
    }
  }));

test("a login trigger does not run for the check, on a server that has them", () =>
  withShop(async () => {
    const [{ setting } = {}] = await server.sql("SELECT current_setting('event_triggers', true) AS setting");
    if (setting !== null)
      await sql(
        "shop",
        "CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not now'; END $$",
        "CREATE EVENT TRIGGER refuse ON login EXECUTE FUNCTION refuse()",
      );
    assert.equal(await problems(), "");
  }));

test("a collation whose locale is missing counts only if it is in use", () =>
  withShop(async () => {
    await sql(
      "shop",
      "CREATE COLLATION gone (locale = 'C.utf8')",
      "UPDATE pg_collation SET collcollate = 'xx_XX.utf8', collctype = 'xx_XX.utf8' WHERE collname = 'gone'",
    );
    assert.equal(await problems(), "");
    await sql("shop", "CREATE TABLE t (name text COLLATE gone)");
    assert.match(
      await problems(),
      /^last-resort: database shop uses a collation that cannot be loaded: .*xx_XX/,
    );
  }));

test("a missing library of an extension, a role or a database impairs the site", () =>
  withShop(async () => {
    await sql(
      "shop",
      "CREATE EXTENSION pg_buffercache",
      "UPDATE pg_proc SET probin = '$libdir/gone' WHERE probin ~ 'pg_buffercache'",
    );
    assert.match(
      await problems(),
      /^last-resort: database shop uses the extension pg_buffercache, whose library \$libdir\/gone/,
    );
    await sql(
      "postgres",
      "CREATE ROLE audited LOGIN",
      "ALTER ROLE audited IN DATABASE shop SET session_preload_libraries = auto_explain, role_library",
      "ALTER DATABASE shop SET session_preload_libraries = database_library",
    );
    const found = await problems();
    assert.match(
      found,
      /^last-resort: database shop cannot be opened: could not access file "database_library"/m,
    );
    assert.match(found, /^last-resort: role audited cannot connect .*could not access file "role_library"/m);
  }));

test("another collation version makes the health unknown, and the problem names exactly the indexes that sort by it", () =>
  withShop(async () => {
    await sql(
      "shop",
      "CREATE COLLATION german (provider = icu, locale = 'de')",
      "CREATE TABLE people (id int PRIMARY KEY, name text COLLATE german UNIQUE, login text UNIQUE)",
      "CREATE INDEX by_login ON people (lower(login) COLLATE german)",
      "CREATE INDEX hashed ON people USING hash (name)",
      "UPDATE pg_collation SET collversion = '1.0' WHERE collname = 'german'",
    );
    assert.match(
      await problems(),
      /^unknown: .* sorted with 1\.0; .* rebuilt: public\.by_login, public\.people_name_key; run REINDEX .* ALTER COLLATION public\.german REFRESH VERSION/,
    );
    await sql("shop", "REINDEX TABLE people", "ALTER COLLATION german REFRESH VERSION");
    assert.equal(await problems(), "");
  }));

test("a database that is dropped after it was listed is no problem", async () => {
  const checks = postgresqlDatabaseChecks(member, systemClock);
  await until("the databases are checked", 60_000, () => checks.examine("process", within(10_000)));
  await withShop(async () => {
    await using connection = startDatabasePool(member, "postgres");
    await checks.list(connection, within(10_000));
  });
  assert.deepEqual(await checks.examine("process", within(10_000)), []);
});
