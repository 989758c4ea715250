// The lease of this site's primary, and what clients may do under it: write while it is renewed and a standby is near enough, read a
// standby that follows; and who counts for its commits.
import { isYours, type Plan, READERS_LAG_MAX_MS, volumeOf } from "../../domain/plan.ts";
import type { OutlastError } from "../../domain/outcome.ts";
import { holdMs, waitMs } from "../../domain/lease-timings.ts";
import { FINE_SAMPLES_MAX, FINEST_SAMPLES_MAX, SAMPLES_MAX } from "../../recovery/primary-log.ts";
import { rest } from "../../runtime/rest.ts";
import type { Surroundings } from "../loop/hold-site.ts";
import type { Looking } from "../member/looking.ts";
import { mayRenew } from "../readiness/own-writes.ts";
import { startFenceWatch } from "./fence-watch.ts";
import { type HolderActions, startHolderActions } from "./holder-actions.ts";
import { trackLapses } from "./lapses.ts";
import { type LogTelling, startLogTelling } from "./log-telling.ts";
import { allowedLossMs } from "./loss-watch.ts";
import type { Nonces } from "./nonces.ts";
import { startQuorumKeeping } from "./quorum-keeping.ts";
import { type Readers, startReaders } from "./readers.ts";
import { startWritersKeeping } from "./writers.ts";

export interface LeaseOptions extends Surroundings {
  /** As it was written: whose databases these are, and what may be lost. */
  readonly wholePlan: Plan;
  readonly looking: Looking;
  readonly nonces: Nonces;
  /** A standby that is further behind than this is not taken in. */
  readonly keepsUp: number;
  readonly onOpened: () => void;
  readonly onFenceGone: (error: OutlastError) => void;
}

export interface Lease extends Pick<HolderActions, "perform" | "confirmed"> {
  /** The fence, whatever is held. */
  close(): void;
  readonly endReads: Readers["end"];
  /** A standby's door for readers is open; null: it has none. */
  takesReaders(): boolean | null;
  /** A look at the own member: what it says of its log is told with the renewals. */
  readonly note: LogTelling["note"];
  /** Why writers are slowed or stopped; null: they are free. */
  complaint(): string | null;
  /** How often the lease has lapsed since the agent started. */
  lapses(): number;
  run(): Promise<unknown>;
}

/** From the judgement of how far standbys are behind to the renewal that rests on it. */
const TOLD_WITHIN_MS = 50;
const LAPSE_CHECK_MS = 300;

export function startLease(options: LeaseOptions): Lease {
  const { site, plan, wholePlan, fence, stores, authors, member, looking, nonces, decisions } = options;
  const { problems, clock, log, signal } = options;
  const { timings, whenBehind } = plan;
  const allowedMs = allowedLossMs(wholePlan.objectives);
  const inSteps = plan.isCold || volumeOf(wholePlan)?.everyMs !== undefined;
  const usualMax = whenBehind === null ? SAMPLES_MAX : FINE_SAMPLES_MAX;
  const telling = startLogTelling(site, timings, inSteps ? FINEST_SAMPLES_MAX : usualMax, allowedMs);
  const writers = startWritersKeeping({
    site,
    plan,
    allowedMs,
    leaseMs: waitMs(timings) + TOLD_WITHIN_MS,
    telling,
    member,
    observed: looking.observed,
    clock,
    log,
    signal,
  });
  const lapses = trackLapses({ fenceMs: timings.fenceMs, holdMs: holdMs(timings) }, log);
  async function watchLapses(): Promise<void> {
    while (!signal.aborted) {
      lapses.check(clock.nowMs());
      await rest(clock, LAPSE_CHECK_MS, signal);
    }
  }
  const holding = startHolderActions({
    fence,
    stores,
    author: authors.renewals,
    answerMs: timings.ticketMs,
    tells: telling.writes,
    withholds: () => writers.now() === "stopped",
    lapses,
    clock,
    log,
    signal,
    tell: decisions.tell,
    onOpened: options.onOpened,
  });
  const readers = startReaders({
    fence,
    state: decisions.state,
    observed: looking.observed,
    maximumLagMs: wholePlan.balancer.readers?.maximumLagMs ?? READERS_LAG_MAX_MS,
    clock,
    log,
    signal,
  });
  return {
    perform(action, ...more) {
      const phase = decisions.state().view?.epoch?.value.phase;
      if (action.do !== "renew" || mayRenew(phase, problems)) holding.perform(action, ...more);
    },
    confirmed: holding.confirmed,
    close: () => holding.perform({ do: "close", epoch: 0 }, 0),
    endReads: readers.end,
    takesReaders: () => (isYours(wholePlan) ? readers.takes() : null),
    note: telling.note,
    complaint: writers.because,
    lapses: lapses.count,
    run: () =>
      Promise.all([
        writers.run(),
        watchLapses(),
        // The ledger's are served by its front-end.
        isYours(wholePlan) ? readers.run() : null,
        startQuorumKeeping({ ...options, author: authors.quorum, lapsed: lapses.lapsed }),
        startFenceWatch({ fence, member, problems, clock, log, signal, onMissing: options.onFenceGone }),
        nonces.keepAhead(decisions.state, problems, clock, signal),
      ]),
  };
}
