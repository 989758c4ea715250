import assert from "node:assert/strict";
import { test } from "node:test";
import { judgeCompleteness } from "./completeness.ts";
import { recogniseScript } from "./dump-header.ts";
import { filterScript, newScriptFacts } from "./script-filter.ts";

const ROWS = "CREATE TABLE `orders` (`id` int);\nINSERT INTO `orders` VALUES (1);\n";
const PHPMYADMIN = `-- phpMyAdmin SQL Dump
-- version 5.2.1
-- Host: localhost
-- Server-Version: 10.4.32-MariaDB
-- PHP-Version: 8.2.12

START TRANSACTION;
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
-- Database: \`shop\`
-- Dumping data for table \`orders\`
${ROWS}COMMIT;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
`;
const ADMINER = `-- Adminer 5.4.1 MySQL 8.0.44-0ubuntu0.24.04.1 dump\n\nSET NAMES utf8;\n${ROWS}\n-- 2027-01-01 02:00:00 UTC\n`;
const RAILS = `/*!50503 SET NAMES utf8mb4 */;
/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */;
CREATE TABLE \`schema_migrations\` (\`version\` varchar(255));
/*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS */;

INSERT INTO \`schema_migrations\` (version) VALUES
('20270101000000');
`;

async function filter(script: string, chunkLength = script.length) {
  const facts = newScriptFacts();
  const chunks = script.match(new RegExp(`.{1,${chunkLength}}`, "gs")) ?? [];
  let text = "";
  for await (const piece of filterScript(chunks, "target", facts)) text += piece;
  return { text, facts, completeness: judgeCompleteness(facts.evidenceLines) };
}

test("a script belongs to the product of its server, whichever program wrote it", () => {
  const mariadbClient = "/*M!999999\\- enable the sandbox mode */\n-- MariaDB dump 10.19\n";
  for (const [script, expected] of [
    [PHPMYADMIN, [["MariaDB", "10.4", "shop"]]],
    [ADMINER, [["MySQL", "8.0", null]]],
    [ADMINER.replace("8.0.44", "5.5.5-10.6.4-MariaDB"), [["MariaDB", "10.6", null]]],
    [RAILS, [["MySQL", null, null]]],
    [
      `${mariadbClient}-- Host: db    Database: a b\r\n-- Server version\t8.4.3\r\n`,
      [["MySQL", "8.4", "a b"]],
    ],
    [`/*!40101 SET character_set_client = utf8mb4 */;\n${ROWS}`, [["MariaDB", null, null]]],
    ["-- Adminer 5.3.0 PostgreSQL 17.5 dump\n", []],
    [`PRAGMA foreign_keys=OFF;\n${ROWS}`, []],
  ] as const) {
    const recognised = (["MariaDB", "MySQL"] as const).flatMap((product) => {
      const header = recogniseScript(product, Buffer.from(script));
      return header === null ? [] : [[product, header.version, header.database]];
    });
    assert.deepEqual(recognised, expected, script);
  }
});

test("other programs' scripts are complete, unless they are cut or report an error", async () => {
  for (const script of [PHPMYADMIN, ADMINER, RAILS, PHPMYADMIN.replaceAll("\n", "\r\n")]) {
    assert.equal((await filter(script)).completeness.kind, "complete", script);
    const cut = script.slice(0, script.indexOf("CREATE TABLE"));
    for (const damaged of [cut, cut + script, script + cut])
      assert.equal((await filter(damaged)).completeness.kind, "truncated", damaged);
  }
  const failed = PHPMYADMIN.replace(ROWS, "-- Error reading data for table shop.orders: #1932 - no table\n");
  assert.deepEqual((await filter(failed)).completeness, { kind: "reports an error", object: "shop.orders" });
});

test("only mariadb-dump and mysqldump show by their comments that a table's rows are left out", async () => {
  const structure = (name: string) => `-- Table structure for table \`${name}\`\n`;
  const body = `${structure("a")}${structure("b")}-- Dumping data for table \`b\`\nUSE \`crm\`;\n${structure("b")}`;
  const { facts } = await filter(`-- MySQL dump 10.13\n${body}-- phpMyAdmin SQL Dump\n${structure("empty")}`);
  assert.deepEqual(
    [...facts.definedTables].filter((table) => !facts.dumpedTables.has(table)),
    ["target.a", "crm.b"],
  );
});

test("the result does not depend on the chunks, and only the database is added", async () => {
  const script = PHPMYADMIN.replace("(1)", `('${"\xff\r-- Adminer 5 MySQL ".repeat(200)}')`);
  const added = "CREATE DATABASE IF NOT EXISTS `target`; USE `target`; ";
  for (const chunkLength of [1, 7, 999, 1_000, 1_001, 65_536]) {
    const { text, completeness } = await filter(`\xef\xbb\xbf${script}`, chunkLength);
    assert.equal(text, script.replace("CREATE TABLE", `${added}$&`));
    assert.equal(completeness.kind, "complete");
  }
});
