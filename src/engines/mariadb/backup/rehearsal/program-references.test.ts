import assert from "node:assert/strict";
import { test } from "node:test";
import { programReferences } from "./program-references.ts";

const namesIn = (...definitions: string[]) =>
  programReferences(definitions).flatMap((all) =>
    all.map(({ kind, database, name }) => `${kind} ${database ?? ""}.${name}`),
  );

test("tables that are read or written, and procedures that are called, are found", () => {
  const body = `CREATE TRIGGER t AFTER DELETE ON orders FOR EACH ROW BEGIN
    INSERT IGNORE INTO \`audit\`.\`order log\` (id) SELECT id FROM a JOIN b USING (id) WHERE id IN (SELECT 1 FROM c);
    UPDATE d SET n = 1; DELETE FROM e; CALL notify(1); END`;
  const tables = ["audit.order log", ".a", ".b", ".c", ".d", ".e"].map((name) => `table ${name}`);
  assert.deepEqual(namesIn(body), [...tables, "procedure .notify"]);
});

test("variables, cursors, strings, comments and temporary names are not taken for tables", () => {
  const body = `CREATE PROCEDURE p() BEGIN
    SELECT EXTRACT(YEAR FROM created), TRIM(BOTH 'x' FROM name) INTO y, n FROM DUAL; -- SELECT 1 FROM comment
    FETCH FROM cur INTO y; PREPARE s FROM text; SET @s = 'it''s SELECT 1 FROM quoted', @t = "DELETE FROM other";
    WITH one AS (SELECT 1), two AS (SELECT 2), three (n) AS (SELECT 3) SELECT * FROM one JOIN two JOIN three;
    SELECT * FROM JSON_TABLE('[]', '$' COLUMNS (n INT PATH '$')) j JOIN (SELECT 1) k;
    INSERT INTO scratch VALUES (1) ON DUPLICATE KEY UPDATE n = 2; END`;
  assert.deepEqual(
    namesIn(body, "CREATE PROCEDURE q() CREATE TEMPORARY TABLE IF NOT EXISTS scratch (n INT)"),
    [],
  );
});
