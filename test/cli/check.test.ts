import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type planCheckDocument, sarifDocument } from "../../src/plan/analysis/output/documents.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { analyseText, editedExample, synchronousPlan } from "../plan/analysis/plans.ts";

type PlanCheck = ReturnType<typeof planCheckDocument>;
type Sarif = ReturnType<typeof sarifDocument>;

const WITH_WARNING = editedExample("backup", { "backup.every": "1h" });
const INVALID = synchronousPlan({ "links.0.roundTrip": "soon" });

async function check(text: string, ...flags: string[]) {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-check-"));
  const file = join(directory.path, "my plan #1.yaml");
  await writeFile(file, text);
  const ran = await runCommand(outlastCommand("check", "-f", file, "--evidence", directory.path, ...flags));
  return { ...ran, file };
}

test("a plan with only notes is explained, and passes --strict", async () => {
  const { code, stdout, file } = await check(synchronousPlan({ mtbf: { site: "2y" } }), "--strict");
  assert.equal(code, 0);
  assert.ok(
    stdout.startsWith(`ok ${file}: ledger-synchronous, 3 sites, postgresql, transaction-replication\n`),
  );
  for (const part of [
    /^Recovery time \(RTO\) if paris fails, estimated/m,
    /R = .*, the estimated recovery time/,
    /\[no-drill\]/,
  ])
    assert.match(stdout, part);
});

test("an error fails a check without --strict, which says neither ok nor --strict", async () => {
  const { code, stdout } = await check(editedExample("intercontinental", { "links.1.roundTrip": "600ms" }));
  assert.equal(code, 1);
  assert.match(stdout, /^failed .*\[link-too-long\].*\nfailed, because of the errors above\n$/s);
});

test("a warning fails only a strict check", async () => {
  assert.equal((await check(WITH_WARNING)).code, 0);
  const { code, stdout } = await check(WITH_WARNING, "--strict", "-o", "json");
  const { kind, valid, passed, findings } = JSON.parse(stdout) as PlanCheck;
  assert.deepEqual(
    [code, kind, valid, passed, findings[0]?.rule],
    [1, "PlanCheck", true, false, "backup-interval-ignored"],
  );
});

test("an invalid plan exits with 2, and its errors are in the chosen format", async () => {
  const line = INVALID.split("\n").findIndex((each) => each.includes("soon")) + 1;
  const text = await check(INVALID);
  const json = await check(INVALID, "-o", "json");
  const sarif = await check(INVALID, "-o", "sarif", "--strict");
  for (const { code, stderr } of [text, json, sarif]) {
    assert.equal(code, 2);
    assert.match(stderr, /PLAN_INVALID/);
  }
  assert.equal(text.stdout, "");
  const { valid, explanation, findings } = JSON.parse(json.stdout) as PlanCheck;
  assert.deepEqual(
    [valid, explanation, findings[0]?.severity, findings[0]?.line],
    [false, null, "error", line],
  );
  const [run] = (JSON.parse(sarif.stdout) as Sarif).runs;
  const result = run?.results[0];
  const location = result?.locations[0]?.physicalLocation;
  assert.equal(run?.tool.driver.rules[result?.ruleIndex ?? -1]?.id, "invalid-plan");
  assert.deepEqual(
    [fileURLToPath(location?.artifactLocation.uri ?? ""), location?.region.startLine],
    [sarif.file, line],
  );
});

async function sarifRun(text: string, path = "plan.yaml") {
  const [run] = sarifDocument(await analyseText(text), { path, text }, "1.0.0").runs;
  return { rules: run?.tool.driver.rules ?? [], result: run?.results[0] ?? assert.fail("no result") };
}

test("SARIF keeps a relative path relative, and escapes braces in messages", async () => {
  const text = editedExample("any-program", { "workload.program.command.4": "{prot}" });
  const { result } = await sarifRun(text, "./a b/c:d.yaml");
  assert.equal(result.locations[0]?.physicalLocation.artifactLocation.uri, "a%20b/c%3Ad.yaml");
  assert.match(result.message.text, /^\{\{prot\}\} will not be substituted/);
});

test("SARIF shows brackets as they are, but a plan's text cannot become a link", async () => {
  const { result } = await sarifRun(synchronousPlan({ "links.0.roundTrip": "a[0] [here](x)" }));
  assert.ok(result.message.text.includes("a[0] [here] (x)"), result.message.text);
});

test("SARIF has the rule texts and the region that GitHub requires", async () => {
  const { rules, result } = await sarifRun(WITH_WARNING.replaceAll("\n", "\r\n"));
  for (const { shortDescription, fullDescription, help } of rules)
    for (const { text } of [shortDescription, fullDescription, help]) assert.match(text, /^.{1,1024}$/);
  const { startLine, startColumn, endLine, endColumn } =
    result.locations[0]?.physicalLocation.region ?? assert.fail();
  const line = WITH_WARNING.split("\n")[startLine - 1];
  assert.deepEqual([endLine, endColumn - 1], [startLine, line?.length]);
  assert.match(line?.slice(startColumn - 1) ?? "", /^every: 1h/);
});

test("SARIF names the file that a symbolic link points to", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-check-"));
  await mkdir(join(directory.path, "plans"));
  await writeFile(join(directory.path, "plans", "shop.yaml"), WITH_WARNING);
  await symlink("plans/shop.yaml", join(directory.path, "plan.yaml"));
  const command = outlastCommand("check", "-f", "plans/../plan.yaml", "-o", "sarif");
  const { runs } = JSON.parse((await runCommand(command, { cwd: directory.path })).stdout) as Sarif;
  assert.equal(runs[0]?.results[0]?.locations[0]?.physicalLocation.artifactLocation.uri, "plans/shop.yaml");
});

test("the options for plans are refused for other checks", async () => {
  for (const flags of [["--strict"], ["-o", "json"]]) {
    const { code, stderr } = await runCommand(outlastCommand("check", "--preflight", ...flags));
    assert.equal(code, 2, stderr);
  }
});

test("a strict check does not pass by skipping a plan or a misspelt evidence directory", async () => {
  const twice = await check(INVALID, "--strict", "-f", "examples/postgresql-synchronous.yaml");
  assert.equal(twice.code, 2);
  assert.match(twice.stderr, /USAGE -f was given 2 times/);
  for (const evidence of ["examples/no-such-directory", "package.json"]) {
    const { code, stderr } = await check(synchronousPlan({}), "--strict", "--evidence", evidence);
    assert.equal(code, 2);
    assert.match(stderr, /USAGE .* is not a directory/);
  }
});
