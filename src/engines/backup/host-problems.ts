// Decides how severe it is that this host lacks something that a restored database needs. Pure.
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import type { Problem } from "../../core/problem.ts";
import type { RestoreTask } from "./contract.ts";

const DATA_PROBLEMS = new Set<ErrorCode>([
  "BACKUP_COMPLETENESS_UNKNOWN",
  "BACKUP_UNTRUSTED",
  "BINLOG_HAS_STATEMENTS",
  "GENERATED_VALUES_DIFFER",
]);

/** Whether the problem concerns the restored data, and not the host that restores. */
export const isDataProblem = ({ code }: Problem): boolean => DATA_PROBLEMS.has(code);

/** A copy is for reading what it can offer, as before a restore of rows, so its problems are only warnings, unless data may be missing. */
export const withSeverityForUse = (
  problems: readonly Problem[],
  { delivery, isRehearsal }: Pick<RestoreTask, "delivery" | "isRehearsal">,
): readonly Problem[] =>
  (delivery?.role ?? "copy") === "copy" && isRehearsal !== true
    ? problems.map((problem) => (isDataProblem(problem) ? problem : { ...problem, severity: "warning" }))
    : problems;
