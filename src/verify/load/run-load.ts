// Runs the open-loop clients of one region: requests are sent on schedule, regardless of earlier responses.
//
//    schedule (pure) ─► due? ─► actor from the pool ─► profile.send, once ─► result ─► history, tally
//                                    └ pool exhausted, or already past the deadline: recorded as fail NOT_SENT
//
// Invariant: scheduled = recorded, checked at the end. Every operation is settled within one deadline of the last
// scheduled time.
import type { OperationKind } from "../../core/history.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { HistoryWriter } from "../../checkers/history/write.ts";
import { NO_VALUE } from "../../engines/contracts/target.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";
import type { ClientProfile, LoadRequest, LoadResult } from "./client-profile.ts";
import { recentValues } from "./recent-values.ts";
import { processPool } from "./process-pool.ts";
import {
  firstIndexFrom,
  type OperationIntent,
  operationAt,
  type ScheduledOperation,
  type ScheduleSettings,
} from "./schedule.ts";
import { type KnownBalances, knownBalances } from "./known-balances.ts";
import { durationHistogram, type LatencyPercentiles, type ProfileTally, profileTally } from "./tally.ts";

export const PROGRESS_MS = 500;
/** Yield after this many requests, so that an overloaded process still handles responses and writes the history. */
const CONCURRENCY_MAX = 500;
/** After this many consecutive failures, the next success is logged as an event. */
const OUTAGE_FAILURES = 3;
/** Characters of an error message that the history keeps. */
const MESSAGE_MAX = 200;

/** A request as the history records it, and how to send it. */
export interface PreparedRequest {
  readonly op: OperationKind;
  readonly key: string;
  readonly input?: unknown;
  /** As `ClientProfile.send`. */
  send(deadlineAtMs: number): Promise<LoadResult>;
}

/** Clients that choose their own requests, and share the schedule's ramp, deadline and history with the profiles. */
export interface ExtraWorkload {
  readonly ratePerSecond: number;
  request(index: number): PreparedRequest;
}

export interface LoadOptions {
  /** The ramp begins after the warm-up. */
  readonly settings: Omit<ScheduleSettings, "startNs">;
  readonly profiles: ReadonlyMap<string, ClientProfile>;
  /** By their profile names. */
  readonly workloads?: ReadonlyMap<string, ExtraWorkload>;
  /** Whether the target accepts deletes. The history records one as a compare-and-set to null. */
  readonly deletes?: boolean;
  /** While this returns false, clients read an account instead of making a purchase. */
  readonly mayPurchase?: () => boolean;
  readonly deadlineMs: number;
  readonly originNs: bigint;
  /** Counted from the start. If null, the load runs until the signal. */
  readonly maxDurationMs: number | null;
  readonly history: Pick<HistoryWriter, "append">;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
}

/** The reason logged when the load stops by itself. */
export const DURATION_OVER = "the configured duration elapsed";

export interface LoadSummary {
  readonly load: "summary";
  readonly region: string;
  readonly seed: number;
  readonly ratePerSecond: number;
  readonly deadlineMs: number;
  readonly scheduled: number;
  readonly recorded: number;
  readonly ok: number;
  readonly fail: number;
  readonly unknown: number;
  /** The scheduling delay (invoked − scheduled) of the requests sent; null if there were none. */
  readonly latenessMs: LatencyPercentiles | null;
  readonly profiles: Readonly<
    Record<
      string,
      {
        readonly ok: number;
        readonly fail: number;
        readonly unknown: number;
        readonly notSent: number;
        readonly latencyMs: LatencyPercentiles | null;
      }
    >
  >;
}

interface Lane {
  readonly name: string;
  readonly settings: ScheduleSettings;
  readonly prepare: (operation: ScheduledOperation) => PreparedRequest;
  readonly tally: ProfileTally;
  next: ScheduledOperation;
  /** Consecutive failures among the requests scheduled after `okScheduledNs`. */
  failures: number;
  /** The latest scheduled time of a successful request. A late failure of an earlier request is not a new outage. */
  okScheduledNs: number;
}

/** Runs until the signal or the end of its duration, then waits at most one deadline for pending requests. */
export async function runLoad(options: LoadOptions, signal: AbortSignal): Promise<LoadSummary> {
  const { deadlineMs, originNs, history, clock, log } = options;
  const deadlineNs = deadlineMs * 1e6;
  const nowNs = () => Number(clock.nowNs() - originNs);
  const originMs = Number(originNs) / 1e6;
  await warmUpClients(options.profiles.values(), clock, signal);
  const startNs = nowNs();
  const settings = { ...options.settings, startNs: options.settings.rampMs === 0 ? 0 : startNs };
  const endNs =
    options.maxDurationMs === null ? Number.POSITIVE_INFINITY : startNs + options.maxDurationMs * 1e6;
  const recent = recentValues();
  const balances = knownBalances(options.mayPurchase);
  const prepareFor =
    (client: ClientProfile) =>
    ({ intent }: ScheduledOperation): PreparedRequest => {
      const request = requestOf(intent, recent.get, balances, options.deletes === true);
      const send = async (deadlineAtMs: number) => {
        const result = await client.send(request, deadlineAtMs);
        if (result.outcome === "ok")
          (settings.accounts === undefined ? recent : balances).record(request, result.output);
        return result;
      };
      return { op: request.op, key: intent.key, input: inputOf(request), send };
    };
  const laneOf = (name: string, laneSettings: ScheduleSettings, prepare: Lane["prepare"]): Lane => ({
    name,
    settings: laneSettings,
    prepare,
    tally: profileTally(),
    next: operationAt(laneSettings, name, firstIndexFrom(laneSettings, name, startNs)),
    failures: 0,
    okScheduledNs: 0,
  });
  const lanes = [
    ...[...options.profiles].map(([name, client]) => laneOf(name, settings, prepareFor(client))),
    ...[...(options.workloads ?? [])].map(([name, workload]) =>
      laneOf(name, { ...settings, ratePerSecond: workload.ratePerSecond }, ({ index }) =>
        workload.request(index),
      ),
    ),
  ];
  // An operation is pending for at most one deadline. The resulting bound is doubled to allow for late timers.
  const totalRate = lanes.reduce((sum, lane) => sum + lane.settings.ratePerSecond, 0);
  const pool = processPool(Math.ceil(2 * totalRate * (deadlineMs / 1000)) + 64);
  const lateness = durationHistogram();
  const pending = new Set<Promise<void>>();
  // A failure to write the history ends the run, and the first error is thrown at the end.
  const failureController = new AbortController();
  const endSignal = AbortSignal.any([signal, failureController.signal]);
  let scheduled = 0;
  let recorded = 0;

  const settle = (
    lane: Lane,
    operation: ScheduledOperation,
    actor: { readonly process: number; readonly session: number },
    { op, key, input }: PreparedRequest,
    invoked: number,
    result: LoadResult,
  ) => {
    const completed = nowNs();
    history.append({
      ...actor,
      region: settings.region,
      profile: lane.name,
      ...(result.site === undefined ? {} : { site: result.site }),
      op,
      key,
      ...(input === undefined ? {} : { input }),
      scheduled: operation.scheduledNs,
      invoked,
      outcome: result.outcome,
      ...("output" in result ? { output: result.output } : {}),
      ...(result.outcome === "unknown" ? {} : { completed }),
      ...(result.epoch === undefined ? {} : { epoch: result.epoch }),
      ...(result.error === undefined ? {} : { error: result.error }),
      ...(result.errorMessage === undefined
        ? {}
        : { errorMessage: result.errorMessage.slice(0, MESSAGE_MAX) }),
    });
    recorded += 1;
    lane.tally.add(result.outcome, completed - operation.scheduledNs);
    if (result.outcome !== "ok") {
      if (operation.scheduledNs > lane.okScheduledNs) lane.failures += 1;
      return;
    }
    if (lane.failures >= OUTAGE_FAILURES)
      log.emit({
        event: "first-success",
        region: settings.region,
        profile: lane.name,
        afterFailures: lane.failures,
      });
    lane.failures = 0;
    lane.okScheduledNs = Math.max(lane.okScheduledNs, operation.scheduledNs);
  };

  const dispatch = (lane: Lane, operation: ScheduledOperation) => {
    scheduled += 1;
    const request = lane.prepare(operation);
    const invoked = nowNs();
    const actor = invoked >= operation.scheduledNs + deadlineNs ? null : pool.acquire();
    if (actor === null) {
      lane.tally.total.notSent += 1;
      const result: LoadResult = { outcome: "fail", error: "NOT_SENT" };
      settle(lane, operation, pool.oneOffActor(), request, invoked, result);
      return;
    }
    lateness.record(invoked - operation.scheduledNs);
    const deadlineAtMs = originMs + operation.scheduledNs / 1e6 + deadlineMs;
    const sent = request
      .send(deadlineAtMs)
      .then((result) => {
        settle(lane, operation, actor, request, invoked, result);
        pool.release(actor, result.outcome === "unknown");
      })
      .catch((cause: unknown) => failureController.abort(cause))
      .finally(() => pending.delete(sent));
    pending.add(sent);
  };

  function dispatchUntil(untilNs: number, selected: readonly Lane[]): void {
    let budget = CONCURRENCY_MAX;
    for (const lane of selected)
      while (budget > 0 && lane.next.scheduledNs <= untilNs && lane.next.scheduledNs < endNs) {
        budget -= 1;
        const operation = lane.next;
        lane.next = operationAt(lane.settings, lane.name, operation.index + 1);
        dispatch(lane, operation);
      }
  }

  const progress = setInterval(
    () =>
      log.emit({
        event: "load-progress",
        region: settings.region,
        windowMs: PROGRESS_MS,
        profiles: lanes.map(({ name, tally }) => ({ profile: name, ...tally.window() })),
      }),
    PROGRESS_MS,
  );
  try {
    while (!endSignal.aborted) {
      dispatchUntil(nowNs(), lanes);
      const next = Math.min(...lanes.map((lane) => lane.next.scheduledNs));
      if (next >= endNs) break;
      await clock.sleep(Math.max(0, (next - nowNs()) / 1e6), endSignal);
    }
    // A stall that lasts until the stop would otherwise leave no trace. Each profile records its oldest overdue requests.
    const stopNs = nowNs();
    if (!failureController.signal.aborted) for (const lane of lanes) dispatchUntil(stopNs, [lane]);
    await Promise.all(pending);
    failureController.signal.throwIfAborted();
  } finally {
    clearInterval(progress);
  }
  return summary();

  function summary(): LoadSummary {
    if (scheduled !== recorded)
      throw new OutlastError({
        code: "OPERATIONS_NOT_RECORDED",
        definite: false,
        what: `${scheduled} operations were scheduled and ${recorded} recorded`,
        where: `load of region ${settings.region}`,
        next: "discard this run and report a bug, including the seed",
      });
    const sum = (kind: "ok" | "fail" | "unknown") =>
      lanes.reduce((total, lane) => total + lane.tally.total[kind], 0);
    return {
      load: "summary",
      region: settings.region,
      seed: settings.seed,
      ratePerSecond: settings.ratePerSecond,
      deadlineMs,
      scheduled,
      recorded,
      ok: sum("ok"),
      fail: sum("fail"),
      unknown: sum("unknown"),
      latenessMs: lateness.percentiles(),
      profiles: Object.fromEntries(
        lanes.map(({ name, tally }) => [name, { ...tally.total, latencyMs: tally.latency.percentiles() }]),
      ),
    };
  }
}

function requestOf(
  intent: OperationIntent,
  lastValueOf: (key: string) => string | null,
  balances: KnownBalances,
  deletes: boolean,
): LoadRequest {
  switch (intent.op) {
    case "append":
      return { op: "append", id: intent.input };
    case "write": {
      const { key } = intent;
      if (!(deletes && intent.mayDelete)) return { op: "write", key, value: intent.input };
      const from = lastValueOf(key);
      return from === null ? { op: "read", key } : { op: "cas", key, from, to: NO_VALUE };
    }
    case "read":
      return { op: "read", key: intent.key };
    case "cas":
      return { op: "cas", key: intent.key, from: lastValueOf(intent.key), to: intent.to };
    case "purchase":
      return balances.request(intent.key, intent.input);
    default:
      return intent satisfies never;
  }
}

function inputOf(request: LoadRequest): unknown {
  switch (request.op) {
    case "append":
      return request.id;
    case "write":
      return request.value;
    case "read":
      return undefined;
    case "cas":
      return [request.from, request.to === NO_VALUE ? null : request.to];
    default:
      return request satisfies never;
  }
}

const WARM_UP_MS = 600;
/** More reads, or concurrent ones, would be a burst far above the run's rate, against a workload that is still cold. */
const WARM_UP_READS = 3;

/**
 * Warms up the clients (DNS, connections and compilation), so that the first operations of a run are sent on time.
 * It reads a register that is never written, and records nothing in the history.
 */
async function warmUpClients(
  profiles: Iterable<ClientProfile>,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const endMs = clock.nowMs() + WARM_UP_MS;
  const read = async (profile: ClientProfile) => {
    for (let served = 0; served < WARM_UP_READS && !signal.aborted && clock.nowMs() < endMs; ) {
      const { outcome } = await profile.send({ op: "read", key: "warm-up" }, endMs);
      if (outcome === "ok") served += 1;
      else await clock.sleep(50, signal);
    }
  };
  await Promise.all([...profiles].map(read));
}
