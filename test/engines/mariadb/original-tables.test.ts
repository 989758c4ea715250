// Runs migrations on a real server between a former primary's record of its tables and their comparison.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, test } from "node:test";
import { listStoredTables } from "../../../src/engines/mariadb/backup/base/stored-tables.ts";
import { readDefinitionFiles } from "../../../src/engines/mariadb/data/table-definitions.ts";
import { originalTables, recordOriginalTables } from "../../../src/engines/mariadb/status/original-tables.ts";
import { NET } from "../../support/loopback.ts";
import { startMysqlServer } from "../targets/servers/mysql-server.ts";

const server = await startMysqlServer(`127.${NET}.8.48`, []);
after(() => server[Symbol.asyncDispose]());
const query = (text: string) => server.sql(text);
const datadir = String((await query("SELECT @@datadir AS path"))[0]?.["path"]);

const NAME = "app.größe";
const [DIVISION, SUM] = ["a / 7", "a + 1"];
const REBUILD = `ALTER TABLE ${NAME} FORCE, ALGORITHM = COPY`;

/** A step is a statement, "review", "compared" or "damage". Returns what has been reported after two more reviews. */
async function reportedAfter(expression: string, ...steps: string[]): Promise<string> {
  await server.sql(
    "CREATE OR REPLACE DATABASE app",
    `CREATE TABLE ${NAME} (a INT PRIMARY KEY, s CHAR(40) AS (${expression}) STORED)`,
  );
  await recordOriginalTables(datadir, await readDefinitionFiles(datadir));
  const reported: string[] = [];
  const originals = originalTables(datadir, query, async (names) => void reported.push(...names));
  for (const step of [...steps, "review", "review"])
    if (step === "review") await originals.review(await listStoredTables(query));
    else if (step === "compared") await originals.recordCompared(NAME);
    else if (step === "damage") await writeFile(join(datadir, "outlast.original"), "[{");
    else await query(step);
  return reported.join();
}

test("a table whose values may differ is reported once if it is replaced before its comparison has ended", async () => {
  for (const steps of [
    [REBUILD],
    ["review", `ALTER TABLE ${NAME} MODIFY a BIGINT`, "compared"],
    [`DROP TABLE ${NAME}`],
    [`ALTER TABLE ${NAME} DROP s`],
    [`CREATE TABLE app.copy SELECT * FROM ${NAME}`, `RENAME TABLE ${NAME} TO app.old, app.copy TO ${NAME}`],
  ])
    assert.equal(await reportedAfter(DIVISION, ...steps), NAME, steps.join("; "));
});

test("a table that is unchanged, compared or harmless is not reported", async () => {
  assert.equal(await reportedAfter(DIVISION, `INSERT INTO ${NAME} (a) VALUES (1)`, "FLUSH TABLES"), "");
  assert.equal(await reportedAfter(DIVISION, "review", "compared", REBUILD), "");
  assert.equal(await reportedAfter(SUM, REBUILD), "");
  assert.equal(await reportedAfter(SUM, "review", `DROP TABLE ${NAME}`), "");
});

test("a damaged list stands for any table", async () => {
  assert.equal(await reportedAfter(DIVISION, "damage"), "*.*");
});
