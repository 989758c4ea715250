// Publishes the primary's log positions in the same swap as each lease renewal, for the data loss estimate
// (src/failover/state-machine/data-loss/primary-log.ts). The information about a failed primary is therefore as recent as its lease.
// What each site has on disk is published in the same way, whenever it has changed (src/failover/state-machine/reverted.ts).
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import type { Reading } from "../../../core/outcome.ts";
import type { FlushCountersRecord, LeaseTimings } from "../../../core/failover/epoch-records.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { leaseWaitMs } from "../../../core/failover/lease-timings.ts";
import {
  coveredUntilMs,
  type LogSample,
  addLogSample,
  type PublishedLogPositions,
} from "../../state-machine/data-loss/primary-log.ts";
import { promotableSites } from "../../state-machine/promotable.ts";
import { nextFlushCounters } from "../../state-machine/reverted.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { StoreSwap } from "../../store/contract.ts";
import { FLUSH_COUNTERS_KEY } from "../store/state-records.ts";

/** This key is outside the watched prefix, because the accompanying lease update already wakes the watchers. */
export const LOG_POSITIONS_KEY = "told/log";

const logPositionsSchema = z.object({
  epoch: z.int().nonnegative(),
  site: z.string(),
  sentAtMs: z.number(),
  closesAtMs: z.number(),
  samples: z.array(z.object({ atMs: z.number(), position: z.number() })),
  hasUnflushedCommits: z.literal(true).optional(),
  grants: z.object({ afterNonce: z.number(), lossMs: z.number().nullable() }).optional(),
});

/** Returns null if the key is absent or does not match the schema. */
export function parseLogPositions(value: string | undefined): PublishedLogPositions | null {
  if (value === undefined) return null;
  const parsed = logPositionsSchema.safeParse(JSON.parse(value));
  return parsed.success ? parsed.data : null;
}

export interface LogPublisher {
  /**
   * Records an observation of the local member. `requestedAtMs` precedes the query, so the result covers all writes
   * acknowledged by then.
   */
  recordObservation(reading: Reading<MemberObservation>, requestedAtMs: number, state: FailoverState): void;
  /**
   * Returns the writes that accompany a renewal while this site serves the epoch. If `opensFence` is false, the renewal does
   * not extend the fence, and it repeats the samples of the last renewal that did. Newer samples would thin out the
   * older ones and push the loss bound above the one that admitted that renewal.
   */
  writes(
    epoch: number,
    nowMs: number,
    opensFence?: boolean,
    grants?: PublishedLogPositions["grants"],
  ): StoreSwap["write"];
  /**
   * The time since the most advanced standby was caught up, according to the samples. Null if this site is not serving.
   */
  lagMs(nowMs: number): number | null;
  /** The same for the least advanced candidate, even if that cannot be promoted now. It is infinite if one is not connected. */
  worstLagMs(nowMs: number): number;
  /** The position from which this serving primary's log has gone back, or null if it has not. */
  resetFrom(): number | null;
}

/** Returns the epoch that this site serves, or null if there is none. */
function servingEpoch({ view, member, site }: FailoverState): number | null {
  const epochRecord = view?.epoch?.value;
  if (epochRecord?.phase !== "opened" || epochRecord.primary !== site) return null;
  return member.promotedEpoch === epochRecord.epoch ? epochRecord.epoch : null;
}

export function startLogPublisher(
  site: string,
  timings: LeaseTimings,
  samplesMax?: number,
  rpoObjectiveMs?: number,
): LogPublisher {
  let samples: readonly LogSample[] = [];
  /** The samples of the last renewal that could open the fence, or null if none was sent. */
  let samplesAtLastOpening: readonly LogSample[] | null = null;
  let sampledEpoch: number | null = null;
  /** The most advanced standby's last known position, and the latest time at which the fence can close. */
  let bestStandbyPosition = 0;
  let closesAtMs = Number.NEGATIVE_INFINITY;
  let worstStandbyPosition = -1;
  let flushCounters: FlushCountersRecord | undefined;
  let areCountersPublished = true;
  let lastPosition = 0;
  let hasUnflushedCommits = false;
  function resetFrom(): number | null {
    const earlierPosition =
      flushCounters?.epoch === sampledEpoch ? flushCounters.positions?.[site] : undefined;
    return earlierPosition !== undefined && lastPosition < earlierPosition ? earlierPosition : null;
  }
  return {
    recordObservation(reading, requestedAtMs, state) {
      const epoch = servingEpoch(state);
      if (epoch !== sampledEpoch) {
        samples = [];
        samplesAtLastOpening = null;
        bestStandbyPosition = 0;
        worstStandbyPosition = -1;
        closesAtMs = Number.NEGATIVE_INFINITY;
      }
      sampledEpoch = epoch;
      const replication = reading.kind === "known" ? reading.value.replication : undefined;
      if (epoch === null || replication === undefined || replication.inRecovery) return;
      const promotable = promotableSites(state.settings.candidateSites, state.view);
      const standbys = replication.standbys.filter(({ name }) => promotable.includes(name));
      bestStandbyPosition = Math.max(bestStandbyPosition, ...standbys.map(({ flushed }) => flushed));
      const positionOf = (name: string) =>
        name === site ? Infinity : (replication.standbys.find((each) => each.name === name)?.flushed ?? -1);
      worstStandbyPosition = Math.min(...state.settings.candidateSites.map(positionOf));
      lastPosition = replication.flushed;
      hasUnflushedCommits = reading.kind === "known" && reading.value.hasUnflushedCommits === true;
      const publishedCounters = state.view?.flushCounters;
      flushCounters = nextFlushCounters(flushCounters ?? publishedCounters, site, epoch, replication);
      areCountersPublished = isDeepStrictEqual(flushCounters, publishedCounters);
      // A log that has gone back would make every standby look caught up, so it counts as beyond its old end.
      const oldEnd = resetFrom();
      const position =
        oldEnd === null ? replication.flushed : Math.max(oldEnd, samples.at(-1)?.position ?? 0) + 1;
      samples = addLogSample(
        samples,
        { atMs: Math.floor(requestedAtMs), position },
        samplesMax,
        rpoObjectiveMs,
      );
    },
    writes(epoch, nowMs, opensFence = true, grants?) {
      if (sampledEpoch !== epoch || samples.length === 0) return [];
      const sentAtMs = Math.ceil(nowMs);
      if (opensFence) samplesAtLastOpening = samples;
      if (opensFence || !Number.isFinite(closesAtMs)) closesAtMs = sentAtMs + leaseWaitMs(timings);
      const published: PublishedLogPositions = {
        epoch,
        site,
        sentAtMs,
        closesAtMs,
        samples: samplesAtLastOpening ?? samples,
        ...(hasUnflushedCommits && { hasUnflushedCommits }),
        grants,
      };
      return [
        { key: LOG_POSITIONS_KEY, value: JSON.stringify(published) },
        ...(areCountersPublished ? [] : [{ key: FLUSH_COUNTERS_KEY, value: JSON.stringify(flushCounters) }]),
      ];
    },
    resetFrom,
    worstLagMs: (nowMs) => nowMs - (coveredUntilMs({ samples }, worstStandbyPosition) ?? -Infinity),
    lagMs(nowMs) {
      const first = samples[0];
      if (sampledEpoch === null || first === undefined) return null;
      // If no standby has reached even the epoch's first sample, count from that sample.
      const replicatedUntilMs = coveredUntilMs({ samples }, bestStandbyPosition) ?? first.atMs;
      return Math.max(0, nowMs - replicatedUntilMs);
    },
  };
}
