// The problem of a primary whose log position has gone back, which only MariaDB's can. Both the engine and the agent report it,
// because only the agent finds the earlier position in the store after it has restarted.
import { blockingProblem, type SiteProblem } from "../../core/failover/site-problem.ts";

/** The remedy skips the GTIDs that were already used, so that a replica that was down cannot resume from one of them. */
export const binlogResetProblem = (highestPosition: number): SiteProblem =>
  blockingProblem(
    "BINLOG_RESET",
    `the primary's GTID position has gone back from ${highestPosition}, as happens after RESET MASTER, so it cannot be compared with the replicas' positions`,
    `wait until every running replica has been reseeded, then run on the primary: SET gtid_seq_no = ${highestPosition + 1}; UPDATE outlast.life SET times = times + 1`,
  );
