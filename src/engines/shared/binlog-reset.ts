// The problem of a primary whose log position has gone back, which only MariaDB's can. Both the engine and the agent report it,
// because only the agent finds the earlier position in the store after it has restarted.
import { failing, type Problem } from "../../core/problem.ts";

/** Covers the transactions between the last observation and the reset. */
const SKIP_MARGIN = 1_000_000;

/**
 * For one session. A replica that was down cannot then resume from a GTID that has been used twice. A source accepts its
 * own gtid_slave_pos whatever its binlog holds, so that is cleared too, which strict mode would refuse.
 */
export const skipUsedGtidsStatements = (highestPosition: number): string[] => [
  "SET GLOBAL gtid_strict_mode = OFF",
  "SET GLOBAL gtid_slave_pos = TRIM(BOTH ',' FROM REGEXP_REPLACE(@@global.gtid_slave_pos, '(^|,)0-[0-9-]+', ''))",
  "SET GLOBAL gtid_strict_mode = ON",
  `SET gtid_seq_no = ${highestPosition + SKIP_MARGIN}`,
  "UPDATE outlast.life SET times = times + 1",
];

export const binlogResetProblem = (highestPosition: number): Problem =>
  failing(
    "BINLOG_RESET",
    `the primary's GTID position has gone back from ${highestPosition}, as happens after RESET MASTER, so it cannot be compared with the replicas' positions`,
    `wait until a replica has been reseeded, and if this problem remains, run on the primary: ${skipUsedGtidsStatements(highestPosition).join("; ")}`,
  );
