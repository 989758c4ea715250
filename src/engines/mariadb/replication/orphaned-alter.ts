// Frees an applier that waits for a two-phase ALTER which will never finish. If a primary fails between START ALTER and
// COMMIT ALTER (binlog_alter_two_phase), the next primary's binlog has the first event and never gets the second. A replica
// that fetches it from there keeps the table's metadata lock, and the next change to that table waits for ever.
//
// Stopping the applier rolls the first phase back. That is safe even if the ALTER is not orphaned, because a COMMIT ALTER
// without a first phase runs the whole statement. The applier is restarted only while the I/O thread runs, because a start
// otherwise discards the relay log, which may have the only copy of acknowledged commits.
import { type Problem, unpromotableProblem, warning } from "../../../core/problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { notObservedFailure, notRespondingFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { type MariadbStatus, queryMariadbStatus } from "../status/member.ts";

export interface OrphanedAlterWatcher extends AsyncDisposable {
  /** Takes each status of the member, and restarts its applier in the background if necessary. */
  note(status: MariadbStatus): void;
  problems(): readonly Problem[];
  /** Runs an action that may stop the I/O thread, which must not overlap with a restart of the applier. */
  exclusively<T>(signal: AbortSignal, action: () => Promise<Outcome<T>>): Promise<Outcome<T>>;
}

const GRACE_MS = 2_000;
/** The applier stops only after the ALTER has finished its first phase, which may copy a large table. */
const RESTART_MAX_MS = 24 * 3_600_000;
const POLL_MS = 20;
const WAITING_FOR_TABLE = "Waiting for table metadata lock";

/** An ALTER that waits for its primary keeps the state of its last step, so it looks like one that is still working. Pure. */
export function isBlockedByAlter({ threads }: Pick<MariadbStatus, "threads">): boolean {
  const workers = (threads ?? []).filter(({ command }) => command === "Slave_worker");
  return (
    workers.some(({ state }) => state === WAITING_FOR_TABLE) &&
    workers.some(({ state, isAltering }) => isAltering === true && state?.startsWith("Waiting") !== true)
  );
}

const keepsRelayLog = ({ slave }: MariadbStatus): boolean =>
  slave !== null && slave.Slave_IO_Running !== "No";

const BLOCKED = "the applier waits for a table that an unfinished two-phase ALTER TABLE has locked";
const CANNOT_RESTART = unpromotableProblem(
  "REPLICATION_STOPPED",
  `${BLOCKED}, and restarting it without a source would discard the unapplied relay log`,
  "run SHUTDOWN on this replica, which then restarts and fetches those transactions from the primary; if no other site has them, a failover needs --allow-data-loss",
);
const restartFailedProblem = (reason: string) =>
  warning(
    "CHECK_FAILED",
    `${BLOCKED}, and restarting it has failed: ${reason}`,
    "run STOP SLAVE SQL_THREAD and START SLAVE SQL_THREAD on this replica while it is connected to the primary",
  );

export function watchOrphanedAlters(member: MemberSpec, clock: Clock): OrphanedAlterWatcher {
  const connections = startMariadbAgentPool(member, 1);
  const closing = new AbortController();
  const staysBlocked = trackSustainedCondition(clock, GRACE_MS);
  let isRestartUseful = false;
  let restarting: Promise<void> | null = null;
  let actionCount = 0;
  let failure: string | null = null;
  let problems: readonly Problem[] = [];

  /** Does nothing if the I/O thread has stopped. A stopped applier is reported by `applierProblems`. */
  async function runUnlessDetached(text: string, signal: AbortSignal): Promise<Outcome<unknown>> {
    const status = await queryMariadbStatus(connections, signal);
    if (status.kind !== "known") return notRespondingFailure(member.name, status.reason);
    return keepsRelayLog(status.value) ? await connections.query({ text }, signal) : done(null);
  }

  function beginRestart(): void {
    if (!isRestartUseful || restarting !== null || actionCount > 0) return;
    isRestartUseful = false;
    restarting = withTimeout(RESTART_MAX_MS, closing.signal, async (signal) => {
      const stopped = await runUnlessDetached("STOP SLAVE SQL_THREAD", signal);
      const started =
        stopped.kind === "done" ? await runUnlessDetached("START SLAVE SQL_THREAD", signal) : stopped;
      failure = started.kind === "done" ? null : started.failure.what;
      staysBlocked(false);
      restarting = null;
    });
  }

  return {
    note(status) {
      const isBlocked = isBlockedByAlter(status);
      const isDue = staysBlocked(isBlocked);
      isRestartUseful = isBlocked && keepsRelayLog(status) && restarting === null;
      if (!isBlocked) failure = null;
      if (isDue && !keepsRelayLog(status)) problems = [CANNOT_RESTART];
      else problems = failure === null ? [] : [restartFailedProblem(failure)];
      if (isDue) beginRestart();
    },
    problems: () => problems,
    async exclusively(signal, action) {
      beginRestart(); // the last chance, so without the grace period
      if (restarting !== null)
        await waitUntil(() => restarting === null, {
          clock,
          intervalMs: POLL_MS,
          timeoutMs: RESTART_MAX_MS,
          signal,
        });
      if (restarting !== null)
        return notObservedFailure(
          "timed out waiting for the applier to roll back a two-phase ALTER TABLE",
          describeMemberData(member),
        );
      actionCount += 1;
      return await action().finally(() => (actionCount -= 1));
    },
    async [Symbol.asyncDispose]() {
      closing.abort();
      await restarting;
      await connections[Symbol.asyncDispose]();
    },
  };
}
