// Checks this release against the files that were recorded from earlier releases. See README.md in this directory.
import assert from "node:assert/strict";
import { cpSync, globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { test } from "node:test";
import { type Argument, type Command, Option } from "commander";
import { METRICS } from "../../src/core/api/metric-table.ts";
import type { TimeSeriesSet } from "../../src/verify/evidence/series.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { VERBS } from "../../src/cli/verbs.ts";
import { findErrorEntry } from "../../src/core/errors/catalogue.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { outlastCommand, runCommandOk } from "../../src/platform/runtime/process.ts";
import { REMOVED_METRICS } from "./compare.ts";
import { LAST_RELEASE, recorded, RECORDED_RELEASES } from "./earlier-release.ts";

interface Entry {
  /** As it is written: `-f, --file <plan>`, `scenario`, `drill`. */
  readonly term: string;
  readonly description: string;
}

/** The entries of one section of a help page; a description may go on over several lines. */
function section(help: string, title: string): Entry[] {
  const [, text = ""] = help.split(`\n${title}:\n`);
  const entries = (text.split("\n\n")[0] ?? "").replaceAll(/\n {3,}/g, " ").split("\n");
  return entries.flatMap((line) => {
    const match = /^ {2}(\S.*?)(?: {2,}(.*))?$/.exec(line);
    return match === null ? [] : [{ term: match[1] ?? "", description: match[2] ?? "" }];
  });
}

/** Names that a description lists, as `text, json, junit` or as choices. */
const listed = (description: string): string[] =>
  [
    ...description.matchAll(
      /(?<![a-z-]|the )(?:"?[a-z-]+"?, ){2,}"?[a-z-]+"?|choices: [^)]*?(?=, default|\))/g,
    ),
  ].flatMap(([list]) => [...list.replace("choices: ", "").matchAll(/[a-z-]+/g)].map(([name]) => name));

/** The values that a flag or an argument has as choices, or names in its description. */
const offered = (input: Option | Argument | undefined): Set<string> =>
  new Set(input?.argChoices ?? input?.description.match(/[a-z-]+/g) ?? []);

const takesValue = ({ required, optional }: Option): boolean => required || optional;

/** What a command line of the release could say to this verb and can't any more. */
function missing(released: string, command: Command): string[] {
  const removed: string[] = [];
  // Commander keeps --help apart from the other options.
  const now = [...command.options, ...command.createHelp().visibleOptions(command)];
  const before = section(released, "Options").map(({ term, description }) => ({
    option: new Option(term),
    description,
  }));
  for (const { option, description } of before) {
    const same = now.find(({ long, short }) => long === option.long && short === option.short);
    if (same === undefined || takesValue(same) !== takesValue(option)) {
      removed.push(option.flags);
      continue;
    }
    const names = offered(same);
    removed.push(
      ...listed(description)
        .filter((name) => !names.has(name))
        .map((name) => `${option.flags} ${name}`),
    );
  }
  for (const each of command.options)
    if (each.mandatory && !before.some(({ option }) => option.long === each.long))
      removed.push(`${each.long} is now required`);
  const [usage = ""] = released.split("\n");
  const needed = [...usage.matchAll(/<[^>]+>/g)].length;
  const argumentCount = [...usage.matchAll(/<[^>]+>|\[(?!options\]|command\])[^\]]+\]/g)].length;
  const taken = command.registeredArguments;
  if (taken.filter(({ required }) => required).length > needed || taken.length < argumentCount)
    removed.push(usage);
  for (const [at, { description }] of section(released, "Arguments").entries()) {
    const names = offered(taken[at]);
    removed.push(...listed(description).filter((name) => !names.has(name)));
  }
  return removed;
}

async function commandOf(args: readonly string[]): Promise<Command | undefined> {
  let command: Command | undefined = await buildProgram((verb) => verb === args[0]);
  for (const word of args) command = command?.commands.find((each) => each.name() === word);
  return command;
}

test("a flag, a value and an argument that are gone are noticed", async () => {
  const command = await commandOf(["judge"]);
  assert.ok(command);
  const page = readFileSync(recorded(LAST_RELEASE, "help/judge.txt"), "utf8");
  const richer = page
    .replace("[history...]", "[history...] <other>")
    .replace("text, json, junit, html", "text, json, junit, html, pdf")
    .replace("--list-models  ", "--list-models <of>  ")
    .replace("  --steps", "  --fast  quick\n  --steps");
  assert.deepEqual(missing(richer, command), [
    "--list-models <of>",
    "-o, --output <format> pdf",
    "--fast",
    "Usage: outlast judge [options] [history...] <other>",
  ]);
});

test("every command of the last release takes the arguments, flags and values that it took", async () => {
  const removed: string[] = [];
  const pages = globSync("help/*.txt", { cwd: recorded(LAST_RELEASE) }).map((file) => basename(file, ".txt"));
  assert.ok(pages.length > 30);
  for (const page of pages) {
    const released = readFileSync(recorded(LAST_RELEASE, "help", `${page}.txt`), "utf8");
    if (page === "outlast") {
      const verbs = [...released.matchAll(/^ {2}([a-z][a-z-]*) /gm)].map(([, verb = ""]) => verb);
      assert.ok(verbs.length > 30);
      removed.push(...verbs.filter((verb) => verb !== "help" && VERBS[verb]?.hidden !== undefined));
      continue;
    }
    const args = page.split("_");
    const command = await commandOf(args);
    removed.push(
      ...(command === undefined ? ["all of it"] : missing(released, command)).map(
        (what) => `${args.join(" ")}: ${what}`,
      ),
    );
  }
  assert.deepEqual(removed, []);
});

for (const release of RECORDED_RELEASES) {
  test(`every example plan of ${release} is accepted`, async () => {
    const plans = globSync("examples/*.yaml", { cwd: recorded(release) });
    assert.ok(plans.length > 5);
    for (const plan of plans) await loadPlan(recorded(release, plan));
  });

  test(`a drill recorded by ${release} is listed, shown, reported and judged as it was`, async () => {
    const evidence = mkdtempSync(join(tmpdir(), "outlast-released-"));
    try {
      cpSync(recorded(release, "evidence"), evidence, { recursive: true });
      const [id = ""] = readdirSync(evidence);
      const directory = join(evidence, id);
      rmSync(join(directory, "report.html"), { force: true });
      const outlast = async (...args: string[]) => (await runCommandOk(outlastCommand(...args))).stdout;
      const drill = (...args: string[]) => outlast("drill", ...args, "--evidence", evidence);
      const [version, list, shown, , verdict] = await Promise.all([
        outlast("--version"),
        drill("list"),
        drill("show", id, "-o", "json"),
        drill("report", id),
        outlast(
          "judge",
          join(directory, "history.jsonl.gz"),
          "--model",
          "linearizable-register",
          "-o",
          "json",
        ),
      ]);
      assert.match(version, /^\d+\.\d+\.\d+/);
      assert.ok(list.includes(id));
      const storedResult: unknown = JSON.parse(readFileSync(join(directory, "result.json"), "utf8"));
      assert.partialDeepStrictEqual((JSON.parse(shown) as { items: unknown[] }).items[0], storedResult);
      const page = readFileSync(join(directory, "report.html"), "utf8");
      const data = /<script type="application\/json" id="data">(.*?)<\/script>/.exec(page)?.[1] ?? "";
      const { series } = JSON.parse(data) as TimeSeriesSet;
      assert.ok(
        series.some(({ ok, failed }) => (ok[0] ?? 0) + (failed[0] ?? 0) > 0),
        "the charts begin when the clients do",
      );
      assert.equal((JSON.parse(verdict) as { verdict: string }).verdict, "valid");
    } finally {
      rmSync(evidence, { recursive: true, force: true });
    }
  });
}

const namesIn = (file: string): string[] => {
  const names = readFileSync(recorded(LAST_RELEASE, file), "utf8").trim().split("\n");
  assert.ok(names.length > 40);
  return names;
};

test("every metric of the last release is still defined", () => {
  assert.deepEqual(
    namesIn("metrics.txt").filter((name) => !Object.hasOwn(METRICS, name) && !REMOVED_METRICS.test(name)),
    [],
  );
});

test("every error code of the last release is in the catalogue", () => {
  // EPROTO is an errno name that the recording picked up. Outlast never reported it as its own code.
  assert.deepEqual(
    namesIn("error-codes.txt").filter((code) => findErrorEntry(code) === undefined && code !== "EPROTO"),
    [],
  );
});
