// `outlast install`: installs a site or a client region's gateway on this machine;
// docs/how-to/install.md.
import { Command } from "commander";
import { definiteError, OutlastError, usageError } from "../../../core/outcome.ts";
import { hostMemberName } from "../../../core/plan/east-west.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { installOnThisMachine, type InstallOptions } from "../../../deploy/systemd/install.ts";
import type { InstallTarget } from "../../../deploy/systemd/layout.ts";
import { planMember, requireEastWest } from "../../../network/east-west/plan/plan-members.ts";
import { checkLabPlan, loadAddressedRoutingPlan } from "../../../plan/load.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { useStandardUmask } from "../../../platform/runtime/standard-environment.ts";
import { joinOption, planOption } from "../../options/shared.ts";
import { installTimer } from "../../../deploy/systemd/timers.ts";
import { isRegularFile, isRehearsalFile, loadProofFile } from "../../../verify/proof/load-subject.ts";
import { isRecipePlan } from "../../../core/plan/recipe-plan.ts";
import type { ScheduledTest } from "../../../storage/proof/subject.ts";
import { join } from "node:path";
import { installWatchCommand } from "./install-watch.ts";

interface Options extends InstallOptions {
  readonly site?: string;
  readonly region?: string;
  readonly host?: string;
  readonly schedule?: boolean;
}

async function installSchedule(options: Options): Promise<void> {
  const { file, site, region, host, data } = options;
  if ((site ?? region ?? host ?? data) !== undefined)
    throw usageError(
      "a timer is installed separately from a site, gateway or host",
      "outlast install",
      "omit --site, --region, --host and --data",
    );
  if (!(await isRegularFile(file)))
    throw usageError(
      "the timer reads the file at each run, so it must be an existing regular file",
      file,
      "give the path of a plan or rehearsal file with -f",
    );
  const timer = await loadProofFile(file);
  if (timer.type === "rehearsal" && timer.subject?.scheduled.length === 1)
    await (await import("../../../verify/rehearsal/load.ts")).loadRehearsal(file);
  for (const test of timer.subject?.scheduled ?? [])
    if (test.type === "drill") await requireSupportedDrill(test, file);
  await installTimer(timer, options, printLine);
}

async function requireSupportedDrill({ scope, fromBackup }: ScheduledTest, file: string): Promise<void> {
  const { scenarioNamed } = await import("../../../verify/sites/lab/scenarios.ts");
  const { checkScenarioSupport } = await import("../../../verify/sites/lab/scenario-support.ts");
  const { checkRecipeScenario } = await import("../../../verify/sites/recipe/support.ts");
  const [plan, fault] = [await checkLabPlan(file), scenarioNamed(scope.subject ?? "")];
  const problem = isRecipePlan(plan)
    ? checkRecipeScenario(fault, plan, file)
    : checkScenarioSupport(plan, fault, file);
  if (problem !== null) throw new OutlastError(problem, 2);
  if (fromBackup === undefined || isRecipePlan(plan)) return;
  (await import("../../../verify/sites/lab/from-backup/support.ts")).requireDrillFromBackup(plan, fault);
  if (
    fromBackup !== true &&
    !(await isRehearsalFile(fromBackup)) &&
    !(await isRegularFile(join(fromBackup, "config")))
  )
    throw usageError(
      `${fromBackup} is neither a rehearsal file nor a repository`,
      "spec.proof.schedule.fromBackup",
      "correct the path; for a dump, write a rehearsal file with dump.timeQuery",
    );
  await (await import("../../options/from-backup.ts")).rehearsalOf(fromBackup, plan);
}

function selectInstallTarget(plan: RoutingPlan, { site, region, host, data, user }: Options): InstallTarget {
  const usage = (message: string, hint: string) => usageError(message, "outlast install", hint);
  if (host !== undefined) {
    if ((site ?? region ?? data ?? user) !== undefined)
      throw usage("a host only joins the tunnel", "omit --site, --region, --data and --user");
    planMember(requireEastWest(plan), hostMemberName(host));
    return { kind: "host", name: host };
  }
  if ((site === undefined) === (region === undefined))
    throw usage(
      "exactly one of --site and --region is required",
      "use --site to install a site, or --region to install a client region's gateway",
    );
  if (region !== undefined && data !== undefined)
    throw usage("--data does not apply to a gateway, which stores no data", "omit --data");
  if (region !== undefined && user !== undefined)
    throw usage(
      "--user does not apply to a gateway, which runs as root with network privileges only",
      "omit --user",
    );
  const target: InstallTarget =
    site === undefined ? { kind: "region", name: region ?? "" } : { kind: "site", name: site };
  const names = (target.kind === "site" ? plan.sites : plan.regions).map(({ name }) => name);
  if (!names.includes(target.name))
    throw definiteError(
      target.kind === "site" ? "UNKNOWN_SITE" : "UNKNOWN_REGION",
      2,
      `no ${target.kind} ${target.name} in plan ${plan.name}`,
      `--${target.kind}`,
      `use one of: ${names.join(", ")}`,
    );
  return target;
}

export function build(): Command {
  return new Command("install")
    .enablePositionalOptions()
    .description(
      "Install the systemd services of a site, a gateway or a watcher, or the timer of a scheduled test, on this machine",
    )
    .addOption(planOption("plan file with site addresses, or a rehearsal file").makeOptionMandatory(false))
    .option("--site <site>", "install this site: its agent, database and DNS server")
    .option("--region <region>", "install the gateway of this client region")
    .option("--host <host>", "install only the tunnel, for this entry of spec.eastWest.hosts")
    .addOption(joinOption())
    .option("--schedule", "install the timer of spec.proof.schedule; a rehearsal file implies this")
    .option("--data <directory>", "the site's data directory (default: /var/lib/outlast/agent/WORKLOAD)")
    .option(
      "--user <user>",
      "system user that runs the services (default: outlast, or the owner of an adopted server; for a timer, the owner of the file)",
    )
    .option("--dry-run", "show what would change, without changing anything")
    .addCommand(installWatchCommand())
    .action(async (options: Options, command: Command) => {
      // A mandatory option would also be required of the subcommand.
      if (command.getOptionValue("file") === undefined)
        command.error("error: required option '-f, --file <plan>' not specified", {
          code: "commander.missingMandatoryOptionValue",
        });
      useStandardUmask();
      if (options.schedule === true || (await isRehearsalFile(options.file)))
        return await installSchedule(options);
      const plan = await loadAddressedRoutingPlan(options.file);
      await installOnThisMachine(plan, selectInstallTarget(plan, options), options, printLine);
    });
}
