// `outlast report`: writes the page and the JSON that list the recovery tests and incidents of a period; docs/how-to/schedule.md#report-for-an-audit.
import { join } from "node:path";
import { Command, Option } from "commander";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { usageError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { printJson, printLine } from "../../../platform/runtime/print.ts";
import { persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { outlastVersion } from "../../../platform/runtime/version.ts";
import { parseRecordsLocation } from "../../../storage/proof/location.ts";
import { readKnownProofs } from "../../../storage/proof/unsent.ts";
import { auditPage } from "../../../verify/audit/page.ts";
import { parseReportPeriod } from "../../../verify/audit/period.ts";
import { buildAuditReport } from "../../../verify/audit/report.ts";
import { auditText } from "../../../verify/audit/text.ts";
import { prepareEvidenceRoot } from "../../../verify/evidence/prepare-root.ts";
import { loadProofSubject } from "../../../verify/proof/load-subject.ts";
import { outputOption } from "../../options/shared.ts";
import { recordsCredentialsOption } from "../../options/records.ts";

interface Options {
  readonly from: string;
  readonly to: string;
  readonly file?: string;
  readonly records?: string;
  readonly credentialsFile?: string;
  readonly name?: string;
  readonly out?: string;
  readonly output: "text" | "json";
}

/** A file gives the location, the name and the tests that it schedules. */
async function selectRecords({ file, records, credentialsFile, name }: Options) {
  if (records !== undefined)
    return { location: parseRecordsLocation(records, credentialsFile), name: name ?? null, scheduled: [] };
  if (file === undefined)
    throw usageError(
      "no records were specified",
      "outlast report",
      "give a plan or a rehearsal file with -f, or a location with --records",
    );
  return await loadProofSubject(file);
}

async function run(options: Options): Promise<void> {
  const { from, to } = options;
  const period = parseReportPeriod(from, to, Date.parse(clock.wall()));
  const { location, name, scheduled } = await selectRecords(options);
  const proofs = await readKnownProofs(location, persistentInterruptSignal(), name);
  const isEmpty = proofs.records.length + proofs.schedules.length + proofs.damaged.length === 0;
  if (isEmpty && options.name === undefined && options.records !== undefined)
    throw usageError(
      "this location has no records or schedules",
      formatRepositoryLocation(location),
      "check that it is mounted, and that it is the location in spec.proof.records and not a directory below it",
    );
  if (isEmpty && options.name !== undefined)
    throw usageError(
      `there are no records or schedules of ${JSON.stringify(name)}`,
      formatRepositoryLocation(location),
      "check the name, or omit --name to report on everything in this location",
    );
  const report = buildAuditReport(
    proofs,
    period,
    {
      generated: clock.wall(),
      outlastVersion: outlastVersion(),
      location: formatRepositoryLocation(location),
      name,
    },
    scheduled,
  );
  const directory = options.out ?? `report-${from}-to-${to}`;
  await prepareEvidenceRoot(directory, "--out");
  await writeFileAtomic(join(directory, "report.json"), `${JSON.stringify(report, null, 2)}\n`);
  await writeFileAtomic(join(directory, "report.html"), auditPage(report));
  if (options.output === "json") printJson(report);
  else printLine(`${auditText(report)}\n\nReport: ${join(directory, "report.html")}`);
  process.exitCode = report.summary.isComplete ? 0 : 5;
}

export function build(): Command {
  return new Command("report")
    .description(
      "Write an HTML page and JSON that list the recovery tests that were due in a period, their results, and real incidents",
    )
    .requiredOption("--from <date>", "first day of the period, as YYYY-MM-DD in UTC")
    .requiredOption("--to <date>", "last day of the period")
    .addOption(
      new Option("-f, --file <file>", "plan or rehearsal file with spec.proof").conflicts([
        "records",
        "credentialsFile",
        "name",
      ]),
    )
    .option(
      "--records <location>",
      "where the proof records are: /DIRECTORY or s3:https://HOST/BUCKET/PREFIX",
    )
    .addOption(recordsCredentialsOption())
    .option("--name <name>", "report only on this plan or rehearsal (default: all in the location)")
    .option("--out <directory>", "where report.html and report.json are written (default: report-FROM-to-TO)")
    .addOption(outputOption())
    .action(run);
}
