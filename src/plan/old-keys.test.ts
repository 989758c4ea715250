import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { formatYamlFinding } from "../platform/yaml/finding.ts";
import { formatPlan } from "./format.ts";
import { migrateOldKeys } from "./old-keys.ts";
import { parsePlan } from "./parse.ts";

/** Uses every key that had another name. */
const standard = readFileSync("examples/backup.yaml", "utf8").replace(
  "  objectives:",
  `    with: [{ name: uploads, source: "file:///srv/uploads", every: 1h, rpo: 2h, queries: ["uploads: a"] }]\n  objectives:`,
);
const withOldKeys = (text: string): string =>
  text
    .replaceAll("rto:", "recoveryTime:")
    .replaceAll("rpo:", "recoveryPoint:")
    .replaceAll("restoreTest:", "proof:")
    .replaceAll("queries:", "ask:");
const old = withOldKeys(standard);

function planOf(text: string) {
  const parsed = parsePlan(text, "p");
  assert.ok("plan" in parsed, parsed.findings.map(formatYamlFinding).join("\n"));
  return parsed.plan;
}
const errorsOf = (text: string): string[] =>
  parsePlan(text, "p").findings.map(({ path, message }) => `${path}: ${message}`);

test("a plan is the same with old keys, current keys or a mixture", () => {
  for (const text of [standard, ...globSync("examples/*.yaml").map((file) => readFileSync(file, "utf8"))])
    assert.equal(JSON.stringify(planOf(withOldKeys(text))), JSON.stringify(planOf(text)));
  assert.deepEqual(planOf(standard.replace("restoreTest:", "proof:")), planOf(old));
  assert.deepEqual(planOf(standard.replace("queries:", "ask:")), planOf(old));
  assert.deepEqual(migrateOldKeys(parse(old)), parse(standard));
});

test("plans that Outlast writes have no old key", () => {
  const written = formatPlan(planOf(old));
  assert.doesNotMatch(written, /\b(recoveryTime|recoveryPoint|proof|ask):/);
  assert.deepEqual(planOf(written), planOf(standard));
});

test("an old key beside its successor is an error, even with an equal value", () => {
  assert.deepEqual(errorsOf(standard.replace("rto: 5s", "rto: 5s, recoveryTime: 5s")), [
    "spec.objectives[0].recoveryTime: unknown key",
  ]);
  assert.deepEqual(errorsOf(old.replace("proof: {", "proof: { queries: [],")), [
    "spec.backup.restoreTest.ask: unknown key",
  ]);
});

test("an error in an old key's value names the current key, at the map that has it", () => {
  const wrong = old.replace("recoveryTime: 5s", "recoveryTime: soon");
  const [finding] = parsePlan(wrong, "p").findings;
  assert.equal(finding?.path, "spec.objectives[0].rto");
  assert.match(wrong.split("\n")[finding.line - 1] ?? "", /recoveryTime: soon/);
});

test("the plan in a list that kubectl wrote is migrated too", () => {
  assert.deepEqual(planOf(JSON.stringify({ kind: "List", items: [parse(old)] })), planOf(standard));
});
