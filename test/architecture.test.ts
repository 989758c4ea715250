// Enforces the layers and design rules of docs/contributing/architecture.md.
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { findCycles, importsIn, readSourceGraph } from "./support/source-graph.ts";

const PAGE = readFileSync("docs/contributing/architecture.md", "utf8");
/** The rows of the page's directory table. A layer imports only from those before it. */
const LAYERS = [...PAGE.matchAll(/^\| `([a-z]+)` \|/gm)].map(([, name = ""]) => name);

/** These import no packages, no `node:` modules and nothing from the platform. */
const PURE = ["src/core/", "src/checkers/", "src/failover/state-machine/", "src/failover/status/"];
/** The exceptions within them: API schemas, and the code that reads files or serves pages. */
const NOT_PURE = ["src/core/api/", "src/checkers/history/", "src/checkers/run/", "src/failover/status/page/"];
const RUNTIME = "src/platform/runtime/";
/** Families whose members never import each other, with the directories that members share. */
const FAMILIES: Record<string, readonly string[]> = {
  engines: ["contracts", "shared", "backup", "connection-string"],
  strategies: ["shared"],
};
const DIRECTORY_FILES_MAX = 30;

const graph = readSourceGraph();
const isTest = (file: string) => file.endsWith(".test.ts");
const sources = [...graph.keys()].filter((file) => !isTest(file));
const isIn = (prefixes: readonly string[], file: string) => prefixes.some((each) => file.startsWith(each));
const isPure = (file: string) => isIn(PURE, file) && !isIn(NOT_PURE, file);

/** Returns the member of a family that the file belongs to, or null if it is shared. */
function memberOf(file: string): string | null {
  const [, layer = "", member = ""] = file.split("/");
  return member.endsWith(".ts") || (FAMILIES[layer] ?? [member]).includes(member) ? null : member;
}

/** Returns why `file` may not import `target`, or null if it may. */
function violation(file: string, target: string): string | null {
  const [, from = ""] = file.split("/");
  const [root, to = ""] = target.split("/");
  if (!LAYERS.includes(from)) return `src/${from} is not in docs/contributing/architecture.md`;
  if (root === "src" && LAYERS.indexOf(to) > LAYERS.indexOf(from)) return `${from} may not import ${to}`;
  if (isTest(file)) return null;
  if (["test", "bench", "scripts"].includes(root ?? ""))
    return "the product may not import from outside src/";
  if (isPure(file) && (root !== "src" || to === "platform")) return "pure code may not import this";
  if (target === "node:child_process" && !file.startsWith(RUNTIME))
    return "only the runtime starts processes";
  if (target === "node:process" && !isIn([RUNTIME, "src/cli/"], file))
    return "only the runtime and cli read the environment";
  if (target === "commander" && from !== "cli") return "only cli parses arguments";
  if (root !== "src" || from !== to) return null;
  const [own, other] = [memberOf(file), memberOf(target)];
  return own !== null && other !== null && own !== other
    ? `${own} may not import its sibling ${other}`
    : null;
}

test("the page lists exactly the directories of src/", () => {
  assert.deepEqual(readdirSync("src").sort(), LAYERS.toSorted());
});

test("every import follows the layers", () => {
  assert.ok(graph.size > 1_000);
  const violations = [...graph].flatMap(([file, targets]) =>
    targets.flatMap((target) => {
      const reason = violation(file, target);
      return reason === null ? [] : [`${file} imports ${target}: ${reason}`];
    }),
  );
  assert.deepEqual(violations, []);
});

test("there are no import cycles, even through type-only or dynamic imports", () => {
  assert.deepEqual(findCycles(graph), []);
});

test("forbidden imports are detected", () => {
  for (const [file, target, reason] of [
    ["src/core/plan.ts", "src/engines/table.ts", /core may not import engines/],
    ["src/engines/etcd/a.test.ts", "src/storage/backup/b.ts", /engines may not import storage/],
    ["src/engines/etcd/a.ts", "src/engines/mariadb/b.ts", /sibling/],
    ["src/strategies/distributed/a.ts", "src/strategies/backup-restore/b.ts", /sibling/],
    ["src/failover/state-machine/a.ts", "node:fs", /pure/],
    ["src/checkers/register/a.ts", "src/platform/runtime/clock.ts", /pure/],
    ["src/verify/a.ts", "node:child_process", /only the runtime/],
    ["src/verify/a.ts", "node:process", /environment/],
    ["src/verify/a.ts", "commander", /only cli/],
    ["src/verify/a.ts", "test/support/b.ts", /outside/],
    ["src/elsewhere/a.ts", "node:fs", /not in docs/],
  ] as const)
    assert.match(violation(file, target) ?? "", reason);
  assert.equal(violation("src/engines/etcd/a.ts", "src/engines/shared/b.ts"), null);
});

test("every form of import is read", () => {
  for (const text of [
    'export * from "./b.ts";',
    'export * as b from "./b.ts";',
    'import "./b.ts";',
    "import { b } from './b.ts';",
    'import {\n  b, // the user\'s "b";\n  /** It\'s c. */\n  c,\n} from "./b.ts";',
    'import b = require("./b.ts");',
    "await import(`./b.ts`);",
    'await import(\n  "./b.ts",\n);',
    'type B = import("./b.ts").B;',
  ])
    assert.deepEqual(importsIn("src/a.ts", text), ["src/b.ts"], text);
  for (const text of [
    'import { spawn } from "child_process";',
    'process.getBuiltinModule("node:child_process");',
  ])
    assert.deepEqual(importsIn("src/a.ts", text), ["node:child_process"], text);
});

test("a cycle through a type-only import, a re-export and a dynamic import is detected", () => {
  const texts = {
    "src/a.ts": 'import type {\n  B,\n} from "./b.ts";',
    "src/b.ts": 'export { c } from "./sub/c.ts";',
    "src/sub/c.ts": 'const a = await import("../a.ts");',
  };
  const planted = new Map(Object.entries(texts).map(([file, text]) => [file, importsIn(file, text)]));
  assert.deepEqual(findCycles(planted), ["src/a.ts → src/b.ts → src/sub/c.ts → src/a.ts"]);
});

test("only the runtime reads the clock, and only it and cli read arguments and the environment", () => {
  const violations = sources.filter((file) => {
    if (file.startsWith(RUNTIME)) return false;
    const text = readFileSync(file, "utf8");
    if (/\b(Date\.now\b|process\.hrtime|performance\.now\b|Date\(\)|Math\.random\b)/.test(text)) return true;
    return (
      !file.startsWith("src/cli/") && /\bprocess\.(argv|env)\b|\b(argv|env)\b[^{}]*\} = process;/.test(text)
    );
  });
  assert.deepEqual(violations, []);
});

test("directories stay small", () => {
  const large = [...Map.groupBy(sources, dirname)].filter(([, files]) => files.length > DIRECTORY_FILES_MAX);
  assert.deepEqual(
    large.map(([directory]) => directory),
    [],
  );
});

test("every path that the page names exists", () => {
  const named = [...PAGE.matchAll(/`((?:src|test)\/[^`]+)`/g)].map(([, path = ""]) => path);
  assert.ok(named.length > 30);
  assert.deepEqual(
    named.filter((path) => !existsSync(path)),
    [],
  );
});
