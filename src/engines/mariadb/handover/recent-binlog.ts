// Reads, from a new primary's own binlog, the statements that followed its predecessor's last record (handover.ts).
import { basename } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type BinlogStatement, readBinlogStatements } from "../backup/binlog/statements.ts";
import type { BinlogEventHeader } from "../backup/binlog/stop-points.ts";
import { serverIdOf } from "../config/server-id.ts";
import { listBinlogFiles } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { gtidsAhead, gtidText } from "../replication/gtid.ts";

export interface RecentBinlog {
  /** The newest statements that may concern events, routines or accounts, in order and without a gap. */
  readonly statements: readonly BinlogStatement[];
  /** Why `statements` may not reach back to the record; null if they do. */
  readonly gap: string | null;
  /** No transaction of another server has a later timestamp. */
  readonly lastWriteSecond: number;
}

/** A record is renewed with each new binlog file, so two files normally suffice. */
const [FILES_MIN, BYTES_MAX] = [2, 256 * 2 ** 20];
const RELEVANT = /\b(?:event|procedure|function|package|grant|revoke|user|role|privileges)\b/i;

async function filesSince(context: ActionContext, position: string | null) {
  const paths: string[] = [];
  let bytes = 0;
  for (const path of (
    await listBinlogFiles(mariadbLayout(context.member.memberDirectory).datadir)
  ).toReversed()) {
    if (paths.length >= FILES_MIN && bytes >= BYTES_MAX) break;
    const text = "SELECT BINLOG_GTID_POS(?, 4) AS start";
    const result = await context.connections.query(
      { text, values: [basename(path)], readOnly: true },
      context.signal,
    );
    if (result.kind !== "done") return result;
    const start = result.value[0]?.["start"];
    if (typeof start !== "string") break; // the file has just been purged
    paths.unshift(path);
    if (position !== null && gtidsAhead(start, position).length === 0) return done({ paths, gap: null });
    bytes += (await fileSize(path)) ?? 0;
  }
  return done({ paths, gap: "the binlog does not reach back to the former primary's last record" });
}

/** A binlog that cannot be read within `limitMs` counts as a gap, so that it cannot hold up a failover. */
export async function readRecentBinlog(
  context: ActionContext,
  position: string | null,
  limitMs: number,
): Promise<Outcome<RecentBinlog>> {
  const files = await filesSince(context, position);
  if (files.kind !== "done") return files;
  const { paths, gap } = files.value;
  const ownServer = serverIdOf(context.member.address);
  const nowSecond = Date.parse(context.clock.wall()) / 1_000;
  const statements: BinlogStatement[] = [];
  let lastWriteSecond = gap === null ? 0 : nowSecond;
  const onTransaction = ({ server, second }: BinlogEventHeader) => {
    if (server !== ownServer) lastWriteSecond = Math.max(lastWriteSecond, second);
  };
  try {
    await withTimeout(limitMs, context.signal, async (signal) => {
      for (const path of paths)
        for await (const statement of readBinlogStatements(path, { signal, onTransaction }))
          if (
            RELEVANT.test(statement.text) &&
            gtidsAhead(gtidText(statement.gtid), position ?? "").length > 0
          )
            statements.push(statement);
    });
  } catch (cause) {
    const reason = errorMessage(cause);
    return done({ statements: [], gap: `the binlog cannot be read: ${reason}`, lastWriteSecond: nowSecond });
  }
  return done({ statements, gap, lastWriteSecond });
}
