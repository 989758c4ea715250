// Ends a replica's client sessions if its applier or its promotion is waiting for a lock (../../shared/replay-blockers.ts).
// All of them are ended, because MariaDB names the holder of a metadata lock only through a plugin.
import type { Outcome } from "../../../core/outcome.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { AGENT_ACCOUNT } from "../layout.ts";
import { killSessions } from "./kill-sessions.ts";

const OWN_USERS = `'system user', '${AGENT_ACCOUNT}'`;
const SESSIONS_SQL = `SELECT ID AS id FROM information_schema.PROCESSLIST
WHERE @@global.read_only = 1 AND USER NOT IN (${OWN_USERS}, 'unauthenticated user') AND COMMAND NOT IN ('Binlog Dump', 'Daemon')
  AND EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE USER IN (${OWN_USERS}) AND (STATE LIKE 'Waiting % lock'
    OR ID IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT')))`;

export async function endReplayBlockers(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  const sessions = await connections.query({ text: SESSIONS_SQL, readOnly: true }, signal);
  if (sessions.kind !== "done") return sessions;
  const ids = sessions.value.map(({ id }) => Number(id));
  return await killSessions(connections, ids, signal);
}
