// Combines a plan's backup section with the user's overrides: which database to back up, where to, and how often.
import {
  type BackupGroupMember,
  type BackupSpec,
  type RepositorySpec,
  type RestoreTestSpec,
  type ValidationQuery,
  formatRepositoryLocation,
  isExternalLocation,
} from "../../core/backup.ts";
import { usageError } from "../../core/outcome.ts";
import { readConnectionString } from "../../engines/shared/read-connection-string.ts";
import { backupDriverForScheme, defaultRpoMs } from "./drivers.ts";
import { readOnlyRepositoryError } from "./external/contract.ts";
import type { BackupScheduleRules } from "./scheduler/due-work.ts";
import { DEFAULT_RESTORE_TEST, type VerificationRules } from "./catalogue/verification.ts";
import { localSourceUrl } from "./scheduler/local-site.ts";
import type { RecordsLocation } from "../../core/api/proof-record.ts";

export interface BackupSelection {
  readonly repository: RepositorySpec;
  /** Null if no workload was named. */
  readonly workload: string | null;
  /** Null if there is no plan with backups. */
  readonly backup: BackupSpec | null;
  /** The plan's database and its related sources. Empty without a plan. */
  readonly group: readonly BackupGroupMember[];
  /** The addresses of the plan's sites. Absent without a plan. */
  readonly siteAddresses?: readonly string[];
  /** Where the plan `name` keeps its proof records. Absent if it keeps none. */
  readonly proofRecords?: { readonly name: string; readonly location: RecordsLocation };
}

export interface ScheduleOverrides {
  readonly every?: number;
  readonly rpo?: number;
  readonly keepLast?: number;
  readonly keepDays?: number;
  readonly restoreTestEvery?: number | "never";
  readonly verifyData?: boolean;
  readonly query?: readonly ValidationQuery[];
  readonly expendable?: readonly string[];
  readonly workDir?: string;
  readonly workload?: string;
}

const DAY_MS = 86_400_000;

/** Names that are valid as repository labels and need no shell quoting. */
const NAME = /^[A-Za-z0-9][A-Za-z0-9._:-]{0,62}$/;

export function validBackupName(name: string, option: string): string {
  if (NAME.test(name)) return name;
  throw usageError(
    `invalid name "${name}": use at most 63 letters, digits, ".", "_", ":" and "-", beginning with a letter or digit`,
    option,
    "for example --name before-migration",
  );
}

/** Returns the database to back up, from the given URL or else the plan, with its name in the repository. */
export async function backupSourceOf(address: string | undefined, selection: BackupSelection) {
  const { storage } = selection.repository;
  if (isExternalLocation(storage)) throw readOnlyRepositoryError(formatRepositoryLocation(storage));
  const isLocalSource = address === undefined && selection.backup?.source === null;
  const text = isLocalSource
    ? localSourceUrl(selection.siteAddresses?.[0] ?? "")
    : (address ?? selection.backup?.source ?? undefined);
  if (text === undefined)
    throw usageError(
      "no database was specified",
      "the command line",
      "give a connection string, such as postgres://backup@db.example.com/postgres, or a plan that sets one",
    );
  const url = readConnectionString(text);
  return {
    ...selection,
    url,
    isLocalSource,
    workload: validBackupName(selection.workload ?? "database", "--workload"),
    driver: await backupDriverForScheme(url.scheme),
  };
}

/** The schedule and the validation queries of restore tests; options override the plan. Null if neither schedules any. */
export function restoreTestSchedule(
  { restoreTestEvery, query }: ScheduleOverrides,
  backup: BackupSpec | null,
): RestoreTestSpec | null {
  const every = restoreTestEvery ?? (backup?.hasTestsOff === true ? "never" : backup?.proof?.everyMs);
  if (query === undefined && typeof every !== "number") return null;
  if (every !== "never")
    return { everyMs: every ?? DEFAULT_RESTORE_TEST.everyMs, queries: query ?? backup?.proof?.queries ?? [] };
  throw usageError(
    "validation queries need a restore test",
    "--query",
    "omit --query, or turn the tests on, as with --restore-test-every 1d",
  );
}

/** `source` is the engine, or the scheme of its URL. */
export function scheduleRulesOf(
  options: ScheduleOverrides,
  backup: BackupSpec | null,
  source: string,
): BackupScheduleRules & VerificationRules {
  const { every } = options;
  const proof = restoreTestSchedule(options, backup);
  const schedule =
    every === undefined
      ? (backup?.schedule ?? { kind: "every", ms: DAY_MS })
      : ({ kind: "every", ms: every } as const);
  return {
    schedule,
    recoveryPointMs: options.rpo ?? backup?.recoveryPointMs ?? defaultRpoMs(source, schedule),
    keep: {
      last: options.keepLast ?? backup?.keep.last ?? 7,
      days: options.keepDays ?? backup?.keep.days ?? 30,
    },
    proof,
    isTestUnset: proof === null && options.restoreTestEvery === undefined && backup?.hasTestsOff !== true,
    verifiesData: options.verifyData ?? backup?.verifiesData ?? "unset",
  };
}
