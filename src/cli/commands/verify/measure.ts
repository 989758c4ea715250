// `outlast measure URL`: runs clients against a user-managed database while its owner injects a fault, and reports what
// they saw. It installs nothing in the database, and removes its test data.
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { usageError } from "../../../core/outcome.ts";
import type { DrillResult } from "../../../core/results/drill-result.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { parseDurationMs } from "../../../core/text/units.ts";
import {
  cleanMeasurements,
  finishMeasurement,
  type FinishMeasurementOptions,
  type MeasurementOptions,
  runMeasurement,
} from "../../../verify/sessions/measure.ts";
import {
  cleanSites,
  runSitesMeasurement,
  type SitesOptions,
} from "../../../verify/sessions/measure-sites.ts";
import { DRILL_ACCOUNT_COUNT } from "../../../core/drill-accounts.ts";
import { MEASUREMENT_CLIENT_KINDS } from "../../../verify/sites/external/measurement.ts";
import { evidenceDirectory } from "../../../platform/runtime/directories.ts";
import { rejectConflictingOptions, requireUrlOrSites } from "../../options/measure-conflicts.ts";
import { collect, listOf, numberBetween, parseHostAndPort } from "../../options/parsers.ts";
import { parseObjectives } from "../../options/objective.ts";
import { DRILL_OUTPUTS, type DrillOutput } from "../../../verify/sessions/format-drills.ts";
import { findRunningMeasurement } from "../../../verify/sessions/find-measurements.ts";
import { appendMarker } from "../../../verify/sessions/markers.ts";
import {
  deadlineOption,
  evidenceOption,
  givenOptions,
  outputOption,
  seedOption,
  verboseOption,
} from "../../options/shared.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { parseRecordsLocation } from "../../../storage/proof/location.ts";
import { STORE_TIMEOUT_MS } from "../../../storage/proof/record.ts";
import { deliverRecords } from "../../../storage/proof/unsent.ts";
import { measurementProof } from "../../../verify/proof/measurement.ts";
import { recordsOptions } from "../../options/records.ts";
import { prompt } from "../../confirm.ts";
import { printDrills } from "../../print-drills.ts";

interface OutputOptions {
  readonly evidence?: string;
  readonly output: DrillOutput;
  readonly name?: string;
  readonly records?: string;
  readonly credentialsFile?: string;
}

/** Without objectives, a measurement succeeds if all figures are known. */
const exitCodeWithoutObjectives = ({ status }: DrillResult): number =>
  status.conclusive &&
  status.rtoMs !== null &&
  status.recoveryTimeMs.worst !== null &&
  status.lostAcknowledgedWrites !== null
    ? 0
    : 5;

/** Checks the options at once. The returned function prints a result, and stores its record if they ask for one. */
function resultReporter(options: OutputOptions): (result: DrillResult, end: string | null) => Promise<void> {
  const { name, records, credentialsFile } = options;
  if ((name === undefined) !== (records === undefined))
    throw usageError(
      "a proof record needs a name and a location",
      "--name, --records",
      "give both, as in --name shop --records /mnt/records",
    );
  const subject =
    name === undefined ? null : { name, location: parseRecordsLocation(records ?? "", credentialsFile) };
  return async (result, end) => {
    printDrills([result], options);
    if (result.status.objectives.length === 0) process.exitCode = exitCodeWithoutObjectives(result);
    if (subject !== null)
      await withTimeout(STORE_TIMEOUT_MS, null, (signal) =>
        deliverRecords(subject, [measurementProof(subject.name, result, end)], signal),
      );
  };
}

const TOKEN_VARIABLE = "OUTLAST_MEASURE_TOKEN";
const TOKEN_FORMAT = /^[0-9a-f]{32}$/;

/** Prompts for the token unless it is given, so that it need not appear in the process list or the shell's history. */
async function readToken(given: string | undefined): Promise<string> {
  const token = (given ?? (process.stdin.isTTY ? await prompt("Token: ", process.stderr) : "")).trim();
  if (TOKEN_FORMAT.test(token)) return token;
  throw usageError(
    "--join requires the 32-character token that the first machine printed",
    "--join",
    `enter it at a terminal, or set ${TOKEN_VARIABLE}`,
  );
}

async function measure(
  url: string | undefined,
  options: MeasurementOptions & SitesOptions & OutputOptions,
  command: Command,
): Promise<void> {
  requireUrlOrSites(url, options.site.length, "outlast measure");
  rejectConflictingOptions(givenOptions(command));
  const report = resultReporter(options);
  const token = options.join === undefined ? {} : { token: await readToken(options.token) };
  const result = await (url === undefined
    ? runSitesMeasurement(options)
    : runMeasurement(url, { ...options, ...token }));
  if (result === null) return;
  await report(result, clock.wall());
  // Convergence is always an objective of several sites, but does not cover the other figures.
  if (options.objective === undefined && process.exitCode === 0)
    process.exitCode = exitCodeWithoutObjectives(result);
}

async function clean(
  url: string | undefined,
  options: Pick<SitesOptions, "site"> & { readonly application?: string; readonly evidence?: string },
  command: Command,
): Promise<void> {
  requireUrlOrSites(url, options.site.length, "outlast measure clean");
  rejectConflictingOptions(givenOptions(command));
  await (url === undefined ? cleanSites(options, printLine) : cleanMeasurements(url, options, printLine));
}

async function mark(
  event: "fault" | "heal" | "end",
  id: string | undefined,
  options: Pick<OutputOptions, "evidence">,
): Promise<void> {
  const measurement = await findRunningMeasurement(options.evidence ?? evidenceDirectory(), id);
  await appendMarker(measurement.directory, event, clock);
  printProgress(`marked ${event === "end" ? "the end" : event} in measurement ${measurement.id}`);
}

/** A history counts nanoseconds, which a number holds exactly for 104 days. */
const DURATION_MAX_DAYS = 100;

function seconds(text: string): number {
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1_000 : parseDurationMs(text);
  if (ms === null || ms <= 0) throw new InvalidArgumentError("expected a duration: 90, 90s, 15m, 2h");
  if (ms > DURATION_MAX_DAYS * 86_400_000)
    throw new InvalidArgumentError(`the limit is ${DURATION_MAX_DAYS} days`);
  return ms / 1_000;
}

function replica(text: string, previous: MeasurementOptions["replica"]): MeasurementOptions["replica"] {
  const [, name, url] = /^([a-z0-9][a-z0-9-]{0,29})=(.+)$/is.exec(text) ?? [];
  if (name === undefined || url === undefined) throw new InvalidArgumentError("expected NAME=URL");
  if (previous.some((one) => one.name === name))
    throw new InvalidArgumentError(`replica ${name} is given twice`);
  return [...previous, { name, target: url }];
}

function site(text: string, previous: SitesOptions["site"]): SitesOptions["site"] {
  const [, name, url] = /^([a-z][a-z0-9-]{0,29})=(.+)$/s.exec(text) ?? [];
  if (name === undefined || url === undefined)
    throw new InvalidArgumentError(
      "expected NAME=URL, with a name of lower-case letters, digits and hyphens",
    );
  if (previous.some((one) => one.name === name))
    throw new InvalidArgumentError("each site needs its own name");
  return [...previous, { name, target: url }];
}

const siteOption = (description: string) =>
  new Option("--site <name=url>", description).argParser(site).default([], "none");

/** All accounts are read ten times a second, and the checkers keep their whole history in memory. */
const ACCOUNTS_MAX = 1_000;

function accountCount(text: string): number {
  if (/^\d+$/.test(text)) return numberBetween(1, ACCOUNTS_MAX)(text);
  throw new InvalidArgumentError(`expected a whole number from 1 to ${ACCOUNTS_MAX}`);
}

const application = () =>
  new Option(
    "--application <file>",
    "for an http:// target: YAML file that describes how to write and list ids",
  );

const recorded = (name: string): Command =>
  recordsOptions("the exercise").reduce((command, option) => command.addOption(option), new Command(name));

export function build(): Command {
  return recorded("measure")
    .enablePositionalOptions()
    .description(
      "Measure the downtime (RTO) and data loss (RPO) of any database during a failure that you cause",
    )
    .argument(
      "[url]",
      "connection string: postgres://app@db.example.com/shop, 'host=db dbname=shop', or a JDBC URL",
    )
    .option("--rate <n>", "operations per second for each client type", numberBetween(0.1, 5_000), 20)
    .addOption(deadlineOption())
    .addOption(
      new Option(
        "--clients <list>",
        `client types, separated by commas: ${MEASUREMENT_CLIENT_KINDS.join(", ")}`,
      )
        .argParser(listOf("client type", MEASUREMENT_CLIENT_KINDS))
        .default([...MEASUREMENT_CLIENT_KINDS], "all"),
    )
    .addOption(
      new Option("--replica <name=url>", "also read this replica directly after the run (repeatable)")
        .argParser(replica)
        .default([], "none"),
    )
    .addOption(
      siteOption(
        "instead of a URL: one site of an active/active database; repeat it for each site to measure their divergence (docs/how-to/active-active.md#measure-your-own-database)",
      ),
    )
    .option(
      "--accounts <n>",
      "with --site: number of rows that all sites update",
      accountCount,
      DRILL_ACCOUNT_COUNT,
    )
    .option(
      "--settle <duration>",
      "with --site: how long to wait for replication before the load, and for convergence after it",
      seconds,
      60,
    )
    .option(
      "--objective <text>",
      "objectives that decide the exit code, such as 'rto 30s, rpo 0'; add 'pools' to apply the RTO to connection pools too",
      parseObjectives,
    )
    .option("--fault <command>", "shell command that injects the fault; without it, cause the fault yourself")
    .option(
      "--heal <command>",
      "shell command that reverts the fault; it also runs if Outlast is interrupted or killed",
    )
    .option("--before <duration>", "with --fault: duration of load before the fault", seconds, 5)
    .option(
      "--hold <duration>",
      "with --fault: time until --heal runs, or until the measurement ends",
      seconds,
      60,
    )
    .option("--after <duration>", "with --heal: duration of load after healing", seconds, 10)
    .option(
      "--duration <duration>",
      "stop after this time (default: run until q or Ctrl-C is pressed)",
      seconds,
    )
    .addOption(application())
    .option("--place <name>", "name of this client location (default: the host name)")
    .option(
      "--listen <[host:]port>",
      "let clients on other machines join over TLS (default host: 127.0.0.1)",
      parseHostAndPort,
    )
    .option(
      "--wait <duration>",
      "with --listen: how long to wait for the other machines' histories at the end",
      seconds,
      60,
    )
    .option("--join <host:port>", "join a measurement that another machine started", parseHostAndPort)
    .addOption(
      new Option(
        "--token <token>",
        "with --join: the token that the first machine printed (default: prompt for it)",
      ).env(TOKEN_VARIABLE),
    )
    .option(
      "--alone <duration>",
      "with --join: how long to continue if the first machine stops responding",
      seconds,
      1_800,
    )
    .addOption(evidenceOption())
    .addOption(seedOption())
    .addOption(verboseOption())
    .addOption(outputOption(DRILL_OUTPUTS))
    .action(measure)
    .addCommand(
      new Command("mark")
        .description(
          "Mark the fault, its repair or the end in a running measurement, from another terminal or a script",
        )
        .addArgument(new Argument("<event>", "the event to mark").choices(["fault", "heal", "end"]))
        .argument("[id]", "measurement id, if several are running")
        .addOption(evidenceOption())
        .action(mark),
    )
    .addCommand(
      recorded("finish")
        .description("Finish a measurement that was killed: read back its writes and check them")
        .argument("<id>", "measurement id, as 'outlast drill list' prints it")
        .option(
          "--target <url>",
          "the original connection string, if its password is not otherwise available",
        )
        .option(
          "--history <file>",
          "history from a joined machine that could not upload it (repeatable)",
          collect,
          [],
        )
        .addOption(evidenceOption())
        .addOption(outputOption(DRILL_OUTPUTS))
        .action(
          async (id: string, options: FinishMeasurementOptions & OutputOptions) =>
            await resultReporter(options)(await finishMeasurement(id, options), null),
        ),
    )
    .addCommand(
      new Command("clean")
        .description("Remove the data that killed measurements left in a database")
        .argument("[url]", "connection string of the database")
        .addOption(siteOption("instead of a URL: one site of an active/active database (repeatable)"))
        .addOption(application())
        .addOption(evidenceOption())
        .action(clean),
    );
}
