// Decides where replay of a binlog must stop for a recovery target time. Pure.
//
// A transaction's timestamp is the second in which its last statement began, and any session can set it (SET
// timestamp). So timestamps are checked against what the archiver observed: which position the binlog had at which
// time.
//
//   Event header, little-endian: timestamp (4 bytes), type (1), server ID (4), length (4), position (4), flags (2)

const MAGIC_BYTES = 4;
const HEADER_BYTES = 19;
/** Every transaction begins with a GTID event. */
export const GTID_EVENT = 162;
const SECOND_MS = 1_000;
const NEVER = Number.POSITIVE_INFINITY;
/** Between observations this close together, timestamps add nothing. */
export const OBSERVED_MS = 2_000;

/** Replay that ends at `position` has every transaction committed up to `ms`, and up to the next cut. */
export interface BinlogStopPoint {
  readonly ms: number;
  readonly position: number;
}

/** Transactions before `position` were committed by `seenMs`, and all others after `afterMs`. */
export interface BinlogObservation {
  readonly position: number;
  readonly afterMs: number;
  readonly seenMs: number;
}

/** For a target with fromMs < target < toMs, it is unknown which transactions had been committed. */
export interface AmbiguousInterval {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface BinlogStopPoints {
  readonly cuts: readonly BinlogStopPoint[];
  readonly doubts: readonly AmbiguousInterval[];
}

export interface BinlogEventHeader {
  /** The event's offset in its file. */
  readonly offset: number;
  readonly second: number;
  readonly kind: number;
  /** The ID of the server that first wrote the event. */
  readonly server: number;
  readonly length: number;
}

/** The returned function takes a binlog file chunk by chunk, and reports each event. */
export function binlogHeaderParser(found: (header: BinlogEventHeader) => void): (piece: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  /** The file offset of the first unconsumed byte. */
  let at = 0;
  let next = MAGIC_BYTES;
  return (piece) => {
    const bytes = rest.length === 0 ? piece : Buffer.concat([rest, piece]);
    const end = at + bytes.length;
    while (next + HEADER_BYTES <= end) {
      const header = next - at;
      const length = bytes.readUInt32LE(header + 9);
      if (length < HEADER_BYTES) throw new RangeError(`invalid binlog event at offset ${next}`);
      found({
        offset: next,
        second: bytes.readUInt32LE(header),
        kind: bytes.readUInt8(header + 4),
        server: bytes.readUInt32LE(header + 5),
        length,
      });
      next += length;
    }
    const used = Math.min(bytes.length, next - at);
    rest = bytes.subarray(used);
    at += used;
  };
}

/** Takes the transactions of a binlog in order, and gives each the earliest time at which it can have been committed. */
export function collectStopPoints(from: number, to: number, observations: readonly BinlogObservation[]) {
  const sorted = observations.toSorted((a, b) => a.position - b.position || a.seenMs - b.seenMs);
  const cuts: BinlogStopPoint[] = [];
  const doubts: AmbiguousInterval[] = [];
  let next = 0;
  let observedMs = 0;
  /** The time of the previous transaction, and what it was before its last increase. */
  let [currentMs, earlierMs] = [0, 0];
  /** Open while the newest transactions, from `position` on, have no usable timestamp. */
  let open: (AmbiguousInterval & { readonly position: number }) | null = null;
  const advance = (ms: number, position: number) => {
    if (ms <= currentMs) return;
    if (currentMs > 0) cuts.push({ ms: currentMs, position });
    [currentMs, earlierMs] = [ms, currentMs];
  };
  const close = (byMs: number) => {
    if (open === null) return;
    const { fromMs, position } = open;
    const toMs = Math.min(open.toMs, byMs);
    const isDoubtful = toMs - fromMs > SECOND_MS;
    if (isDoubtful) doubts.push({ fromMs, toMs });
    advance(isDoubtful ? toMs : fromMs, position);
    open = null;
  };
  return {
    add({ position, second }: { readonly position: number; readonly second: number }): void {
      if (position < from || position >= to) return;
      for (; (sorted[next]?.position ?? NEVER) <= position; next += 1) {
        observedMs = Math.max(observedMs, sorted[next]?.afterMs ?? 0);
        close(NEVER);
      }
      const { seenMs: latestMs = NEVER, afterMs = NEVER } = sorted[next] ?? {};
      const earliestMs = Math.max(observedMs, currentMs);
      const claimedMs = second * SECOND_MS;
      if (claimedMs <= latestMs + SECOND_MS && claimedMs > earliestMs - 2 * SECOND_MS) {
        close(claimedMs);
        advance(Math.max(earliestMs, Math.min(claimedMs, latestMs)), position);
      } else if (latestMs - observedMs <= OBSERVED_MS) advance(earliestMs, position);
      else {
        open ??= { fromMs: earliestMs, toMs: Math.min(latestMs, afterMs), position };
        // Either this statement ran for long, or the timestamp before it was set ahead.
        const mayBeTrue = claimedMs < currentMs && claimedMs > Math.max(observedMs, earlierMs) - SECOND_MS;
        if (mayBeTrue && doubts.at(-1)?.toMs !== currentMs)
          doubts.push({ fromMs: Math.max(observedMs, earlierMs), toMs: currentMs });
      }
    },
    end(): BinlogStopPoints {
      close(NEVER);
      return { cuts: currentMs === 0 ? cuts : [...cuts, { ms: currentMs, position: to }], doubts };
    },
  };
}

/** Returns null if nothing had been committed by the target time. */
export const stopPointAt = (cuts: readonly BinlogStopPoint[], targetMs: number): BinlogStopPoint | null =>
  cuts.findLast(({ ms }) => ms <= targetMs) ?? null;

/** Returns the whole ambiguous interval around a target; null if the target is unambiguous. */
export function ambiguousIntervalAt(
  doubts: readonly AmbiguousInterval[],
  targetMs: number,
): AmbiguousInterval | null {
  let found: AmbiguousInterval | null = null;
  for (const { fromMs, toMs } of doubts.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (found !== null && fromMs < found.toMs)
      found = { fromMs: found.fromMs, toMs: Math.max(found.toMs, toMs) };
    else if (fromMs < targetMs) found = { fromMs, toMs };
  }
  return found !== null && targetMs < found.toMs ? found : null;
}
