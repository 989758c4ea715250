// Runs the linter, with the project's configuration, on each way to discard an error or to hide a test.
import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test, type TestContext } from "node:test";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../src/platform/runtime/process.ts";

const REFUSED = [
  "try { run(); } catch {}",
  "try { run(JSON.parse(text)); } catch { run(); }",
  "try { run(); } catch (cause) { run(); }",
  "try { run(); } catch (_cause) { run(); }",
  "run().catch(() => null);",
  "run().catch((cause) => null);",
  "run().catch((_cause) => null);",
  "run().then(run, () => null);",
];
const ACCEPTED = ["try { run(); } catch (cause) { report(cause); }", "run().then(() => null, report);"];

async function refusedAmong(t: TestContext, lines: readonly string[]): Promise<string[]> {
  const cwd = await mkdtemp(join(tmpdir(), "outlast-lint-"));
  t.after(() => removeTree(cwd));
  for (const file of [".oxlintrc.json", "package.json", "scripts/lint-rules.ts"])
    await cp(file, join(cwd, file));
  await mkdir(join(cwd, "src"));
  await writeFile(join(cwd, "src/sample.ts"), lines.join("\n"));
  const oxlint = resolve("node_modules/oxlint/bin/oxlint");
  const { stdout } = await runCommand([process.execPath, oxlint, "--quiet", "--format=unix", "src"], { cwd });
  return lines.filter((_line, index) => stdout.includes(`sample.ts:${index + 1}:`));
}

test("the linter refuses a handler that discards its cause", async (t) => {
  assert.deepEqual(await refusedAmong(t, [...REFUSED, ...ACCEPTED]), REFUSED);
});

test("the linter refuses whatever lets a test pass without running", async (t) => {
  const refused = [
    'test.only("a", run);',
    'test("a", { only: true }, run);',
    't.test("a", { expectFailure: true }, run);',
    "t.runOnly(true);",
    'test("a");',
  ];
  const accepted = ['test("a", { timeout: 1 }, run);', "pattern.test(text);", "filter.only(text);"];
  assert.deepEqual(await refusedAmong(t, [...refused, ...accepted]), refused);
});
