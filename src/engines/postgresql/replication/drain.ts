// Drains a primary before a switchover. Both settings are local, so no standby inherits them. The synchronous
// standbys may change during a drain; a promotion or a change of source ends it.
//
//   reject operations (ledger.term) and connections (pg_hba) ─► running work finishes ─► terminate idle sessions
//
// A statement that races with the termination of its idle session fails before any of it has run (src/engines/postgresql/connection/errors.ts). So when
// the fence closes afterwards, no client is left with an unknown outcome.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { EngineDrain, MemberSpec, ActionProof } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { notObservedFailure, actionProofOf } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import type { UnprotectedWritesWatch } from "../checks/unprotected-writes.ts";
import { AGENT_ROLE } from "../layout.ts";
import { writeDrainState } from "../config/managed-files.ts";
import type { RunningPostgresql } from "./running-member.ts";
import { DRAINING_SETTING } from "../schema.ts";

const POLL_MS = 10;
/**
 * Consecutive polls that must find no session. A client that was admitted just before the drain appears in the next
 * poll.
 */
const EMPTY_POLLS = 2;
/** Extra time, beyond the drain's deadline, for terminated sessions to exit on an overloaded machine. */
const SESSIONS_END_MS = 1_500;

const IS_ON = `SELECT current_setting('${DRAINING_SETTING}', true) = 'on' AS "on"`;
const END_IDLE = `SELECT count(*)::int AS sessions, count(*) FILTER (WHERE state <> 'idle')::int AS busy,
  count(CASE WHEN state = 'idle' THEN pg_terminate_backend(pid) END)::int AS ended
FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> '${AGENT_ROLE}'`;

/**
 * Rolls back open transactions with an error to the client. Closing the fence instead would leave the client in doubt.
 */
const END_OPEN = `SELECT count(pg_terminate_backend(pid))::int AS ended FROM pg_stat_activity
WHERE backend_type = 'client backend' AND usename <> '${AGENT_ROLE}' AND state LIKE 'idle in transaction%'`;

/** The target must reach the flushed position, which includes the commits made with synchronous_commit = off only after this one. */
const FLUSH_WAL =
  "SELECT set_config('synchronous_commit', 'local', true), pg_logical_emit_message(true, 'outlast', '')";

export function postgresqlDrain(
  running: RunningPostgresql,
  member: MemberSpec,
  unprotectedWrites: Pick<UnprotectedWritesWatch, "checkSwitchover">,
  clock: Clock,
): EngineDrain {
  async function setDraining(draining: boolean, signal: AbortSignal): Promise<Outcome> {
    await writeDrainState(member, draining);
    const reloaded = await running.sql("SELECT pg_reload_conf()", signal);
    if (reloaded.kind !== "done") return reloaded;
    for (;;) {
      const seen = await running.sql(IS_ON, signal);
      if (seen.kind === "done" && (seen.value[0]?.["on"] === true) === draining) return done(undefined);
      if (signal.aborted)
        return notObservedFailure(
          `timed out waiting for ${draining ? "the drain to take effect" : "the drain to end"}`,
          describeMemberData(member),
        );
      await clock.sleep(POLL_MS, signal);
    }
  }

  return {
    async begin(withinMs, signal, switchover) {
      const deadlineMs = clock.nowMs() + withinMs;
      const before = await running.view(signal);
      if (before.kind !== "done") return before;
      const { replication } = before.value;
      if (replication.inRecovery)
        return definiteFailure(
          "NOT_PRIMARY",
          `${member.name} is a standby`,
          describeMemberData(member),
          "drain the primary",
        );
      const changed = await setDraining(true, signal);
      if (changed.kind !== "done") return changed;
      let terminatedCount = 0;
      let remainingSummary = "";
      let rolledBack = false;
      for (let emptyPolls = 0; emptyPolls < EMPTY_POLLS; ) {
        const reply = await running.sql(END_IDLE, signal);
        if (reply.kind !== "done") return reply;
        const [row] = reply.value;
        const [sessions, busy] = [Number(row?.["sessions"]), Number(row?.["busy"])];
        terminatedCount += Number(row?.["ended"]);
        emptyPolls = sessions === 0 ? emptyPolls + 1 : 0;
        remainingSummary =
          sessions === 0
            ? "no transaction is in progress"
            : `${busy} of ${sessions} sessions are still active`;
        const lateMs = clock.nowMs() - deadlineMs;
        if (lateMs >= 0 && busy > 0 && !rolledBack) {
          rolledBack = true;
          const open = await running.sql(END_OPEN, signal);
          if (open.kind !== "done") return open;
          const count = Number(open.value[0]?.["ended"]);
          terminatedCount += count;
          if (count > 0) continue;
        }
        if ((lateMs >= 0 && busy > 0) || lateMs >= SESSIONS_END_MS) break;
        await clock.sleep(POLL_MS, signal);
      }
      if (member.hasUserDatabases === true && switchover !== undefined) {
        const flushed = await running.sql(FLUSH_WAL, signal);
        if (flushed.kind !== "done") return flushed;
        // Clients could still add rows after the check that preceded the checkpoint.
        const checked =
          switchover === "optional" ? await unprotectedWrites.checkSwitchover(signal) : done(undefined);
        if (checked.kind !== "done") return checked;
      }
      return done(
        actionProofOf(
          `new operations are rejected, ${terminatedCount} sessions terminated, ${remainingSummary}`,
          replication,
        ),
      );
    },
    async end(signal) {
      const seen = await running.view(signal);
      if (seen.kind !== "done") return seen;
      const { replication } = seen.value;
      const proof = (what: string): Outcome<ActionProof> => done(actionProofOf(what, replication));
      if (replication.inRecovery) return proof("this site is a standby, so there is no drain to end");
      const changed = await setDraining(false, signal);
      return changed.kind === "done" ? proof("accepting new operations again") : changed;
    },
  };
}
