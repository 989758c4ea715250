// `outlast drill run SCENARIO`: injects a real fault under client load, and reports what the clients saw.
import { Argument, Command, Option } from "commander";
import { usageError } from "../../../core/outcome.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { isRecipePlan, type RecipePlan } from "../../../core/plan/recipe-plan.ts";
import type { DrillResult } from "../../../core/results/drill-result.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { type DrillSeriesOptions, runDrillSeries } from "../../../verify/sessions/drill-series.ts";
import type { LabFault } from "../../../verify/sites/lab/faults/fault.ts";
import { DRILL_SCENARIOS, scenarioNamed } from "../../../verify/sites/lab/scenarios.ts";
import { loadLabPlan, loadPlan, readPlanText } from "../../../plan/load.ts";
import { MEASUREMENT_CLIENT_KINDS } from "../../../verify/sites/external/measurement.ts";
import { interruptSignal, persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { confirmWorkloadName, requireWorkloadName } from "../../confirm.ts";
import {
  imageOption,
  kubernetesOption,
  linksOption,
  manifestsOption,
  provisionClustersIfRequested,
} from "../../options/lab.ts";
import { listOf, numberBetween } from "../../options/parsers.ts";
import { DRILL_OUTPUTS, type DrillOutput } from "../../../verify/sessions/format-drills.ts";
import { profilesOption } from "../../options/profiles.ts";
import { printDrills } from "../../print-drills.ts";
import { evidenceCommands } from "./drill-evidence.ts";
import { partitionTableCommand } from "./drill-partition-table.ts";
import {
  certificatesOption,
  deadlineOption,
  evidenceOption,
  givenOptions,
  hiddenOption,
  outputOption,
  planOption,
  seedOption,
  verboseOption,
  TOKEN_VARIABLE,
} from "../../options/shared.ts";
import { suggestValues } from "../../completion/suggest.ts";
import type { ServerDrillOptions } from "../../../verify/sessions/server-drill.ts";
import {
  DRILL_LOCATIONS,
  type DrillLocation,
  rejectInapplicableOptions,
  rejectOptionsForApplications,
  rejectOptionsForPlan,
} from "../../options/drill-locations.ts";
import { withDrillProofs } from "../../../verify/proof/drill.ts";
import { noProofRecordsError } from "../../../verify/proof/load-subject.ts";
import { hasApplicationBackups } from "../../../deploy/kubernetes/application-backups/check/detect.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";

interface RunOptions
  extends ServerDrillOptions,
    Omit<DrillSeriesOptions, "isRateExplicit">,
    CertificatesOption {
  readonly on: DrillLocation;
  /** True stands for the plan's own repository. */
  readonly fromBackup?: string | true;
  readonly directory: string;
  readonly tokenFile?: string;
  /** The workload's name, as confirmation in advance. */
  readonly workload?: string;
  readonly by?: string;
  readonly clearFailures?: boolean;
  readonly output: DrillOutput;
}

async function runOnServers(plan: Plan, scenario: string, options: RunOptions): Promise<DrillResult> {
  const servers = await import("../../../verify/sessions/server-drill.ts");
  const { operatorName, readTokenFile } = await import("../../agent-requests.ts");
  servers.requireDrillAllowed(plan, options.file, scenario);
  rejectUnknownSites(plan, { "--site": options.site });
  requireWorkloadName(plan.name, options.workload, "drill run");
  if (options.site !== undefined) servers.refuseOwnSite(plan, options.site);
  const url = options.target ?? servers.defaultDrillTarget(plan);
  await loadTlsIdentity(plan, options, null, clock);
  const token = await readTokenFile(options.tokenFile);
  const signal = interruptSignal();
  const confirm = async () => {
    if (options.workload === undefined) await confirmWorkloadName(plan.name, signal);
  };
  return await servers.drillOnServers(
    plan,
    url,
    options,
    { by: operatorName(options.by), token, confirm },
    signal,
  );
}

async function runInLabs(
  labPlan: Plan | RecipePlan,
  fault: LabFault,
  options: RunOptions,
  explicitOptions: readonly string[],
): Promise<DrillResult[]> {
  rejectOptionsForPlan(isRecipePlan(labPlan), explicitOptions);
  const { fromBackup } = options;
  if (fromBackup === undefined && explicitOptions.includes("directory"))
    throw usageError("--directory applies only to a drill from a backup", "--directory", "add --from-backup");
  // A second Ctrl-C must not leave a copy of the user's data behind.
  const signal = fromBackup === undefined ? interruptSignal() : persistentInterruptSignal();
  const clusters = (plan: Plan) => provisionClustersIfRequested(options, plan, signal);
  const defaults = {
    isRateExplicit: explicitOptions.includes("rate"),
    extendsHold: !explicitOptions.includes("hold"),
    hasDefaultProfiles: !explicitOptions.includes("profiles"),
  };
  if (!isRecipePlan(labPlan)) {
    const userData =
      fromBackup === undefined
        ? undefined
        : await (await import("../../options/from-backup.ts")).userDataOf(
            fromBackup,
            options,
            labPlan,
            signal,
          );
    return await runDrillSeries(fault, { ...options, ...defaults, userData }, clusters, signal, labPlan);
  }
  const { runRecipeSeries } = await import("../../../verify/sessions/recipe-commands.ts");
  return await runRecipeSeries(labPlan, fault, { ...options, ...defaults }, signal);
}

async function runScenario(name: string, options: RunOptions, command: Command): Promise<void> {
  const fault = scenarioNamed(name);
  const explicitOptions = givenOptions(command);
  // A pipe can be read only once, and a missing file is reported after a mistake in the options.
  const text = ((await fileSize(options.file)) ?? 0) > 0 ? await readPlanText(options.file) : "";
  if (hasApplicationBackups(text)) {
    rejectOptionsForApplications(explicitOptions);
    const { runApplicationDrill } = await import(
      "../../../deploy/kubernetes/application-backups/drill/start.ts"
    );
    process.exitCode = await runApplicationDrill(name, text, options, interruptSignal());
    return;
  }
  rejectInapplicableOptions(options.on, explicitOptions);
  const plan = await (options.on === "servers" ? loadPlan : loadLabPlan)(options.file);
  if (options.clearFailures === true && plan.proof === undefined) throw noProofRecordsError(options.file);
  const report = (results: readonly DrillResult[]) => printDrills(results, options);
  const inLabs = () => runInLabs(plan, fault, options, explicitOptions);
  const run =
    options.on === "servers" && !isRecipePlan(plan)
      ? async () => [await runOnServers(plan, name, options)]
      : inLabs;
  const hold = explicitOptions.includes("hold") ? options.hold : null;
  await withDrillProofs({ ...options, plan, scenario: name, hold }, run, report);
}

export function build(): Command {
  const command = new Command("drill").description(
    "Inject a failure under client load, and measure RTO and RPO",
  );
  command.enablePositionalOptions();
  command
    .command("run")
    .description("Run a failure scenario in a temporary lab or on the plan's servers, and keep the evidence")
    .addArgument(
      suggestValues(new Argument("<scenario>", `one of: ${[...DRILL_SCENARIOS.keys()].join(", ")}`), [
        ...DRILL_SCENARIOS.keys(),
      ]),
    )
    .addOption(planOption())
    .addOption(
      new Option(
        "--on <place>",
        "where to run the drill; 'servers' means the plan's live servers (docs/how-to/drills.md)",
      )
        .choices(DRILL_LOCATIONS)
        .default("lab"),
    )
    .option("--site <site>", "site to inject the fault into (default: the leader's site)")
    .option("--peer <site>", "the second site, for faults between two sites")
    .option("--process <name>", "with a recipe: the process to kill or freeze (default: the site's first)")
    .option("--runs <n>", "number of runs; the median and the worst are reported", numberBetween(1, 1000), 1)
    .addOption(seedOption())
    .option("--rate <n>", "operations per second, per region and profile", numberBetween(1, 10_000), 20)
    .addOption(deadlineOption())
    .addOption(profilesOption(["kernel", "dns", "pinned"]))
    .option("--before <s>", "seconds of load before the fault", numberBetween(1, 600), 5)
    .option(
      "--hold <s>",
      "duration of the fault in seconds; in a lab, the default grows with the plan's estimated RTO, or lasts until a recipe has recovered",
      numberBetween(1, 600),
      10,
    )
    .option("--after <s>", "minimum seconds of load after recovery", numberBetween(2, 600), 4)
    .addOption(
      new Option(
        "--from-backup [source]",
        "start the sites from your data: a rehearsal file, whose application runs too, or a dump or repository (default: the plan's repository)",
      ).conflicts(["disks", "kubernetes"]),
    )
    .option(
      "--directory <directory>",
      "with --from-backup: where the copies of the data are made",
      "/var/tmp",
    )
    .option(
      "--clear-failures",
      "with spec.proof: count a pass as the retest of this scenario's failures, even if it is easier; the audit report shows this",
    )
    .addOption(evidenceOption())
    .addOption(verboseOption())
    .option(
      "--target <url>",
      "with --on servers or an ApplicationBackup: URL that the clients connect to (default: the plan's host name)",
    )
    .option(
      "--application <file>",
      "with --target: YAML description of an http:// target, as for 'outlast measure'",
    )
    .addOption(
      new Option(
        "--clients <list>",
        `with --on servers, a recipe or an ApplicationBackup: client types, separated by commas: ${MEASUREMENT_CLIENT_KINDS.join(", ")}`,
      )
        .argParser(listOf("client type", MEASUREMENT_CLIENT_KINDS))
        .default(["new-connection", "pool"]),
    )
    .addOption(
      new Option(
        "--token-file <path>",
        "with --on servers: file with an agent's token; not needed with a user certificate",
      ).env(TOKEN_VARIABLE),
    )
    .addOption(certificatesOption())
    .option("--workload <name>", "with --on servers: the workload name, to skip the confirmation prompt")
    .option("--by <name>", "with --on servers: operator name to record (default: the current user)")
    .addOption(
      new Option(
        "--disks <kind>",
        "storage for the sites' data (default: what the scenario needs); 'loop' is ext4 that can lose power, and needs root",
      ).choices(["memory", "loop"]),
    )
    .addOption(linksOption())
    .addOption(kubernetesOption())
    .addOption(manifestsOption())
    .addOption(imageOption())
    .addOption(hiddenOption("--unsafe-no-fsync", "the engine acknowledges writes that are not on disk"))
    .addOption(hiddenOption("--unsafe-stale-reads", "front-ends read without a quorum"))
    .addOption(
      hiddenOption("--unsafe-delete-acknowledged", "an acknowledged write is deleted before the read-back"),
    )
    .addOption(hiddenOption("--unsafe-hold-copies", "volume snapshots are replicated only once an hour"))
    .addOption(hiddenOption("--unsafe-clock-apart", "the clock of the plan's first site is a minute ahead"))
    .addOption(hiddenOption("--unsafe-split-transfers", "the halves of a transfer commit separately"))
    .addOption(hiddenOption("--unsafe-no-hints", "Cassandra's hinted handoff is disabled"))
    .addOption(outputOption(DRILL_OUTPUTS))
    .action(runScenario);
  for (const sub of [partitionTableCommand(), ...evidenceCommands()]) command.addCommand(sub);
  return command;
}
