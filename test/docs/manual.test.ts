// The manual agrees with the program: its links resolve, its commands parse and its plans are accepted. Other tests run the commands.
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ERROR_CATALOGUE } from "../../src/core/errors/catalogue.ts";
import { isBalancerOnly } from "../../src/plan/balancer-only/detect.ts";
import { parseBalancerOnlyPlan } from "../../src/plan/balancer-only/parse.ts";
import { parsePlan } from "../../src/plan/parse.ts";
import { parseArguments } from "../cli/parse.ts";
import { anchorsOf, blocksOf, linksOf, markdownFiles, shellLinesOf } from "./markdown.ts";

const files = markdownFiles();
const manual = files.filter(
  ({ path, text }) =>
    /^(README\.md|docs\/(?!adr\/))/.test(path) && !text.includes("<!-- Generated from the code"),
);

function isBroken(path: string, anchor: string | undefined): boolean {
  if (!existsSync(path)) return true;
  return anchor !== undefined && !anchorsOf(readFileSync(path, "utf8")).has(anchor);
}

test("every link leads to a file and a heading that exist", () => {
  const broken = files.flatMap(({ path, text }) =>
    linksOf(text)
      .filter((link) => {
        const [target = "", anchor] = link.split("#");
        return isBroken(target === "" ? path : join(dirname(path), target), anchor);
      })
      .map((link) => `${path}: ${link}`),
  );
  assert.deepEqual(broken, []);
});

test("every page that a message, a comment or an example names exists", () => {
  const sources = globSync(
    ["{src,test,bench}/**/*.ts", "{scripts,examples,alerts,deploy}/**/*.*", "bin/*", "package.json"],
    {
      exclude: ["test/released/*/**"],
    },
  );
  const broken = sources.flatMap((file) =>
    [...readFileSync(file, "utf8").matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)]
      .filter(([, path = "", anchor]) => isBroken(path, anchor))
      .map(([link]) => `${file}: ${link}`),
  );
  assert.deepEqual(broken, []);
});

test("the index links to every page of the manual, and CONTRIBUTING.md to every page for contributors", () => {
  const linked = ["docs/README.md", "CONTRIBUTING.md"].flatMap((index) =>
    linksOf(readFileSync(index, "utf8"))
      .map((link) => join(dirname(index), link.split("#")[0] ?? ""))
      .filter((path) => path.startsWith("docs/contributing/") === (index === "CONTRIBUTING.md")),
  );
  const pages = files.map(({ path }) => path).filter((path) => /^docs\/(?!adr\/|README)/.test(path));
  assert.deepEqual(
    pages.filter((path) => !linked.includes(path)),
    [],
  );
});

test("the index of design decisions links to every record", () => {
  const linked = linksOf(readFileSync("docs/adr/README.md", "utf8"));
  assert.deepEqual(
    globSync("0*.md", { cwd: "docs/adr" }).filter((name) => !linked.includes(name)),
    [],
  );
});

test("every slow test that the manual cites exists", () => {
  const missing = manual.flatMap(({ path, text }) =>
    [...text.matchAll(/`(slow\/[\w-]+)`/g)]
      .filter(([, name]) => globSync(`test/**/${name}.test.ts`).length === 0)
      .map(([, name]) => `${path}: ${name}`),
  );
  assert.deepEqual(missing, []);
});

test("the record of libraries names every package that the product imports", () => {
  const record = readFileSync(globSync("docs/adr/0041-*.md")[0] ?? "", "utf8");
  const source = globSync("src/**/*.ts", { exclude: ["**/*.test.ts"] })
    .map((file) => readFileSync(file, "utf8"))
    .join("\n");
  const { devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
  const imported = Object.keys(devDependencies).filter((name) =>
    new RegExp(`(from |import[ (])"${name}["/]`).test(source),
  );
  assert.ok(imported.includes("pg"));
  assert.deepEqual(
    imported.filter((name) => !record.includes(`\`${name}\``)),
    [],
  );
});

/** The arguments of each `outlast` in a line of shell, up to the next operator. */
function outlastCommandsOf(line: string): string[][] {
  const words = line.match(/(?:'[^']*'|"(?:\\.|[^"\\])*"|\$\([^)]*\)|[^\s'";])+|;/g) ?? [];
  const commands: string[][] = [[]];
  for (const word of words)
    if (/^(&&?|\|\|?|;|\d?>.*|<|#.*)$/.test(word)) commands.push([]);
    else commands.at(-1)?.push(word);
  return commands.flatMap((command) => {
    const at = command.findIndex((word) => !/^(sudo|[A-Z_]+=.*)$/.test(word));
    if (!/^(\.\/bin\/)?outlast$/.test(command[at] ?? "")) return [];
    return [command.slice(at + 1).map((word) => word.replaceAll(/'([^']*)'|"([^"]*)"/g, "$1$2"))];
  });
}

test("every outlast command parses", async (context) => {
  context.after(() => delete process.env["OUTLAST_PLAN"]);
  const wrong: string[] = [];
  let count = 0;
  for (const { path, text } of manual) {
    // A page may leave out -f if it tells the reader to set the variable.
    if (text.includes("OUTLAST_PLAN")) process.env["OUTLAST_PLAN"] = "plan.yaml";
    else delete process.env["OUTLAST_PLAN"];
    for (const args of shellLinesOf(text).flatMap(outlastCommandsOf)) {
      if (args.includes("--help") || args.includes("--version")) continue;
      count += 1;
      try {
        await parseArguments(args.map((word) => (word === "TOKEN" ? "0".repeat(32) : word)));
      } catch (error) {
        wrong.push(`${path}: ${args.join(" ")}: ${String(error)}`);
      }
    }
  }
  assert.deepEqual(wrong, []);
  assert.ok(count > 100, `${count} commands`);
});

test("every complete plan is accepted", () => {
  const plans = manual.flatMap(({ path, text }) =>
    blocksOf(text, "yaml")
      .filter((block) => /^kind: RecoveryPlan$/m.test(block))
      .map((block) => ({ path, block })),
  );
  assert.ok(plans.length >= 2);
  for (const { path, block } of plans)
    assert.deepEqual(
      isBalancerOnly(block)
        ? parseBalancerOnlyPlan(block, path).errors
        : parsePlan(block, path).findings.filter(({ level }) => level === "error"),
      [],
      path,
    );
});

test("every error code or variable that the manual names exists", () => {
  const source = globSync(["src/**/*.ts", "bin/*", "scripts/*.ts", "test/**/*.ts"]).map((file) =>
    readFileSync(file, "utf8"),
  );
  const ofOtherSoftware = ["DELETE_DOMAIN_ID", "ENCRYPTION_KEY_ID", "NODE_EXTRA_CA_CERTS"];
  const known = new Set([
    ...ofOtherSoftware,
    ...ERROR_CATALOGUE.keys(),
    ...(source.join(" ").match(/\b[A-Z][A-Z0-9_]+\b/g) ?? []),
  ]);
  const unknown = manual.flatMap(({ path, text }) =>
    [...text.matchAll(/`([A-Z]+(?:_[A-Z0-9]+)+)`/g)]
      .filter(([, name = ""]) => !known.has(name))
      .map(([, name]) => `${path}: ${name}`),
  );
  assert.deepEqual(unknown, []);
});
