// Tracks whether a primary may have acknowledged commits that no voter has: those that a cancellation released, that
// a replica outside the plan acknowledged, or that did not wait because an administrator had switched that off
// (docs/adr/0066). Pure.
//
//   none ──the counter changes, or another client acknowledges──► open ──an observation without either──► up to its position
//     ▲                                                                                                        │
//     └─────────────────────────────────────── enough voters have that position ◄──────────────────────────────┘
//
// The position comes from a later observation than the counter, so it includes the commits that were counted.
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { type Problem, unverified } from "../../../core/problem.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";

export interface BypassedCommits {
  readonly count: number;
  readonly suspensions?: number;
  /** The position that the voters must reach, "open" if it is not known yet, or null if they have every commit. */
  readonly requiredPosition: number | "open" | null;
}

/** `previous` is null at this agent's first observation of the epoch. */
export function trackBypassedCommits(
  previous: BypassedCommits | null,
  {
    bypass,
    flushed,
    standbys,
    acknowledgement,
  }: Pick<ReplicationView, "bypass" | "flushed" | "standbys"> &
    Partial<Pick<ReplicationView, "acknowledgement">>,
  synchronousSet: SynchronousSet,
): BypassedCommits {
  const { count = 0, isOngoing = false, suspensions } = bypass ?? {};
  const baseline = previous ?? {
    count: 0,
    requiredPosition: synchronousSet.bypassed === true ? "open" : null,
  };
  const counters = suspensions === undefined ? { count } : { count, suspensions };
  const isSuspended =
    suspensions !== undefined && acknowledgement?.count === 0 && synchronousSet.acknowledgements > 0;
  const wasSuspended = previous !== null && suspensions !== previous.suspensions;
  if (isOngoing || isSuspended || wasSuspended || count !== baseline.count)
    return { ...counters, requiredPosition: "open" };
  const requiredPosition = baseline.requiredPosition === "open" ? flushed : baseline.requiredPosition;
  const caughtUpVoters = standbys.filter(
    (standby) => synchronousSet.standbys.includes(standby.name) && standby.flushed >= (requiredPosition ?? 0),
  );
  return {
    ...counters,
    requiredPosition: caughtUpVoters.length >= synchronousSet.acknowledgements ? null : requiredPosition,
  };
}

export const bypassProblems = (synchronousSet: SynchronousSet | undefined): Problem[] =>
  synchronousSet?.bypassed === true
    ? [
        unverified(
          "COMMITTED_UNACKNOWLEDGED",
          "commits were cancelled, acknowledged by another replica or made with semi-synchronous replication off, and no synchronous standby is known to have them, so a failover would wait for this site or need --allow-data-loss",
          "let a synchronous standby catch up, and remove any other semi-synchronous replica",
        ),
      ]
    : [];
