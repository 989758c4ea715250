// Finds out how much of a primary's binlog is on disk.
//
// gtid_binlog_pos advances before the binlog is synced, but both happen under LOCK_log, which SHOW MASTER STATUS takes too
// (sql/log.cc). A position is therefore on disk once a later SHOW MASTER STATUS has returned. That statement can wait for a
// large transaction, a full disk or a missing standby, so it runs in the background, on a connection of its own. It has no
// timeout, because each abandoned attempt would keep a session on the server.
import type { MariadbPool } from "../connection/pool.ts";

export interface BinlogPosition {
  readonly timeline: number;
  readonly position: number;
}

export interface BinlogSync extends AsyncDisposable {
  /** Returns the highest position up to `written` that is known to be on disk, or 0. Starts to confirm the rest. */
  syncedUpTo(written: BinlogPosition): number;
}

export function startBinlogSync(connections: MariadbPool): BinlogSync {
  const closing = new AbortController();
  let synced: BinlogPosition | null = null;
  let confirming: Promise<void> | null = null;

  /** After a failure, the next observation tries again. It also reports a server that does not respond. */
  async function confirm(written: BinlogPosition): Promise<void> {
    const reply = await connections.query({ text: "SHOW MASTER STATUS", readOnly: true }, closing.signal);
    if (reply.kind === "done") synced = written;
    confirming = null;
  }

  return {
    syncedUpTo(written) {
      const position = synced?.timeline === written.timeline ? synced.position : 0;
      if (position !== written.position) confirming ??= confirm(written);
      return Math.min(position, written.position);
    },
    [Symbol.asyncDispose]: async () => {
      closing.abort();
      await confirming;
      await connections[Symbol.asyncDispose]();
    },
  };
}
