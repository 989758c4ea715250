// Decides the synchronous standby set while the primary serves. Standbys that keep up are added, and a stalled one is
// removed if enough remain, one step at a time (src/failover/state-machine/quorum.ts). It is pure: the agent performs each step and
// asks for the next.
import type { WhenReplicaLost } from "../../../core/plan/plan.ts";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { nextQuorumStep, type QuorumPlan, type QuorumVoters } from "../../state-machine/quorum.ts";

/** A standby's flushed position, and since when it has been unchanged while the primary is ahead. */
export interface FlushProgress {
  readonly flushed: number;
  readonly sinceMs: number;
}
export type ProgressByStandby = Readonly<Record<string, FlushProgress>>;

/** A standby that makes no progress for this long leaves the synchronous set (docs/explanation/failover.md). */
export const STANDBY_STALLED_MS = 2_000;

export function trackStandbyProgress(
  before: ProgressByStandby,
  view: ReplicationView,
  sites: readonly string[],
  nowMs: number,
): ProgressByStandby {
  return Object.fromEntries(
    sites.map((site) => {
      const flushed = view.standbys.find(
        ({ name, state }) => name === site && state === "streaming",
      )?.flushed;
      const known = before[site];
      const moved = flushed !== undefined && (flushed >= view.flushed || flushed !== known?.flushed);
      return [site, moved || known === undefined ? { flushed: flushed ?? -1, sinceMs: nowMs } : known];
    }),
  );
}

export interface SynchronousSetState {
  readonly opened: SynchronousSet;
  readonly view: ReplicationView;
  readonly progress: ProgressByStandby;
  /** The plan's k. */
  readonly acknowledgements: number;
  readonly whenReplicaLost: WhenReplicaLost;
  /** The sites that may be synchronous standbys, which excludes delayed and unpromotable ones. */
  readonly sites: readonly string[];
  /** Standbys whose replay is far behind the WAL that they have received. A failover would have to wait for such a voter. */
  readonly slowToReplay: readonly string[];
  /** Standbys that are promoted only as a last resort. Such a voter could hold the only copy of a commit. */
  readonly impaired?: readonly string[];
  /** A standby that lags by more than this is not added, because commits would wait for it to catch up. */
  readonly keepsUp: number;
  /** The primary's position when all WAL senders had loaded the current names, or null if they have not yet. */
  readonly namesSeenAt: number | null;
  /** A store update was sent and its outcome is unknown. */
  readonly unsettled: boolean;
  readonly nowMs: number;
}

/**
 * Returns the desired synchronous set: the standbys that keep up. If there are fewer than k, the current members stay,
 * because blocking is better than losing data. With `whenReplicaLost: continue` the set shrinks instead, possibly to
 * none. A standby that is slow to replay or impaired is included only if it is needed.
 */
export function desiredVoters({
  opened,
  view,
  progress,
  acknowledgements,
  whenReplicaLost,
  sites,
  slowToReplay,
  impaired = [],
  keepsUp,
  nowMs,
}: SynchronousSetState): QuorumVoters {
  const others = sites.filter((site) => site !== opened.primary);
  const kept = others.filter((site) => {
    const standby = view.standbys.find(({ name, state }) => name === site && state === "streaming");
    const known = progress[site];
    const moves = known === undefined || nowMs - known.sinceMs < STANDBY_STALLED_MS;
    if (opened.standbys.includes(site)) return moves;
    // A partitioned standby shows as "streaming" for several seconds, and would otherwise be added again.
    return moves && standby !== undefined && view.flushed - standby.flushed <= keepsUp;
  });
  const usable = kept.filter((site) => !impaired.includes(site));
  const quick = usable.filter((site) => !slowToReplay.includes(site));
  const voters = [quick, usable, kept].find(({ length }) => length >= acknowledgements);
  if (voters !== undefined) return { voters, acknowledgements };
  if (whenReplicaLost === "continue") return { voters: kept, acknowledgements: kept.length };
  return { voters: [...new Set([...opened.standbys, ...kept])], acknowledgements };
}

/**
 * Whether commits are changing from asynchronous to synchronous. The WAL senders do not show when that takes effect:
 * PostgreSQL's checkpointer informs the backends, and it may be busy for a long time.
 */
export const isBecomingSynchronous = (
  { acknowledgements }: SynchronousSet,
  { acknowledgement }: ReplicationView,
): boolean => acknowledgements === 0 && acknowledgement !== null && acknowledgement.count > 0;

/** Whether all WAL senders use the configured names. Each PostgreSQL process reloads them separately. */
export function sendersUseConfiguredNames({ acknowledgement, standbys }: ReplicationView): boolean {
  if (acknowledgement === null) return false;
  return standbys
    .filter(({ state }) => state === "streaming")
    .every(({ name, synchronous }) => synchronous === acknowledgement.members.includes(name));
}

export function planSynchronousSet(state: SynchronousSetState): QuorumPlan {
  const { opened, view, acknowledgements, namesSeenAt } = state;
  // Do nothing if the setting was not written by Outlast, or if the plan is asynchronous.
  if (view.acknowledgement === null || acknowledgements === 0) return { do: "nothing" };
  const target = desiredVoters(state);
  if (target.voters.length < target.acknowledgements) return { do: "nothing" };
  const names = view.acknowledgement.count === 0 ? [] : view.acknowledgement.members;
  const flushedBy = view.standbys.filter(
    ({ name, state: streaming, flushed }) =>
      namesSeenAt !== null && names.includes(name) && streaming === "streaming" && flushed >= namesSeenAt,
  );
  return nextQuorumStep(
    {
      store: { voters: opened.standbys, acknowledgements: opened.acknowledgements },
      engine: { names, acknowledgements: view.acknowledgement.count },
      unseen: namesSeenAt === null,
      flushed: flushedBy.length >= view.acknowledgement.count,
      unsettled: state.unsettled,
    },
    target,
  );
}
