// Parses every flag of the last release with that release's command tree and with this one, and compares the resulting options.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { Command, Option } from "commander";
import { allCommands, commandPath } from "../../../src/cli/command-tree.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { importFrom } from "../earlier-release.ts";

type Options = Record<string, unknown>;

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
  "backup-restore",
  "5ms",
  "hooks",
  "0/3000000",
];

/** Defaults that the command now computes from the plan's links, with their value for short links. */
const COMPUTED_DEFAULTS: Options = { "status timeout": "1000" };

/** Returns the options that the command's action would get, or the parser's error. No action runs. */
async function parse(root: Command, args: readonly string[]): Promise<Options | string> {
  let options: Options | string = "no action was reached";
  for (const command of allCommands(root))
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
  const values = option.argChoices ?? VALUES.filter((value) => accepts(option, value)).slice(0, 1);
  assert.ok(values.length > 0, `add a value for ${option.flags} to VALUES`);
  const withValue = names.flatMap((name) => values.map((value) => [name, value]));
  return option.required ? withValue : [...withValue, ...names.map((name) => [name])];
}

/** Returns a command line for each use of each flag that the help shows. Each also has the required flags and arguments. */
function linesOf(command: Command): string[][] {
  const operands = command.registeredArguments.flatMap(({ required, argChoices }) =>
    required ? [argChoices?.[0] ?? "word"] : [],
  );
  const required = [...(command.parent?.options ?? []), ...command.options].filter(
    ({ mandatory }) => mandatory,
  );
  return command.options
    .filter(({ hidden }) => !hidden)
    .flatMap((option) => {
      const others = required.flatMap((each) => (each === option ? [] : (usesOf(each)[0] ?? [])));
      return usesOf(option).map((use) => [
        ...commandPath(command).split(" "),
        ...operands,
        ...others,
        ...use,
      ]);
    });
}

test("every flag of 0.1.0 is parsed to the same option, with the same defaults", async () => {
  const released = await importFrom<{ buildProgram: typeof buildProgram }>("src/cli/program.ts");
  const commands = allCommands(await released.buildProgram()).filter(({ parent }) => parent !== null);
  const lines = commands.flatMap(linesOf);
  assert.ok(lines.length > 500);
  const broken: string[] = [];
  for (const line of lines) {
    const isNeeded = (verb: string) => verb === line[0];
    const before = await parse(await released.buildProgram(isNeeded), line);
    const now = await parse(await buildProgram(isNeeded), line);
    const report = (problem: string) => broken.push(`${line.join(" ")}: ${problem}`);
    if (typeof before === "string") report(`rejected by 0.1.0 itself: ${before}`);
    else if (typeof now === "string") report(now);
    else
      for (const [key, value] of Object.entries(before))
        if (!isDeepStrictEqual(now[key] ?? COMPUTED_DEFAULTS[`${line[0]} ${key}`], value))
          report(`${key} was ${JSON.stringify(value)}, is ${JSON.stringify(now[key])}`);
  }
  assert.deepEqual(broken, []);
});

test("volume open --target-time reads a bare date as UTC, and a time without a zone as local", async () => {
  process.env["TZ"] = "Europe/Berlin";
  for (const time of ["2026-01-31", "2026-01-31T08:15", "Sat, 31 Jan 2026 08:15:00 GMT"]) {
    const line = ["volume", "open", "--in", "/snapshots", "--as", "/data", "--target-time", time];
    const options = await parse(await buildProgram((verb) => verb === "volume"), line);
    assert.partialDeepStrictEqual(options, { targetTime: new Date(time).toISOString() });
  }
});
