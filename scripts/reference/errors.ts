// The reference page of exit codes and error codes, from the error catalogue.
import { ERROR_CATALOGUE, formatExitCodes } from "../../src/core/errors/catalogue.ts";
import type { ErrorEntry } from "../../src/core/errors/entry.ts";
import { EXTERNAL_ERRORS } from "../../src/core/errors/external.ts";
import { escaped, table } from "./markdown.ts";

const EXIT_CODES = [
  ["0", "Success, or the answer is yes: healthy, restorable, objective met."],
  ["1", "The answer is no: not healthy, objective missed, consistency violated."],
  ["2", "Wrong usage or invalid input."],
  ["3", "The command could not run or complete."],
  ["4", "A safety rule refused the command, and nothing has changed."],
  ["5", "The result is unknown. Never treat it as success."],
  ["130", "The command was interrupted."],
];

const section = (title: string, entry: ErrorEntry): string[] => [
  `### ${title}`,
  escaped(entry.meaning),
  `**What to do:** ${escaped(entry.remedy)}`,
  `**Exit code:** ${formatExitCodes(entry)}`,
];

export const errorsReference = (): string =>
  [
    "# Errors",
    "An error goes to standard error as three lines: the code and what failed, where it failed (`at:`), and what to do (`do:`). Codes and exit codes are stable, so scripts may rely on them. The wording of a message may change. `outlast explain CODE` prints an entry of this page.",
    "## Exit codes",
    table(["Exit code", "Meaning"], EXIT_CODES),
    "## Error codes",
    ...[...ERROR_CATALOGUE].flatMap(([code, entry]) => section(code, entry)),
    "## Codes from databases and the operating system",
    ...Object.entries(EXTERNAL_ERRORS).flatMap(([title, { entry }]) => section(title, entry)),
  ].join("\n\n");
