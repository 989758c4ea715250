// Repairs all replicas once after every start of the site's member, and reports a problem until that has succeeded.
//
// A member stores a hint only after a peer has failed to acknowledge a write. If it stops before that, it keeps the write
// and nothing ever sends it. A member that was cloned from one peer lacks the writes that only a third site has.
import { type Problem, unverified } from "../../core/problem.ts";
import type { Outcome } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";

const POLL_MS = 500;
/** A repair needs all sites, and fails at once while one is known to be down. */
const RETRY_MS = 2_000;

interface RepairOptions {
  /** The member's process, or null if it is not running. */
  readonly pid: () => number | null;
  /** Resolves once the member has its peers' backlog, which a repair would otherwise copy row by row. */
  readonly waitUntilCaughtUp: (signal: AbortSignal) => Promise<void>;
  readonly repair: (signal: AbortSignal) => Promise<Outcome<number>>;
  readonly clock: Pick<Clock, "sleep">;
  readonly log: Pick<Log, "info" | "warning">;
}

export interface RepairAfterStart {
  problems(): Problem[];
  run(signal: AbortSignal): Promise<void>;
}

export function newRepairAfterStart({
  pid,
  waitUntilCaughtUp,
  repair,
  clock,
  log,
}: RepairOptions): RepairAfterStart {
  let repairedPid: number | null = null;
  let lastError: string | null = null;
  const isPending = (): boolean => pid() !== null && pid() !== repairedPid;

  async function repairOnce(signal: AbortSignal): Promise<void> {
    await waitUntilCaughtUp(signal);
    if (signal.aborted) return;
    // A member that restarts during the repair needs another.
    const pidAtStart = pid();
    const outcome = await repair(signal);
    if (outcome.kind === "done") {
      repairedPid = pidAtStart;
      lastError = null;
      return log.info(`compared ${outcome.value} rows across all sites: every site has the latest versions`);
    }
    const { what } = outcome.failure;
    if (what !== lastError && !signal.aborted) log.warning(`cannot repair the replicas yet: ${what}`);
    lastError = what;
    await clock.sleep(RETRY_MS, signal);
  }

  return {
    problems() {
      if (!isPending()) return [];
      const cause = `the replicas may differ, because they have not been repaired since this site's database started${lastError === null ? "" : `: ${lastError}`}`;
      const remedy = "bring all sites online; the agent repairs the replicas once this site has caught up";
      return [unverified("REPAIR_PENDING", cause, remedy)];
    },
    async run(signal) {
      while (!signal.aborted) await (isPending() ? repairOnce(signal) : clock.sleep(POLL_MS, signal));
    },
  };
}
