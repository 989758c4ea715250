// Reports what this site saw of each change of primary: its timeline, and the state of the silent primary. The failover never
// waits for the probe, and the report is made only after the new epoch has opened.
import { silenceTimeoutMs } from "../../../core/failover/lease-timings.ts";
import { formatSeconds } from "../../../core/text/quantities.ts";
import type { DecisionRecord } from "../../state-machine/history/decision-record.ts";
import {
  advanceTimeline,
  hasEvent,
  newTimeline,
  relativeEvents,
  type Timeline,
  withEvent,
} from "../../state-machine/history/timeline.ts";
import type { ObservationRecord } from "../../state-machine/workflows/history-records.ts";
import { fetchPeerStatus, type PeerAgent, probePeerAgent } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";

export interface FailoverObserverOptions extends Pick<AgentContext, "site" | "plan" | "clock" | "signal"> {
  readonly onObserved: (record: ObservationRecord) => void;
}

export interface FailoverObserver {
  observe(decision: DecisionRecord): void;
  /** This site's fence has opened for a new epoch. */
  markServing(): void;
}

async function probePrimary(primary: PeerAgent, signal: AbortSignal): Promise<string | null> {
  const { name } = primary;
  const connection = await probePeerAgent(primary, signal);
  if (connection.kind === "inconclusive") return null;
  if (connection.kind === "unreachable")
    return connection.isReset === true
      ? `${name} was reachable, but its agent's port was closed`
      : `${name} was unreachable (${connection.cause})`;
  const status = await fetchPeerStatus(primary, signal);
  if (typeof status === "string") return `${name} accepted a connection, but its agent did not respond`;
  return status.member.observed.kind === "known"
    ? `the agent and the database of ${name} responded`
    : `the agent of ${name} responded, but its database did not`;
}

export function startFailoverObserver(options: FailoverObserverOptions): FailoverObserver {
  const { site, plan, clock, signal } = options;
  let timeline: Timeline | null = null;
  let finding: Promise<string | null> = Promise.resolve(null);
  /** The epoch has opened with this site as its primary, which has yet to serve. */
  let awaitingService: { readonly timeline: Timeline; readonly finding: typeof finding } | null = null;

  async function report(complete: Timeline, words: typeof finding): Promise<void> {
    const { epoch, fromEpoch, silentMs } = complete;
    options.onObserved({
      site,
      epoch,
      fromEpoch,
      words: await words,
      events: relativeEvents(complete),
      silentMs,
    });
  }

  function stopAwaiting(isServing: boolean): void {
    if (awaitingService === null) return;
    const { timeline: opened, finding: words } = awaitingService;
    awaitingService = null;
    void report(isServing ? withEvent(opened, "serving", clock.nowMs()) : opened, words);
  }

  async function inspectPrimary(detected: Timeline, falseAlarms = 0): typeof finding {
    const primary = plan.members.find(({ name }) => name === detected.from && name !== site);
    if (primary === undefined) return null;
    if (hasEvent(detected, "released")) return `${primary.name} released its lease`;
    const seen = await probePrimary(primary, signal);
    if (falseAlarms === 0) return seen;
    const waited = formatSeconds(silenceTimeoutMs(plan.timings, falseAlarms));
    const extended = `the tolerated silence was extended to ${waited}, because the last failover had been a false alarm`;
    return seen === null ? extended : `${seen}; ${extended}`;
  }

  return {
    observe(decision) {
      const epochRecord = decision.state.view?.epoch?.value;
      if (awaitingService?.timeline.epoch !== epochRecord?.epoch) stopAwaiting(false);
      const previous = timeline;
      timeline = previous === null ? null : advanceTimeline(previous, decision);
      if (timeline !== null && previous?.epoch === timeline.fromEpoch && timeline.epoch !== previous.epoch)
        finding = inspectPrimary(timeline, decision.previous.view?.epoch?.value.falseAlarms);
      if (timeline !== null && hasEvent(timeline, "opened")) {
        if (epochRecord?.primary === site) awaitingService = { timeline, finding };
        else void report(timeline, finding);
        timeline = null;
      }
      timeline ??= newTimeline(decision.state);
    },
    markServing: () => stopAwaiting(true),
  };
}
