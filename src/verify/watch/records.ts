// Builds a watcher's proof records: one for each incident, and one for each day. Pure.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import type { NotifiedEvent } from "../../core/notify/message.ts";
import { formatLongDuration, formatPlural } from "../../core/text/quantities.ts";
import { proofRecord, reasonOfCode } from "../../storage/proof/record.ts";
import { proofId } from "../../storage/proof/schedules.ts";
import type { DrillObjectives } from "../sites/contract.ts";
import { type ObservedDay, type Outage, resolutionMs, type WatchState } from "./state.ts";
import type { Problem } from "../../core/problem.ts";

export interface WatchSubject {
  readonly name: string;
  readonly objectives: Pick<DrillObjectives, "recoveryTimeMs" | "loss">;
  readonly deadlineMs: number;
  readonly runBy: NonNullable<ProofRecord["runBy"]>;
}

type Objective = ProofRecord["objectives"][number];

const timeOf = (ms: number): string => new Date(ms).toISOString();

function limitsOf({
  objectives: { recoveryTimeMs, loss },
}: WatchSubject): (Objective & { readonly limit: number })[] {
  const unjudged = { measured: null, met: null };
  return [
    ...(recoveryTimeMs === null
      ? []
      : [{ name: "RTO", unit: "ms", limit: recoveryTimeMs, ...unjudged } as const]),
    ...(loss === null ? [] : [{ name: "RPO", unit: loss.unit, limit: loss.most, ...unjudged }]),
  ];
}

const sharedFacts = ({ name, runBy }: WatchSubject, { product }: WatchState) =>
  ({
    scope: { name, subject: runBy.host, data: "user", environment: "production", site: null },
    versions: { engines: [{ source: name, engine: product, version: "" }], configuration: null },
    runBy,
  }) as const;

/** `isReadBack` is false if the target could not be read, so that more writes may be lost. */
export function incidentRecord(
  subject: WatchSubject,
  state: WatchState,
  outage: Outage,
  isReadBack: boolean,
): ProofRecord {
  const { startMs, recoveredMs, observedMs, hasGap, errors, loss } = outage;
  const marginMs = resolutionMs(subject.deadlineMs);
  const rtoMs = hasGap || recoveredMs === null ? null : recoveredMs - startMs;
  const [lostWrites, lostMs] = [loss?.writes ?? 0, loss === null ? 0 : loss.toMs - loss.fromMs];
  const isLossKnown = isReadBack && loss?.isLowerBound !== true;
  const objectives = limitsOf(subject).map((objective): Objective => {
    const isRto = objective.name === "RTO";
    const least = isRto ? (rtoMs ?? observedMs) : objective.unit === "ms" ? lostMs : lostWrites;
    const [isKnown, margin] = isRto ? [rtoMs !== null, marginMs] : [isLossKnown, 0];
    const met =
      least - margin > objective.limit ? false : isKnown && least + margin <= objective.limit ? true : null;
    return { ...objective, measured: isKnown ? least : null, met };
  });
  const hasErrors = Object.keys(errors).length > 0;
  return proofRecord({
    ...sharedFacts(subject, state),
    type: "incident",
    start: timeOf(startMs),
    end: recoveredMs === null ? null : timeOf(recoveredMs),
    objectives,
    result: {
      outcome: "completed",
      rtoMs,
      rpoMs: isLossKnown ? lostMs : null,
      lostWrites: isLossKnown ? lostWrites : null,
      reasons: Object.entries(errors).map(([code, count]) => ({
        code,
        message: `${formatPlural(count, "write")} failed: ${reasonOfCode(code).message}`,
      })),
    },
    limitations: [
      `The watcher writes once a second, so times are accurate to ${formatLongDuration(marginMs)}, and the loss of less than a second's writes can go unseen.`,
      ...(!hasErrors
        ? ["Writes were lost, although none failed. The record is dated by the last of them."]
        : []),
      ...(hasErrors && rtoMs === null
        ? [`The watcher was not running throughout, and saw ${formatLongDuration(observedMs)} of the outage.`]
        : []),
      ...(isLossKnown
        ? []
        : [
            `${formatPlural(lostWrites, "write")} are known to be lost, and ${isReadBack ? "earlier ones, which the watcher had removed, may be too" : "the others could not be read back"}.`,
          ]),
    ],
  });
}

/** A day's record is replaced until the day is over. `isLast`: the watch was removed, and no later record is expected. */
export function dayRecord(
  subject: WatchSubject,
  state: WatchState,
  day: ObservedDay,
  isLast: boolean,
  ownProblems: readonly Problem[] = [],
): ProofRecord {
  const { outage } = state;
  const record = proofRecord({
    ...sharedFacts(subject, state),
    type: "watch",
    start: timeOf(day.fromMs),
    end: timeOf(day.toMs),
    objectives: limitsOf(subject),
    result: { outcome: "completed", reasons: ownProblems.map(({ code }) => reasonOfCode(code)) },
  });
  return {
    ...record,
    id: proofId(record.start, "watch", state.prefix),
    observed: {
      availableMs: day.availableMs,
      unavailableMs: day.unavailableMs,
      resolutionMs: resolutionMs(subject.deadlineMs),
      outageSince: outage?.recoveredMs === null && day === state.days.at(-1) ? timeOf(outage.startMs) : null,
      isLast,
    },
  };
}

export function incidentEvent({ id, start, end, result, objectives }: ProofRecord): NotifiedEvent {
  const { rtoMs, lostWrites, reasons } = result;
  const missed = objectives
    .filter(({ met }) => met === false)
    .map(({ name }) => `, which misses the ${name} objective`);
  return {
    id,
    at: end ?? start,
    what: reasons.length === 0 ? "acknowledged writes were lost" : `an outage that began at ${start} is over`,
    cost: `RTO ${formatLongDuration(rtoMs)}, ${lostWrites === null ? "data loss unknown" : `${formatPlural(lostWrites, "test write")} lost`}${missed.join("")}`,
    remedy: "find the cause in the database's logs; 'outlast report' lists the incident",
  };
}
