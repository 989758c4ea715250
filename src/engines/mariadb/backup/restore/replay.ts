// Rolls a restored server forward to a given position, by having its replication SQL thread apply the archived binlog
// as relay logs.
import { join } from "node:path";
import { OutlastError } from "../../../../core/outcome.ts";
import type { Problem } from "../../../../core/problem.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import type { IsolatedMariadb } from "../isolated-server.ts";
import {
  archivedBinlogName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "../binlog/position.ts";
import { type StatementEvent, statementsInRange } from "../binlog/statements.ts";

const POLL_MS = 5;

const relayLogClause = (position: number): string => {
  const { file, offset } = decodeBinlogPosition(position);
  return `RELAY_LOG_FILE='${archivedBinlogName(file)}', RELAY_LOG_POS=${offset}`;
};

/** Sets the start position without replaying anything. */
export async function setReplayStart(server: IsolatedMariadb, position: number): Promise<void> {
  // The host is never contacted, because the I/O thread is never started.
  await server.query(
    `CHANGE MASTER TO MASTER_HOST='nobody', MASTER_USE_GTID=no, ${relayLogClause(position)}`,
  );
}

/** Throws LOG_NOT_REPLAYED if the position is beyond the end of its file. */
export async function requireBinlogUpTo(position: number, dataDirectory: string): Promise<void> {
  const { file, offset } = decodeBinlogPosition(position);
  const name = archivedBinlogName(file);
  const bytes = await fileSize(join(dataDirectory, name));
  if (bytes !== null && bytes < offset)
    throw replayError(`${name} ends at byte ${bytes}, before position ${offset}`, dataDirectory);
}

/** Throws LOG_NOT_REPLAYED with the server's error message. */
export async function replayBinlogUntil(
  server: IsolatedMariadb,
  position: number,
  dataDirectory: string,
  signal: AbortSignal,
): Promise<void> {
  await requireBinlogUpTo(position, dataDirectory); // The SQL thread would wait for ever for the rest of the file.
  await server.query(`START SLAVE SQL_THREAD UNTIL ${relayLogClause(position)}`);
  while (!signal.aborted) {
    const [status] = await server.query("SHOW SLAVE STATUS");
    if (Number(status?.["Last_SQL_Errno"]) !== 0)
      throw replayError(String(status?.["Last_SQL_Error"]), dataDirectory);
    if (status?.["Slave_SQL_Running"] === "No") {
      const file = binlogFileNumber(String(status["Relay_Log_File"])) ?? 0;
      const offset = Number(status["Relay_Log_Pos"]);
      if (encodeBinlogPosition({ file, offset }) >= position) return;
      throw replayError(
        `replay stopped at ${relayLogClause(encodeBinlogPosition({ file, offset }))}, before ${relayLogClause(position)}`,
        dataDirectory,
      );
    }
    await clock.sleep(POLL_MS, signal);
  }
  signal.throwIfAborted();
}

/** Sees every statement in order. After `pause`, the server has replayed everything before the statement's transaction. */
export type StatementCheck = (
  statement: StatementEvent & { readonly position: number },
  pause: () => Promise<void>,
) => Promise<Problem[]>;

/** Replays the range and returns what the checks report. */
export async function replayBinlogWithChecks(
  server: IsolatedMariadb,
  range: { readonly from: number; readonly to: number },
  checks: readonly StatementCheck[],
  dataDirectory: string,
  signal: AbortSignal,
): Promise<Problem[]> {
  const problems: Problem[] = [];
  for await (const statement of statementsInRange(dataDirectory, range, signal)) {
    const pause = () => replayBinlogUntil(server, statement.transactionPosition, dataDirectory, signal);
    for (const check of checks) problems.push(...(await check(statement, pause)));
  }
  await replayBinlogUntil(server, range.to, dataDirectory, signal);
  return problems;
}

/** Makes the server standalone and deletes the relay logs. */
export async function endBinlogReplay(server: IsolatedMariadb): Promise<void> {
  await server.query("RESET SLAVE ALL");
}

const replayError = (message: string, dataDirectory: string): OutlastError =>
  new OutlastError({
    code: "LOG_NOT_REPLAYED",
    definite: false,
    what: `binlog replay failed: ${message.replaceAll(/\s+/g, " ").slice(0, 400)}`,
    where: dataDirectory,
    next: "restore to an earlier point in time, or from another backup; 'outlast backup list' shows them",
  });
