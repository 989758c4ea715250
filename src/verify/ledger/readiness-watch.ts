// Keeps the readiness state current in the background. It collects write outcomes, sends probes when clients are idle,
// and logs changes. While the site can commit, at most one probe is in flight. While it cannot, a new probe is sent
// every `probeGapMs`, because the first success restores service. Probes time out after `timeoutMs`.
import type { Log } from "../../platform/runtime/log.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import type { Outcome } from "../../core/outcome.ts";
import type { EngineResponse } from "../../engines/contracts/engine.ts";
import {
  type CommitReadiness,
  decideReadiness,
  isStandbyCode,
  applyWriteEvent,
  INITIAL_READINESS,
  isProbeDue,
  probeGapMs,
  type ReadinessTiming,
  type WriteEvent,
} from "./readiness.ts";

/** The longest pause, which bounds how late an expiry is logged. */
const PAUSE_MAX_MS = 125;

export interface ReadinessWatch extends AsyncDisposable {
  nextId(): number;
  record(event: WriteEvent): void;
  /** Returns the current readiness without blocking. */
  readiness(): CommitReadiness;
}

export function startReadinessWatch(options: {
  readonly timing: ReadinessTiming;
  readonly probe: (signal: AbortSignal) => Promise<Outcome<EngineResponse<unknown>>>;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
  /** Called when the site becomes able to commit. */
  readonly onReady?: () => void;
}): ReadinessWatch {
  const { timing, probe, clock, log, onReady } = options;
  const stopping = new AbortController();
  let state = INITIAL_READINESS;
  let lastId = 0;
  let lastProbeSentMs: number | null = null;
  const pendingProbes = new Set<Promise<void>>();
  let lastLogged = "";

  const readiness = () => decideReadiness(state, clock.nowMs(), timing);
  const logChange = () => {
    const { able, because, term } = readiness();
    // A changed reason is logged only if it identifies a standby's primary.
    const summary = able ? "able" : isStandbyCode(state.lastRefusal?.code) ? because : "unable";
    if (summary === lastLogged) return;
    lastLogged = summary;
    log.emit({ event: "able-changed", able, because, term });
    if (able) onReady?.();
  };
  const record = (event: WriteEvent) => {
    state = applyWriteEvent(state, event, timing);
    logChange();
  };
  const nextId = () => (lastId += 1);

  const probeOnce = async () => {
    const id = nextId();
    const sentMs = clock.nowMs();
    lastProbeSentMs = sentMs;
    record({ kind: "sent", id, atMs: sentMs });
    const outcome = await withTimeout(timing.timeoutMs, stopping.signal, probe);
    const atMs = clock.nowMs();
    if (outcome.kind === "done")
      record({ kind: "acknowledged", id, sentMs, atMs, term: outcome.value.term, by: "probe" });
    else if (outcome.kind === "unknown") record({ kind: "silent", id, atMs });
    else {
      const { code, what } = outcome.failure;
      record({ kind: "refused", id, atMs, by: "probe", code, what });
    }
  };

  // Probes time out, so at most timeoutMs / probeGapMs are in flight.
  const mayProbe = () => pendingProbes.size === 0 || !readiness().able;

  const loop = (async () => {
    while (!stopping.signal.aborted) {
      if (mayProbe() && isProbeDue(state, clock.nowMs(), lastProbeSentMs, timing)) {
        const pendingProbe = probeOnce();
        pendingProbes.add(pendingProbe);
        void pendingProbe.finally(() => pendingProbes.delete(pendingProbe));
      }
      logChange();
      const nowMs = clock.nowMs();
      const gapMs = probeGapMs(state, nowMs, timing);
      const remainingMs = (lastProbeSentMs ?? nowMs) + gapMs - nowMs;
      await clock.sleep(Math.min(PAUSE_MAX_MS, remainingMs > 0 ? remainingMs : gapMs), stopping.signal);
    }
    await Promise.all(pendingProbes);
  })();

  return {
    nextId,
    record,
    readiness,
    [Symbol.asyncDispose]: () => {
      stopping.abort();
      return loop;
    },
  };
}
