// The flush counters, which show that a replica was reverted to an earlier state (docs/adr/0067). Each replica advances
// its own counter after flushes, and reports a value to its peer only once it is on disk. Whatever crashes, therefore:
//
//   a.peer <= b.own, unless b has lost something that it had synced
//
// A primary counts the flushes that it acknowledges without its peer separately, for its agent to publish. They would
// otherwise carry a reverted replica's counter past the peer's copy. No flush waits for a counter.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type DiskFile, readUnlessDamaged } from "../../../platform/runtime/files/disk-file.ts";
import type { ReplicaConnection } from "./connection.ts";
import type { FlushCounts } from "./handshake.ts";

/** A whole block, so that a write never has to read a damaged one. */
export const COUNTERS_BYTES = 4096;
/** More frequent syncs slow commits down measurably. A replica that is reverted by less may keep its counter. */
const REPORT_INTERVAL_MS = 1_000;

export interface FlushCounters {
  current(): FlushCounts;
  /** The highest value of the own counter that this process has synced. */
  ownOnDisk(): number;
  /** Resolves when the value is on disk. */
  raiseOwn(value: number): Promise<void>;
  /** The counter of degraded flushes, and the highest value of it that this process has synced. */
  degraded(): { readonly degraded: number; readonly degradedOnDisk: number };
  /** Resolves when the new value is on disk. */
  advanceDegraded(): Promise<void>;
  /** Does not sync, because an outdated value is lower and raises no false alarm. */
  recordPeer(value: number): void;
  /** Forgets a value that the peer has lost. Resolves when that is on disk. */
  resetPeer(): Promise<void>;
}

export function openFlushCounters(file: DiskFile): FlushCounters {
  const block = readUnlessDamaged(file, 0, COUNTERS_BYTES) ?? Buffer.alloc(COUNTERS_BYTES);
  const current = () => ({ own: Number(block.readBigUInt64BE(0)), peer: Number(block.readBigUInt64BE(8)) });
  const store = (value: number, offset: number) => {
    block.writeBigUInt64BE(BigInt(value), offset);
    file.write(0, block);
  };
  const degraded = () => Number(block.readBigUInt64BE(16));
  let [ownOnDisk, degradedOnDisk] = [0, 0];
  return {
    current,
    ownOnDisk: () => ownOnDisk,
    async raiseOwn(value) {
      store(Math.max(value, current().own), 0);
      await file.sync();
      ownOnDisk = Math.max(ownOnDisk, value);
    },
    degraded: () => ({ degraded: degraded(), degradedOnDisk }),
    async advanceDegraded() {
      const value = degraded() + 1;
      store(value, 16);
      await file.sync();
      degradedOnDisk = Math.max(degradedOnDisk, value);
    },
    recordPeer(value) {
      if (value !== current().peer) store(value, 8);
    },
    async resetPeer() {
      store(0, 8);
      await file.sync();
    },
  };
}

/** Returns a function to call after each flush. It runs `advance` in the background, at most once in each interval. */
export function afterFlushes(
  advance: () => Promise<void>,
  onError: (cause: Error) => void,
  clock: Clock,
  signal: AbortSignal,
): () => void {
  let [isRunning, isDue] = [false, false];
  const run = async () => {
    isRunning = true;
    while (isDue && !signal.aborted) {
      isDue = false;
      await advance();
      await clock.sleep(REPORT_INTERVAL_MS, signal);
    }
    isRunning = false;
  };
  return () => {
    isDue = true;
    if (!isRunning) run().catch(onError);
  };
}

/** Returns a function to call after each flush. It advances and reports the counter in the background. */
export function flushReporter(
  counters: FlushCounters,
  connection: ReplicaConnection,
  clock: Clock,
): () => void {
  const closed = new AbortController();
  void connection.ended.then(() => closed.abort());
  const report = async () => {
    const value = counters.current().own + 1;
    await counters.raiseOwn(value);
    connection.send("counter", value);
  };
  return afterFlushes(report, connection.end, clock, closed.signal);
}
