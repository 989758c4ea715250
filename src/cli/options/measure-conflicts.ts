// Rejects conflicting options of `outlast measure`. Ignoring one would measure something other than what the user
// requested. Pure.
import { usageError } from "../../core/outcome.ts";

/** The options that a joined machine may set. The first machine determines all others. */
const JOIN_OPTIONS: ReadonlySet<string> = new Set([
  "join",
  "token",
  "alone",
  "place",
  "evidence",
  "application",
  "verbose",
]);
const REQUIRED_OPTION: Readonly<Record<string, string>> = { token: "join", alone: "join", wait: "listen" };

/** `explicitOptions` lists the options on the command line. */
export function rejectConflictingOptions(explicitOptions: readonly string[]): void {
  const refuse = (option: string, message: string, hint: string): never => {
    throw usageError(message, `--${option}`, hint);
  };
  const isJoining = explicitOptions.includes("join");
  for (const option of explicitOptions) {
    const needed = REQUIRED_OPTION[option];
    if (needed !== undefined && !explicitOptions.includes(needed))
      refuse(option, `--${option} requires --${needed}`, `add --${needed}, or omit this option`);
    if (isJoining && !JOIN_OPTIONS.has(option))
      refuse(
        option,
        "a joining machine takes this setting from the first machine",
        "omit the option here, and give it on the first machine",
      );
  }
  if (isJoining && !explicitOptions.includes("token"))
    refuse("join", "--join requires --token", "copy the whole command that the first machine printed");
}
