// `outlast backup`: takes, schedules, lists and verifies off-site backups; docs/how-to/backup.md.
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { printJson, printLine, printLines, printProgress } from "../../../platform/runtime/print.ts";
import { readBackupCatalogue } from "../../../engines/backup/read-catalogue.ts";
import {
  formatBackupGroupStatus,
  backupGroupStatusJson,
} from "../../../storage/backup/catalogue/group-status.ts";
import {
  backupMetricSamples,
  recordedDamageProblems,
  withProblems,
} from "../../../storage/backup/catalogue/status.ts";
import { problemSamples, problemsExitCode } from "../../../core/problem.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { backupProblems, backupStatusReader } from "../../../storage/backup/output/plan-backup-status.ts";
import {
  INSPECTION_MS,
  inspectRepository,
  readCatalogueStatus,
  selectedBackupsQuery,
} from "../../../storage/backup/output/repository-status.ts";
import { connectRepository } from "../../../storage/backup/repository/connect.ts";
import { withPartialCatalogue } from "../../../storage/backup/catalogue/partial-catalogue.ts";
import { parseValidationQuery, type ValidationQuery } from "../../../core/backup.ts";
import { parseDurationMs } from "../../../core/text/units.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { serviceManager } from "../../../platform/runtime/service-manager.ts";
import { runBackupSchedulers } from "../../../storage/backup/scheduler/run-schedulers.ts";
import {
  type BackupSelection,
  type ScheduleOverrides,
  validBackupName,
} from "../../../storage/backup/selection.ts";
import {
  selectBackups,
  deletedOption,
  type RepositoryOptions,
  repositoryOptions,
} from "../../options/repository.ts";
import { backupListJson, formatBackupList } from "../../../storage/backup/output/listing.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { usageError } from "../../../core/outcome.ts";
import { loadPlan } from "../../../plan/load.ts";
import { loadTlsIdentity, reloadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { collect, numberBetween } from "../../options/parsers.ts";
import {
  allowAnonymousOption,
  exporterSiteOption,
  notifyOption,
  outputOption,
  searchTimeoutOption,
} from "../../options/shared.ts";
import { expireClusterBackups, takeBackupNow, verifyBackups } from "../../../storage/backup/on-demand.ts";

interface NowOptions extends RepositoryOptions {
  readonly notify?: string;
  readonly name?: string;
  readonly expendable?: readonly string[];
}

interface ListOptions extends RepositoryOptions {
  readonly output: "text" | "json";
}

/** Collects the values of a repeatable `--query`. */
function collectQueries(text: string, previous: readonly ValidationQuery[] = []): ValidationQuery[] {
  const query = parseValidationQuery(text);
  if (query !== null) return [...previous, query];
  throw new InvalidArgumentError(
    "expected a database and a query, such as 'shop: select count(*) from orders'",
  );
}

const expendableOption = (): Option =>
  new Option(
    "--expendable <entry>",
    "accept that a MariaDB restore may compute other values for a stored generated column, as in 'column shop.orders.share' (repeatable; default: from the plan)",
  ).argParser((entry: string, previous: readonly string[] | undefined) => {
    if (/^column .+$/.test(entry)) return collect(entry, previous);
    throw new InvalidArgumentError("expected 'column DATABASE.TABLE.NAME'");
  });

async function init(options: RepositoryOptions): Promise<void> {
  const signal = interruptSignal();
  const { repository: spec } = await selectBackups(options);
  const repository = await connectRepository(spec, signal, undefined, { mayBuild: true });
  await repository.initialise(signal);
  printLine(`initialised repository ${repository.location}`);
  printProgress(
    `next: keep a copy of ${spec.passwordFile === "" ? "the join token" : spec.passwordFile} off-site; without it no backup can be restored`,
  );
}

/** A shorter interval would keep the repository busy with its own overhead. */
const DURATION_MIN_MS = 5_000;

function parsePercentage(text: string): string {
  const percent = /^(\d+(?:\.\d+)?)%$/.exec(text.trim())?.[1];
  if (percent !== undefined && Number(percent) > 0 && Number(percent) <= 100) return text.trim();
  throw new InvalidArgumentError('expected a percentage, such as "10%"');
}

function durationFrom(text: string): number {
  const ms = parseDurationMs(text.trim());
  if (ms !== null && ms >= DURATION_MIN_MS) return ms;
  throw new InvalidArgumentError('expected a duration of at least 5s, such as "15m" or "1d"');
}

const intervalOrNever = (text: string): number | "never" => (text === "never" ? text : durationFrom(text));

async function run(
  address: string | undefined,
  options: RepositoryOptions & ScheduleOverrides & { readonly notify?: string },
): Promise<void> {
  const manager = serviceManager();
  const signal = interruptSignal();
  const { notify } = options;
  const schedule = (selection: BackupSelection) =>
    runBackupSchedulers(address, options, selection, manager, signal);
  if (notify === undefined) return await schedule(await selectBackups(options));
  await (await import("./notifications.ts")).whileNotifying({ ...options, notify }, schedule);
}

async function list(options: ListOptions): Promise<void> {
  const signal = interruptSignal();
  const { repository: spec, workload } = await selectBackups(options);
  const repository = withPartialCatalogue(
    await connectRepository(spec, signal, options.withDeleted),
    (line) => {
      printProgress(`warning: ${line}`);
      process.exitCode = 1;
    },
  );
  const records = await readBackupCatalogue({ repository, signal, progress: printProgress }, workload);
  if (options.output === "json") printJson(backupListJson(records));
  else printLines(formatBackupList(records));
  for (const { code, what, next } of recordedDamageProblems(records)) {
    printProgress(`warning: ${code} ${what}; the listed points may not be restorable: ${next}`);
    process.exitCode = 1;
  }
}

interface StatusOptions extends ScheduleOverrides, ListOptions {
  readonly certificates: string;
  readonly listen?: string;
  readonly site?: string;
  readonly allowAnonymous?: boolean;
  readonly searchTimeout?: number;
}

/** Loads the certificate of `--site`, if the plan requires certificates, and reloads it until the result is disposed. */
async function loadExporterIdentity(options: StatusOptions): Promise<AsyncDisposable | null> {
  const { site, file, listen } = options;
  if (site === undefined) return null;
  if (file === undefined || listen === undefined)
    throw usageError(
      "--site applies only to an exporter with a plan",
      "--site",
      "add --listen and -f, or omit --site",
    );
  const plan = await loadPlan(file);
  await loadTlsIdentity(plan, options, { site }, clock);
  return reloadTlsIdentity(
    plan,
    options,
    { site },
    { clock, log: { info: printProgress, warning: printProgress } },
  );
}

/** A stalled repository fails `status` well within the default RPO objective. */
const STATUS_STALL_MS = 20_000;
/** An exporter must answer within Prometheus's default timeout of 10 s, also while the repository stalls. */
const EXPORTER_CATALOGUE_MS = 9_000;

/** Sets exit code 1 if there is a problem, and 5 if a check could not run, for use by monitoring systems. */
async function status(options: StatusOptions): Promise<void> {
  const signal = interruptSignal();
  await using _identity = await loadExporterIdentity(options);
  const selection = await selectBackups(options);
  const { repository: spec, workload } = selection;
  const repository = await connectRepository(spec, signal, undefined, { stallMs: STATUS_STALL_MS });
  const query = selectedBackupsQuery(selection, options);
  const inspectionMs = options.searchTimeout ?? INSPECTION_MS;
  if (options.listen !== undefined) {
    const readStatus = backupStatusReader(
      spec,
      query,
      { catalogueMs: EXPORTER_CATALOGUE_MS, inspectionMs },
      clock,
      signal,
    );
    const samples = async () => {
      const backupStatus = await readStatus();
      return [
        ...("unknown" in backupStatus ? [] : backupMetricSamples(backupStatus)),
        ...problemSamples("backups", backupProblems(backupStatus)),
      ];
    };
    return await serveMetrics(`backups of ${workload ?? "all databases"}`, options.listen, samples, signal, {
      usesTlsIdentity: options.site !== undefined,
      allowAnonymous: options.allowAnonymous,
    });
  }
  const [catalogueStatus, { problems, protection }] = await Promise.all([
    readCatalogueStatus(repository, query, clock, signal),
    inspectRepository(repository, inspectionMs, signal),
  ]);
  const currentStatus = withProblems(catalogueStatus, problems);
  if (options.output === "json") printJson(backupGroupStatusJson(currentStatus));
  else {
    printLines(formatBackupGroupStatus(currentStatus, workload ?? ""));
    if (protection !== null) printLine(`deletion protection: ${protection}`);
  }
  process.exitCode = problemsExitCode(currentStatus.problems);
}

export function build(): Command {
  const backup = new Command("backup").description("Take, schedule and verify off-site backups");
  const add = (name: string, description: string): Command => {
    const command = backup.command(name).description(description);
    for (const option of repositoryOptions()) command.addOption(option);
    return command;
  };
  const address = () =>
    new Argument(
      "[url]",
      "postgres://USER@HOST/DATABASE, etcd://USER@HOST or file:///DIRECTORY (default: from the plan)",
    );
  add("init", "Create an encrypted backup repository").action(init);
  add("now", "Take a full backup now")
    .addArgument(address())
    .option("--name <name>", "label for this backup, such as before-migration")
    .addOption(expendableOption())
    .addOption(notifyOption())
    .action(async (url: string | undefined, options: NowOptions) => {
      const name = options.name === undefined ? null : validBackupName(options.name, "--name");
      const { notify } = options;
      const backUp = (selection: BackupSelection) => takeBackupNow(selection, url, name, options.expendable);
      if (notify === undefined) return await backUp(await selectBackups(options));
      await (await import("./notifications.ts")).notifyingOutcome({ ...options, notify }, backUp);
    });
  add("run", "Archive WAL or binlogs continuously, and take base backups on a schedule")
    .addArgument(address())
    .option(
      "--every <duration>",
      "interval between base backups (default: from the plan, or 1d)",
      durationFrom,
    )
    .option(
      "--rpo <duration>",
      "RPO objective: the maximum age of the latest restorable point (default: from the plan, or 1m with log archiving)",
      durationFrom,
    )
    .option(
      "--keep-last <number>",
      "keep at least this many base backups (default: from the plan, or 7)",
      numberBetween(0, 10_000),
    )
    .option(
      "--keep-days <number>",
      "also keep all backups younger than this many days (default: from the plan, or 30)",
      numberBetween(0, 36_500),
    )
    .option(
      "--restore-test-every <duration>",
      "interval between restore tests, or never (default: from the plan, or 7d)",
      intervalOrNever,
    )
    .option(
      "--verify-data",
      "read a thirtieth of the repository's data every day (default: from the plan, or on)",
    )
    .option("--no-verify-data", "do not read the repository's data back")
    .option(
      "--query <database: query>",
      "run this validation query in each restore test (repeatable)",
      collectQueries,
    )
    .addOption(expendableOption())
    .option(
      "--work-dir <directory>",
      "directory for WAL that is waiting to be archived, and for restore tests",
    )
    .addOption(notifyOption())
    // The systemd units that 0.1.0 installed pass --folder until `outlast install` rewrites them.
    .addOption(new Option("--folder <directory>").hideHelp())
    .on("option:folder", function (this: Command, directory: string) {
      this.setOptionValueWithSource("workDir", directory, "cli");
    })
    .action(run);
  add("list", "List base backups, restorable periods, timelines and gaps")
    .addOption(deletedOption())
    .addOption(outputOption())
    .action(list);
  add("expire", "Delete all backups of one cluster, such as one that was backed up here by mistake")
    .requiredOption("--cluster <id>", "cluster id, as 'outlast backup list' prints it")
    .option("--yes", "delete the backups; without this option they are only listed")
    .action(async (options: RepositoryOptions & { readonly cluster: string; readonly yes?: true }) =>
      expireClusterBackups(await selectBackups(options), options),
    );
  add("status", "Check that backups meet their RPO (exit code 1 if not, 5 if unknown)")
    .option(
      "--rpo <duration>",
      "RPO objective to check against (default: from the plan, or 1m with log archiving)",
      durationFrom,
    )
    .option(
      "--restore-test-every <duration>",
      "expected interval between restore tests, or never (default: from the plan, or 7d)",
      intervalOrNever,
    )
    .addOption(outputOption())
    .option("--listen <address:port>", "serve the status as Prometheus metrics")
    .addOption(exporterSiteOption())
    .addOption(allowAnonymousOption())
    .addOption(searchTimeoutOption())
    .action(status);
  add("verify", "Check the integrity of the repository")
    .addOption(deletedOption())
    .option("--read <percent>", "percentage of the data to read", parsePercentage, "100%")
    .action(async (options: RepositoryOptions & { readonly read: string }) =>
      verifyBackups(await selectBackups(options), options),
    );
  return backup;
}
