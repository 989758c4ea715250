// Every "Tested" in a table of the support matrix links to a test or a benchmark that exists.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { filesOf } from "../../scripts/test-tiers.ts";
import { linkDefinitionsOf } from "./markdown.ts";

const PAGE = "docs/reference/support.md";
/** Also matches "Contract-tested", but not "Untested". */
const CLAIM = /\btested\b/i;
const LINK = /\[([^\]]+)\](?:\[([^\]]+)\]|\(([^)\s]+)\))/g;

const text = readFileSync(PAGE, "utf8");
const rows = text.split("\n").filter((line) => line.startsWith("|"));

test('every "Tested" in a table is a link', () => {
  assert.ok(rows.some((row) => CLAIM.test(row)));
  assert.deepEqual(
    rows.filter((row) => CLAIM.test(row.replaceAll(LINK, ""))),
    [],
  );
});

test('every "Tested" and every reference link in a table leads to a test or a benchmark', () => {
  const definitions = linkDefinitionsOf(text);
  const evidence = new Set([...filesOf("all"), ...globSync("bench/**/*.ts")]);
  const unsupported = rows.flatMap((row) =>
    [...row.matchAll(LINK)].flatMap(([link, words = "", label, inlineTarget]) => {
      if (label === undefined && !CLAIM.test(words)) return [];
      const target = label === undefined ? inlineTarget : definitions.get(label);
      if (target === undefined) return [`${link} is not defined`];
      return evidence.has(join(dirname(PAGE), target)) ? [] : [`${link}: ${target} is no test or benchmark`];
    }),
  );
  assert.deepEqual(unsupported, []);
});
