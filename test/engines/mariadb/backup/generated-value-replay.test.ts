// Writes rows with stored generated columns under various settings, restores the binlog, and compares the rows with the source.
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { generatedWriteProblems } from "../../../../src/storage/backup/catalogue/problems.ts";
import { type MysqlServer, provisionTestMariadb } from "../../targets/servers/mysql-server.ts";
import { allowPhysical } from "./model/rig.ts";
import { BINLOG_VARIANTS, rig, startServer } from "./spool-rig.ts";

const ZONED = "(id int PRIMARY KEY, t timestamp NULL, day date AS (date(t)) STORED)";
const DIVIDING = "(id int PRIMARY KEY, a int, b int, s decimal(30, 12) AS (a / b) STORED)";
const atMidnight = (table: string, id = 1) =>
  `INSERT INTO ${table} (id, t) VALUES (${id}, '2027-01-01 00:30:00')`;
/** The generated columns follow one column of each storage format. */
const WIDE = `(id int PRIMARY KEY, c1 tinyint DEFAULT 1, c2 smallint DEFAULT 2, c3 mediumint DEFAULT 3, c4 bigint DEFAULT 4,
  c5 float DEFAULT 5, c6 double DEFAULT 6, c7 decimal(23, 11) DEFAULT 7, c8 bit(11) DEFAULT 8, c9 year DEFAULT 2009,
  d1 date DEFAULT '2020-01-01', d2 time(3) DEFAULT '1:00', d3 datetime(5) DEFAULT '2020-01-01', d4 timestamp(1) DEFAULT now(1),
  s1 char(3) DEFAULT 'a', s2 char(200) CHARSET utf8mb4 DEFAULT 'b', s3 varchar(9) DEFAULT 'c', s4 varchar(300) DEFAULT 'd',
  s5 tinyblob DEFAULT 'e', s6 json DEFAULT '[]', s7 enum('x', 'y') DEFAULT 'y', s8 set('x', 'y') DEFAULT 'x,y',
  s9 text COMPRESSED DEFAULT 'f', z1 varchar(300) COMPRESSED DEFAULT 'g', z2 point DEFAULT point(1, 2), z3 inet6 DEFAULT '::1',
  z4 uuid DEFAULT uuid(), absent int, hidden int INVISIBLE DEFAULT 1, t timestamp NULL, day date AS (date(t)) STORED,
  label text AS (concat(t)) STORED)`;

interface Scenario {
  readonly settings?: readonly string[];
  /** The system time zones of the source and of the restore. */
  readonly zones: readonly [string, string];
  readonly expendable?: readonly string[];
  /** That of the base backup, if it differs from the archiver's. */
  readonly baseExpendable?: readonly string[];
  readonly base: readonly string[];
  /** These run after the base backup, each in its own session. */
  readonly steps: readonly (readonly string[])[];
}

async function restoreAfter(
  workload: string,
  { settings = [], expendable, baseExpendable = expendable, zones, base, steps }: Scenario,
) {
  process.env["TZ"] = zones[0];
  await using server = await startServer(settings);
  await using archiver = await rig.follow(server, workload, expendable);
  await archiver.archiveBatch();
  await server.sql("USE shop", ...base);
  if (workload === "full" || baseExpendable !== expendable) await allowPhysical(server);
  await rig.take(server, workload, baseExpendable);
  for (const step of steps) await server.sql("USE shop", ...step);
  await archiver.archiveBatch();
  const choice = chooseBackup(await rig.records(workload), { kind: "latest" });
  assert.ok("backup" in choice);
  process.env["TZ"] = zones[1];
  const { problems = [], run, directory } = await rig.restore(choice);
  const isForecast = generatedWriteProblems(await rig.records(workload)).length > 0;
  assert.equal(isForecast, problems.length > 0);
  const leftovers = (await readdir(directory)).filter((name) => /\.(?:\d{6}|index|state|idx)$/.test(name));
  assert.deepEqual(leftovers, []);
  await using copy = await run();
  assert.deepEqual(
    await copy.sql("SELECT @@gtid_current_pos AS gtid, @@log_bin AS logs"),
    await server.sql("SELECT @@gtid_current_pos AS gtid, 0 AS logs"),
  );
  const different: string[] = [];
  for (const { Tables_in_shop: table } of await server.sql("SHOW TABLES FROM shop")) {
    const rowsOf = async ({ sql }: Pick<MysqlServer, "sql">) =>
      JSON.stringify(await sql("SET time_zone = '+00:00'", `SELECT * FROM shop.\`${String(table)}\``));
    if ((await rowsOf(server)) !== (await rowsOf(copy))) different.push(String(table));
  }
  for (const { code, what } of problems) assert.equal(code, "GENERATED_VALUES_DIFFER", what);
  for (const { severity } of problems) assert.equal(severity, "unknown");
  const reported = problems.map(({ what }) => /shop\.(\S+)/.exec(what)?.[1] ?? what);
  return { different: different.sort(), reported: reported.sort() };
}

/** MariaDB 10.11 applies the logged values, unless the table has a UNIQUE key USING HASH. */
const keepsLoggedValues = (await provisionTestMariadb()).version.startsWith("10.11.");
const EXACT = { different: [], reported: [] };

function assertResult(
  result: object,
  expected: { readonly different: readonly string[]; readonly reported: readonly string[] },
): void {
  assert.deepEqual(result, keepsLoggedValues ? { ...expected, different: [] } : expected);
}

test("a date that was computed in another system time zone is reported", async () => {
  const result = await restoreAfter("system", {
    zones: ["Europe/Berlin", "UTC"],
    base: [`CREATE TABLE ev ${ZONED}`, `CREATE TABLE noon ${ZONED}`],
    steps: [[atMidnight("ev"), "INSERT INTO noon (id, t) VALUES (1, '2027-01-01 12:00')"]],
  });
  assertResult(result, { different: ["ev"], reported: ["ev.day", "noon.day"] });
});

test("a table that the binlog creates is checked", async () => {
  const result = await restoreAfter("created", {
    settings: ["server-id=4294967294"], // The replaying server prefers this ID.
    zones: ["UTC", "UTC"],
    base: [],
    steps: [
      [`CREATE TABLE ev ${ZONED}`, `CREATE TABLE iso ${DIVIDING}`],
      ["SET time_zone = '+09:00'", atMidnight("ev")],
      ["SET div_precision_increment = 12", "INSERT INTO iso (id, a, b) VALUES (1, 1, 7)"],
    ],
  });
  assertResult(result, { different: ["ev", "iso"], reported: ["ev.day", "iso.s"] });
});

test("a column that depends on the zone only after an ALTER TABLE is checked", async () => {
  const result = await restoreAfter("converted", {
    zones: ["UTC", "UTC"],
    base: ["CREATE TABLE ev (id int PRIMARY KEY, t varchar(20), day text AS (left(t, 10)) STORED)"],
    steps: [["ALTER TABLE ev MODIFY t timestamp NULL"], ["SET time_zone = '+09:00'", atMidnight("ev")]],
  });
  assertResult(result, { different: ["ev"], reported: ["ev.day", "ev.t"] });
});

test("a column that exists only between two batches is reported", async () => {
  const result = await restoreAfter("brief", {
    zones: ["UTC", "UTC"],
    base: ["CREATE TABLE ev (id int PRIMARY KEY, t timestamp NULL)"],
    steps: [
      ["ALTER TABLE ev ADD day text AS (left(t, 10)) STORED"],
      ["SET time_zone = '+09:00'", atMidnight("ev")],
      ["ALTER TABLE ev MODIFY day text, DROP t"],
    ],
  });
  assertResult(result, { different: ["ev"], reported: ["ev.day"] });
});

test("an expendable column is not reported, and is replayed in the source's default_time_zone, also after DDL in another zone", async () => {
  const result = await restoreAfter("default", {
    settings: ["default-time-zone=+09:00"],
    expendable: ["column shop.ev.day"],
    zones: ["UTC", "UTC"],
    base: [`CREATE TABLE ev ${ZONED}`],
    steps: [
      [atMidnight("ev")],
      ["SET time_zone = '+00:00'", "CREATE TABLE migrated (t timestamp DEFAULT '2027-01-01')"],
      [atMidnight("ev", 2)],
    ],
  });
  assertResult(result, EXACT);
});

test("acceptance does not extend to a copy or a new name of the table", async () => {
  const result = await restoreAfter("copied", {
    expendable: ["column shop.iso.s"],
    zones: ["UTC", "UTC"],
    base: [`CREATE TABLE iso ${DIVIDING}`],
    steps: [
      [
        "CREATE TABLE archive LIKE iso",
        "INSERT INTO archive (id, a, b) VALUES (1, 1, 7)",
        "RENAME TABLE iso TO moved",
      ],
    ],
  });
  assertResult(result, { different: [], reported: ["archive.s", "moved.s"] });
});

test("acceptance by the archiver alone leaves the status and the restore unverified", async () => {
  const result = await restoreAfter("unflagged", {
    expendable: ["column shop.iso.s"],
    baseExpendable: [],
    zones: ["UTC", "UTC"],
    base: [`CREATE TABLE iso ${DIVIDING}`],
    steps: [["INSERT INTO iso (id, a, b) VALUES (1, 1, 7)"]],
  });
  assertResult(result, { different: [], reported: ["iso.s"] });
});

test("only the updated columns that may use a setting are reported", async () => {
  const result = await restoreAfter("updated", {
    settings: ["sql-mode=ANSI_QUOTES"],
    zones: ["Europe/Berlin", "UTC"],
    base: [
      `CREATE TABLE ev ${ZONED}`,
      `CREATE TABLE iso ${DIVIDING}`,
      `CREATE TABLE names (n text, deleted timestamp NULL, d datetime, sound text AS (soundex(n)) STORED,
        active text AS (if(deleted IS NULL, n, NULL)) STORED, due datetime AS (d + INTERVAL 1 WEEK) STORED,
        matched int AS (n REGEXP '^b') STORED, digits text AS (regexp_replace(n, 'x', '')) STORED, hash text AS (password(n)) STORED,
        local datetime AS (convert_tz(d, '+00:00', 'SYSTEM')) STORED)`,
      "INSERT INTO names (n) VALUES ('a')",
      "INSERT INTO ev (id) VALUES (1)",
      "INSERT INTO iso (id) VALUES (1)",
    ],
    steps: [
      ["UPDATE ev SET t = '2027-01-01 00:30'", "UPDATE iso SET a = 1, b = 7", "UPDATE names SET n = 'b'"],
    ],
  });
  assertResult(result, {
    different: ["ev"],
    reported: ["ev.day", "iso.s", "names.digits", "names.due", "names.hash", "names.local", "names.matched"],
  });
});

test("values that were computed from an invalid date are reported, whatever the expression", async () => {
  const tables = {
    inserted: ["date", "datetime AS (s)"],
    parsed: ["varchar(20)", "date AS (date(s))"],
    updated: ["date", "datetime AS (s)"],
    timed: ["datetime(3)", "date AS (date(s))"],
    counted: ["int", "date AS (date(s))"],
    valid: ["date", "datetime AS (s)"],
    leap: ["datetime", "date AS (date(s))"],
  };
  const result = await restoreAfter("invalid", {
    zones: ["UTC", "UTC"],
    base: Object.entries(tables).flatMap(([table, [source, generated]]) => [
      `CREATE TABLE ${table} (id int PRIMARY KEY, s ${source}, h ${generated} STORED)`,
      `INSERT INTO ${table} (id) VALUES (1)`,
    ]),
    steps: [
      [
        "SET sql_mode = 'ALLOW_INVALID_DATES'",
        "INSERT INTO inserted (id, s) VALUES (2, '2026-02-31')",
        ...["parsed", "updated", "timed"].map((table) => `UPDATE ${table} SET s = '2026-02-31'`),
        "UPDATE counted SET s = 20260231",
        "UPDATE valid SET s = '2028-02-29'",
        "UPDATE leap SET s = '2028-02-29 23:59:59'",
        "RENAME TABLE updated TO swapped, valid TO updated, leap TO renamed",
      ],
    ],
  });
  assertResult(result, {
    different: ["counted", "inserted", "parsed", "swapped", "timed"],
    reported: [...Object.keys(tables), "swapped", "renamed"].map((table) => `${table}.h`).sort(),
  });
});

test("columns that use no setting are not reported, whatever their type", async () => {
  const generated = [
    "varchar(40) AS (json_value(j, '$.name'))",
    "json AS (json_extract(j, '$.tags'))",
    "char(32) AS (md5(j))",
    "binary(20) AS (unhex(md5(j)))",
    "char(9) CHARSET latin1 AS (concat(id, ' '))",
    "text COMPRESSED AS (rpad(j, 900, j))",
    "decimal(12, 2) AS (id * 1.19)",
    "float AS (sqrt(id))",
    "text AS (concat_ws(' ', upper(trim(j)), substring(j, 2), length(j), sha1(j), ceil(power(id, 2)), instr(j, 'a'), bin(id)))",
    "int AS (case when id in (1, 2) and not (id > 1) then created is null else id div (id + 1) end)",
    "bit(3) AS (id % 2)",
    "enum('no', 'yes') AS (if(id > 1, 'yes', 'no'))",
    "point AS (point(id, 2))",
  ].map((definition, index) => `g${index} ${definition} STORED`);
  const result = await restoreAfter("types", {
    zones: ["Europe/Berlin", "UTC"],
    base: [
      `CREATE TABLE t (id int PRIMARY KEY, j json, created datetime, ${generated.join()})`,
      `INSERT INTO t (id, j, created) VALUES (3, '{"name": "dumped"}', now())`,
    ],
    steps: [
      [
        `INSERT INTO t (id, j, created) VALUES (1, '{"name": "Zoë", "tags": [1]}', now()), (2, NULL, NULL)`,
        `UPDATE t SET j = '{"name": "Ada"}', created = now()`,
        "DELETE FROM t WHERE id = 2",
      ],
    ],
  });
  assert.deepEqual(result, EXACT);
});

const TABLES = {
  plain: ZONED,
  wide: WIDE,
  hashed: ZONED.replace("STORED", "STORED, b blob, UNIQUE (b)"),
  history: `${ZONED} WITH SYSTEM VERSIONING`,
  split: `${ZONED} PARTITION BY HASH (id) PARTITIONS 2`,
};
const changes = (table: string, id: number) => [
  `${atMidnight(table, id)}, (${id + 1}, NULL), (${id + 2}, '2027-02-01')`,
  `UPDATE ${table} SET t = t + INTERVAL 1 DAY`,
  `UPDATE ${table} SET id = -id WHERE id = ${id}`,
  `REPLACE INTO ${table} (id, t) VALUES (${id + 1}, '2027-03-01'), (${id + 3}, '2027-04-01')`,
  `${atMidnight(table, id + 3)} ON DUPLICATE KEY UPDATE t = '2027-05-01'`,
  `DELETE FROM ${table} WHERE id = ${id + 2}`,
];
const VARIANTS = {
  full: [],
  minimal: ["binlog-row-image=MINIMAL"],
  compressed: ["binlog-row-image=NOBLOB", ...(await BINLOG_VARIANTS["compression and no checksums"]())],
};

for (const [variant, settings] of Object.entries(VARIANTS))
  test(`only the writes under other settings differ, with migrations and ${variant} row images`, async () => {
    const tables = Object.entries(TABLES).flatMap(([name, definition]) =>
      [name, `${name}_other`].map((table) => ({ table, definition })),
    );
    const result = await restoreAfter(variant, {
      settings,
      zones: ["Europe/Berlin", "Europe/Berlin"],
      base: [
        ...tables.map(({ table, definition }) => `CREATE TABLE ${table} ${definition}`),
        `CREATE TABLE iso ${DIVIDING}`,
        "CREATE TABLE computed (id int, t timestamp NULL, day date AS (date(t)) VIRTUAL, next int AS (id + 1) STORED)",
      ],
      steps: [
        ...tables.map(({ table }) => [
          ...changes(table, 10),
          "SET system_versioning_alter_history = KEEP",
          `ALTER TABLE ${table} ADD front int FIRST, ADD back int`,
          ...changes(table, 20),
          `RENAME TABLE ${table} TO moved`,
          "XA START 'x'",
          ...changes("moved", 30),
          ...["END", "PREPARE", "COMMIT"].map((verb) => `XA ${verb} 'x'`),
          `RENAME TABLE moved TO ${table}`,
          "FLUSH BINARY LOGS",
        ]),
        ["INSERT INTO iso (id, a, b) VALUES (1, 1, 7), (2, 2, 3)", "UPDATE iso SET b = 11"],
        ["CREATE TABLE light LIKE plain", "ALTER TABLE light ENGINE = MyISAM", ...changes("light", 10)],
        ["CREATE TABLE selected (day date AS (date(t)) STORED) SELECT id, t FROM plain"],
        ["SET GLOBAL log_bin_trust_function_creators = ON", "CREATE FUNCTION f() RETURNS int RETURN 1"],
        [
          "SET time_zone = '+09:00'",
          atMidnight("computed"),
          ...Object.keys(TABLES).map((name) => atMidnight(`${name}_other`, 41)),
        ],
      ],
    });
    const others = Object.keys(TABLES).map((name) => `${name}_other`);
    const days = [...tables.map(({ table }) => table), "selected"].map((table) => `${table}.day`);
    assert.deepEqual(result, {
      different: keepsLoggedValues ? ["hashed_other"] : others.sort(),
      reported: [
        ...days,
        "iso.s",
        "wide.label",
        "wide_other.label",
        "light.day",
        "light.label",
        "light.s",
      ].sort(),
    });
  });
