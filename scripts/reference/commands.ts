// The reference page of all commands, from the command tree.
import type { Command } from "commander";
import { commandPath } from "../../src/cli/command-tree.ts";
import { EXAMPLES } from "../../src/cli/examples.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { VERBS } from "../../src/cli/verbs.ts";
import { escaped, table } from "./markdown.ts";

const nameOf = (command: Command): string => `outlast ${commandPath(command)}`;
const visibleBelow = (command: Command): Command[] =>
  command
    .createHelp()
    .visibleCommands(command)
    .filter((each) => each.name() !== "help");

function sectionsOf(command: Command): string[] {
  const help = command.createHelp();
  const rows = [
    ...help
      .visibleArguments(command)
      .map((each) => [`\`${help.argumentTerm(each)}\``, help.argumentDescription(each)]),
    ...help
      .visibleOptions(command)
      .filter(({ long }) => long !== "--help")
      .map((each) => [`\`${each.flags}\``, help.optionDescription(each)]),
  ];
  const examples = EXAMPLES[commandPath(command)] ?? [];
  return [
    `${command.parent?.parent === null ? "##" : "###"} ${nameOf(command)}`,
    escaped(command.description()),
    `Usage: \`${help.commandUsage(command)}\``,
    ...(rows.length === 0 ? [] : [table(["Argument or option", "Meaning"], rows)]),
    ...(examples.length === 0 ? [] : [["```sh", ...examples, "```"].join("\n")]),
    ...visibleBelow(command).flatMap(sectionsOf),
  ];
}

export async function commandsReference(): Promise<string> {
  const program = await buildProgram();
  const verbs = visibleBelow(program);
  // The daemons are hidden from the first help, but users run them under their own service managers.
  const daemons = program.commands.filter((each) => !verbs.includes(each) && commandPath(each) in EXAMPLES);
  const overview = [...verbs, ...daemons].map((each) => [
    VERBS[each.name()]?.group ?? "Daemons",
    `[${each.name()}](#outlast-${each.name()})`,
    each.summary(),
  ]);
  return [
    "# Commands",
    "From a clone, run `./bin/outlast`. Results go to standard output, and progress and errors to standard error. [Errors](errors.md) lists the exit codes.",
    table(["Task", "Command", "Summary"], overview),
    ...[...verbs, ...daemons].flatMap(sectionsOf),
  ].join("\n\n");
}
