// Explains a change of primary in the history: its causes, what each site observed, and a timeline. Pure.
import type { AgentHistoryEntry, FailoverCause } from "../../../core/api/agent-workflows.ts";
import { causesLabel } from "../../../core/api/history-labels.ts";
import type { EpochChange } from "../workflows/actual-loss.ts";
import type { ObservationRecord, TermEndRecord } from "../workflows/history-records.ts";
import { AGENT_STOPPING, AUTOMATIC_REQUESTER, isHandover } from "../workflows/steps.ts";

export interface ExplanationRecords {
  readonly termEnds?: readonly TermEndRecord[];
  readonly observations?: readonly ObservationRecord[];
}

export type Explanation = Pick<AgentHistoryEntry, "why" | "causes" | "observations" | "timeline">;

/** Far more than clocks drift. */
const CLOCK_ERROR = { factor: 1.01, ms: 250 };

/**
 * Some hypervisors stop a paused machine's clock, so the machine cannot notice the pause. But the silence that another site
 * waited out lies within the time from the primary's last renewal until it learned of the failover.
 */
function stoppedClock(termEnd: TermEndRecord, observations: readonly ObservationRecord[]): FailoverCause[] {
  const waitedMs = Math.max(0, ...observations.map(({ silentMs }) => silentMs ?? 0));
  if (termEnd.silentMs === null || waitedMs <= termEnd.silentMs * CLOCK_ERROR.factor + CLOCK_ERROR.ms)
    return [];
  return [{ kind: "paused", words: `the machine of ${termEnd.site} was paused, and its clock with it` }];
}

const uniqueByKind = (causes: readonly FailoverCause[]): FailoverCause[] =>
  causes.filter((cause, index) => causes.findIndex(({ kind }) => kind === cause.kind) === index);

/** A primary notices a failed storage or its isolation only after their effects. */
function rootCausesFirst(causes: readonly FailoverCause[]): FailoverCause[] {
  const isIsolated = causes.some(({ kind }) => kind === "isolated");
  return uniqueByKind([
    ...causes.filter(({ kind }) => kind === "storage-failed"),
    ...causes.filter(({ kind }) => !isIsolated || kind !== "store-unreachable"),
  ]);
}

function requestCauses({ by, why }: Pick<AgentHistoryEntry, "by" | "why">, from: string): FailoverCause[] {
  if (by === AUTOMATIC_REQUESTER) return [];
  return why === AGENT_STOPPING
    ? [{ kind: "agent-stopped", words: `the agent of ${from} was stopped` }]
    : [{ kind: "requested", words: `${by} requested it` }];
}

export function explainChange(
  entry: Pick<AgentHistoryEntry, "kind" | "by" | "why">,
  { from, to, fromEpoch, epoch }: EpochChange,
  { termEnds = [], observations: allObservations = [] }: ExplanationRecords,
): Explanation {
  const { kind, by, why } = entry;
  const termEnd = termEnds.find((each) => each.epoch === fromEpoch && each.site === from);
  const observations = allObservations.filter((each) => each.epoch === epoch && each.fromEpoch === fromEpoch);
  const reported =
    termEnd === undefined ? [] : rootCausesFirst([...termEnd.causes, ...stoppedClock(termEnd, observations)]);
  const causes = uniqueByKind([...reported, ...requestCauses(entry, from ?? "the primary")]);
  const unknown = `${from ?? "the primary"} stopped renewing its lease, and ${termEnd === undefined ? "has not reported" : "does not know"} why`;
  const timed = observations.find(({ site }) => site === to) ?? observations[0];
  const hasUnknownCause = by === AUTOMATIC_REQUESTER && !isHandover(kind);
  return {
    why: why ?? causesLabel(reported) ?? (hasUnknownCause ? unknown : null),
    causes,
    observations: observations.flatMap(({ site, words }) => (words === null ? [] : [{ site, words }])),
    ...(timed !== undefined && { timeline: { site: timed.site, events: timed.events } }),
  };
}
