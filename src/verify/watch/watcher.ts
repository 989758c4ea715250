// Watches a target. One loop writes to it every second. Another reads back, begins and removes runs, and a third stores the records, so that
// neither a slow database nor a slow records location delays a probe.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import { EVENTS_MAX, type Observation } from "../../core/notify/changes.ts";
import { OutlastError } from "../../core/outcome.ts";
import { type Problem, problemFromFailure, unverified } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { outageProblem, WATCH_RECORD_INTERVAL_MS } from "../../storage/proof/watch-problems.ts";
import { sendOnce } from "../load/read-back/target.ts";
import { dayRecord, incidentEvent, incidentRecord, type WatchSubject } from "./records.ts";
import {
  findLostWrites,
  idOf,
  isRunGone,
  type OpenRun,
  removeRuns,
  REQUEST_MS,
  runTargets,
  type WatchRun,
} from "./runs.ts";
import {
  afterLoss,
  afterProbe,
  type Outage,
  PROBE_INTERVAL_MS,
  RECOVERED_MS,
  resolutionMs,
  type WatchState,
} from "./state.ts";

export interface WatcherOptions extends WatchSubject {
  /** It has a run that is prepared. */
  readonly state: WatchState;
  readonly openRun: OpenRun;
  /** Both throw an OutlastError. A record that cannot be stored is offered again. */
  readonly saveState: (state: WatchState) => Promise<void>;
  readonly storeRecords: (records: readonly ProofRecord[]) => Promise<void>;
  readonly clock: Clock;
  readonly log: (line: string) => void;
}

/** A run has 21 600 rows by then. */
const RUN_MS = 6 * 3_600_000;
/** If old runs cannot be removed, the watcher stops writing to one of this age. */
const RUN_MAX_MS = 4 * RUN_MS;
/** The previous run stays this long, for a failover that loses the writes around the change. */
const OVERLAP_MS = 600_000;
const MAINTAIN_MS = 5_000;
const RETRY_MS = 60_000;
/** After this long, an incident is recorded without its loss, and a run is removed unread. */
const READ_BACK_MAX_MS = 600_000;
/** A probe that fails later than this after its deadline shows a stall of the watcher, which would make any target miss it. */
const LATE_MS = 250;
const DAYS_MAX = 400;

export const runName = (prefix: string, wallMs: number): string =>
  prefix + Math.floor(wallMs / 1_000).toString(36);

export function createWatcher(options: WatcherOptions) {
  const { deadlineMs, clock, log } = options;
  const targets = runTargets(options.openRun);
  const wallMs = () => Date.parse(clock.wall());
  const problems = new Map<string, Problem>();
  const totals = { availableMs: 0, unavailableMs: 0, incidents: 0, lostWrites: 0 };
  const dueMs = { runs: 0, days: 0 };
  let { state } = options;
  let lastError = "";

  function report(source: string, problem: Problem | null): void {
    if (problem === null) return void problems.delete(source);
    if (problems.get(source)?.what !== problem.what) log(`${problem.code} ${problem.what}; ${problem.next}`);
    problems.set(source, problem);
  }
  /** Returns whether the action has succeeded. */
  async function attempt(source: string, action: Promise<void>): Promise<boolean> {
    const failure = await action.then(
      () => null,
      (cause: unknown) => (cause instanceof OutlastError ? cause.failure : Promise.reject(cause as Error)),
    );
    report(source, failure && problemFromFailure("unknown", failure));
    return failure === null;
  }
  const save = () => attempt("state", options.saveState(state));
  const currentRun = (): WatchRun => state.runs.at(-1) as WatchRun;
  const isFailing = () => state.outage?.recoveredMs === null;

  async function probe(signal: AbortSignal): Promise<void> {
    const run = currentRun();
    const target = await targets.of(run.name);
    const startMs = wallMs();
    const isStuck = problems.has("runs") || problems.has("state");
    if (isStuck && startMs - run.startMs > RUN_MAX_MS && state.outage === null) return;
    const second = Math.max(state.lastSecond + 1, Math.floor(startMs / 1_000));
    state = { ...state, lastSecond: second };
    const outcome = await withTimeout(deadlineMs, signal, (bounded) =>
      sendOnce(target, { op: "append", id: idOf(second) }, bounded),
    );
    const errorCode = outcome.kind === "done" ? null : outcome.failure.code;
    if (signal.aborted || (errorCode !== null && wallMs() - startMs > deadlineMs + LATE_MS)) return;
    if (outcome.kind !== "done") {
      lastError = outcome.failure.what;
      if (state.outage !== null && startMs - (state.outage.recoveredMs ?? startMs) > RECOVERED_MS)
        recordIncident(state.outage, false);
    }
    const [wasFailing, before] = [isFailing(), state.days.at(-1)];
    state = afterProbe(state, { run: run.name, second, startMs, errorCode }, deadlineMs);
    const day = state.days.at(-1);
    for (const field of ["availableMs", "unavailableMs"] as const)
      totals[field] += (day?.[field] ?? 0) - (before?.fromMs === day?.fromMs ? (before?.[field] ?? 0) : 0);
    if (wasFailing === isFailing()) return;
    log(wasFailing ? "writes succeed again" : `a write failed: ${errorCode} ${lastError}`);
    dueMs.days = Math.min(dueMs.days, clock.nowMs() + RECOVERED_MS);
    void save();
  }

  async function beginRun(signal: AbortSignal): Promise<void> {
    const run = { name: runName(state.prefix, wallMs()), startMs: wallMs(), acknowledged: [] };
    const target = await targets.of(run.name);
    const prepared = await withTimeout(3 * REQUEST_MS, signal, (bounded) => target.prepare(bounded));
    if (prepared.kind === "done") state = { ...state, runs: [...state.runs, run], lastSecond: 0 };
    else {
      // If this fails too, the next rotation removes what was created.
      await withTimeout(REQUEST_MS, signal, (bounded) => target.remove(run.name, bounded));
      await targets.close(run.name);
    }
    report("runs", prepared.kind === "done" ? null : problemFromFailure("unknown", prepared.failure));
    await save();
  }

  /** Returns whether every run could be read. */
  async function readBack(signal: AbortSignal, runs = state.runs): Promise<boolean> {
    for (const [at, run] of runs.entries()) {
      if (run.acknowledged.length === 0) continue;
      const found = await findLostWrites(await targets.of(run.name), run, clock, signal);
      report(
        "read-back",
        typeof found === "string" && !signal.aborted
          ? unverified(
              "READ_BACK_INCOMPLETE",
              `the writes cannot be read back: ${found}`,
              "check that the watcher's account may read its data",
            )
          : null,
      );
      if (typeof found === "string") return false;
      state = afterLoss(state, run.name, found.lost, at === 0 && found.lost[0] === run.acknowledged[0]?.[0]);
      if (!found.isRunGone) continue;
      // Some targets go on accepting writes to a run that can no longer be read.
      if (run.name === currentRun().name) await beginRun(signal);
      state = {
        ...state,
        runs: state.runs.map((each) => (each.name === run.name ? { ...each, acknowledged: [] } : each)),
      };
    }
    return true;
  }

  async function rotateRuns(signal: AbortSignal): Promise<void> {
    const ageMs = Math.abs(wallMs() - currentRun().startMs);
    // The ids of a run only grow, so they can follow a clock that was set back only in a new one.
    const isDue = ageMs >= RUN_MS || state.lastSecond * 1_000 - wallMs() > RETRY_MS;
    if (state.runs.length === 1) return isDue ? await beginRun(signal) : report("runs", null);
    if (ageMs < OVERLAP_MS) return;
    const isReadBack = await readBack(signal, state.runs.slice(0, -1));
    if (!isReadBack && ageMs < OVERLAP_MS + READ_BACK_MAX_MS) return;
    // A run that is removed but still listed here would count as lost.
    const earlier = state.runs.slice(0, -1);
    state = { ...state, runs: [currentRun()] };
    if (!(await save())) return void (state = { ...state, runs: [...earlier, ...state.runs] });
    const removed = await removeRuns(
      await targets.of(currentRun().name),
      { prefix: state.prefix, known: earlier, kept: currentRun().name },
      signal,
    );
    report("runs", removed.kind === "done" ? null : problemFromFailure("unknown", removed.failure));
    if (removed.kind !== "done")
      state = { ...state, runs: [...earlier.map((run) => ({ ...run, acknowledged: [] })), ...state.runs] };
    else for (const { name } of earlier) await targets.close(name);
  }

  /** A failover to a replica that lags, or a restore, can take the whole run away. Writes would then fail for ever. */
  async function replaceMissingRun(signal: AbortSignal): Promise<void> {
    const { name } = currentRun();
    // Some targets list only the runs that have rows.
    const isReplaceable = currentRun().acknowledged.length > 0 || state.runs.length <= 2;
    if (isReplaceable && (await isRunGone(await targets.of(name), name, signal))) await beginRun(signal);
  }

  async function closeOutage(signal: AbortSignal): Promise<void> {
    const recoveredMs = state.outage?.recoveredMs ?? null;
    if (recoveredMs === null || (state.probedMs ?? 0) - recoveredMs < RECOVERED_MS) return;
    const isReadBack = await readBack(signal);
    const { outage } = state;
    if (outage?.recoveredMs !== recoveredMs || signal.aborted) return;
    if (!isReadBack && wallMs() - Math.max(recoveredMs, state.uncheckedGapMs ?? 0) < READ_BACK_MAX_MS) return;
    recordIncident(outage, isReadBack);
  }

  function recordIncident(outage: Outage, isReadBack: boolean): void {
    const record = incidentRecord(options, state, outage, isReadBack);
    const event = incidentEvent(record);
    const incidents = [...state.incidents, record].slice(-DAYS_MAX);
    state = { ...state, outage: null, incidents, events: [...state.events, event].slice(-EVENTS_MAX) };
    totals.incidents += 1;
    totals.lostWrites += outage.loss?.writes ?? 0;
    dueMs.days = 0;
    log(`${event.what}: ${event.cost}`);
  }

  async function maintain(signal: AbortSignal): Promise<void> {
    await (isFailing() ? replaceMissingRun(signal) : closeOutage(signal));
    // An outage can stay open for days if a write fails every few seconds.
    if (!isFailing() && clock.nowMs() >= dueMs.runs) {
      dueMs.runs = clock.nowMs() + RETRY_MS;
      if (state.outage === null) await checkGap(signal);
      if (state.outage !== null || state.uncheckedGapMs === null) await rotateRuns(signal);
    }
    await save();
  }

  async function checkGap(signal: AbortSignal): Promise<void> {
    const { uncheckedGapMs } = state;
    if (uncheckedGapMs === null && !problems.has("read-back")) return;
    const isOver = (await readBack(signal)) || wallMs() - (uncheckedGapMs ?? 0) >= READ_BACK_MAX_MS;
    if (isOver && state.uncheckedGapMs === uncheckedGapMs) state = { ...state, uncheckedGapMs: null };
  }

  async function storeRecords(): Promise<void> {
    const { days, incidents } = state;
    dueMs.days = clock.nowMs() + WATCH_RECORD_INTERVAL_MS;
    const own = [...problems].flatMap(([source, problem]) => (source === "records" ? [] : problem));
    const records = [...incidents, ...days.map((day) => dayRecord(options, state, day, false, own))];
    const isStored = await attempt("records", options.storeRecords(records));
    if (!isStored) dueMs.days = clock.nowMs() + RETRY_MS;
    state = {
      ...state,
      days: state.days.slice(isStored ? Math.max(0, days.length - 1) : -DAYS_MAX),
      incidents: state.incidents.filter((record) => !isStored || !incidents.includes(record)),
    };
  }

  return {
    /** Null unless a probe has counted just now. */
    isAvailable: () =>
      wallMs() - (state.probedMs ?? 0) > resolutionMs(deadlineMs) + MAINTAIN_MS ? null : !isFailing(),
    totals: () => ({ ...totals }),
    observation(): Observation {
      const { outage, events } = state;
      const since = new Date(outage?.startMs ?? 0).toISOString();
      return {
        problems: [...(isFailing() ? [outageProblem(since, lastError)] : []), ...problems.values()],
        events,
        cost: isFailing()
          ? `writes have been failing for ${formatLongDuration(wallMs() - (outage?.startMs ?? 0))}`
          : "writes succeed",
        isSettling: outage !== null && !isFailing(),
      };
    },
    /** Rejects only for a programming error. */
    async run(interrupt: AbortSignal): Promise<void> {
      const ended = new AbortController();
      const signal = AbortSignal.any([interrupt, ended.signal]);
      async function repeat(intervalMs: number, action: () => Promise<void>): Promise<void> {
        try {
          for (; !signal.aborted; await clock.sleep(intervalMs - (wallMs() % intervalMs) + 1, signal))
            await action();
        } finally {
          ended.abort();
        }
      }
      await using _targets = targets;
      await Promise.all([
        repeat(PROBE_INTERVAL_MS, () => probe(signal)),
        repeat(MAINTAIN_MS, () => maintain(signal)),
        repeat(MAINTAIN_MS, async () =>
          clock.nowMs() >= dueMs.days && state.days.length > 0 ? await storeRecords() : undefined,
        ),
      ]);
      await storeRecords();
      await save();
    },
  };
}
