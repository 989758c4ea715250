// Checks that a primary can commit locally. A user's global lock (FLUSH TABLES WITH READ LOCK, BACKUP STAGE) blocks
// every commit, but it is no failure of the site. While one is held, a synced file shows instead that the disk works.
import { join } from "node:path";
import { failing, type Problem } from "../../../core/problem.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { mariadbLayout } from "../layout.ts";

export interface LivenessCheck extends AsyncDisposable {
  /** The commit is not binlogged, so it waits for no standby. */
  commit(signal: AbortSignal): Promise<Outcome<unknown>>;
  problems(): readonly Problem[];
}

const REPORT_AFTER_MS = 10_000;
const LOCKED = failing(
  "WRITES_LOCKED",
  "a session holds a global lock, such as FLUSH TABLES WITH READ LOCK, so no write can commit",
  "wait for that session or end it; mariadb-dump needs no such lock with --single-transaction",
);

export function startLivenessCheck(member: MemberSpec, clock: Clock): LivenessCheck {
  // This timeout applies only to metadata locks. A row lock behind a stalled commit still makes the check fail.
  const connections = startMariadbAgentPool(member, 1, "sql_log_bin=0, lock_wait_timeout=0");
  const staysLocked = trackSustainedCondition(clock, REPORT_AFTER_MS);
  const file = join(mariadbLayout(member.memberDirectory).datadir, "outlast.alive");
  let isReported = false;
  return {
    async commit(signal) {
      const result = await connections.query({ text: "UPDATE outlast.life SET times = times + 1" }, signal);
      const isLocked = result.kind !== "done" && result.failure.code === "LOCK_WAIT_TIMEOUT";
      isReported = staysLocked(isLocked);
      return isLocked
        ? await orDiskFailure(writeFileAtomic(file, "\n").then(() => removeTree(file)))
        : result;
    },
    problems: () => (isReported ? [LOCKED] : []),
    [Symbol.asyncDispose]: () => connections[Symbol.asyncDispose](),
  };
}
