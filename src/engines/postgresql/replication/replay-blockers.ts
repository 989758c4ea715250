// Ends the transactions that conflict with a standby's replay, without waiting for max_standby_streaming_delay
// (../../shared/replay-blockers.ts).
import { AGENT_ROLE } from "../layout.ts";

/** PostgreSQL names the holder of a lock, but not that of a snapshot or a buffer pin. pg_blocking_pids ignores the startup process. */
export const END_REPLAY_BLOCKERS_SQL = `SELECT pg_terminate_backend(client.pid) FROM pg_stat_activity AS startup, pg_stat_activity AS client
WHERE startup.backend_type = 'startup' AND client.backend_type = 'client backend' AND client.usename <> '${AGENT_ROLE}'
  AND CASE WHEN startup.wait_event_type = 'Lock' THEN client.pid IN (SELECT held.pid FROM pg_locks AS held
      JOIN pg_locks AS wanted USING (database, relation) WHERE wanted.pid = startup.pid AND NOT wanted.granted)
    ELSE client.xact_start IS NOT NULL AND startup.wait_event ~ '^(RecoveryConflict|BufferPin)' END`;
