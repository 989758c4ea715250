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
const REQUIRED_OPTION: Readonly<Record<string, string>> = {
  token: "join",
  alone: "join",
  wait: "listen",
  accounts: "site",
  settle: "site",
};
/** With --site, every site is read directly, and all clients run on this machine. */
const NOT_WITH_SITES: ReadonlySet<string> = new Set(["replica", "application", "place", "listen", "join"]);

/** Throws unless the command line has either a URL or at least two sites. */
export function requireUrlOrSites(url: string | undefined, siteCount: number, command: string): void {
  if (url === undefined && siteCount === 0)
    throw usageError("missing required argument 'url'", command, `see '${command} --help'`);
  if (url !== undefined && siteCount > 0)
    throw usageError("a URL cannot be combined with --site", "--site", "give each URL as --site NAME=URL");
  if (siteCount === 1)
    throw usageError("--site needs at least two sites", "--site", "repeat --site NAME=URL for each site");
}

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
    if (explicitOptions.includes("site") && NOT_WITH_SITES.has(option))
      refuse(option, `--${option} cannot be combined with --site`, `omit --${option}`);
    if (isJoining && !JOIN_OPTIONS.has(option))
      refuse(
        option,
        "a joining machine takes this setting from the first machine",
        "omit the option here, and give it on the first machine",
      );
  }
}
