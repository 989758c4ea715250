// The sentences and labels that the terminal and the HTML report of a rehearsal share. Pure.
import { formatLongDuration, formatPlural } from "../../../core/text/quantities.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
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
export const HIDDEN_PATHS_REMEDY =
  "If the application or a check needs hidden files, restore them with spec.directories, or list them in spec.paths and spec.replaceablePaths if you can recreate them.";

const NAMED_MAX = 8;

export const describeFileCount = ({ path, files }: FileCount): string =>
  `${path} (${formatPlural(files, "file")})`;

export const summariseFileCounts = (counts: readonly FileCount[], namedMax = NAMED_MAX): string =>
  counts.slice(0, namedMax).map(describeFileCount).join(", ") +
  (counts.length > namedMax ? ` and ${counts.length - namedMax} more` : "");

const DOUBTS: Readonly<Record<string, string>> = {
  REHEARSAL_BACKUP_STALE: "the backup is stale",
  DATA_AGE_UNKNOWN: "the age of its data is unknown",
  LIVE_DATA_EXPOSED: "it could read files that no backup provided",
};

export function headline({ status: { outcome, rtoMs, services, problems } }: RehearsalResult): string {
  const subject =
    services.length === 0
      ? "The backup was restored and passed its checks"
      : "The application recovered and passed its checks";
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
