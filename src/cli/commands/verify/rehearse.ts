// `outlast rehearse`: restores backups into an isolated environment, starts the application and checks it; docs/how-to/rehearse.md.
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import type { ProofRecord } from "../../../core/api/proof-record.ts";
import { usageError } from "../../../core/outcome.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment, stateDirectory } from "../../../platform/runtime/directories.ts";
import { makeDirectory, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { prepareEvidenceRoot } from "../../../verify/evidence/prepare-root.ts";
import {
  type CommandLineRehearsal,
  commandLineProofSubject,
  withCommandLine,
} from "../../../verify/rehearsal/command-line.ts";
import { loadRehearsal } from "../../../verify/rehearsal/load.ts";
import { rehearse } from "../../../verify/rehearsal/rehearse.ts";
import { rehearsalJunit } from "../../../verify/rehearsal/report/junit.ts";
import { rehearsalMarkdown } from "../../../verify/rehearsal/report/markdown.ts";
import { rehearsalPage } from "../../../verify/rehearsal/report/page.ts";
import { rehearsalText } from "../../../verify/rehearsal/report/text.ts";
import { withTokenDirectory } from "../../../verify/rehearsal/single-backup.ts";
import type { RehearsalSpec } from "../../../verify/rehearsal/spec.ts";
import {
  backupArgument,
  type BackupSourceOptions,
  dumpOptions,
  maxAgeOption,
  rehearsalOfBackup,
} from "../../options/backup-source.ts";
import { repositoryOptions } from "../../options/repository.ts";
import { durationUpToDays, givenOptions, notifyOption, outputOption } from "../../options/shared.ts";
import { beginTest, type PendingTest } from "../../../storage/proof/pending.ts";
import {
  type ProofFacts,
  resultOfError,
  storeRecords,
  warnIfNotStored,
} from "../../../storage/proof/record.ts";
import type { ProofSubject } from "../../../storage/proof/subject.ts";
import { rehearsalProofSubject } from "../../../verify/proof/load-subject.ts";
import {
  rehearsalObservation,
  rehearsalOutcome,
  rehearsalProof,
  rehearsalScope,
  unfinishedRehearsalProof,
} from "../../../verify/proof/rehearsal.ts";
import { schedulesOf, staleBackupProblems } from "../../../verify/proof/stale-backups.ts";
import { type RehearsalResult, withDoubts } from "../../../verify/rehearsal/result.ts";
import { collect } from "../../options/parsers.ts";
import type { NotifySpec } from "../../../core/notify/message.ts";
import { loadNotifySpec } from "../../../plan/load-notify.ts";
import { ONCE } from "../../../platform/notify/notifier.ts";
import { notifierOf } from "../../options/notify.ts";

interface Options extends CommandLineRehearsal, BackupSourceOptions {
  readonly file?: string;
  readonly notify?: string;
  readonly certificates: string;
  readonly directory: string;
  readonly reports: string;
  readonly keep?: number;
  readonly acceptInventory?: boolean;
  readonly exemptTable?: readonly string[];
  readonly output: "text" | "json" | "junit" | "markdown";
}

const EXIT_CODES = { passed: 0, failed: 1, untested: 3, inconclusive: 5 } as const;
const KEEP_MAX_DAYS = 7;
const BACKUP_OPTIONS = [
  "passwordFile",
  "credentialsFile",
  "workload",
  "keyFile",
  "snapshotPath",
  "maxAge",
  "database",
  "serverVersion",
];
const FILE_OPTIONS = ["name", "check", "verify", "records"];

async function selectRehearsal(
  backup: string | undefined,
  options: Options,
  command: Command,
  onSubject: (subject: ProofSubject | null, name: string, notify?: NotifySpec) => void,
): Promise<RehearsalSpec> {
  const hasBackup = (backup ?? options.fetch) !== undefined;
  if (hasBackup && options.file === undefined) {
    const spec = withCommandLine(rehearsalOfBackup(backup, options, "outlast rehearse"), options);
    onSubject(commandLineProofSubject(spec, options), spec.name);
    return spec;
  }
  if (hasBackup || options.file === undefined)
    throw usageError(
      "a rehearsal needs either a backup or a file",
      "outlast rehearse",
      "give a repository or a dump, or a rehearsal file with -f",
    );
  if (givenOptions(command).some((name) => BACKUP_OPTIONS.includes(name)))
    throw usageError(
      "these options apply only to a backup on the command line",
      "--password-file, --credentials-file, --workload, --key-file, --snapshot-path, --max-age, --database, --server-version",
      "set passwordFile, credentialsFile, workload, keyFile, snapshotPath, maxAge and dump in the rehearsal file",
    );
  if (givenOptions(command).some((name) => FILE_OPTIONS.includes(name)))
    throw usageError(
      "these options apply only to a backup on the command line",
      "--name, --check, --verify, --records",
      "set metadata.name, spec.checks, spec.verify and spec.proof.records in the rehearsal file",
    );
  const { file } = options;
  return await loadRehearsal(file, (document) =>
    onSubject(rehearsalProofSubject(document, file), document.metadata.name, document.spec.notify),
  );
}

async function report(result: RehearsalResult, { reports, output }: Options): Promise<void> {
  const directory = await makeDirectory(join(reports, result.metadata.id));
  await writeFileAtomic(join(directory, "result.json"), `${JSON.stringify(result, null, 2)}\n`);
  await writeFileAtomic(join(directory, "report.html"), rehearsalPage(result));
  if (output === "json") printJson(result);
  else if (output === "junit") printLine(rehearsalJunit(result));
  else if (output === "markdown") printLine(rehearsalMarkdown(result));
  else printLine(`\n${rehearsalText(result)}\n\nReport: ${join(directory, "report.html")}`);
}

async function run(backup: string | undefined, options: Options, command: Command): Promise<void> {
  const signal = persistentInterruptSignal();
  const start = clock.wall();
  const { file = "" } = options;
  const givenNotify = options.notify === undefined ? undefined : await loadNotifySpec(options.notify);
  let subject = null as ProofSubject | null;
  const context = {
    ...driverEnvironment(),
    signal,
    clock,
    progress: printProgress,
    directory: resolve(options.directory),
  };
  let pending = null as PendingTest | null;
  const store = (about: ProofSubject, record: ProofRecord) =>
    pending?.finish([record]) ?? storeRecords(about, file, [record], clock);
  let told = { name: "rehearsal", notify: givenNotify };
  /** An interruption is no news. */
  async function tell(result: ProofFacts["result"], details: string): Promise<void> {
    if (told.notify === undefined || signal.aborted) return;
    const notifier = await notifierOf(told.notify, { name: told.name, of: "rehearsal", timing: ONCE });
    await notifier.step(rehearsalObservation(result, `${details} on ${hostname()}`), signal);
  }
  async function begin() {
    const selected = await selectRehearsal(backup, options, command, (loaded, name, notify) => {
      [subject, told] = [loaded, { name, notify: givenNotify ?? notify }];
    });
    const spec = withTokenDirectory(selected, options.certificates);
    await prepareEvidenceRoot(options.reports, "--reports");
    if (subject !== null) pending = await beginTest(subject, file, rehearsalScope(subject), context);
    const baselines = {
      records: subject?.location ?? null,
      stateDirectory: stateDirectory(),
      namedBy: options.file !== undefined ? "file" : options.name !== undefined ? "option" : "backup",
      acceptsLosses: options.acceptInventory === true,
      exemptTables: options.exemptTable ?? [],
    } as const;
    // An RPO objective or a schedule sets its own limit on the age of the data.
    const schedules =
      spec.objectives.rpoMs === null ? await schedulesOf(subject, signal, pending?.schedules) : [];
    const isScheduled = schedules.length > 0;
    const expectsRecentDumps = (subject !== null || options.name !== undefined) && !isScheduled;
    return Object.assign(await rehearse({ ...spec, expectsRecentDumps, isScheduled }, baselines, context), {
      schedules,
    });
  }
  await using rehearsal = await begin().catch(async (cause: unknown) => {
    const facts = { start, end: clock.wall(), result: resultOfError(cause, "not-started") };
    if (subject !== null)
      await store(subject, unfinishedRehearsalProof(subject, facts)).catch(warnIfNotStored(printProgress));
    await tell(facts.result, "its log");
    throw cause;
  });
  const { schedules, enterCommand } = rehearsal;
  const { metadata, status } = rehearsal.result;
  const stale =
    status.outcome === "failed" ? [] : staleBackupProblems(status.sources, metadata.start, schedules, null);
  const judged = withDoubts(rehearsal.result, stale);
  const result = withDoubts(
    judged,
    judged.status.outcome === "passed" ? await rehearsal.saveBaselines() : [],
  );
  try {
    if (subject !== null) await store(subject, rehearsalProof(subject, result, clock.wall()));
  } finally {
    await using _telling = {
      [Symbol.asyncDispose]: () =>
        tell(rehearsalOutcome(result.status), resolve(options.reports, metadata.id, "report.html")),
    };
    await report(result, options);
  }
  process.exitCode = EXIT_CODES[result.status.outcome];
  if (options.keep === undefined || enterCommand === null) return;
  printProgress(
    `the environment keeps running for ${formatDurationMs(options.keep)}, or until Ctrl-C; enter it from another terminal with:\n${/^[\w/.-]+$/.test(enterCommand) ? enterCommand : shellQuote(enterCommand)}`,
  );
  await clock.sleep(options.keep, signal);
}

export function build(): Command {
  const command = new Command("rehearse")
    .description(
      "Restore backups into an isolated environment, start your application, run your checks and write a report",
    )
    .addArgument(backupArgument())
    .option("-f, --file <rehearsal>", "rehearsal file, with backups, services, checks and objectives");
  for (const option of repositoryOptions())
    if ([...BACKUP_OPTIONS, "certificates"].includes(option.attributeName())) command.addOption(option);
  for (const option of [...dumpOptions(), maxAgeOption()]) command.addOption(option);
  return command
    .option("--name <name>", "name of the rehearsal; backups with the same name are compared with each other")
    .option("--check <query>", "query that must return true, as '[DATABASE:] QUERY' (repeatable)", collect)
    .addOption(
      new Option(
        "--verify <depth>",
        "'schema' reads no rows, pages or indexes, for a very large database (default: full)",
      ).choices(["full", "schema"]),
    )
    .option("--records <location>", "directory or S3 prefix in which to store the proof record; needs --name")
    .option(
      "--accept-inventory",
      "accept the tables and rows that have vanished since the last passing rehearsal",
    )
    .option(
      "--exempt-table <database.table>",
      "never compare this table again, such as a queue (repeatable)",
      collect,
    )
    .option("--directory <directory>", "where the copy of the data is made", "/var/tmp")
    .option("--reports <directory>", "where the reports are stored", "rehearsals")
    .addOption(
      new Option("--keep [duration]", "leave the environment running for this long after the report")
        .preset("1h")
        .argParser(durationUpToDays(KEEP_MAX_DAYS, "30m")),
    )
    .addOption(notifyOption())
    .addOption(outputOption(["text", "json", "junit", "markdown"]))
    .action(run);
}
