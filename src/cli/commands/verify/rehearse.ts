// `outlast rehearse`: restores backups into an isolated environment, starts the application and checks it; docs/how-to/rehearse.md.
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import type { ProofRecord } from "../../../core/api/proof-record.ts";
import { REPOSITORY_LOCATION_FORMS, parseRepositoryLocation } from "../../../core/backup.ts";
import { usageError } from "../../../core/outcome.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../../platform/runtime/directories.ts";
import { makeDirectory, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { prepareEvidenceRoot } from "../../../verify/evidence/prepare-root.ts";
import { loadRehearsal } from "../../../verify/rehearsal/load.ts";
import { rehearse } from "../../../verify/rehearsal/rehearse.ts";
import { rehearsalPage } from "../../../verify/rehearsal/report/page.ts";
import { rehearsalText } from "../../../verify/rehearsal/report/text.ts";
import { rehearsalOfRepository, withTokenDirectory } from "../../../verify/rehearsal/single-backup.ts";
import type { RehearsalSpec } from "../../../verify/rehearsal/spec.ts";
import { invalidLocationError, repositoryOptions } from "../../options/repository.ts";
import { durationUpToDays, givenOptions, outputOption } from "../../options/shared.ts";
import { beginTest, type PendingTest } from "../../../storage/proof/pending.ts";
import { resultOfError, storeRecords, warnIfNotStored } from "../../../storage/proof/record.ts";
import type { ProofSubject } from "../../../storage/proof/subject.ts";
import { rehearsalProofSubject } from "../../../verify/proof/load-subject.ts";
import { rehearsalProof, rehearsalScope, unfinishedRehearsalProof } from "../../../verify/proof/rehearsal.ts";
import { schedulesOf, staleBackupProblems } from "../../../verify/proof/stale-backups.ts";
import { type RehearsalResult, withDoubts } from "../../../verify/rehearsal/result.ts";

interface Options {
  readonly file?: string;
  readonly passwordFile?: string;
  readonly credentialsFile?: string;
  readonly certificates: string;
  readonly workload?: string;
  readonly directory: string;
  readonly reports: string;
  readonly keep?: number;
  readonly output: "text" | "json";
}

const EXIT_CODES = { passed: 0, failed: 1, inconclusive: 5 } as const;
const KEEP_MAX_DAYS = 7;
const BACKUP_OPTIONS = ["passwordFile", "credentialsFile", "workload"];

function rehearsalOfBackup(
  backup: string,
  { passwordFile, credentialsFile, workload }: Options,
): RehearsalSpec {
  const location = parseRepositoryLocation(
    backup,
    credentialsFile === undefined ? null : resolve(credentialsFile),
  );
  if (location === null) throw invalidLocationError(backup, "outlast rehearse");
  return rehearsalOfRepository({ storage: location, passwordFile: passwordFile ?? "" }, workload ?? null);
}

async function selectRehearsal(
  backup: string | undefined,
  options: Options,
  command: Command,
  onSubject: (subject: ProofSubject | null) => void,
): Promise<RehearsalSpec> {
  if (backup !== undefined && options.file === undefined) return rehearsalOfBackup(backup, options);
  if (backup !== undefined || options.file === undefined)
    throw usageError(
      "a rehearsal needs either a backup or a file",
      "outlast rehearse",
      "give a repository or a dump, or a rehearsal file with -f",
    );
  if (givenOptions(command).some((name) => BACKUP_OPTIONS.includes(name)))
    throw usageError(
      "these options apply only to a backup on the command line",
      "--password-file, --credentials-file, --workload",
      "set passwordFile, credentialsFile and workload in the rehearsal file",
    );
  const { file } = options;
  return await loadRehearsal(file, (document) => onSubject(rehearsalProofSubject(document, file)));
}

async function report(result: RehearsalResult, { reports, output }: Options): Promise<void> {
  const directory = await makeDirectory(join(reports, result.metadata.id));
  await writeFileAtomic(join(directory, "result.json"), `${JSON.stringify(result, null, 2)}\n`);
  await writeFileAtomic(join(directory, "report.html"), rehearsalPage(result));
  if (output === "json") printJson(result);
  else printLine(`\n${rehearsalText(result)}\n\nReport: ${join(directory, "report.html")}`);
}

async function run(backup: string | undefined, options: Options, command: Command): Promise<void> {
  const signal = persistentInterruptSignal();
  const start = clock.wall();
  const { file = "" } = options;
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
  async function begin() {
    const selected = await selectRehearsal(backup, options, command, (loaded) => (subject = loaded));
    const spec = withTokenDirectory(selected, options.certificates);
    await prepareEvidenceRoot(options.reports, "--reports");
    if (subject !== null) pending = await beginTest(subject, file, rehearsalScope(subject), context);
    return Object.assign(await rehearse(spec, context), { spec });
  }
  await using rehearsal = await begin().catch(async (cause: unknown) => {
    if (subject === null) throw cause;
    const facts = { start, end: clock.wall(), result: resultOfError(cause, "not-started") };
    await store(subject, unfinishedRehearsalProof(subject, facts)).catch(warnIfNotStored(printProgress));
    throw cause;
  });
  const { spec, enterCommand } = rehearsal;
  const { metadata, status } = rehearsal.result;
  // An RPO objective has already judged the age of the data.
  const needsAgeLimit = spec.objectives.rpoMs === null && status.outcome !== "failed";
  const schedules = needsAgeLimit ? await schedulesOf(subject, signal, pending?.schedules) : [];
  const stale = staleBackupProblems(status.sources, metadata.start, schedules, null);
  const result = withDoubts(rehearsal.result, stale);
  try {
    if (subject !== null) await store(subject, rehearsalProof(subject, result, clock.wall()));
  } finally {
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
    .argument("[backup]", `a dump file, or a repository: ${REPOSITORY_LOCATION_FORMS}`)
    .option("-f, --file <rehearsal>", "rehearsal file, with backups, services, checks and objectives");
  for (const option of repositoryOptions())
    if ([...BACKUP_OPTIONS, "certificates"].includes(option.attributeName())) command.addOption(option);
  return command
    .option("--directory <directory>", "where the copy of the data is made", "/var/tmp")
    .option("--reports <directory>", "where the reports are stored", "rehearsals")
    .addOption(
      new Option("--keep [duration]", "leave the environment running for this long after the report")
        .preset("1h")
        .argParser(durationUpToDays(KEEP_MAX_DAYS, "30m")),
    )
    .addOption(outputOption())
    .action(run);
}
