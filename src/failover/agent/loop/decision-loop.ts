// The event loop around `decideFailover`. It processes events one at a time and dispatches the actions, whose results arrive as
// further events. The loop is synchronous, so no event is decided on a stale state.
import { decideFailover } from "../../state-machine/decide.ts";
import { type SafetyRules, SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { FailoverAction, FailoverEvent, FailoverState } from "../../state-machine/site-state.ts";
import type { DecisionRecord } from "../../state-machine/history/decision-record.ts";
import { nextTickAtMs } from "../../state-machine/next-tick.ts";
import { startAlarm } from "../../../platform/runtime/alarm.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";

export interface DecisionLoop {
  dispatch(event: FailoverEvent): void;
  state(): FailoverState;
  /** Suspends all decisions, because the store has been replaced or an operator has fenced this site. */
  distrust(reason: string): void;
  /** Resumes after an operator has unfenced this site. The state machine restarts from the next view. */
  trust(): void;
  /** Delivers ticks when they are due, until the signal aborts. */
  run(signal: AbortSignal): Promise<void>;
}

const observationsIn = (event: FailoverEvent): Partial<Pick<FailoverState, "view" | "member">> =>
  event.kind === "store-read" || event.kind === "watch-update"
    ? { view: event.view }
    : event.kind === "member"
      ? { member: event.member }
      : {};

/**
 * The delay between a swap's response and the next tick. If the swap was refused, another agent has changed the store,
 * and the watch needs a moment to deliver that change.
 */
const TICK_AFTER_SWAP_MS = 10;

export function startDecisionLoop(
  initialState: FailoverState,
  clock: Clock,
  log: Log,
  perform: (action: FailoverAction, state: FailoverState) => void,
  rules: SafetyRules = SAFETY_RULES,
  onDecided?: (decision: DecisionRecord) => void,
): DecisionLoop {
  let state = initialState;
  const events: FailoverEvent[] = [];
  let isDeciding = false;
  let followUpTickAtMs = Number.POSITIVE_INFINITY;
  let tickDueAtMs = Number.POSITIVE_INFINITY;
  const alarm = startAlarm(clock);

  function logChanges(previousState: FailoverState): void {
    const epochRecord = state.view?.epoch?.value;
    const previousRecord = previousState.view?.epoch?.value;
    if (
      epochRecord !== undefined &&
      (epochRecord.epoch !== previousRecord?.epoch || epochRecord.phase !== previousRecord.phase)
    ) {
      const { epoch, phase, coordinator, primary } = epochRecord;
      log.emit({ event: "epoch-changed", epoch, phase, coordinator, primary });
    }
    if (state.distrustReason !== null && previousState.distrustReason === null)
      log.error(`this agent has suspended all cluster actions: ${state.distrustReason}`);
  }

  const dueAtMs = () =>
    Math.min(nextTickAtMs(rules, state, clock.nowMs()) ?? Number.POSITIVE_INFINITY, followUpTickAtMs);

  /** Some decisions are made only on a tick, so one follows as soon as the queue is empty. */
  function scheduleFollowUpTick({ kind }: FailoverEvent): void {
    if (kind === "tick") followUpTickAtMs = Number.POSITIVE_INFINITY;
    else if (kind === "swap") followUpTickAtMs = clock.nowMs() + TICK_AFTER_SWAP_MS;
    else if (events.length === 0) events.push({ kind: "tick" });
  }

  function dispatch(event: FailoverEvent): void {
    events.push(event);
    if (isDeciding) return;
    isDeciding = true;
    for (let next = events.shift(); next !== undefined; next = events.shift()) {
      const previousState = state;
      // A site that distrusts the store makes no decisions, but its status keeps showing the store and the member.
      if (state.distrustReason !== null) state = { ...state, ...observationsIn(next) };
      const nowMs = clock.nowMs();
      const decision = decideFailover(state, next, nowMs, rules);
      state = decision.state;
      logChanges(previousState);
      for (const action of decision.actions) perform(action, state);
      onDecided?.({
        previous: previousState,
        event: next,
        state,
        nowMs,
        lateMs: Math.max(0, nowMs - tickDueAtMs),
      });
      tickDueAtMs = Number.POSITIVE_INFINITY;
      scheduleFollowUpTick(next);
    }
    isDeciding = false;
    tickDueAtMs = dueAtMs();
    alarm.set(tickDueAtMs);
  }

  return {
    state: () => state,
    dispatch,
    distrust(reason) {
      const previousState = state;
      state = { ...state, distrustReason: reason };
      logChanges(previousState);
    },
    trust() {
      state = { ...initialState, member: state.member, nextNonce: state.nextNonce };
      alarm.set(clock.nowMs());
    },
    async run(signal) {
      while (!signal.aborted) {
        dispatch({ kind: "tick" });
        await alarm.wait(signal);
      }
    },
  };
}
