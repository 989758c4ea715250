// Finds the InnoDB tables whose files a running server can no longer reach. It keeps serving them from its caches and open files, so
// neither a login nor a test commit shows the damage, and clients fail only once a table is opened again.
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { storageDamageProblem } from "../../../core/failover/storage-damage.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { failing, type Problem, warning } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { DatabaseChecks, MemberSpec } from "../../contracts/engine.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { mariadbLayout } from "../layout.ts";
import { listSomeNames } from "./unclonable-tables.ts";

/** The server calls stat() for each file, and reports a size of 2^32 - 1 if that fails. No real size is odd. "#sql" marks a running ALTER TABLE. */
const UNREACHABLE_FILES = `SELECT SPACE AS id, FILENAME AS file FROM information_schema.INNODB_SYS_TABLESPACES
WHERE FILE_SIZE % 2 = 1 AND NAME LIKE '%/%' AND NAME NOT LIKE '%/#sql%'`;
/** Unlike the list of files, the dictionary keeps a table whose file was missing when the server started. */
const TABLESPACE_IDS = "SELECT DISTINCT SPACE AS id FROM information_schema.INNODB_SYS_TABLES";

/** The server ends a statement before the agent gives it up, so that none pile up. */
const SESSION = "max_statement_time=2.5";
/** The pause after a scan, as a multiple of its duration. */
const PAUSE_FACTOR = 20;
const PAUSE_MAX_MS = 30_000;
const FAILURES_TOLERATED = 3;

interface Scan {
  /** The files that the server cannot reach. */
  readonly names: readonly string[];
  /** The tablespaces whose files do not exist. */
  readonly lostIds: readonly string[];
  readonly listedIds: readonly string[];
}

const isMissing = (path: string): Promise<boolean> =>
  stat(path).then(
    () => false,
    (cause: NodeJS.ErrnoException) => cause.code === "ENOENT",
  );

async function scanTables(member: MemberSpec, signal: AbortSignal): Promise<Outcome<Scan>> {
  await using connection = startMariadbAgentPool(member, 1, SESSION);
  const query = (text: string) => connection.query({ text, readOnly: true }, signal);
  const suspects = await query(UNREACHABLE_FILES);
  if (suspects.kind !== "done") return suspects;
  const ids = await query(TABLESPACE_IDS);
  if (ids.kind !== "done") return ids;
  // A table that was being dropped or renamed is not listed with the same file again.
  const repeated = suspects.value.length === 0 ? suspects : await query(UNREACHABLE_FILES);
  if (repeated.kind !== "done") return repeated;
  const suspected = new Set(suspects.value.map((row) => JSON.stringify(row)));
  const files = repeated.value.filter((row) => suspected.has(JSON.stringify(row)));
  const { datadir } = mariadbLayout(member.memberDirectory);
  const lostIds: string[] = [];
  for (const { id, file } of files)
    if (await isMissing(resolve(datadir, String(file)))) lostIds.push(String(id));
  return done({
    names: files.map(({ file }) => String(file)),
    lostIds,
    listedIds: ids.value.map(({ id }) => String(id)),
  });
}

const causeOf = ({ names }: Scan): string =>
  `the files of some tables are missing or unreadable: ${listSomeNames(names)}`;

const problemsOf = (scan: Scan | null): Problem[] =>
  scan === null || scan.names.length === 0
    ? []
    : [storageDamageProblem({ cause: causeOf(scan), hasLostFiles: scan.lostIds.length > 0 })];

/** Each scan covers all databases, so the damage names none for a successor to open. */
export function mariadbDatabaseChecks(member: MemberSpec, clock: Clock): DatabaseChecks {
  let checkedProcess: string | null = null;
  let latest: Scan | null = null;
  /** Consecutive scans that found damage, and that failed. */
  let [damageCount, failureCount] = [0, 0];
  let failureCause = "";
  let dueAtMs = 0;

  async function scan(signal: AbortSignal): Promise<boolean> {
    const [startedAtMs, process] = [clock.nowMs(), checkedProcess];
    const result = await scanTables(member, signal);
    if (process !== checkedProcess) return false;
    dueAtMs = clock.nowMs() + Math.min(PAUSE_MAX_MS, (clock.nowMs() - startedAtMs) * PAUSE_FACTOR);
    if (result.kind === "done") {
      latest = result.value;
      [damageCount, failureCount] = [latest.names.length === 0 ? 0 : damageCount + 1, 0];
      return true;
    }
    // The status already shows a server that is down or refuses the agent.
    failureCount = result.failure.code === "NO_CONNECTION" ? 0 : failureCount + 1;
    [damageCount, failureCause] = [0, result.failure.what];
    return false;
  }

  const failureProblem = (severity: typeof failing) =>
    severity(
      "CHECK_FAILED",
      `cannot check the files of the tables: ${failureCause}`,
      "reduce the load, or look for the cause in member.log in the agent's directory",
    );

  return {
    async examine(process, signal) {
      if (process !== checkedProcess)
        [checkedProcess, latest, damageCount, failureCount, dueAtMs] = [process, null, 0, 0, 0];
      if (clock.nowMs() >= dueAtMs) await scan(signal);
      return [...problemsOf(latest), ...(failureCount > FAILURES_TOLERATED ? [failureProblem(warning)] : [])];
    },
    // A server with too many tables for a scan must still be able to take part in a switchover.
    examineAll: (signal) => scan(signal).then(() => problemsOf(latest)),
    examineNamed: async (_, signal) =>
      (await scan(signal)) ? problemsOf(latest) : [failureProblem(failing)],
    damage: (process) =>
      process !== checkedProcess || latest === null || latest.names.length === 0
        ? null
        : { cause: causeOf(latest), databases: [], isConfirmed: damageCount >= 2, lostIds: latest.lostIds },
    listedIds: () => latest?.listedIds ?? null,
  };
}
