// Parses every flag of an earlier release with that release's command tree and with this one, and compares the resulting options.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { Command, Option } from "commander";
import { standardVerb } from "../../../src/cli/aliases.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { ALL_CASES } from "../cases.ts";
import { importFrom, recorded, type Release, RELEASES } from "../earlier-release.ts";
import { casesOf, argumentsOf } from "../run-cases.ts";

type Options = Record<string, unknown>;
type Verbs = Readonly<Record<string, { load(): Promise<{ build(): Command }> }>>;

/** Old option keys and their successors. This is deliberately not derived from the product's table of aliases. */
const RENAMED: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  restore: { at: "targetTime", beforeMistake: "targetQuery", ask: "query" },
  "backup run": { recoveryPoint: "rpo", proveEvery: "restoreTestEvery", folder: "workDir" },
  "backup status": { recoveryPoint: "rpo", proveEvery: "restoreTestEvery" },
  "certificates make": { person: "user", may: "roles" },
  "volume serve": { other: "peer", silence: "peerTimeout" },
  "volume open": { at: "targetTime" },
};

const TIME = "2026-01-31T08:15:00.250Z";

/** A flag is given the first of these values that the release accepts. Nothing is opened or contacted. */
const VALUES = [
  "3",
  "300",
  "3s",
  "3h",
  "3%",
  "3GiB",
  "3Gi",
  "3GB",
  "word",
  "json",
  "0123456789abcdef0123456789abcdef",
  "127.0.0.1",
  "127.0.0.1:7000",
  "http://127.0.0.1:7000",
  "replica=postgres://127.0.0.1/shop",
  TIME,
  "shop: select 1",
  "recovery 30s, loss 0",
  "look",
  "dns",
  "pool",
  "/directory",
];

const withDescendants = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(withDescendants),
];

/** The options that now collect their values in a list, by command. */
const NOW_REPEATABLE: Readonly<Record<string, readonly string[]>> = { operator: ["namespace"] };

/** Returns the options that the command's action would get, or the parser's error. No action runs. */
async function parse(root: Command, args: readonly string[]): Promise<Options | string> {
  let options: Options | string = "no action was reached";
  for (const command of withDescendants(root))
    command
      .exitOverride()
      .configureOutput({ outputError: () => undefined })
      .action(() => void (options = command.optsWithGlobals()));
  return await root.parseAsync(args, { from: "user" }).then(() => options, String);
}

function accepts(option: Option, value: string): boolean {
  try {
    option.parseArg?.(value, option.defaultValue);
    return true;
  } catch {
    return false;
  }
}

/** Returns the ways to give a flag: by its short and long name, and with each of its choices. */
function usesOf(option: Option): string[][] {
  const names = [option.long, option.short].filter((name) => name !== undefined);
  if (!option.required && !option.optional) return names.map((name) => [name]);
  // `volume open --at <time>` used to parse any text, and failed later unless it was a time.
  const candidates = option.flags.endsWith("<time>") ? [TIME] : VALUES;
  const values = option.argChoices ?? candidates.filter((value) => accepts(option, value)).slice(0, 1);
  assert.ok(values.length > 0, `add a value for ${option.flags} to VALUES`);
  const withValue = names.flatMap((name) => values.map((value) => [name, value]));
  return option.required ? withValue : [...withValue, ...names.map((name) => [name])];
}

/** Returns a command line for each use of each flag. Each also has the required flags and arguments. */
function linesOf(root: Command, path: readonly string[], flags: readonly string[]): string[][] {
  const chain = [root];
  for (const word of path.slice(1))
    chain.push(chain.at(-1)?.commands.find((each) => each.name() === word) ?? assert.fail(word));
  const command = chain.at(-1) ?? root;
  const operands = command.registeredArguments.flatMap(({ required, argChoices }) =>
    required ? [argChoices?.[0] ?? "word"] : [],
  );
  const required = chain.flatMap(({ options }) => options.filter(({ mandatory }) => mandatory));
  return flags.flatMap((flag) => {
    const option = command.options.find(({ long }) => long === flag) ?? assert.fail(flag);
    const others = required.flatMap((each) => (each === option ? [] : (usesOf(each)[0] ?? [])));
    return usesOf(option).map((use) => [...path, ...operands, ...others, ...use]);
  });
}

/** Maps each command of the recorded help to its flags. */
function recordedFlags(release: Release): Map<string, string[]> {
  const pages = readdirSync(recorded(release, "help")).filter((page) => page !== "outlast.txt");
  return new Map(
    pages.map((page) => [
      basename(page, ".txt").replaceAll("_", " "),
      [...readFileSync(recorded(release, "help", page), "utf8").matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)]
        .map(([, flag = ""]) => flag)
        .filter((flag) => flag !== "--help"),
    ]),
  );
}

for (const release of RELEASES) {
  test(`every flag of ${release} is parsed to the same option, with the same defaults`, async () => {
    const { VERBS } = await importFrom<{ VERBS: Verbs }>(release, "src/cli/verbs.ts");
    const broken: string[] = [];
    for (const [command, flags] of recordedFlags(release)) {
      const path = command.split(" ");
      const [verb = ""] = path;
      const module = (await VERBS[verb]?.load()) ?? assert.fail(verb);
      for (const line of linesOf(module.build(), path, flags)) {
        const before = await parse(module.build(), line.slice(1));
        const now = await parse(await buildProgram((each) => each === standardVerb(verb)), line);
        const report = (problem: string) => broken.push(`${line.join(" ")}: ${problem}`);
        if (typeof before === "string") report(`rejected by ${release} itself: ${before}`);
        else if (typeof now === "string") report(now);
        else
          for (const [key, value] of Object.entries(before)) {
            const current = now[RENAMED[command]?.[key] ?? key];
            const expected = NOW_REPEATABLE[command]?.includes(key) === true ? [value] : value;
            if (!isDeepStrictEqual(current, expected))
              report(`${key} was ${JSON.stringify(value)}, is ${JSON.stringify(current)}`);
          }
      }
    }
    assert.deepEqual(broken, []);
  });

  test(`every renamed flag of ${release} is also run by a case`, (context) => {
    const lines = casesOf(release, ALL_CASES).map(({ line }) => line);
    const SHORT: Options = { "-f": "--file", "-o": "--output" };
    const renamedButNotRun: string[] = [];
    for (const [command, flags] of recordedFlags(release)) {
      const args = lines.filter((line) => line.startsWith(`${command} `)).flatMap(argumentsOf);
      const notRun = flags.filter((flag) => !args.some((word) => (SHORT[word] ?? word) === flag));
      if (notRun.length > 0) context.diagnostic(`parsed but not run: ${command} ${notRun.join(" ")}`);
      for (const key of Object.keys(RENAMED[command] ?? {})) {
        const flag = `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
        if (notRun.includes(flag)) renamedButNotRun.push(`${command} ${flag}`);
      }
    }
    assert.deepEqual(renamedButNotRun, []);
  });
}

test("volume open --at reads a time as earlier releases did, with Date.parse", async () => {
  process.env["TZ"] = "Europe/Berlin"; // Date.parse reads a bare date as UTC, and a time without a zone as local
  for (const time of ["2026-01-31", "2026-01-31T08:15", "Sat, 31 Jan 2026 08:15:00 GMT"]) {
    const line = ["volume", "open", "--in", "/snapshots", "--as", "/data", "--at", time];
    const options = await parse(await buildProgram((verb) => verb === "volume"), line);
    assert.partialDeepStrictEqual(options, { targetTime: new Date(time).toISOString() });
  }
});
