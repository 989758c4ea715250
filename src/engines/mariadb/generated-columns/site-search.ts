// Searches a site for dependent columns (setting-free.ts) whenever its server has run DDL, and records them (seen-columns.ts).
//
// A migration may add such a column, fill it and make it an ordinary one within seconds, so a replica also reads its binlog
// since its checkpoint. A primary needs no such search: it has the original values, and its replicas report.
import { join } from "node:path";
import { type Problem, unverified } from "../../../core/problem.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import {
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../backup/binlog/position.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { BINLOG_NAME, mariadbLayout } from "../layout.ts";
import { storeUnloggedLines } from "../replication/stored-texts.ts";
import { loggedStatements, readBinlogEnd } from "../status/logged-statements.ts";
import { columnsInStatement, dropsTables, listDependentColumns, noColumnNames } from "./dependent-columns.ts";
import {
  checkpointFileOf,
  migrateEarlierSearch,
  readCheckpoint,
  writeCheckpoint,
} from "./search-checkpoint.ts";
import {
  INHERITED_COLUMNS,
  readSeenColumns,
  recordSeenColumns,
  seenColumnProblems,
  UNKNOWN_COLUMNS,
} from "./seen-columns.ts";

/** When the server started or its status was flushed, and how many tables it has begun to create, alter, rename or drop since. */
const DDL_COUNT = `SELECT GROUP_CONCAT(IF(VARIABLE_NAME = 'UPTIME_SINCE_FLUSH_STATUS', UNIX_TIMESTAMP() - VARIABLE_VALUE, VARIABLE_VALUE) ORDER BY VARIABLE_NAME DESC SEPARATOR '/') AS count
FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN ('UPTIME_SINCE_FLUSH_STATUS', 'COM_ALTER_TABLE', 'COM_CREATE_TABLE',
  'COM_RENAME_TABLE', 'COM_DROP_TABLE', 'COM_DROP_DB')`;
const RUNNING_DDL = `SELECT 1 FROM information_schema.PROCESSLIST
WHERE ID <> CONNECTION_ID() AND (INFO LIKE '%ALTER%TABLE%' OR INFO LIKE '%CREATE%TABLE%' OR INFO LIKE '%RENAME%TABLE%'
  OR INFO LIKE '%DROP%TABLE%' OR INFO LIKE '%DROP%DATABASE%' OR INFO LIKE '%DROP%SCHEMA%') LIMIT 1`;

const POLL_MS = 10_000;
/** The pause after a search, as a multiple of its duration. */
const PAUSE_FACTOR = 20;
const PAUSE_MAX_MS = 30_000;
const QUERY_MAX_MS = 60_000;
/** information_schema omits a table whose lock it does not get in time, so the server waits for longer than the agent. */
const SESSION = "sql_log_bin=0, sql_big_selects=1, max_statement_time=0, lock_wait_timeout=120";
/** A single failure is normal while the server restarts. */
const FAILURES_MAX = 3;

const fileStartOf = (position: number): number =>
  encodeBinlogPosition({ ...decodeBinlogPosition(position), offset: 0 });

/** After DDL has filled a binlog file, MariaDB briefly reports the new file's name with the old file's offset (MYSQL_BIN_LOG::write). */
async function readEndWithinFile(datadir: string, query: MariadbRowQuery): Promise<number> {
  const position = await readBinlogEnd(query);
  const { file, offset } = decodeBinlogPosition(position);
  const size = await fileSize(join(datadir, binlogFileName(BINLOG_NAME, file)));
  return offset > (size ?? offset) ? fileStartOf(position) : position;
}

async function readOldestPosition(query: MariadbRowQuery): Promise<number> {
  const [oldest] = await query("SHOW BINARY LOGS");
  return encodeBinlogPosition({ file: binlogFileNumber(String(oldest?.["Log_name"])) ?? 0, offset: 0 });
}

/** A clone may apply DDL before its first search. `clone` reads the server that has loaded the dump and reset its binlog. */
export async function searchLoadedClone(stagingDirectory: string, clone: MariadbRowQuery): Promise<void> {
  const names = noColumnNames();
  await recordSeenColumns(stagingDirectory, (await listDependentColumns(clone, names)).dependent);
  const [position, dependent, inputs] = [await readBinlogEnd(clone), [...names.dependent], [...names.inputs]];
  await writeCheckpoint(stagingDirectory, { position, ddlCount: null, isPrimary: false, dependent, inputs });
}

/**
 * A primary of release 0.1.0 has no checkpoint. This writes one before the site replicates or is reseeded. `server` runs on the data of a
 * site that has applied nothing since it was the primary. If a query fails, the site stays unsearched, which errs towards reporting.
 */
export async function searchFormerPrimary(
  datadir: string,
  server: Pick<MariadbPool, "query">,
  signal: AbortSignal,
): Promise<void> {
  if ((await fileSize(checkpointFileOf(datadir))) !== null) return;
  await migrateEarlierSearch(datadir, false);
  try {
    await withTimeout(QUERY_MAX_MS, signal, (deadline) =>
      searchLoadedClone(datadir, async (text) =>
        orThrow(await server.query({ text, readOnly: true }, deadline)),
      ),
    );
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
  }
}

/**
 * Returns the dependent columns that the server has now. `listed` is the previous result, or null. If this throws, the next search reads
 * the same statements again.
 */
export async function searchSite(
  member: Pick<MemberSpec, "memberDirectory">,
  { isPrimary, listed }: { readonly isPrimary: boolean; readonly listed: readonly string[] | null },
  query: MariadbRowQuery,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { datadir } = mariadbLayout(member.memberDirectory);
  const checkpoint = await readCheckpoint(datadir);
  const position = await readEndWithinFile(datadir, query);
  const counted = String((await query(DDL_COUNT))[0]?.["count"]);
  if (listed !== null && checkpoint?.ddlCount === counted) {
    await recordSeenColumns(datadir, listed); // An operator may have removed the list.
    await writeCheckpoint(datadir, { ...checkpoint, position, isPrimary });
    return listed;
  }
  // A statement is counted when it begins, but logged when it ends.
  const ddlCount = (await query(RUNNING_DDL)).length > 0 ? null : counted;
  const names = {
    dependent: new Set(checkpoint?.dependent),
    inputs: new Set(checkpoint?.inputs),
    stored: new Set((await readSeenColumns(datadir)).filter((name) => name !== UNKNOWN_COLUMNS)),
  };
  const current = (await listDependentColumns(query, names)).dependent;
  await recordSeenColumns(datadir, current);
  const to = await readEndWithinFile(datadir, query);
  const searchedTo = checkpoint?.position ?? (await migrateEarlierSearch(datadir, current.length > 0));
  if (!isPrimary || (checkpoint === null ? searchedTo !== null : !checkpoint.isPrimary)) {
    // A position beyond the end is from before a reset of the binlog.
    const start = searchedTo !== null && searchedTo > 0 && searchedTo <= to ? searchedTo : fileStartOf(to);
    // A former primary may have purged files that had only its own statements.
    const wasPrimary = checkpoint?.wasPrimary ?? checkpoint?.isPrimary ?? false;
    const from = wasPrimary ? Math.max(start, await readOldestPosition(query)) : start;
    for await (const statement of loggedStatements(member, { from, to }, query, signal)) {
      const { dependent, redefines } = columnsInStatement(statement, names);
      // Without an earlier search, nothing shows what a redefined column or a dropped table has been.
      const isUnknown = searchedTo === null && (redefines || dropsTables(statement.text));
      const found = isUnknown ? [...dependent, UNKNOWN_COLUMNS] : dependent;
      if (found.length > 0) await recordSeenColumns(datadir, found);
    }
  }
  const [dependent, inputs] = [[...names.dependent], [...names.inputs]];
  await writeCheckpoint(datadir, { position: to, ddlCount, isPrimary, dependent, inputs });
  return current;
}

export interface SiteSearch {
  /** Searches until `signal` aborts. A primary also leaves its list for clones. */
  run(isPrimary: boolean, signal: AbortSignal): Promise<void>;
  /** Whether the current run has searched the site, and the plan accepts every column that has been seen. */
  isClear(): Promise<boolean>;
  problems(): Promise<Problem[]>;
}

export function siteSearch(member: MemberSpec, clock: Clock): SiteSearch {
  const { datadir } = mariadbLayout(member.memberDirectory);
  let listed: readonly string[] | null = null;
  let failures = { count: 0, cause: "" };

  async function run(isPrimary: boolean, signal: AbortSignal): Promise<void> {
    await using pool = startMariadbAgentPool(member, 1, SESSION);
    const send = (text: string) =>
      withTimeout(QUERY_MAX_MS, signal, (deadline) => pool.query({ text, readOnly: true }, deadline));
    async function publish(): Promise<void> {
      const isUnsearched = (await readCheckpoint(datadir))?.isPrimary === false;
      const names = [...(await readSeenColumns(datadir)), ...(isUnsearched ? [UNKNOWN_COLUMNS] : [])];
      await withTimeout(POLL_MS, signal, (deadline) =>
        storeUnloggedLines(pool, INHERITED_COLUMNS, names, deadline),
      );
    }
    listed = null;
    while (!signal.aborted) {
      const startedMs = clock.nowMs();
      try {
        if (isPrimary) await publish(); // A clone may start as soon as this member has been promoted.
        listed = await searchSite(
          member,
          { isPrimary, listed },
          async (text) => orThrow(await send(text)),
          signal,
        );
        if (isPrimary) await publish();
        failures = { count: 0, cause: "" };
      } catch (cause) {
        // The observation reports a server that does not answer.
        if ((await send("SELECT 1")).kind === "done")
          failures = { count: failures.count + 1, cause: errorMessage(cause) };
      }
      await clock.sleep(
        Math.max(POLL_MS, Math.min(PAUSE_MAX_MS, (clock.nowMs() - startedMs) * PAUSE_FACTOR)),
        signal,
      );
    }
  }

  const failureProblem = (cause: string): Problem =>
    unverified(
      "CHECK_FAILED",
      `${member.name} cannot be searched for stored generated columns: ${cause}`,
      `if a binlog file is missing and no such column has been changed lately, run FLUSH BINARY LOGS there and remove ${checkpointFileOf(datadir)}; otherwise run 'outlast reinitialise ${member.name} --reason TEXT'`,
    );

  async function problems(): Promise<Problem[]> {
    const seen = await orDiskFailure(readSeenColumns(datadir));
    return [
      ...(seen.kind === "done"
        ? seenColumnProblems(member, seen.value)
        : [failureProblem(seen.failure.what)]),
      ...(failures.count >= FAILURES_MAX ? [failureProblem(failures.cause)] : []),
    ];
  }

  return { run, problems, isClear: async () => listed !== null && (await problems()).length === 0 };
}
