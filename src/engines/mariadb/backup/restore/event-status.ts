// Gives replayed events their original status back. A replica marks every event that it creates or alters SLAVESIDE_DISABLED, whether it was
// enabled or not, so the status is worked out from the statements in the binlog.
import { type ScheduledEventStatuses, applyEventStatement, scheduledEventKey } from "./event-statement.ts";
import type { IsolatedMariadb } from "../isolated-server.ts";
import { statementsInRange } from "../binlog/statements.ts";

const EVENTS =
  "SELECT CONVERT(db USING utf8mb4) COLLATE utf8mb4_general_ci AS db, name, status FROM mysql.event";

export const readEventStatuses = async (server: IsolatedMariadb): Promise<ScheduledEventStatuses> =>
  new Map(
    (await server.query(EVENTS)).map(({ db, name, status }) => [
      scheduledEventKey(String(db), String(name)),
      String(status),
    ]),
  );

/** `statuses`: from before the replay of `range`. */
export async function restoreEventStatuses(
  server: IsolatedMariadb,
  statuses: ScheduledEventStatuses,
  dataDirectory: string,
  range: { readonly from: number; readonly to: number },
): Promise<void> {
  const replayed = await server.query(`${EVENTS} WHERE status = 'SLAVESIDE_DISABLED'`);
  if (replayed.length === 0) return;
  for await (const { database, text } of statementsInRange(dataDirectory, range))
    applyEventStatement(statuses, database, text);
  const literal = (value: unknown) => `_utf8mb4 x'${Buffer.from(String(value)).toString("hex")}'`;
  for (const { db, name } of replayed) {
    const status = statuses.get(scheduledEventKey(String(db), String(name)));
    if (status !== undefined)
      await server.query(
        `UPDATE mysql.event SET status = '${status}', created = created, modified = modified WHERE db = ${literal(db)} AND name = ${literal(name)}`,
      );
  }
}
