// Builds the command tree from the table of verbs, and adds what all commands share: examples and the format of usage errors.
import { Command } from "commander";
import { allCommands, commandPath } from "./command-tree.ts";
import { EXAMPLES } from "./examples.ts";
import { usageMessage } from "./redact-input.ts";
import { VERBS } from "./verbs.ts";
import { outlastVersion } from "../platform/runtime/version.ts";

function configureCommand(command: Command): void {
  const path = commandPath(command);
  const commandName = `outlast ${path}`.trimEnd();
  command
    .exitOverride()
    .helpOption("-h, --help", "show this help")
    .configureOutput({
      outputError: (text, write) =>
        write(`outlast: USAGE ${usageMessage(text)}\nat: ${commandName}\ndo: see '${commandName} --help'\n`),
    })
    .configureHelp({
      subcommandDescription: (subcommand) =>
        subcommand.name() === "help"
          ? "Show the help of a command"
          : subcommand.summary() || subcommand.description(),
    });
  const examples = EXAMPLES[path] ?? [];
  if (examples.length > 0)
    command.addHelpText(
      "after",
      [examples.length === 1 ? "\nExample:" : "\nExamples:", ...examples].join("\n  "),
    );
}

/** Imports only the verbs that `isNeeded` selects. The others are placeholders with a name and a summary, which keeps start-up fast. */
export async function buildProgram(isNeeded: (verb: string) => boolean = () => true): Promise<Command> {
  const program = new Command("outlast")
    .description("Disaster recovery you can prove, for stateful workloads")
    .version(outlastVersion(), "-V, --version", "print the version")
    .enablePositionalOptions()
    .showSuggestionAfterError()
    .commandsGroup("Get help:")
    .helpCommand(true);
  const placeholders = new Set<Command>();
  for (const [verb, { summary, group, load, hidden = false }] of Object.entries(VERBS)) {
    const command = isNeeded(verb) ? (await load()).build(buildDocumentedProgram) : new Command(verb);
    if (!isNeeded(verb)) placeholders.add(command);
    command.summary(summary).description(command.description() || summary);
    if (group !== undefined) command.helpGroup(`${group}:`);
    program.addCommand(command, { hidden });
  }
  for (const command of allCommands(program)) if (!placeholders.has(command)) configureCommand(command);
  return program;
}

const buildDocumentedProgram = (): Promise<Command> => buildProgram((verb) => VERBS[verb]?.hidden !== true);
