// Chooses the authoritative epoch record among the agents' reports: the newest epoch, from the agent that read the
// store most recently. A partitioned site reports its last read and that read's age. Disagreements between agents are
// reported.
import { type AgentStatus, reportedEpochOf } from "../../core/api/agent.ts";
import type { SiteResponse } from "./site-response.ts";

type Recovery = NonNullable<AgentStatus["recovery"]>;
export type ReportedEpoch = NonNullable<Recovery["primaryship"]>;

export interface CurrentEpoch {
  readonly record: ReportedEpoch;
  /** The site that read the record. */
  readonly reportedBy: string;
  readonly readAgeMs: number | null;
}

/** An older read of the store is considered stale. */
const STORE_FRESH_MS = 3_000;

const failoverStatuses = (responses: readonly SiteResponse[]): (readonly [string, Recovery])[] =>
  responses.flatMap(({ site, status }) =>
    status.kind === "known" && status.value.recovery !== undefined ? [[site, status.value.recovery]] : [],
  );

export function currentEpochOf(responses: readonly SiteResponse[]): CurrentEpoch | null {
  const age = (each: CurrentEpoch) => each.readAgeMs ?? Number.POSITIVE_INFINITY;
  return (
    failoverStatuses(responses)
      .flatMap(([reportedBy, recovery]) => {
        const record = reportedEpochOf({ recovery });
        return record === null ? [] : [{ record, reportedBy, readAgeMs: recovery.store.readAgeMs }];
      })
      .toSorted((a, b) => b.record.epoch - a.record.epoch || age(a) - age(b))[0] ?? null
  );
}

/** Returns a bound such that any primary that is promoted after this status has a higher epoch. */
export function lastOpenedEpochAt(status: AgentStatus): number {
  const record = reportedEpochOf(status);
  const epoch = record === null ? 0 : record.phase === "opened" ? record.epoch : record.epoch - 1;
  return Math.max(status.recovery?.logEpoch ?? 0, epoch);
}

export const isEpochFresh = ({ readAgeMs }: CurrentEpoch): boolean =>
  readAgeMs !== null && readAgeMs <= STORE_FRESH_MS;

/** Returns the sites whose fence is open although they are not the primary of the newest epoch. */
export const staleOpenFences = (
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
): readonly string[] =>
  currentEpoch === null
    ? []
    : failoverStatuses(responses).flatMap(([site, { fenceOpenFor }]) =>
        fenceOpenFor !== null &&
        (fenceOpenFor !== currentEpoch.record.epoch || site !== currentEpoch.record.primary)
          ? [site]
          : [],
      );

export function epochDisagreements(
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
): string[] {
  const disagreements: string[] = [];
  for (const [site, recovery] of failoverStatuses(responses)) {
    const { store, distrust: distrustReason } = recovery;
    const epochStatus = reportedEpochOf({ recovery });
    if (distrustReason !== null)
      disagreements.push(`${site} has suspended all cluster actions: ${distrustReason}`);
    if (currentEpoch === null || epochStatus === null || epochStatus.epoch === currentEpoch.record.epoch)
      continue;
    const age = store.readAgeMs === null ? "never" : `${Math.round(store.readAgeMs)} ms ago`;
    disagreements.push(
      `${site} is at epoch ${epochStatus.epoch} (store last read: ${age}), but ${currentEpoch.reportedBy} has read epoch ${currentEpoch.record.epoch}`,
    );
  }
  for (const site of staleOpenFences(responses, currentEpoch))
    disagreements.push(
      `risk of split brain: ${site} accepts clients, but is not the primary of epoch ${currentEpoch?.record.epoch}`,
    );
  return disagreements;
}
