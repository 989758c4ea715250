// Replays the binlog, in one step or several, and finds out whether the replayed rows may differ from the original ones.
import { type Problem, unverified } from "../../../../core/problem.ts";
import { formatPlural } from "../../../../core/text/quantities.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { gtidText } from "../../replication/gtid.ts";
import { isStatementChange } from "../binlog/statement-changes.ts";
import { autoIncrementCheck } from "./auto-increment-problems.ts";
import { generatedColumnCheck } from "../../generated-columns/replay-check.ts";
import type { IsolatedMariadb, IsolatedMariadbSpec } from "../isolated-server.ts";
import { replayBinlogWithChecks, type StatementCheck } from "./replay.ts";
import { timeZoneCheck } from "./time-zone-problems.ts";

export interface CheckedReplay {
  replayUntil(position: number): Promise<void>;
  /** The problems of everything that has been replayed. */
  problems(): Promise<Problem[]>;
}

/** `from` is the position that was given to `setReplayStart`. */
export function checkedReplay(
  server: IsolatedMariadb,
  { settings }: Pick<IsolatedMariadbSpec, "settings">,
  from: number,
  { choice, directory, signal }: Pick<RestoreTask, "choice" | "directory" | "signal">,
): CheckedReplay {
  const timeZone = timeZoneCheck(server, { choice, directory });
  const statementChanges = statementChangeCheck();
  const checks = [statementChanges.check, timeZone.check, autoIncrementCheck(server)];
  const generatedColumns = generatedColumnCheck(server, settings["default_time_zone"] ?? "SYSTEM", {
    choice,
    directory,
    signal,
  });
  const tableProblems: Problem[] = [];
  let replayedTo = from;
  return {
    async replayUntil(to) {
      await generatedColumns.replay({ from: replayedTo, to }, async (step) => {
        tableProblems.push(...(await replayBinlogWithChecks(server, step, checks, directory, signal)));
      });
      replayedTo = to;
    },
    async problems() {
      return [
        ...statementChanges.problems(),
        ...(await timeZone.problems()),
        ...tableProblems,
        ...generatedColumns.problems(),
      ];
    },
  };
}

/** Counts the changes in statement format during the replay, and reports them together. */
function statementChangeCheck(): { readonly check: StatementCheck; problems(): Problem[] } {
  let [count, firstGtid] = [0, ""];
  return {
    async check({ text, gtid }) {
      if (isStatementChange(text)) {
        count += 1;
        firstGtid ||= gtidText(gtid);
      }
      return [];
    },
    problems() {
      if (count === 0) return [];
      return [
        unverified(
          "BINLOG_HAS_STATEMENTS",
          `the binlog has ${formatPlural(count, "change")} in statement format, the first at GTID ${firstGtid}, so the restored rows may differ from the original ones`,
          "read those statements with mariadb-binlog and check their tables; one that is deterministic has given the same rows",
        ),
      ];
    },
  };
}
