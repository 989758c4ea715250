// Makes an agent store the proof records of failovers. A separate process writes them, so that a file system that hangs during the
// disaster cannot block the agent. Every site does this, and each record has the same name whoever writes it.
import { warning } from "../../core/problem.ts";
import type { AgentHistoryEntry } from "../../core/api/agent-workflows.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { ProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import { isEndedFailover } from "../../failover/client/failover-records.ts";
import type { Clock } from "../../platform/runtime/clock.ts";

export interface FailoverRecorderOptions {
  readonly readHistory: (signal: AbortSignal) => Promise<readonly AgentHistoryEntry[]>;
  /** Returns null on success, and otherwise the reason. */
  readonly store: (signal: AbortSignal) => Promise<string | null>;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
}

const POLL_MS = 15_000;
const RETRY_MS = 60_000;

export function startFailoverRecorder({
  readHistory,
  store,
  problems,
  clock,
}: FailoverRecorderOptions): AsyncDisposable {
  const stop = new AbortController();
  const { signal } = stop;
  let recorded = "[]";

  /** Returns the time until the next poll. */
  async function recordIfChanged(): Promise<number> {
    const history = await readHistory(signal).catch((cause: unknown) => {
      // The store has no quorum, which the status reports by itself.
      if (cause instanceof OutlastError && cause.failure.code === "NO_HISTORY") return null;
      throw cause;
    });
    const failovers = history === null ? recorded : JSON.stringify(history.filter(isEndedFailover));
    if (failovers === recorded) return POLL_MS;
    const reason = await store(signal).catch((cause: unknown) => {
      if (!(cause instanceof OutlastError)) throw cause;
      return cause.failure.what;
    });
    if (signal.aborted) return 0;
    const cause = `a failover is missing from the proof records: ${reason}`;
    const remedy =
      "let the agent's user or S3 credentials read and write spec.proof.records; the agent tries again every minute";
    problems.report("proof records", reason === null ? [] : [warning("RECORD_NOT_STORED", cause, remedy)]);
    if (reason === null) recorded = failovers;
    return reason === null ? POLL_MS : RETRY_MS;
  }

  const running = (async () => {
    while (!signal.aborted) await clock.sleep(await recordIfChanged(), signal);
  })();
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
