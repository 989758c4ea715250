// Selects the backups to work on, from a plan or from a repository named on the command line. A restore therefore needs
// neither a plan nor a site.
import { Option } from "commander";
import {
  REPOSITORY_LOCATION_FORMS,
  type BackupSpec,
  backupGroupOf,
  parseRepositoryLocation,
} from "../../core/backup.ts";
import { definiteError, type OutlastError, usageError } from "../../core/outcome.ts";
import { loadPlan } from "../../plan/load.ts";
import type { BackupSelection } from "../../storage/backup/selection.ts";
import { certificatesOption, PLAN_VARIABLE } from "./shared.ts";
import { parseTimeOption } from "./time.ts";

export interface RepositoryOptions {
  readonly file?: string;
  readonly repository?: string;
  readonly passwordFile?: string;
  readonly credentialsFile?: string;
  readonly certificates?: string;
  readonly workload?: string;
  /** A cut-off time, or true for none. */
  readonly withDeleted?: string | true;
}

export const repositoryOptions = (): Option[] => [
  new Option("-f, --file <plan>", "plan file with a 'backup' section").env(PLAN_VARIABLE),
  new Option(
    "--repository <location>",
    `repository location, overriding the plan: ${REPOSITORY_LOCATION_FORMS}`,
  ).env("OUTLAST_REPOSITORY"),
  new Option(
    "--password-file <file>",
    "file with the repository password (default: from the plan, or derived from the join token)",
  ).env("OUTLAST_REPOSITORY_PASSWORD_FILE"),
  new Option("--credentials-file <file>", "AWS credentials file, for an S3 repository").env(
    "AWS_SHARED_CREDENTIALS_FILE",
  ),
  certificatesOption(),
  new Option("--workload <name>", "the database's name in the repository (default: the plan's name)"),
];

/** For commands that only read the repository. */
export const deletedOption = (): Option =>
  new Option(
    "--with-deleted [time]",
    "for a versioned S3 bucket: include deleted objects; with a time, ignore objects written after it",
  ).argParser(parseTimeOption);

/** Command-line options override the plan. Throws (exit 2) if neither specifies a repository. */
export async function selectBackups(options: RepositoryOptions): Promise<BackupSelection> {
  const hasRepository = options.repository !== undefined;
  if (options.file === undefined && !hasRepository)
    throw usageError(
      "no repository was specified",
      "the command line",
      "give a plan with -f, or --repository",
    );
  const plan = options.file === undefined ? null : await loadPlan(options.file);
  const backup = plan?.backup ?? null;
  if (plan !== null && backup === null && !hasRepository)
    throw definiteError(
      "NO_BACKUP_IN_PLAN",
      2,
      `plan ${plan.name} has no backup section`,
      options.file ?? "",
      "add 'backup:' under spec (docs/how-to/backup.md), or give --repository and --password-file",
    );
  const group = plan === null || backup === null ? [] : backupGroupOf(plan.name, backup);
  const workload = options.workload ?? plan?.name ?? null;
  return {
    group,
    ...(plan === null ? {} : { siteAddresses: plan.sites.flatMap(({ address }) => address ?? []) }),
    ...(plan?.proof === undefined
      ? {}
      : { proofRecords: { name: plan.name, location: plan.proof.location } }),
    repository: {
      storage: selectLocation(options, backup),
      passwordFile: options.passwordFile ?? backup?.passwordFile ?? "",
      ...(options.certificates === undefined ? {} : { tokenDirectory: options.certificates }),
    },
    workload,
    backup: group.find(({ name }) => name === workload)?.backup ?? backup,
  };
}

function selectLocation({ repository, credentialsFile }: RepositoryOptions, backup: BackupSpec | null) {
  if (repository === undefined && backup !== null) return backup.storage;
  const location = parseRepositoryLocation(repository ?? "", credentialsFile ?? null);
  if (location !== null) return location;
  throw invalidLocationError(repository ?? "", "--repository");
}

export const invalidLocationError = (text: string, where: string): OutlastError =>
  definiteError(
    "REPOSITORY_NOT_UNDERSTOOD",
    2,
    `invalid repository location "${text}"`,
    where,
    `use ${REPOSITORY_LOCATION_FORMS}`,
  );
