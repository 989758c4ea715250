// Reduces the command tree to what a completion script needs. Every script works in the same way: it follows the words before the cursor
// to a command, skipping the values of flags, and then offers a flag's value, the flags, or the sub-commands and the next argument.
import type { Argument, Command, Option } from "commander";
import { commandPath } from "../command-tree.ts";
import { suggestedValues } from "./suggest.ts";

export type CompletionValue =
  | { readonly kind: "text" | "file" | "directory" }
  | { readonly kind: "choice"; readonly choices: readonly string[] };

export interface CompletionCandidate {
  readonly word: string;
  readonly description: string;
}

export interface CompletionNode {
  /** The words after `outlast`; empty for the root. */
  readonly path: string;
  readonly commands: readonly CompletionCandidate[];
  readonly flags: readonly CompletionCandidate[];
  /** The path that each sub-command leads to. */
  readonly steps: readonly { readonly word: string; readonly path: string }[];
  /** The flags that take a value, including hidden ones. */
  readonly values: readonly { readonly flag: string; readonly value: CompletionValue }[];
  /** `position` counts from 0, and is "*" for a variadic argument. Both work as a shell pattern. */
  readonly operands: readonly { readonly position: string; readonly value: CompletionValue }[];
}

/** What a placeholder such as `<plan>` stands for. */
const PATHS: Readonly<Record<string, "file" | "directory">> = {
  device: "file",
  file: "file",
  history: "file",
  path: "file",
  plan: "file",
  directory: "directory",
  location: "directory",
  subvolume: "directory",
};

function valueOf(input: Argument | Option, placeholder: string): CompletionValue {
  const choices = suggestedValues(input);
  return choices === undefined ? { kind: PATHS[placeholder] ?? "text" } : { kind: "choice", choices };
}

const spellings = ({ short, long }: Option): string[] => [short, long].filter((flag) => flag !== undefined);

/** Returns the nodes of `command` and of all visible commands below it. */
export function completionNodes(command: Command): CompletionNode[] {
  const help = command.createHelp();
  const path = commandPath(command);
  const visible = help.visibleCommands(command);
  const subs = visible.filter((sub) => command.commands.includes(sub));
  const node: CompletionNode = {
    path,
    commands: visible.map((sub) => ({ word: sub.name(), description: help.subcommandDescription(sub) })),
    flags: help
      .visibleOptions(command)
      .flatMap((option) => spellings(option).map((word) => ({ word, description: option.description }))),
    // `help` leads back to the same command, so that it is followed by the same sub-commands.
    steps: visible.map((sub) => ({ word: sub.name(), path: subs.includes(sub) ? commandPath(sub) : path })),
    values: command.options
      .filter(({ required }) => required)
      .flatMap((option) => {
        const value = valueOf(option, /<(\w+)>/.exec(option.flags)?.[1] ?? "");
        return spellings(option).map((flag) => ({ flag, value }));
      }),
    operands: command.registeredArguments.map((argument, at) => ({
      position: argument.variadic ? "*" : String(at),
      value: valueOf(argument, argument.name()),
    })),
  };
  return [node, ...subs.flatMap(completionNodes)];
}

/** Encodes a value as the words that the scripts pass around: its kind, then any choices. */
const encodeValue = (value: CompletionValue): readonly string[] =>
  value.kind === "choice" ? [value.kind, ...value.choices] : [value.kind];

/** One row of a lookup function: the command's path, the word after it if the key has one, and the result. */
export type LookupRow = readonly [path: string, word: string | null, result: readonly string[]];

/** Returns the lookup functions of a script, by name. `formatCandidate` formats a candidate for the shell. */
export function lookupTables(
  nodes: readonly CompletionNode[],
  formatCandidate: (offer: CompletionCandidate) => string,
): [string, LookupRow[]][] {
  return Object.entries<LookupRow[]>({
    step: nodes.flatMap(({ path, steps }) => steps.map((step) => [path, step.word, [step.path]] as const)),
    value: nodes.flatMap(({ path, values }) =>
      values.map(({ flag, value }) => [path, flag, encodeValue(value)] as const),
    ),
    operand: nodes.flatMap(({ path, operands }) =>
      operands.map(({ position, value }) => [path, position, encodeValue(value)] as const),
    ),
    commands: nodes.map(({ path, commands }) => [path, null, commands.map(formatCandidate)]),
    flags: nodes.map(({ path, flags }) => [path, null, flags.map(formatCandidate)]),
  });
}
