// The test runner, on small projects: it must not report success for a test that failed or did not run.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type TestContext, test } from "node:test";
import { filesOf, grouped, isSlow, LISTED_FILES } from "../../scripts/test-tiers.ts";
import { runCommand } from "../../src/platform/runtime/process.ts";

const HEAD = 'import { before, describe, test } from "node:test"; import fs from "node:fs";\n';
const PASSES = 'test("passes", () => fs.appendFileSync("runs", "x"));';

function project(context: TestContext, files: Readonly<Record<string, string>>) {
  const root = mkdtempSync(join(tmpdir(), "outlast-runner-"));
  context.after(() => rmSync(root, { recursive: true, force: true }));
  writeFileSync(join(root, "package.json"), '{ "type": "module" }');
  const write = (file: string, source: string) => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), file.endsWith(".ts") ? HEAD + source : source);
  };
  for (const [file, source] of Object.entries(files)) write(file, source);
  const runner = ["env", "-u", "NODE_TEST_CONTEXT", process.execPath, resolve("scripts/test.ts")];
  return {
    write,
    runs: () => readFileSync(join(root, "runs"), "utf8").length,
    /** Runs every file, unless the options name another tier. */
    runTests: async (...options: string[]) => {
      const { code, stdout, stderr } = await runCommand([...runner, "--tier", "all", ...options], {
        cwd: root,
        timeoutMs: 120_000,
      });
      return { code, stdout, stderr, last: stdout.trimEnd().split("\n").at(-1) };
    },
  };
}

test("a skipped test is counted with its reason, and fails a strict run", async (context) => {
  const { runTests } = project(context, {
    "test/a.test.ts": `${PASSES} test("mounts", { skip: "needs root" }, () => {});`,
    "src/core/b.test.ts": `${PASSES} describe("suite", { skip: "needs ZFS" }, () => test("inner", () => {}));`,
  });
  const lenient = await runTests();
  assert.deepEqual([lenient.code, lenient.last], [0, "2 passed, 0 failed, 2 skipped"]);
  assert.match(
    lenient.stdout,
    /skipped:\n.*b\.test\.ts: suite: needs ZFS\n.*a\.test\.ts: mounts: needs root\n/,
  );
  const strict = await runTests("--strict", "--resume");
  assert.deepEqual([strict.code, strict.last], [1, "2 passed, 2 failed"]);
});

for (const directory of ["test", "src/core"])
  for (const [what, source] of Object.entries({
    "a failing test": 'test("fails", () => { throw new Error("no"); });',
    "a failing hook":
      'describe("suite", () => { before(() => { throw new Error("no"); }); test("inner", () => {}); });',
    "a file without tests": "",
    "a file that cannot be loaded": 'import "./missing.ts";',
    "a file that throws after it has declared a test": 'test("first", () => {}); throw new Error("no");',
    "an unhandled rejection after a test has ended":
      'test("first", () => { setTimeout(() => Promise.reject(new Error("no")), 50); });',
    "a skipped test followed by an early exit":
      'test("first", { skip: "needs root" }, () => {}); test("exits", async () => { await new Promise((done) => setTimeout(done, 50)); process.exit(0); });',
    "a process that exits before its tests end":
      'test("first", () => {}); test("exits", async () => { await new Promise((done) => setTimeout(done, 50)); process.exit(0); });',
  }))
    test(`${what} in ${directory}/ fails the run`, async (context) => {
      const { runTests } = project(context, {
        [`${directory}/bad.test.ts`]: source,
        "src/core/good.test.ts": PASSES,
      });
      const { code, stdout } = await runTests();
      assert.equal(code, 1, stdout);
    });

test("a skipped test does not hide a file without tests in the same process", async (context) => {
  const { code, stdout } = await project(context, {
    "src/core/a.test.ts": 'test("mounts", { skip: "needs root" }, () => {});',
    "src/core/b.test.ts": "",
  }).runTests();
  assert.equal(code, 1, stdout);
  assert.deepEqual(
    new Set(stdout.match(/no test ran in .*/g)),
    new Set(["no test ran in src/core/b.test.ts"]),
  );
});

test("a corrupt progress file is reported, and every file runs again", async (context) => {
  const { runTests, write } = project(context, { "test/a.test.ts": PASSES });
  write("node_modules/.cache/passed-tests.json", "");
  const { code, last, stderr } = await runTests("--resume");
  assert.deepEqual([code, last], [0, "1 passed, 0 failed"]);
  assert.match(stderr, /ignoring .*passed-tests\.json/);
});

test("--resume runs only the files that have not passed, and counts all of them", async (context) => {
  const { runTests, runs, write } = project(context, {
    "test/a.test.ts": PASSES,
    "test/slow/b.test.ts": 'test("fails", () => { throw new Error("no"); });',
  });
  assert.equal((await runTests()).last, "1 passed, 1 failed");
  write("test/slow/b.test.ts", 'test("repaired", () => {});');
  const resumed = await runTests("--resume");
  assert.deepEqual([resumed.code, resumed.last, runs()], [0, "2 passed, 0 failed", 1]);
  assert.match(resumed.stdout, /resumed: 1 files ran earlier/);
  await runTests("--only", "test/a");
  assert.equal(runs(), 2);
});

test("a pattern that matches no file is refused", async (context) => {
  const { code, stderr } = await project(context, { "test/a.test.ts": PASSES }).runTests(
    "--only",
    "a.test,bakup",
  );
  assert.equal(code, 2);
  assert.match(stderr, /matches --only bakup/);
});

test("a new file runs in the quick tier or in the gate without being listed, unless it is slow", async (context) => {
  const { runTests } = project(context, {
    "src/new/unit.test.ts": 'test("new unit test", () => {});',
    "test/new/server.test.ts": 'test("new integration test", () => {});',
    "test/new/slow/sites.test.ts": 'test("new slow test", () => {});',
  });
  const testsOf = async (tier: string) => (await runTests("--tier", tier)).stdout.match(/new \w+ test/g);
  assert.deepEqual(await testsOf("quick"), ["new unit test"]);
  assert.deepEqual(await testsOf("gate"), ["new integration test"]);
});

test("CI runs every listed file and every file that is not slow, each once", () => {
  assert.deepEqual(
    [...filesOf("quick"), ...filesOf("gate")].sort(),
    [...new Set([...LISTED_FILES, ...filesOf("all").filter((file) => !isSlow(file))])].sort(),
  );
  const quick = new Set(filesOf("quick"));
  assert.deepEqual(
    filesOf("pure").filter((file) => !quick.has(file)),
    [],
  );
});

test("every file is scheduled exactly once", () => {
  assert.deepEqual(
    Object.values(grouped(filesOf("all")))
      .flat()
      .sort(),
    filesOf("all"),
  );
});
