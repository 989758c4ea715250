// Decides whether an error shows that the backup is bad, or only that this host cannot test it. Pure.
import { type ErrorCode, findErrorEntry } from "../../core/errors/catalogue.ts";
import type { Failure } from "../../core/outcome.ts";
import type { Problem } from "../../core/problem.ts";

/** Other commands exit with "could not run" for these. A recovery would meet them on any host. */
const BACKUP_CODES: readonly ErrorCode[] = [
  "BACKUP_DAMAGED",
  "BACKUP_DATA_MISSING",
  "BACKUP_NOT_LOADED",
  "BACKUP_PAGE_DAMAGED",
  "BACKUP_RECORD_UNREADABLE",
  "BACKUP_VIEW_INVALID",
  "LOG_NOT_REPLAYED",
  "PGBACKREST_WAL_CONFLICT",
  "RECOVERY_STALLED",
  "REPOSITORY_DAMAGED",
  "REPOSITORY_MISSING",
  "RESTORED_DOES_NOT_START",
  "RESTORED_NO_LOGIN",
  "RESTORED_SERVER_FAILED",
  "RESTORED_WRONG_POINT",
];
const HOST_CODES: readonly ErrorCode[] = [
  "COLLATION_VERSION_DIFFERS",
  "DATABASE_UNUSABLE",
  "ENVIRONMENT_FAILED",
  "HOST_CANNOT_TEST",
  "RESTORED_CANNOT_START",
];
/** These tools have one code for damage, and for a repository that they cannot reach. */
const TOOL_CODES: readonly ErrorCode[] = ["BARMAN_FAILED", "PGBACKREST_FAILED"];
/** How the operating system and the servers report that the host has run out of something. */
const EXHAUSTED =
  /No space left on device|Disk quota exceeded|Cannot allocate memory|out of memory|Too many open files/i;
const DAMAGED = / is unusable: | is no longer in the repository/;
const UNREACHABLE =
  /(?:unable to|could not) (?:connect|get address)|timed? ?out|Permission denied|AccessDenied/i;

/** `stage` is "find" until the catalogues have been read, which shows that the repositories' tools work here. */
export function isCausedByHost(
  { code, what }: Pick<Failure, "code" | "what">,
  stage: "find" | "recover",
): boolean {
  if (HOST_CODES.includes(code)) return true;
  if (TOOL_CODES.includes(code))
    return !DAMAGED.test(what) && (stage === "find" || UNREACHABLE.test(what) || EXHAUSTED.test(what));
  if (BACKUP_CODES.includes(code)) return EXHAUSTED.test(what);
  return findErrorEntry(code)?.exitCodes.some((each) => each >= 2 && each <= 4) ?? true;
}

/** For a problem that a driver returns. Its severity stands unless its code names this host. */
export const isHostProblem = ({ code, severity }: Problem): boolean =>
  severity !== "warning" && HOST_CODES.includes(code);
