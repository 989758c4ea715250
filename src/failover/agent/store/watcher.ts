// Delivers views of the store as it changes. Updates come from a watch, and reads take over when the watch is quiet,
// because a silence counts only while the store responds. A failed or silent watch only adds latency.
import type { Outcome } from "../../../core/outcome.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { startAlarm } from "../../../platform/runtime/alarm.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { StoreView, WatchItem } from "../../store/contract.ts";
import type { StoreClient } from "./client.ts";
import { parseClusterView, applyStoreChanges } from "./state-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface StoreWatcherOptions {
  readonly storeClient: StoreClient;
  /** The pause between reads. It must be well below what counts as a gap (src/failover/state-machine/decide.ts). */
  readonly readIntervalMs: number;
  /** The pause between reads while the watch delivers updates. */
  readonly idleIntervalMs: number;
  /** A watch update this recent replaces a read. This plus a read's duration must be less than a gap. */
  readonly watchFreshMs: number;
  /** The pause between reads while the holder has timed out and no failover has begun. */
  readonly urgentIntervalMs: number;
  /** When the lease holder will time out, or null if no timeout is running. A read starts at that moment. */
  readonly leaseTimeoutAtMs: () => number | null;
  readonly clock: Clock;
  readonly log: Log;
  readonly onView: (view: ClusterView, minimumRevision: number) => void;
  /** Called with the last view plus the watch's updates. */
  readonly onUpdate: (view: ClusterView) => void;
  readonly highestRevision: () => number;
}

export interface StoreWatcher extends AsyncDisposable {
  /** The time of the last successful read, or null if there was none. */
  readAtMs(): number | null;
  /** Why the last read failed, or null if it succeeded. */
  lastError(): string | null;
}

const READ_MAX_MS = 400;
const WATCH_RETRY_MS = 50;
/** An outage this long is not an election: this site is partitioned, or the store has lost its quorum. */
const UNAVAILABLE_AFTER_MS = 5_000;
const UNAVAILABLE_PAUSE_MS = 400;

export function startStoreWatcher(options: StoreWatcherOptions): StoreWatcher {
  const {
    storeClient,
    readIntervalMs: intervalMs,
    idleIntervalMs,
    watchFreshMs,
    urgentIntervalMs,
    leaseTimeoutAtMs,
    clock,
    log,
    onView,
    onUpdate,
    highestRevision,
  } = options;
  const stopController = new AbortController();
  const { signal } = stopController;
  const startedAtMs = clock.nowMs();
  let readAtMs: number | null = null;
  let lastError: string | null = null;
  /** The last read with later updates applied, or null before the first read. */
  let latestView: StoreView | null = null;
  let updatedAtMs = Number.NEGATIVE_INFINITY;
  /** Fires when the last update or the last read is too old. */
  const staleAlarm = startAlarm(clock);
  let idleUntilMs = Number.NEGATIVE_INFINITY;

  const pauseMs = (usualMs: number): number =>
    clock.nowMs() - (readAtMs ?? startedAtMs) > UNAVAILABLE_AFTER_MS
      ? Math.max(usualMs, UNAVAILABLE_PAUSE_MS)
      : usualMs;

  function handleRead(outcome: Outcome<StoreView>, minimumRevision: number): void {
    if (outcome.kind !== "done") {
      lastError = outcome.failure.what;
      return;
    }
    try {
      onView(parseClusterView(outcome.value), minimumRevision);
      if (latestView?.storeId !== outcome.value.storeId || latestView.revision < outcome.value.revision)
        latestView = outcome.value;
      readAtMs = clock.nowMs();
      lastError = null;
    } catch (cause) {
      if (!(cause instanceof RangeError || cause instanceof SyntaxError)) throw cause;
      if (lastError !== cause.message) log.error(cause.message);
      lastError = cause.message;
    }
  }

  async function readLoop(): Promise<void> {
    while (!signal.aborted) {
      const minimumRevision = highestRevision();
      handleRead(
        await withTimeout(linkTimeoutMs(READ_MAX_MS, "storeRead", storeClient), signal, storeClient.read),
        minimumRevision,
      );
      if (signal.aborted) return;
      const timeoutAtMs = leaseTimeoutAtMs();
      const remainingMs = timeoutAtMs === null ? intervalMs : timeoutAtMs - clock.nowMs();
      await clock.sleep(
        pauseMs(remainingMs > 0 ? Math.min(intervalMs, remainingMs) : urgentIntervalMs),
        signal,
      );
      await waitWhileWatchIsFresh();
    }
  }

  async function waitWhileWatchIsFresh(): Promise<void> {
    idleUntilMs = clock.nowMs() + idleIntervalMs;
    staleAlarm.set(Math.min(updatedAtMs + watchFreshMs, idleUntilMs));
    await staleAlarm.wait(signal);
  }

  /** Watches the local member, because a remote one may fail at the very moment when updates matter. */
  async function watchLoop(): Promise<void> {
    while (!signal.aborted) {
      const afterRevision = highestRevision();
      for await (const item of storeClient.watch(afterRevision, signal))
        if (item.kind === "changes") applyUpdate(item, afterRevision);
      await clock.sleep(pauseMs(WATCH_RETRY_MS), signal);
    }
  }

  /**
   * Applies an update only if none is missing: the known view is from the same store and no older than the watch's
   * start.
   */
  function applyUpdate(item: Extract<WatchItem, { kind: "changes" }>, watchedAfter: number): void {
    if (latestView === null || latestView.revision < watchedAfter || latestView.revision >= item.revision)
      return;
    if (latestView.storeId !== item.storeId) return;
    latestView = applyStoreChanges(latestView, item);
    updatedAtMs = clock.nowMs();
    staleAlarm.set(Math.min(updatedAtMs + watchFreshMs, idleUntilMs));
    try {
      onUpdate(parseClusterView(latestView));
    } catch (cause) {
      if (!(cause instanceof RangeError || cause instanceof SyntaxError)) throw cause;
      lastError = cause.message; // the next read logs it
    }
  }

  const loops = Promise.all([readLoop(), watchLoop()]);
  return {
    readAtMs: () => readAtMs,
    lastError: () => lastError,
    [Symbol.asyncDispose]: async () => {
      stopController.abort();
      await loops;
    },
  };
}
