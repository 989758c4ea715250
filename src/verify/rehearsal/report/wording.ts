// The sentences and labels that the terminal and the HTML report of a rehearsal share. Pure.
import type { BackupIdentity } from "../../../core/api/proof-record.ts";
import { formatCount, formatLongDuration, formatPlural } from "../../../core/text/quantities.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { largestFirst, qualifiedName } from "../inventory/compare.ts";
import type {
  CheckResult,
  FileCount,
  ObjectiveResult,
  Phase,
  RehearsalResult,
  SourceResult,
} from "../result.ts";

export const PHASE_MEANINGS: Readonly<Record<Phase, string>> = {
  prepare: "Reading the backup catalogues and creating the environment",
  fetch: "Downloading and unpacking the backups, which overlap",
  restore: "Loading dumps",
  replay: "Replaying WAL or binlog, and checking the restored server",
  start: "Starting the databases and the application",
  checks: "Running the checks",
};

export const UNRESOLVED_MEANING =
  "Nothing in the rehearsal provides these names. Each may be a dependency that the recovery plan lacks.";
export const LIMITATIONS_TITLE = "Limits of this result";
export const ADDITIONS_TITLE = "Added by Outlast, and needed in a real recovery too";
export const HIDDEN_PATHS_REMEDY =
  "If the application or a check needs hidden files, restore them with spec.directories, or list them in spec.paths and spec.replaceablePaths if you can recreate them.";

const NAMED_MAX = 8;
const TABLES_MAX = 20;

export const describeFileCount = ({ path, files }: FileCount): string =>
  `${path} (${formatPlural(files, "file")})`;

export const summariseList = (items: readonly string[], namedMax = NAMED_MAX): string =>
  items.slice(0, namedMax).join(", ") +
  (items.length > namedMax ? ` and ${items.length - namedMax} more` : "");

export const summariseFileCounts = (counts: readonly FileCount[], namedMax = NAMED_MAX): string =>
  summariseList(counts.map(describeFileCount), namedMax);

export const OUTCOME_LABELS = {
  passed: "passed",
  failed: "failed",
  untested: "not tested",
  inconclusive: "inconclusive",
} as const satisfies Record<RehearsalResult["status"]["outcome"], string>;

const DOUBTS: Readonly<Record<string, string>> = {
  REHEARSAL_BACKUP_STALE: "the backup is stale",
  DATA_AGE_UNKNOWN: "the age of its data is unknown",
  LIVE_DATA_EXPOSED: "it could read files that no backup provided",
};

export function headline({ status }: RehearsalResult): string {
  const { outcome, rtoMs, sources, services, checks, problems } = status;
  const subject =
    services.length === 0
      ? "The backup was restored and passed its checks"
      : "The application recovered and passed its checks";
  if (outcome === "untested") return "This host cannot test the backup, which may be sound.";
  if (problems.some(({ code }) => code === "INVENTORY_SHRANK"))
    return "The backup lacks data that an earlier one had.";
  const isRestored = sources.every((source) => source.isRestored);
  if (
    isRestored &&
    problems.some(({ code, severity }) => code === "REHEARSAL_BACKUP_STALE" && severity === "failing")
  )
    return "The newest backup is too old.";
  if (
    outcome === "failed" &&
    isRestored &&
    checks.every(({ kind, passed }) => kind !== "tables" || passed !== false) &&
    problems.every(({ code, severity }) => code === "REHEARSAL_CHECK_FAILED" || severity !== "failing")
  )
    return "The backup was restored, but a check failed.";
  if (rtoMs === null)
    return outcome === "inconclusive"
      ? "It could not be shown that the recovery succeeded."
      : "The recovery did not succeed.";
  const doubt = problems.map(({ code }) => DOUBTS[code]).find((text) => text !== undefined);
  const reservation = {
    passed: "",
    failed: ", but an objective was missed",
    inconclusive: `, but ${doubt ?? "an objective could not be judged"}`,
  }[outcome];
  return `${subject} in ${formatLongDuration(rtoMs)}${reservation}.`;
}

/** "2026-03-01 03:00:05 UTC" */
export const formatTime = (time: string): string =>
  `${new Date(time).toISOString().slice(0, 19).replace("T", " ")} UTC`;

export const describeObjective = (objective: ObjectiveResult | undefined): string =>
  objective === undefined
    ? "no objective"
    : `objective ${formatDurationMs(objective.limitMs)}: ${objective.met === null ? "not judged" : objective.met ? "met" : "missed"}`;

/** The labels and values at the top of a report. */
export function figuresOf({ metadata, status }: RehearsalResult): [label: string, value: string][] {
  const against = (name: string) => describeObjective(status.objectives.find((each) => each.name === name));
  return [
    ["Recovery time (RTO)", `${formatLongDuration(status.rtoMs)} (${against("rto")})`],
    ["Age of the data (RPO)", `${formatLongDuration(status.rpoMs)} (${against("rpo")})`],
    ["Run by", `${metadata.user} on ${metadata.host}, ${formatTime(metadata.start)}`],
  ];
}

export const describeIdentity = ({ name, time, bytes, checksum }: BackupIdentity): string =>
  [name, time && formatTime(time), bytes === null ? null : formatPlural(bytes, "byte"), checksum]
    .filter(Boolean)
    .join(", ");

export const identitiesOf = (sources: readonly SourceResult[]): string[] =>
  sources.flatMap(({ name, identity }) =>
    identity === null ? [] : `${name}: ${describeIdentity(identity)}`,
  );

export const additionsOf = (sources: readonly SourceResult[]): string[] =>
  sources.flatMap(({ name, additions }) => additions.map((each) => `${name}: ${each}`));

/** "shop.orders (2 000), shop.customers (3)". `count` is that of all tables, of which `tables` are the largest. */
export function describeLargestTables(
  tables: readonly { readonly database: string; readonly table: string; readonly rows: number | null }[],
  count = tables.length,
): string {
  const named = largestFirst(tables)
    .slice(0, TABLES_MAX)
    .map((table) => `${qualifiedName(table)} (${formatCount(table.rows)})`);
  return named.join(", ") + (count > named.length ? ` and ${formatCount(count - named.length)} more` : "");
}

export const describeTables = (sources: readonly SourceResult[]): string[] =>
  sources.flatMap(({ name, inventory }) =>
    inventory?.tables.length ? `${name}: ${describeLargestTables(inventory.tables)}` : [],
  );

export const checkLabel = ({ passed }: CheckResult): string =>
  passed === null ? "not run" : passed ? "passed" : "FAILED";

export const checkDetail = ({ reason, output }: CheckResult): string =>
  [reason, output].filter(Boolean).join(": ");

export const SOURCE_COLUMNS = ["Name", "Engine", "Backup", "Data up to"];

export const sourceCells = ({
  name,
  engine,
  version,
  backup,
  location,
  dataTime,
  isRestored,
}: SourceResult): string[] => [
  name,
  [engine ?? "unknown", version].filter(Boolean).join(" "),
  backup === null ? location : `${backup} in ${location}`,
  isRestored ? (dataTime === null ? "unknown" : formatTime(dataTime)) : "not restored",
];
