// Reports statements that used the source's system time zone, unless the restored server's is known to have the same rules.
// The binlog names that zone only as SYSTEM, so a replay uses the zone of the host that restores.
import { type Problem, unverified } from "../../../../core/problem.ts";
import { formatPlural } from "../../../../core/text/quantities.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { gtidText } from "../../replication/gtid.ts";
import { decodeBinlogPosition } from "../binlog/position.ts";
import { unobservedBinlogFiles } from "../binlog/server-runs.ts";
import { dependsOnSystemTimeZone } from "../binlog/statement-changes.ts";
import type { IsolatedMariadb } from "../isolated-server.ts";
import { readSystemTimeZone, zoneAbbreviation, zoneChecksum } from "../system-time-zone.ts";
import type { StatementCheck } from "./replay.ts";

const CHECK_TIMES = "read those statements with mariadb-binlog and check the times in their tables";
const UNOBSERVED = {
  why: "which is unknown for a server run that no base backup or archiver observed",
  next: `if the source has never had another zone, the times are correct; otherwise ${CHECK_TIMES}`,
};

/** `recorded` has the source's zone at the base backup and at each batch. Returns null if all are like `local`. */
function zoneMismatch(recorded: readonly (string | undefined)[], local: string) {
  const known = recorded.filter((zone) => zone !== undefined);
  const [source] = known;
  if (source === undefined || known.length < recorded.length)
    return {
      why: "which was not recorded",
      next: "if the source had this host's zone, the times are correct; otherwise restore again with TZ set to the source's zone",
    };
  if (new Set(known.map(zoneChecksum)).size > 1)
    return {
      why: "which has changed since the base backup",
      next: CHECK_TIMES,
    };
  if (zoneChecksum(source) === zoneChecksum(local)) return null;
  return {
    why: `whose rules (${zoneAbbreviation(source)}) differ from those on this host (${zoneAbbreviation(local)})`,
    next: "restore again into an empty directory, with TZ set to the name of the source's zone (UTC, or AREA/CITY), and with the source's version of tzdata",
  };
}

/** `check` counts the statements during the replay, and `problems` reports them together afterwards. */
export function timeZoneCheck(
  server: IsolatedMariadb,
  { choice: { backup, logs }, directory }: Pick<RestoreTask, "choice" | "directory">,
): { readonly check: StatementCheck; problems(): Promise<Problem[]> } {
  let [count, firstGtid] = [0, ""];
  const files = new Set<number>();
  async function hasUnobservedFile(): Promise<boolean> {
    const range = { from: backup.to, to: logs.at(-1)?.to ?? backup.to };
    const unobserved = await unobservedBinlogFiles(directory, range, logs);
    return [...files].some((file) => unobserved.has(file));
  }
  return {
    async check(statement) {
      if (dependsOnSystemTimeZone(statement)) {
        count += 1;
        files.add(decodeBinlogPosition(statement.position).file);
        firstGtid ||= gtidText(statement.gtid);
      }
      return [];
    },
    async problems() {
      if (count === 0) return [];
      const recorded = [backup, ...logs].map(({ systemTimeZone }) => systemTimeZone);
      const mismatch =
        zoneMismatch(recorded, await readSystemTimeZone(server.query)) ??
        ((await hasUnobservedFile()) ? UNOBSERVED : null);
      if (mismatch === null) return [];
      const cause = `restored times may be shifted: ${formatPlural(count, "statement")} in the binlog, the first at GTID ${firstGtid}, used the source's system time zone, ${mismatch.why}`;
      return [unverified("BINLOG_HAS_STATEMENTS", cause, mismatch.next)];
    },
  };
}
