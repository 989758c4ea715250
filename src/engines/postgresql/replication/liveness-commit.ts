// Makes the agent's test commits on a primary.
//
// A server process that waits for a standby does not notice that its client has given up. A new commit after each timeout
// would therefore use up max_connections, and the standbys could then no longer connect to end the wait.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { ActionProof, MemberSpec } from "../../contracts/engine.ts";
import { commitStillWaitsFailure } from "../../shared/running-member.ts";
import type { RunningPostgresql } from "./running-member.ts";

const WAITING_SQL = "SELECT FROM pg_stat_activity WHERE usename = current_user AND wait_event = 'SyncRep'";

export function createLivenessCommit(running: RunningPostgresql, member: MemberSpec) {
  /** Initially true, because an earlier agent process may have left a commit. */
  let mayBeWaiting = true;

  async function commit(level: "local" | "on", signal: AbortSignal): Promise<Outcome<ActionProof>> {
    const reply = await running.sql(
      `SELECT set_config('synchronous_commit', '${level}', true), pg_logical_emit_message(true, 'outlast', '')`,
      signal,
    );
    return reply.kind === "done"
      ? done({ what: "the test commit succeeded", timeline: 0, position: 0 })
      : reply;
  }

  return async (
    acknowledged: "here" | "as configured",
    signal: AbortSignal,
  ): Promise<Outcome<ActionProof>> => {
    if (acknowledged === "here") return await commit("local", signal);
    if (mayBeWaiting) {
      const waiting = await running.sql(WAITING_SQL, signal);
      if (waiting.kind !== "done") return waiting;
      if (waiting.value.length > 0) return commitStillWaitsFailure(member);
    }
    const committed = await commit("on", signal);
    mayBeWaiting = committed.kind !== "done";
    return committed;
  };
}
