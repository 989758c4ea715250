// The command line: a table of verbs, each imported only when asked for. Exit codes: docs/cli.md.
import { Command, CommanderError } from "commander";
import { OutlastError } from "../domain/outcome.ts";
import { levelPrefix } from "../runtime/service-manager.ts";
import { refuseElsewhere } from "./refuse-elsewhere.ts";
import { usageMessage, withoutArguments } from "./unquoted-input.ts";
import { VERBS } from "./verbs.ts";
import { version } from "./version.ts";

/** A reader that has what it wanted changes nothing of what a command comes to; what can't be written for another reason does. */
let unwritten = false;
for (const stream of [process.stdout, process.stderr])
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE" || error.code === "ERR_STREAM_DESTROYED" || unwritten) return;
    unwritten = true;
    process.once("exit", () => {
      process.exitCode = 3;
    });
    if (stream === process.stdout)
      process.stderr.write(
        `outlast: OUTPUT_NOT_WRITTEN ${error.message}\nat: standard output\ndo: make room, or write to another place\n`,
      );
  });

function report(error: unknown, argv: readonly string[]): number {
  const tell = (lines: string) => writeError(withoutArguments(lines, argv));
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
  if (error instanceof OutlastError) {
    const { code, what, where, next } = error.failure;
    tell(`outlast: ${code} ${what}\nat: ${where}\ndo: ${next}\n`);
    return error.exitCode;
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  tell(`outlast: INTERNAL an error that should not happen\nat: ${text}\ndo: report it with this text\n`);
  return 3;
}

/** Of a service each line is one entry of the journal. */
const writeError = (lines: string): void =>
  void process.stderr.write(lines.replaceAll(/^(?=.)/gm, levelPrefix(2, "error")));

/** Errors of usage like all others: what, where, what next. */
function tellsUsage(command: Command, words: string): Command {
  command.exitOverride().configureOutput({
    outputError: (text, write) => {
      write(`outlast: USAGE ${usageMessage(text)}\nat: ${words}\ndo: see '${words} --help'\n`);
    },
  });
  for (const sub of command.commands) tellsUsage(sub, `${words} ${sub.name()}`);
  return command;
}

/** `help VERB` is `VERB --help`; of a verb that there is not, help is an error like the verb itself. */
function helpAsked(argv: readonly string[]): readonly string[] {
  const words = argv[0] === "help" ? argv.slice(1) : argv;
  const [verb] = words;
  if (verb === undefined || verb.startsWith("-")) return argv;
  if (!Object.hasOwn(VERBS, verb)) return [verb];
  return words === argv ? argv : [...words, "--help"];
}

async function main(given: readonly string[], platform: NodeJS.Platform): Promise<number> {
  const argv = helpAsked(given);
  const program = new Command("outlast")
    .description("Disaster recovery you can prove, for stateful workloads")
    .version(version())
    .enablePositionalOptions()
    .showSuggestionAfterError()
    .hook("preAction", (_program, command) => refuseElsewhere(command, platform));
  tellsUsage(program, "outlast");
  const asked = argv.find((argument) => !argument.startsWith("-"));
  for (const [verb, { summary, load, hidden }] of Object.entries(VERBS)) {
    if (verb === asked) {
      const command = tellsUsage((await load()).build(), `outlast ${verb}`);
      program.addCommand(command.description(command.description() || summary));
    } else program.command(verb, { hidden: hidden ?? false }).description(summary);
  }
  if (argv.length === 0) {
    program.outputHelp();
    return 0;
  }
  await program.parseAsync([...argv], { from: "user" });
  return Number(process.exitCode ?? 0);
}

/** Runs one command; its exit code. Never rejects. */
export async function commandLine(argv: readonly string[], platform = process.platform): Promise<number> {
  try {
    return await main(argv, platform);
  } catch (error) {
    return report(error, argv);
  }
}
