// Every command's help has a description, documents its inputs, and ends with an example that the command accepts.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Command } from "commander";
import { allCommands, commandPath } from "../../src/cli/command-tree.ts";
import { EXAMPLES } from "../../src/cli/examples.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { VERBS } from "../../src/cli/verbs.ts";
import { parseCommandLine } from "./parse.ts";

const program = await buildProgram();

const visible = (command: Command): Command[] => [
  command,
  ...command
    .createHelp()
    .visibleCommands(command)
    .filter((sub) => command.commands.includes(sub))
    .flatMap(visible),
];

function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => void (text += part) }).outputHelp();
  return text;
}

test("the help of every visible command ends with an example", () => {
  const commands = visible(program);
  assert.ok(commands.length > 70);
  for (const command of commands)
    assert.match(helpOf(command), /\nExamples?:(\n {2}outlast .+)+\n$/, commandPath(command));
});

test("every example parses, and runs the command whose help shows it", async () => {
  const paths = allCommands(program).map(commandPath);
  for (const [path, examples] of Object.entries(EXAMPLES)) {
    assert.ok(paths.includes(path), `there is no command '${path}'`);
    for (const example of examples) {
      const parsing = parseCommandLine(example.replace(/^outlast /, ""));
      if (example.startsWith("outlast help ")) await assert.rejects(parsing, { exitCode: 0 });
      else assert.ok(`${(await parsing).path} `.startsWith(`${path} `.trimStart()), example);
    }
  }
});

test("every command, argument and visible option has a description", () => {
  for (const command of allCommands(program)) {
    assert.match(command.description(), /^[A-Z][a-z]+,? [^?]+$/, commandPath(command));
    for (const input of [...command.registeredArguments, ...command.createHelp().visibleOptions(command)])
      assert.match(input.description, /\S \S/, `${commandPath(command)} ${input.name()}`);
  }
});

test("the main help lists every visible command under its task, without loading any", async () => {
  const help = helpOf(await buildProgram(() => false));
  const sections = help.split("\n\n");
  for (const [verb, { group, hidden }] of Object.entries(VERBS)) {
    const heading = sections.find((section) => section.includes(`\n  ${verb}  `))?.split("\n")[0];
    assert.equal(heading, hidden === true ? undefined : `${group}:`, verb);
  }
  assert.doesNotMatch(help, /^Commands:/m);
});
