// Writes that replication does not protect: asynchronous commits and unlogged tables.
import assert from "node:assert/strict";
import { appendFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import pg from "pg";
import type { Outcome } from "../../../src/core/outcome.ts";
import { checkUnloggedRows } from "../../../src/engines/postgresql/adoption/unlogged-rows.ts";
import {
  readUserConfigPaths,
  socketDirectoryOf,
} from "../../../src/engines/postgresql/config/user-config.ts";
import { postgresqlLayout } from "../../../src/engines/postgresql/layout.ts";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { expectDone, startTestCluster, type TestMember, waitUntilResponding } from "../cluster.ts";
import { loadLocalEngine } from "../local-engine.ts";
import { soon, sql, startAndReplay } from "./member-steps.ts";

const refusalOf = (outcome: Outcome<unknown>) =>
  outcome.kind === "failed" ? `${outcome.failure.code}: ${outcome.failure.what}` : outcome.kind;

test("writes that replication does not protect", async (t) => {
  const engine = await loadLocalEngine("postgresql");
  const installed = expectDone(await engine.provision(null, soon()));
  const addresses = [1, 2].map((last) => `127.${NET}.86.${last}`);
  const expendable = ["role reports", "table postgres.cache.*"];
  await using cluster = await startTestCluster(engine, installed, addresses, {
    hasUserDatabases: true,
    expendable,
  });
  const [primary, standby] = cluster.members as [TestMember, TestMember];
  const reports = (...names: string[]) =>
    cluster.until(`the primary reports [${names.join()}]`, 20_000, async () =>
      (await waitUntilResponding(primary)).unprotected?.join() === names.join() ? true : null,
    );
  const checkpoint = (switchover: "optional" | "unavoidable") =>
    primary.perform({ kind: "checkpoint", switchover });
  const connect = async ({ spec }: TestMember) => {
    const client = new pg.Client({
      host: socketDirectoryOf(spec.memberDirectory),
      port: 5432,
      user: "postgres",
    });
    await client.connect();
    return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() });
  };
  await sql(primary, "CREATE DATABASE shop");

  await t.test("an override counts unless it is listed, and until its sessions have ended", async () => {
    await sql(
      primary,
      `CREATE ROLE reports; ALTER ROLE reports SET synchronous_commit = off;
      ALTER ROLE postgres SET synchronous_commit = local; ALTER DATABASE shop SET synchronous_commit = off`,
    );
    {
      await using _session = await connect(primary);
      await reports("database shop", "role postgres");
      await sql(primary, "ALTER ROLE postgres RESET ALL; ALTER DATABASE shop RESET ALL");
      await reports("role postgres");
    }
    await reports();
  });

  await t.test("empty and expendable unlogged tables allow a switchover", async () => {
    await sql(primary, "CREATE SCHEMA cache; CREATE UNLOGGED TABLE cache.pages AS SELECT 1 AS id");
    await sql(primary, `CREATE UNLOGGED TABLE "Carts" AS SELECT 1 AS id; DELETE FROM "Carts"`, "shop");
    expectDone(await checkpoint("optional"));
  });

  await t.test(
    "a row in another one refuses it, also after the drain, unless the site is stopping",
    async () => {
      await sql(primary, `INSERT INTO "Carts" VALUES (1)`, "shop");
      const refusal =
        /^UNLOGGED_TABLE_HAS_ROWS: .*expendable: \["role reports", .*, "table shop.public.Carts"\]$/;
      assert.match(refusalOf(await checkpoint("optional")), refusal);
      await reports("table shop.public.Carts");
      const drain = primary.drain ?? assert.fail();
      assert.match(refusalOf(await drain.begin(300, soon(), "optional")), refusal);
      expectDone(await checkpoint("unavoidable"));
      expectDone(await drain.begin(300, soon(), "unavoidable"));
      expectDone(await drain.end(soon()));
      await sql(primary, "ALTER DATABASE shop ALLOW_CONNECTIONS false");
      assert.match(refusalOf(await checkpoint("optional")), /"table shop\.\*"/);
    },
  );

  await t.test("a new user database has a UTF-8 ctype and the collation C", async () => {
    await using client = await connect(primary);
    const { rows } = await client.query(
      "SELECT upper('é'), datcollate, datctype FROM pg_database WHERE datname = 'shop'",
    );
    assert.deepEqual(rows, [{ upper: "É", datcollate: "C", datctype: "C.UTF-8" }]);
  });

  await t.test(
    "an adoption is refused for the same tables, and for any if the server cannot be queried",
    async () => {
      const adopt = async ({ spec }: TestMember, entries: string[]) =>
        refusalOf(
          await checkUnloggedRows(installed, postgresqlLayout(spec.memberDirectory).data, entries, soon()),
        );
      assert.equal(await adopt(standby, []), "done");
      const { memberDirectory } = primary.spec;
      const owner = await runCommandOk(
        asUnprivilegedUser(["id", "-un"], postgresqlLayout(memberDirectory).data),
      );
      await sql(primary, `CREATE ROLE "${owner.stdout.trim()}" SUPERUSER LOGIN`);
      await writeFile((await readUserConfigPaths(memberDirectory)).access, "local all all trust\n");
      await sql(primary, "ALTER DATABASE shop ALLOW_CONNECTIONS true");
      await cluster.until("the owner can log in, and the table is named", 20_000, async () => {
        await waitUntilResponding(primary); // applies the access rules
        return (await adopt(primary, expendable)).endsWith("unlogged table shop.public.Carts") || null;
      });
      assert.equal(await adopt(primary, [...expendable, "table shop.public.Carts"]), "done");
      await primary.stop();
      assert.match(await adopt(primary, expendable), /^UNLOGGED_TABLE_HAS_ROWS: .*cannot be listed/);
      assert.equal(await adopt(primary, ["table *"]), "done");
    },
  );

  await t.test("a start keeps remote_apply from the user's files, and no weaker value", async () => {
    const { memberDirectory } = standby.spec;
    const levelWith = async (file: string, value: string) => {
      await standby.stop();
      await appendFile(file, `synchronous_commit = ${value}\n`);
      await startAndReplay(standby);
      await using client = await connect(standby);
      return (await client.query("SHOW synchronous_commit")).rows[0].synchronous_commit;
    };
    assert.equal(
      await levelWith((await readUserConfigPaths(memberDirectory)).settings, "remote_apply"),
      "remote_apply",
    );
    assert.equal(
      await levelWith(join(postgresqlLayout(memberDirectory).data, "postgresql.auto.conf"), "off"),
      "on",
    );
  });
});
