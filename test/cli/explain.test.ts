// `outlast explain`, and the error catalogue behind it.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { ERROR_AREAS, ERROR_CATALOGUE } from "../../src/core/errors/catalogue.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";

const sources = globSync([
  "src/**/*.ts",
  "bin/*",
  "deploy/image/outlast*",
  "scripts/{setup,build,deb,image,deb.ts,image.ts}",
  "scripts/packaging/*",
])
  .filter((file) => !file.endsWith(".test.ts") && !file.startsWith("src/core/errors/"))
  .map((file) => ({ file, text: readFileSync(file, "utf8") }));

test("the code of a real error is explained, with the exit code that the command had", async () => {
  const failed = await runCommand(outlastCommand("check", "-f", "/nonexistent/plan.yaml"));
  const [, code = ""] = /^outlast: ([A-Z_]+) /.exec(failed.stderr) ?? [];
  const entry = ERROR_CATALOGUE.get(code);
  assert.ok(
    entry?.exitCodes.some((each) => each === failed.code),
    failed.stderr,
  );
  const [text, json] = await Promise.all([
    runCommand(outlastCommand("explain", code.toLowerCase())),
    runCommand(outlastCommand("explain", code, "-o", "json")),
  ]);
  assert.equal(text.code, 0);
  assert.ok(text.stdout.includes(`What to do: ${entry?.remedy}`), text.stdout);
  assert.deepEqual(JSON.parse(json.stdout), { code, ...entry });
});

test("a misspelt code is a usage error that names the nearest one", async () => {
  const { code, stderr } = await runCommand(outlastCommand("explain", "NO_CONECTION"));
  assert.equal(code, 2);
  assert.match(stderr, /did you mean "NO_CONNECTION"/);
});

test("a code that a database returned is explained by its family", async () => {
  const { code, stdout } = await runCommand(outlastCommand("explain", "SQLSTATE_42501"));
  assert.equal(code, 0);
  assert.match(stdout, /PostgreSQL Error Codes/);
});

test("a merged code, which stored histories still have, is explained as the code that replaced it", async () => {
  const { code, stdout } = await runCommand(outlastCommand("explain", "NO_ANSWER_IN_TIME"));
  assert.equal(code, 0);
  assert.ok(stdout.includes(`What to do: ${ERROR_CATALOGUE.get("DEADLINE")?.remedy}`), stdout);
});

test("a product is explained by any of its names, with the corrections to the paper", async () => {
  const [text, json, misspelt] = await Promise.all([
    runCommand(outlastCommand("explain", "Spanner")),
    runCommand(outlastCommand("explain", "tikv", "-o", "json")),
    runCommand(outlastCommand("explain", "monogdb")),
  ]);
  assert.equal(text.code, 0);
  assert.match(text.stdout, /^Replica protocol: +Paxos$/m);
  assert.match(text.stdout, /^The CNCF paper says: .*Raft/m);
  assert.match(text.stdout, /not measured/);
  assert.equal((JSON.parse(json.stdout) as { name: string }).name, "tidb");
  assert.equal(misspelt.code, 2);
  assert.match(misspelt.stderr, /did you mean "mongodb"/);
});

test("no code has two entries", () => {
  const codes = ERROR_AREAS.flatMap((area) => Object.keys(area));
  assert.deepEqual(
    codes.filter((code, at) => codes.indexOf(code) !== at),
    [],
  );
});

test("every entry is for a code that the source has", () => {
  const tokens = new Set(sources.flatMap(({ text }) => text.match(/\b[A-Z][A-Z0-9_]+\b/g) ?? []));
  assert.deepEqual(
    [...ERROR_CATALOGUE.keys()].filter((code) => !tokens.has(code)),
    [],
  );
});

// The type ErrorCode covers the errors that TypeScript constructs.
test("every code that is printed as text has an entry", () => {
  const missing = sources.flatMap(({ file, text }) =>
    [...text.matchAll(/outlast: ([A-Z][A-Z0-9_]{3,}) /g)]
      .filter(([, code = ""]) => code !== "CODE" && !ERROR_CATALOGUE.has(code))
      .map(([, code]) => `${file}: ${code}`),
  );
  assert.deepEqual(missing, []);
});

test("an exit code that is written beside an error's code is in its entry", () => {
  const thrown =
    /new OutlastError\(\s*\{\s*code: "(\w+)",(?:(?!OutlastError|\n *\}\);)[^])*?\},\s*(\d+),?\s*\)/g;
  const found = sources.flatMap(({ file, text }) =>
    [...text.matchAll(thrown), ...text.matchAll(/definiteError\(\s*"(\w+)",\s*(\d+),/g)].map(
      ([, code = "", exit]) => ({ file, code, exit: Number(exit) }),
    ),
  );
  assert.ok(found.length > 50, `${found.length} errors found`);
  assert.deepEqual(
    found.filter(({ code, exit }) => !ERROR_CATALOGUE.get(code)?.exitCodes.some((each) => each === exit)),
    [],
  );
});
