// Runs the linter, with the project's configuration, on each way to discard an error.
import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";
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

test("the linter refuses a handler that discards its cause", async (t) => {
  const cwd = await mkdtemp(join(tmpdir(), "outlast-lint-"));
  t.after(() => removeTree(cwd));
  for (const file of [".oxlintrc.json", "package.json", "scripts/lint-rules.ts"])
    await cp(file, join(cwd, file));
  await mkdir(join(cwd, "src"));
  const lines = [...REFUSED, ...ACCEPTED];
  await writeFile(join(cwd, "src/sample.ts"), lines.join("\n"));
  const oxlint = resolve("node_modules/oxlint/bin/oxlint");
  const { stdout } = await runCommand([process.execPath, oxlint, "--quiet", "--format=unix", "src"], { cwd });
  assert.deepEqual(
    lines.filter((_line, index) => stdout.includes(`sample.ts:${index + 1}:`)),
    REFUSED,
  );
});
