// Decides where replay of a binlog must stop for a recovery target time. Pure.
//
// A transaction's timestamp is the second in which its last statement began, and any session can set it (SET
// timestamp). So timestamps are checked against what the archiver observed: which position the binlog had at which
// time.
//
//   Event header, little-endian: timestamp (4 bytes), type (1), server ID (4), length (4), position (4), flags (2)

export const MAGIC_BYTES = 4;
export const HEADER_BYTES = 19;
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
  readonly stopPoints: readonly BinlogStopPoint[];
  readonly ambiguousIntervals: readonly AmbiguousInterval[];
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

/** The returned function takes a binlog file chunk by chunk, from its beginning or the event at `start`, and reports each event. */
export function binlogHeaderParser(
  onEvent: (header: BinlogEventHeader) => void,
  start = 0,
): (chunk: Buffer) => void {
  let unconsumed: Buffer = Buffer.alloc(0);
  let unconsumedOffset = start;
  let nextEventOffset = Math.max(start, MAGIC_BYTES);
  return (chunk) => {
    const bytes = unconsumed.length === 0 ? chunk : Buffer.concat([unconsumed, chunk]);
    const end = unconsumedOffset + bytes.length;
    while (nextEventOffset + HEADER_BYTES <= end) {
      const headerIndex = nextEventOffset - unconsumedOffset;
      const length = bytes.readUInt32LE(headerIndex + 9);
      if (length < HEADER_BYTES) throw new RangeError(`invalid binlog event at offset ${nextEventOffset}`);
      onEvent({
        offset: nextEventOffset,
        second: bytes.readUInt32LE(headerIndex),
        kind: bytes.readUInt8(headerIndex + 4),
        server: bytes.readUInt32LE(headerIndex + 5),
        length,
      });
      nextEventOffset += length;
    }
    const consumedBytes = Math.min(bytes.length, nextEventOffset - unconsumedOffset);
    unconsumed = bytes.subarray(consumedBytes);
    unconsumedOffset += consumedBytes;
  };
}

/** Takes the transactions of a binlog in order, and gives each the earliest time at which it can have been committed. */
export function collectStopPoints(from: number, to: number, observations: readonly BinlogObservation[]) {
  const sorted = observations.toSorted((a, b) => a.position - b.position || a.seenMs - b.seenMs);
  const stopPoints: BinlogStopPoint[] = [];
  const ambiguousIntervals: AmbiguousInterval[] = [];
  let nextObservation = 0;
  let observedMs = 0;
  /** The time of the previous transaction, and what it was before its last increase. */
  let [currentMs, earlierMs] = [0, 0];
  /** Open while the newest transactions, from `position` on, have no usable timestamp. */
  let openInterval: (AmbiguousInterval & { readonly position: number }) | null = null;
  const advance = (ms: number, position: number) => {
    if (ms <= currentMs) return;
    if (currentMs > 0) stopPoints.push({ ms: currentMs, position });
    [currentMs, earlierMs] = [ms, currentMs];
  };
  const closeInterval = (byMs: number) => {
    if (openInterval === null) return;
    const { fromMs, position } = openInterval;
    const toMs = Math.min(openInterval.toMs, byMs);
    const isAmbiguous = toMs - fromMs > SECOND_MS;
    if (isAmbiguous) ambiguousIntervals.push({ fromMs, toMs });
    advance(isAmbiguous ? toMs : fromMs, position);
    openInterval = null;
  };
  return {
    add({ position, second }: { readonly position: number; readonly second: number }): void {
      if (position < from || position >= to) return;
      for (; (sorted[nextObservation]?.position ?? NEVER) <= position; nextObservation += 1) {
        observedMs = Math.max(observedMs, sorted[nextObservation]?.afterMs ?? 0);
        closeInterval(NEVER);
      }
      const { seenMs: latestMs = NEVER, afterMs = NEVER } = sorted[nextObservation] ?? {};
      const earliestMs = Math.max(observedMs, currentMs);
      const claimedMs = second * SECOND_MS;
      if (claimedMs <= latestMs + SECOND_MS && claimedMs > earliestMs - 2 * SECOND_MS) {
        closeInterval(claimedMs);
        advance(Math.max(earliestMs, Math.min(claimedMs, latestMs)), position);
      } else if (latestMs - observedMs <= OBSERVED_MS) advance(earliestMs, position);
      else {
        openInterval ??= { fromMs: earliestMs, toMs: Math.min(latestMs, afterMs), position };
        // Either this statement ran for long, or the timestamp before it was set ahead.
        const mayBeTrue = claimedMs < currentMs && claimedMs > Math.max(observedMs, earlierMs) - SECOND_MS;
        if (mayBeTrue && ambiguousIntervals.at(-1)?.toMs !== currentMs)
          ambiguousIntervals.push({ fromMs: Math.max(observedMs, earlierMs), toMs: currentMs });
      }
    },
    end(): BinlogStopPoints {
      closeInterval(NEVER);
      return {
        stopPoints: currentMs === 0 ? stopPoints : [...stopPoints, { ms: currentMs, position: to }],
        ambiguousIntervals,
      };
    },
  };
}

/** Returns null if nothing had been committed by the target time. */
export const stopPointAt = (
  stopPoints: readonly BinlogStopPoint[],
  targetMs: number,
): BinlogStopPoint | null => stopPoints.findLast(({ ms }) => ms <= targetMs) ?? null;

/** Returns the whole ambiguous interval around a target; null if the target is unambiguous. */
export function ambiguousIntervalAt(
  ambiguousIntervals: readonly AmbiguousInterval[],
  targetMs: number,
): AmbiguousInterval | null {
  let interval: AmbiguousInterval | null = null;
  for (const { fromMs, toMs } of ambiguousIntervals.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (interval !== null && fromMs < interval.toMs)
      interval = { fromMs: interval.fromMs, toMs: Math.max(interval.toMs, toMs) };
    else if (fromMs < targetMs) interval = { fromMs, toMs };
  }
  return interval !== null && targetMs < interval.toMs ? interval : null;
}
