// Defines the options that several commands share.
import { type Command, InvalidArgumentError, Option } from "commander";
import { DEFAULT_CLIENT_TIMEOUT_MS } from "../../core/drill-clients.ts";
import { parseDurationMs } from "../../core/text/units.ts";
import { CERTIFICATES_DIRECTORY, CERTIFICATES_VARIABLE } from "../../platform/runtime/directories.ts";
import { SEED_MAX } from "../../platform/runtime/random.ts";
import { numberBetween } from "./parsers.ts";

export const PLAN_VARIABLE = "OUTLAST_PLAN";
export const TOKEN_VARIABLE = "OUTLAST_TOKEN_FILE";

export const planOption = (description = "plan file"): Option =>
  new Option("-f, --file <plan>", description).env(PLAN_VARIABLE).makeOptionMandatory();

export const certificatesOption = (): Option =>
  new Option("--certificates <directory>", "directory with the join token or TLS certificates")
    .env(CERTIFICATES_VARIABLE)
    .default(CERTIFICATES_DIRECTORY);

export const allowAnonymousOption = (): Option =>
  new Option(
    "--allow-anonymous",
    "with --listen: serve an address other than loopback without authentication",
  );

export const exporterSiteOption = (): Option =>
  new Option(
    "--site <name>",
    "with --listen: use this site's certificate and require one from clients, if the workload uses TLS",
  );

export const joinOption = (): Option =>
  new Option(
    "--join <file>",
    "file with the join token; the first site of a new workload creates one instead",
  );

export const outputOption = (formats: readonly string[] = ["text", "json"]): Option =>
  new Option("-o, --output <format>", "output format").choices(formats).default("text");

export const evidenceOption = (): Option =>
  new Option("--evidence <directory>", "evidence directory (default: $OUTLAST_EVIDENCE or ./evidence)");

export const verboseOption = (): Option =>
  new Option("--verbose", "also print each site's events, and the clients' results every second");

/** Returns the names of the options that were given on the command line. */
export const givenOptions = (command: Command): string[] =>
  Object.keys(command.opts()).filter((name) => command.getOptionValueSource(name) === "cli");

export const seedOption = (): Option =>
  new Option("--seed <n>", "random seed; the same seed generates the same load").argParser(
    numberBetween(0, SEED_MAX),
  );

export const deadlineOption = (): Option =>
  new Option("--deadline <ms>", "client timeout; later responses count as failures")
    .argParser(numberBetween(10, 60_000))
    .default(DEFAULT_CLIENT_TIMEOUT_MS);

const DAY_MS = 86_400_000;

/** Parses a positive duration into whole milliseconds. */
export const durationUpToDays =
  (daysMax: number, example: string) =>
  (text: string): number => {
    const ms = parseDurationMs(text.trim());
    if (ms !== null && ms > 0 && ms <= daysMax * DAY_MS) return Math.ceil(ms);
    throw new InvalidArgumentError(
      `expected a positive duration of at most ${daysMax}d, such as "${example}"`,
    );
  };

export const searchTimeoutOption = (): Option =>
  new Option(
    "--search-timeout <duration>",
    "time limit of the search for missing or unlocked backup files (default: 20s)",
  ).argParser(durationUpToDays(1, "10m"));

/** An option for positive controls or for Outlast's own processes, which the help omits. */
export const hiddenOption = (flags: string, description?: string): Option =>
  new Option(flags, description).hideHelp();

export const notifyOption = (): Option =>
  new Option("--notify <file>", "send notifications as this file's 'notify' setting says");
