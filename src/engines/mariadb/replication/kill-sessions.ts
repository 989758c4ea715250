// Ends server sessions by their IDs. A session that has ended already is no failure.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { MariadbPool } from "../connection/pool.ts";

export async function killSessions(
  connections: MariadbPool,
  ids: readonly number[],
  signal: AbortSignal,
): Promise<Outcome> {
  for (const id of ids) {
    const killed = await connections.query({ text: `KILL ${id}` }, signal);
    if (killed.kind !== "done" && !/unknown thread id/i.test(killed.failure.what)) return killed;
  }
  return done(undefined);
}
