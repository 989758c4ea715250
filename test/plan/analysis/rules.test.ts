import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import { explanationLines } from "../../../src/plan/analysis/output/text.ts";
import { RULE_DESCRIPTIONS } from "../../../src/plan/analysis/rules.ts";
import {
  AVAILABILITY_CASES,
  asynchronous,
  layoutText,
  surviving,
  synchronous,
  THREE_SITES,
} from "./availability-cases.ts";
import { analyseText, editedExample, findingsOf } from "./plans.ts";
import { type CheckInput, RULE_CASES, type RuleCase } from "./rule-cases.ts";

const CASES: Readonly<Record<string, RuleCase>> = { ...RULE_CASES, ...AVAILABILITY_CASES };

const check = (input: CheckInput) =>
  typeof input === "string" ? analyseText(input) : analyseText(input.text, input);
const findingsFor = (input: CheckInput) =>
  typeof input === "string" ? findingsOf(input) : findingsOf(input.text, input);

test("every rule has a unique ID and a case, and every case has a rule", () => {
  const ids = RULE_DESCRIPTIONS.map(({ id }) => id);
  // The rule about ApplicationBackups has its case beside their check.
  assert.deepEqual([...Object.keys(CASES), "unknown-application-rto"].toSorted(), ids.toSorted());
  for (const id of ids) assert.match(id, /^[a-z]+(?:-[a-z]+)+$/);
});

for (const [id, { triggers, nearMiss }] of Object.entries(CASES))
  test(`${id} is reported for its plan, and not for the near miss`, async () => {
    const findings = await findingsFor(triggers);
    const finding = findings.find(({ rule }) => rule === id);
    assert.ok(finding !== undefined, JSON.stringify(findings, null, 2));
    assert.equal(finding.severity, RULE_DESCRIPTIONS.find((rule) => rule.id === id)?.severity);
    assert.ok(finding.line > 1 && finding.remedy !== "");
    assert.doesNotMatch(`${finding.reason} ${finding.remedy}`, /undefined|NaN|Infinity|\[object Object/);
    const missed = await findingsFor(nearMiss);
    assert.deepEqual(
      missed.filter(({ rule, severity }) => rule === id || severity === "error"),
      [],
    );
  });

test("no example has a warning, except the one that shows unresolved conflicts", async () => {
  const warnings: string[] = [];
  for (const file of globSync("examples/*.yaml")) {
    const { findings, explanation } = await check(readFileSync(file, "utf8"));
    assert.ok(explanation !== null, file);
    assert.doesNotMatch(explanationLines(explanation).join("\n"), /undefined|NaN|Infinity|\[object Object/);
    for (const { rule, severity } of findings)
      if (severity !== "note") warnings.push(`${basename(file)} ${rule}`);
  }
  assert.deepEqual(warnings, ["active-active-as-it-comes.yaml no-conflict-resolution"]);
});

test("a link that carries no replication needs no bandwidth", async () => {
  const slow = { "workload.changeRate": "10MB/s", "links.1.bandwidth": "1Mbit/s" };
  for (const example of ["postgresql-witness", "backup-restore"]) {
    const { findings } = await check(editedExample(example, slow));
    assert.ok(!findings.some(({ rule }) => rule === "replication-bandwidth"), example);
  }
});

test("a finding points to its key, or to the nearest key that the file has", async () => {
  const plain = editedExample("backup-restore", {
    "backup.schedule": { cron: "0 3 * * *" },
    "objectives.0.rto": "2s",
  });
  const exported = `apiVersion: v1\nkind: List\nitems:\n  -\n${plain.replaceAll(/^/gm, "    ")}`;
  for (const text of [
    plain,
    `# a\n\n${plain}`.replaceAll("\n", "\r\n"),
    plain.replaceAll("\n", "\r"),
    exported,
  ]) {
    const { findings } = await check(text);
    const pointedAt = (id: string) => {
      const finding = findings.find(({ rule }) => rule === id);
      const rest = text.split(/\r\n?|\n/)[(finding?.line ?? 0) - 1]?.slice((finding?.column ?? 0) - 1);
      return [finding?.path, rest?.split(":")[0]];
    };
    assert.deepEqual(pointedAt("backup-interval-ignored"), ["spec.backup.every", "every"]);
    assert.deepEqual(pointedAt("rto-exceeded"), ["spec.objectives[0].rto", "rto"]);
    assert.deepEqual(pointedAt("data-size-unknown"), ["spec.workload.dataSize", "workload"]);
  }
});

test("a stricter RPO beside the site's is not enforced, and is not shown as the worst case", async () => {
  for (const level of ["node", "zone", "region"]) {
    const objectives = `${surviving("site", "60s")}, ${surviving(level, "5s")}`;
    const checked = (strategy: string) => check(layoutText({ sites: THREE_SITES, strategy, objectives }));
    const { findings, explanation } = await checked(asynchronous("whenBehind: block"));
    assert.equal(explanation?.estimate.rpo.worstMs, 60_000);
    assert.deepEqual(
      findings.filter(({ severity }) => severity !== "note").map(({ rule, path }) => [rule, path]),
      [["rpo-not-enforced", "spec.objectives[1].rpo"]],
    );
    const lossless = await checked(synchronous());
    assert.ok(lossless.findings.every(({ severity }) => severity === "note"));
  }
});
