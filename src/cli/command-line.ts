// Runs a command line, importing only the requested command. docs/reference/commands.md lists the exit codes.
import { flushCompileCache } from "node:module";
import { CommanderError } from "commander";
import { OutlastError } from "../core/outcome.ts";
import { isClusterCommand } from "../deploy/kubernetes/teams/plugin/plugin-arguments.ts";
import { journalLevelPrefix } from "../platform/runtime/service-manager.ts";
import { completeSearchPath } from "../platform/runtime/standard-environment.ts";
import { buildProgram } from "./program.ts";
import { requireLinux } from "./require-linux.ts";
import { redactArguments } from "./redact-input.ts";
import { VERBS } from "./verbs.ts";

/** A closed pipe does not affect the exit code, but any other write error does. */
let outputFailed = false;
for (const stream of [process.stdout, process.stderr])
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE" || error.code === "ERR_STREAM_DESTROYED" || outputFailed) return;
    outputFailed = true;
    process.once("exit", () => {
      process.exitCode = 3;
    });
    if (stream === process.stdout)
      process.stderr.write(
        `outlast: OUTPUT_NOT_WRITTEN ${error.message}\nat: standard output\ndo: free disk space, or redirect the output elsewhere\n`,
      );
  });

function reportError(error: unknown, argv: readonly string[]): number {
  const printError = (lines: string) => writeError(redactArguments(lines, argv));
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
  if (error instanceof OutlastError) {
    const { code, what, where, next } = error.failure;
    printError(`outlast: ${code} ${what}\nat: ${where}\ndo: ${next}\n`);
    return error.exitCode;
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  printError(
    `outlast: INTERNAL unexpected internal error\nat: ${text}\ndo: report this as a bug, and include this output\n`,
  );
  return 3;
}

/** Prefixes every line, because each becomes a separate journal entry under systemd. */
const writeError = (lines: string): void =>
  void process.stderr.write(lines.replaceAll(/^(?=.)/gm, journalLevelPrefix(2, "error")));

/** Rewrites `help VERB` as `VERB --help`. Help for an unknown command fails like the command itself. */
function rewriteHelpCommand(argv: readonly string[]): readonly string[] {
  const args = argv[0] === "help" ? argv.slice(1) : argv;
  const [verb] = args;
  if (verb === undefined || verb.startsWith("-")) return argv;
  if (!Object.hasOwn(VERBS, verb)) return [verb];
  return args === argv ? argv : [...args, "--help"];
}

/** `kubectl outlast` also runs every command that is not about a plan in the cluster. */
function withoutKubectl(argv: readonly string[]): readonly string[] {
  const hasLocalSource = (process.env["OUTLAST_PLAN"] ?? process.env["OUTLAST_REPOSITORY"]) !== undefined;
  return argv[0] !== "kubectl" || isClusterCommand(argv.slice(1), hasLocalSource) ? argv : argv.slice(1);
}

async function main(rawArgv: readonly string[], platform: NodeJS.Platform): Promise<number> {
  const argv = rewriteHelpCommand(withoutKubectl(rawArgv));
  const requestedVerb = argv.find((argument) => !argument.startsWith("-"));
  const program = await buildProgram((verb) => verb === requestedVerb);
  // Node.js writes the cache at exit, which a service that is killed never reaches. Later, the writes would stall the service.
  flushCompileCache();
  program.hook("preAction", (_program, command) => requireLinux(command, platform));
  if (argv.length === 0) {
    program.outputHelp();
    return 0;
  }
  await program.parseAsync([...argv], { from: "user" });
  return Number(process.exitCode ?? 0);
}

/** Runs one command and returns its exit code. Never rejects. */
export async function runCommandLine(argv: readonly string[], platform = process.platform): Promise<number> {
  try {
    if (platform === "linux") completeSearchPath();
    return await main(argv, platform);
  } catch (error) {
    return reportError(error, argv);
  }
}
