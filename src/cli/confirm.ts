// Asks the user to confirm a change, at the terminal or in advance with --yes. Dangerous changes are confirmed with the
// workload's name, typed or passed as an option.
import { createInterface } from "node:readline/promises";
import { definiteError, usageError } from "../core/outcome.ts";

/** Throws INTERRUPTED (exit 130). */
export async function prompt(
  promptText: string,
  output: NodeJS.WritableStream,
  signal?: AbortSignal,
): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output });
  try {
    return await terminal.question(promptText, { signal });
  } catch (cause) {
    // During a prompt, the terminal delivers Ctrl-C as a key press, so the signal is not aborted.
    if ((cause as Error).name !== "AbortError") throw cause;
    throw definiteError(
      "INTERRUPTED",
      130,
      "interrupted; nothing was changed",
      promptText.trim(),
      "run the command again",
    );
  } finally {
    terminal.close();
  }
}

/** Throws NOT_AGREED (exit 4), or USAGE (exit 2) without a terminal. */
export async function confirmChange(yes: boolean, verb: string, signal: AbortSignal): Promise<void> {
  if (yes) return;
  if (!process.stdin.isTTY || !process.stdout.isTTY)
    throw usageError(
      "confirmation is required, but there is no terminal; nothing was changed",
      `outlast ${verb}`,
      "add --yes to confirm, or --dry-run to see what would change",
    );
  if (/^\s*y(?:es)?\s*$/i.test(await prompt("Continue? [y/N] ", process.stdout, signal))) return;
  throw definiteError(
    "NOT_AGREED",
    4,
    "not confirmed; nothing was changed",
    `outlast ${verb}`,
    "run the command again to confirm",
  );
}

/**
 * Call this before doing any work. `givenName` is the name from the option, or undefined if it must be typed. Throws
 * UNKNOWN_WORKLOAD or USAGE (exit 2).
 */
export function requireWorkloadName(workload: string, givenName: string | undefined, verb: string): void {
  if (givenName === workload) return;
  if (givenName === undefined && process.stdin.isTTY && process.stderr.isTTY) return;
  throw definiteError(
    givenName === undefined ? "USAGE" : "UNKNOWN_WORKLOAD",
    2,
    givenName === undefined
      ? "the workload name is required as confirmation, but there is no terminal; nothing was changed"
      : `"${givenName}" is not the workload of this plan`,
    `outlast ${verb} --workload`,
    `add --workload ${workload} to confirm`,
  );
}

/** Throws NOT_AGREED (exit 4). */
export async function confirmWorkloadName(workload: string, signal: AbortSignal): Promise<void> {
  const promptText = `Type the workload name (${workload}) to continue: `;
  if ((await prompt(promptText, process.stderr, signal)).trim() === workload) return;
  throw definiteError(
    "NOT_AGREED",
    4,
    "the name does not match the workload; nothing was changed",
    `workload ${workload}`,
    "run the command again to confirm",
  );
}
