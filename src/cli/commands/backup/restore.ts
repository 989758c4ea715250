// `outlast restore`: restores a backup into a separate directory, without touching the live database;
// docs/how-to/restore.md.
import { Command, InvalidArgumentError, Option } from "commander";
import { definiteError, usageError } from "../../../core/outcome.ts";
import { printJson, printProgress } from "../../../platform/runtime/print.ts";
import type { RestoreDelivery } from "../../../engines/backup/contract.ts";
import { validateRecoveryOptions } from "../../../engines/postgresql/backup/delivery/recovery-options.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import type { InPlaceConfirmation } from "../../../storage/backup/restore/in-place.ts";
import { restoreFromRepository } from "../../../storage/backup/restore/restore-from-repository.ts";
import { confirmWorkloadName } from "../../confirm.ts";
import { collect } from "../../options/parsers.ts";
import { recoveryTargetFlag, recoveryTargetOptions } from "../../options/recovery-target.ts";
import {
  selectBackups,
  deletedOption,
  type RepositoryOptions,
  repositoryOptions,
} from "../../options/repository.ts";
import { restoreGroup } from "../../../storage/backup/restore/restore-group.ts";
import {
  parseQueryOption,
  type RecoveryTargetOptions,
} from "../../../storage/backup/restore/recovery-target.ts";
import { isRealRoot } from "../../../platform/linux/real-root.ts";
import { useStandardUmask } from "../../../platform/runtime/standard-environment.ts";
import { printRestoreResult, restoreResultJson } from "../../../storage/backup/output/restore-messages.ts";
import { backupArgument, type BackupSourceOptions, dumpOptions } from "../../options/backup-source.ts";
import { givenOptions, outputOption } from "../../options/shared.ts";
import { problemsExitCode } from "../../../core/problem.ts";

interface Options extends RepositoryOptions, RecoveryTargetOptions, BackupSourceOptions {
  readonly to: string;
  readonly replacement?: boolean;
  readonly recoveryOption?: Readonly<Record<string, string>>;
  readonly query: readonly string[];
  readonly output: "text" | "json";
  readonly dryRun?: boolean;
  readonly together?: boolean;
  /** The workload's name, or true to prompt for it. */
  readonly over?: string | true;
}

/** These apply to both a repository and a dump. */
const COMMON_OPTIONS = ["to", "output", "passwordFile", "credentialsFile", "workload"];

function settingFrom(text: string, previous: Readonly<Record<string, string>> = {}): Record<string, string> {
  const [, name, value] = /^\s*([A-Za-z_][\w.-]*)\s*=(.*)$/s.exec(text) ?? [];
  if (name !== undefined && value !== undefined)
    return { ...previous, [name.toLowerCase().replaceAll("-", "_")]: value };
  throw new InvalidArgumentError("expected NAME=VALUE, such as primary_conninfo='host=db1 user=replicator'");
}

function deliveryOf(
  { standby, replacement, over, recoveryOption = {} }: Options,
  targetFlag: string | null,
): RestoreDelivery {
  if (standby === true && targetFlag !== null)
    throw usageError(
      "a standby follows its primary and does not stop at a target",
      `--standby, ${targetFlag}`,
      "omit one of them",
    );
  return {
    role: standby === true ? "standby" : (over ?? replacement) === undefined ? "copy" : "replacement",
    settings: recoveryOption,
  };
}

function refuseWithTogether(options: Options, targetFlag: string | null): void {
  if (options.over !== undefined)
    throw usageError("--over replaces one database, not a group", "--together", "omit --over");
  const { query, backup, timeline, cluster, standby, replacement, recoveryOption } = options;
  if (
    query.length > 0 ||
    (targetFlag ?? "--target-time") !== "--target-time" ||
    (backup ?? timeline ?? cluster ?? standby ?? replacement ?? recoveryOption) !== undefined
  )
    throw usageError(
      "--together restores all members to one point in time and runs the plan's validation queries",
      "--together",
      "give that time with --target-time, and omit the other options",
    );
}

function checkWorkloadName(workload: string, name: string | true): void {
  if (name === workload) return;
  if (name === true && process.stdin.isTTY && process.stderr.isTTY) return;
  throw definiteError(
    name === true ? "NOT_AGREED" : "UNKNOWN_WORKLOAD",
    4,
    name === true
      ? "the workload name is required as confirmation, but there is no terminal"
      : `the backups do not belong to workload "${name}"`,
    "outlast restore --over",
    `nothing was changed; confirm with the workload name: --over ${workload}`,
  );
}

/** `name` is the workload's name from `--over`, or true to prompt for it. */
const inPlaceConfirmation = (name: string | true, signal: AbortSignal): InPlaceConfirmation => ({
  check: (workload) => checkWorkloadName(workload, name),
  confirm: async (workload) => {
    if (name === true) await confirmWorkloadName(workload, signal);
  },
});

async function restore(backup: string | undefined, options: Options, command: Command): Promise<void> {
  if (isRealRoot()) useStandardUmask();
  const isOfDump = (backup ?? options.fetch) !== undefined;
  const misplaced = command.options.filter(
    (option) =>
      givenOptions(command).includes(option.attributeName()) &&
      !COMMON_OPTIONS.includes(option.attributeName()) &&
      dumpOptions().some(({ long }) => long === option.long) !== isOfDump,
  );
  if (misplaced.length > 0)
    throw usageError(
      isOfDump
        ? "these options apply only to a repository, which is given with -f or --repository"
        : "these options apply only to a dump",
      misplaced.map(({ long }) => long).join(", "),
      isOfDump ? "omit them" : "give the dump's location as the argument",
    );
  if (isOfDump) return await (await import("./restore-dump.ts")).restoreFromDump(backup, options);
  const signal = interruptSignal();
  const targetFlag = recoveryTargetFlag(options);
  const delivery = deliveryOf(options, targetFlag);
  validateRecoveryOptions(delivery); // Validate before anything is downloaded.
  const queries = options.query.map((text) => parseQueryOption(text, "--query"));
  if (options.targetTime !== undefined) printProgress(`recovery target: ${options.targetTime}`);
  if (options.together === true) {
    refuseWithTogether(options, targetFlag);
    process.exitCode = problemsExitCode(await restoreGroup(await selectBackups(options), options, signal));
    return;
  }
  const request = {
    ...options,
    delivery,
    queries,
    inPlace: options.over === undefined ? null : inPlaceConfirmation(options.over, signal),
  };
  const outcome = await restoreFromRepository(await selectBackups(options), request, signal);
  const { problems = [] } = outcome.kind === "restored" ? outcome.report : outcome;
  process.exitCode = problemsExitCode(problems);
  if (options.output === "json")
    return printJson(outcome.kind === "restored" ? restoreResultJson(outcome.report) : outcome.report);
  if (outcome.kind === "planned") return;
  if (outcome.canRestoreRows)
    printProgress(
      `to list the rows that the live database lacks: outlast restore-rows --from ${shellQuote(outcome.report.folder)} --into URL --dry-run`,
    );
  printRestoreResult(outcome.report, queries);
}

export function build(): Command {
  const command = new Command("restore").description(
    "Restore a backup or a dump into a new directory, optionally to a point in time (PITR)",
  );
  for (const option of [
    ...repositoryOptions(),
    deletedOption(),
    ...recoveryTargetOptions(),
    ...dumpOptions(),
  ])
    command.addOption(option);
  return command
    .addArgument(backupArgument())
    .requiredOption("--to <directory>", "destination directory; it must be empty or not exist")
    .addOption(
      new Option(
        "--replacement",
        "keep the original settings, because this server replaces production",
      ).conflicts("standby"),
    )
    .option("--standby", "leave the server in recovery, as a standby with its original settings")
    .option(
      "--recovery-option <name=value>",
      "add this setting to the restored server (repeatable)",
      settingFrom,
    )
    .addOption(
      new Option(
        "--query <database: query>",
        "run this validation query on the restored database (repeatable)",
      )
        .argParser(collect)
        .default([] as string[], "none"),
    )
    .option(
      "--together",
      "restore all members of the plan's backup group to the same point in time, each into its own subdirectory",
    )
    .option(
      "--over [workload]",
      "replace the stopped database in --to, keeping its old data; give the workload name to skip the confirmation prompt",
    )
    .option("--dry-run", "show what would be restored and the estimated duration")
    .addOption(outputOption())
    .action(restore);
}
