// `outlast init`: chooses a strategy for the given sites and objectives, and writes a commented plan.
import { Command, Option } from "commander";
import { definiteError, orThrow, usageError } from "../../../core/outcome.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { readConnectionString } from "../../../engines/shared/read-connection-string.ts";
import { SURVEYED_ENGINES } from "../../../engines/table.ts";
import { choosePlan } from "../../../plan/design/choose.ts";
import { noPlanError, planText, reportDocument, reportLines } from "../../../plan/design/describe-choice.ts";
import { KILOMETRE_RULE } from "../../../plan/design/distances.ts";
import { assertPlanWritable, STANDARD_OUTPUT, writePlanFile } from "../../../plan/design/plan-file.ts";
import {
  collectRequirements,
  INIT_ENGINES,
  missingOptions,
  type RequirementOptions,
  type SurveyedEngine,
} from "../../../plan/design/requirements.ts";
import { DEFAULT_DECISION_MS, VARIANT_IDS, type VariantId } from "../../../plan/design/variants.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../../platform/runtime/directories.ts";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { hasTerminal, openTerminalPrompts } from "../../../platform/runtime/terminal.ts";
import { collect, numberBetween } from "../../options/parsers.ts";
import { outputOption } from "../../options/shared.ts";

interface Options extends RequirementOptions {
  readonly file: string;
  readonly force?: true;
  readonly strategy?: VariantId;
  readonly from?: string;
  readonly sample: number;
  readonly output: "text" | "json";
}

const COMMAND = "outlast init";

function stopIfInterrupted(signal: AbortSignal): void {
  if (signal.aborted)
    throw definiteError(
      "INTERRUPTED",
      130,
      "interrupted; nothing was written",
      COMMAND,
      "run the command again",
    );
}

async function surveyDatabase(
  from: string,
  { sample }: Options,
  signal: AbortSignal,
): Promise<SurveyedEngine> {
  const where = `${COMMAND} --from`;
  const url = readConnectionString(from, where);
  const surveyor = SURVEYED_ENGINES.find(({ schemes }) => schemes.includes(url.scheme));
  if (surveyor === undefined) {
    const schemes = SURVEYED_ENGINES.map(({ schemes: [scheme] }) => `${scheme}://`).join(", ");
    throw usageError(
      `only ${schemes} can be read`,
      where,
      "give --engine, --data-size and --change-rate instead",
    );
  }
  printProgress(`Reading the database, and sampling its write rate for ${sample} s`);
  const { env, home } = driverEnvironment();
  const outcome = await (await surveyor.survey())(
    { url, env, home, sampleMs: sample * 1_000, clock: systemClock },
    signal,
  );
  stopIfInterrupted(signal);
  return { engine: surveyor.engine, survey: orThrow(outcome) };
}

async function init(options: Options): Promise<void> {
  const { file, force = false, from, strategy } = options;
  const missing = missingOptions(options, from !== undefined);
  if (missing.length > 0 && !hasTerminal())
    throw usageError("there is no terminal to ask questions on", COMMAND, `give ${missing.join(", ")}`);
  const isStdout = file === STANDARD_OUTPUT;
  if (isStdout && options.output === "json")
    throw usageError("-f - and -o json both use standard output", COMMAND, "omit one of them");
  if (!isStdout) await assertPlanWritable(file, force);
  const signal = interruptSignal();
  const surveyed = from === undefined ? null : await surveyDatabase(from, options, signal);
  using prompts = openTerminalPrompts(COMMAND, signal);
  const requirements = await collectRequirements(options, surveyed, prompts);
  const choice = await choosePlan(requirements, strategy);
  const report = { ...choice, requirements, survey: surveyed?.survey ?? null, file };
  stopIfInterrupted(signal);
  const text = choice.chosen === null ? null : planText(choice.chosen, report);
  if (text !== null && isStdout) process.stdout.write(text);
  else if (text !== null) await writePlanFile(file, text, force);
  if (options.output === "json") printJson(reportDocument(report));
  else for (const line of reportLines(report)) (isStdout ? printProgress : printLine)(line);
  if (choice.chosen === null) throw noPlanError(choice, strategy);
}

export function build(): Command {
  return new Command("init")
    .description(
      "Choose a strategy for your sites and objectives, and write a plan. On a terminal, missing options are asked for. The exit code is 1 if no strategy meets the objectives.",
    )
    .option("-f, --file <plan>", "plan file to write, or - for standard output", "plan.yaml")
    .option("--force", "replace the file if it exists")
    .option("--name <name>", "name of the workload", "app")
    .option("--sites <list>", "sites as NAME or NAME:REGION, separated by commas, the primary's first")
    .option("--witness <site>", "a site that may only vote, and holds no data")
    .option(
      "--distance <distance>",
      `round trip (10ms) or distance (480km: ${KILOMETRE_RULE.replace(", rounded up", "")}) of every pair of sites, or of one as SITE,SITE=10ms; repeatable`,
      collect,
    )
    .option("--engine <engine>", `one of ${INIT_ENGINES.join(", ")}`)
    .option("--rto <duration>", "longest acceptable downtime")
    .option("--rpo <duration>", "longest span of writes that may be lost")
    .addOption(
      new Option("--survive <domain>", "failure to survive").choices(["site", "region"]).default("site"),
    )
    .option("--data-size <size>", "size of the data, such as 200GiB")
    .option("--change-rate <rate>", "rate at which the log is written, such as 2MiB/s")
    .option(
      "--decision-time <duration>",
      "time for an operator to start a manual failover",
      formatDurationMs(DEFAULT_DECISION_MS),
    )
    .addOption(
      new Option("--strategy <name>", "use this strategy, if it meets the objectives").choices(VARIANT_IDS),
    )
    .option(
      "--allow-unprotected-writes",
      "if a failure leaves no synchronous standby, let writes continue without one (whenReplicaLost: continue)",
    )
    .option("--from <url>", "read the version, size, write rate and replicas of a running PostgreSQL server")
    .option("--sample <s>", "seconds for which --from samples the write rate", numberBetween(1, 600), 10)
    .addOption(outputOption())
    .action(init);
}
