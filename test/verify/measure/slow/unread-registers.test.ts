// Tests a measurement whose inserts can be read back, but whose updated rows cannot.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  POSTGRESQL_PASSWORD,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../../support/loopback.ts";
import { measureBriefly } from "../measure-briefly.ts";

test("an RPO of zero is not met if the table of updated rows has vanished", async () => {
  await using server = await startPostgresqlServer(`127.${NET}.61.2`);
  const url = `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${server.host}:${server.port}/shop?sslmode=disable`;
  const psql = `${join(server.programs, "psql")} -XAt "${url}"`;
  const fault = `${psql} -c "select 'drop table ' || oid::regclass from pg_class where relname = 'registers'" | ${psql}`;
  const { status } = await measureBriefly(url, [
    "--before",
    "2",
    "--hold",
    "1",
    "--duration",
    "6",
    "--fault",
    fault,
    "--objective",
    "rpo 0",
  ]);
  assert.deepEqual([status.objectives.map(({ met }) => met), status.rpoMs], [[null], null]);
});
