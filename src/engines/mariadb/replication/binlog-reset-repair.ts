// Keeps a primary whose binlog was reset from using its old GTIDs again. A replica that was down would otherwise resume
// from one of them, and silently lack every transaction before it.
//
// Skipping those GTIDs also hides from a running replica's agent that the replica is ahead, which is what makes it reseed
// by itself. A synchronous primary cannot commit without a reseeded replica, so it waits for one. Others skip at once.
import type { ReplicationView } from "../../contracts/engine.ts";
import { skipUsedGtidsStatements } from "../../shared/binlog-reset.ts";
import { runStatements } from "../../shared/run-statements.ts";
import type { MariadbPool } from "../connection/pool.ts";
import type { BinlogStream } from "../status/standby-progress.ts";
import { killSessions } from "./kill-sessions.ts";

export interface BinlogResetRepair extends AsyncDisposable {
  /** Takes the next step in the background. If it fails, the primary keeps reporting BINLOG_RESET, and is observed again. */
  advance(view: ReplicationView, streams: readonly BinlogStream[], highestPosition: number): void;
}

/** `connections` must have a single session. */
export function startBinlogResetRepair(connections: MariadbPool): BinlogResetRepair {
  const closing = new AbortController();
  let step: Promise<unknown> | null = null;
  /** Standby → the reset after which its stream was restarted. */
  const restartedFor = new Map<string, number>();
  return {
    advance({ flushed, standbys, acknowledgement }, streams, highestPosition) {
      // The file name may be the same after a reset. A stream then waits for ever for data beyond its old offset.
      const staleStreams = streams.filter(
        ({ name }) =>
          restartedFor.get(name) !== highestPosition &&
          standbys.some((standby) => standby.name === name && standby.flushed > flushed),
      );
      const canCommit =
        acknowledgement?.count === 0 ||
        standbys.some((standby) => standby.synchronous && standby.flushed > 0 && standby.flushed <= flushed);
      const repair = async () => {
        const killed = await killSessions(
          connections,
          staleStreams.map(({ id }) => id),
          closing.signal,
        );
        if (killed.kind === "done")
          for (const { name } of staleStreams) restartedFor.set(name, highestPosition);
        if (canCommit)
          await runStatements(connections, skipUsedGtidsStatements(highestPosition), closing.signal);
        step = null;
      };
      step ??= repair();
    },
    [Symbol.asyncDispose]: async () => {
      closing.abort();
      await step;
      await connections[Symbol.asyncDispose]();
    },
  };
}
