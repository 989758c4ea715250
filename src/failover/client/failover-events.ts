// Turns the failovers in a workload's history into the events of its notifications.
import type { AgentHistoryEntry } from "../../core/api/agent-workflows.ts";
import { actualLossLabel, causesLabel, historyKindLabel } from "../../core/api/history-labels.ts";
import { EVENTS_MAX, type Observation } from "../../core/notify/changes.ts";
import type { NotifiedEvent } from "../../core/notify/message.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { isHandover } from "../state-machine/workflows/steps.ts";
import type { WorkloadStatus } from "../status/workload-status.ts";
import { isEndedFailover } from "./failover-records.ts";
import { fetchFailoverHistory } from "./history.ts";
import type { SiteQueryOptions } from "./query-sites.ts";
import { lastFailoverOf } from "./last-failover.ts";

/** The problems that a failover leaves behind show within this time, and are told with it. */
const AFTERMATH_MS = 3_000;

/** A switchover is planned, and so no news unless it may have lost writes. Pure. */
const failoverEvents = (items: readonly AgentHistoryEntry[]): NotifiedEvent[] =>
  items
    .filter(isEndedFailover)
    .filter((entry) =>
      isHandover(entry.kind)
        ? entry.epoch !== null && lastFailoverOf([entry], entry.epoch) !== null
        : entry.outcome === "done",
    )
    .slice(-EVENTS_MAX)
    .map((entry) => {
      const { at, from, to, why, causes = [], predictedLoss, reallyLost } = entry;
      const cause = causesLabel(causes) ?? why;
      const isPredicted = reallyLost === null && predictedLoss !== null;
      return {
        id: `${entry.kind}-${at}`,
        at,
        what: `${historyKindLabel(entry)}${from === null ? "" : ` from ${from}`}${to === null ? "" : ` to ${to}`}`,
        cost: isPredicted
          ? `predicted data loss: ${predictedLoss.words}`
          : `data loss: ${actualLossLabel(entry) ?? "unknown"}`,
        remedy: `bring ${from ?? "the failed site"} back${cause === null ? "" : ` (${cause})`}; 'outlast history' has the details`,
      };
    });

/** Reads the history again only if the status shows that it may have changed. */
export function failoverEventsReader(
  plan: Plan,
  { clock, signal }: Pick<SiteQueryOptions, "clock" | "signal">,
): (status: WorkloadStatus) => Promise<Pick<Observation, "events" | "isSettling">> {
  let events: readonly NotifiedEvent[] = [];
  let readFor = "";
  let changedMs = Number.NEGATIVE_INFINITY;
  return async ({ phase, primary, epoch, running }) => {
    const key = JSON.stringify([epoch, running?.workflow]);
    if (phase === "serving" && primary !== null && key !== readFor) {
      const history = await fetchFailoverHistory(plan, primary, signal).catch((cause: unknown) => {
        // The status reports it by itself.
        if (cause instanceof OutlastError) return null;
        throw cause;
      });
      const latest = history === null ? events : failoverEvents(history.items);
      if (latest.at(-1)?.id !== events.at(-1)?.id) changedMs = clock.nowMs();
      events = latest;
      const entry = history?.items.findLast((each) => each.epoch === epoch);
      if (entry !== undefined && entry.outcome !== "running") readFor = key;
    }
    const isChanging = phase === "taking-over" || running !== null;
    return { events, isSettling: isChanging || clock.nowMs() - changedMs < AFTERMATH_MS };
  };
}
