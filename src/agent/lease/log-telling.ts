// The primary's side of the loss budget: what its agent sees of its log goes with every renewal of its lease, in the same swap
// (src/recovery/primary-log.ts). So what is known of a lost primary is as old as its lease.
import { z } from "zod";
import type { Reading } from "../../domain/outcome.ts";
import type { LeaseTimings } from "../../domain/primaryship.ts";
import type { Observation } from "../../engines/contract.ts";
import { waitMs } from "../../domain/lease-timings.ts";
import { coveredUntilMs, type LogSample, noteSample, type PrimaryLog } from "../../recovery/primary-log.ts";
import { promotableSites } from "../../recovery/promotable.ts";
import type { SiteState } from "../../recovery/site-state.ts";
import type { Swap } from "../../store/contract.ts";

/** Apart from what is watched: the lease that it comes with wakes them already. */
export const TOLD = "told/log";

const told = z.object({
  epoch: z.int().nonnegative(),
  site: z.string(),
  sentAtMs: z.number(),
  closesAtMs: z.number(),
  samples: z.array(z.object({ atMs: z.number(), position: z.number() })),
});

/** null: nobody has told anything, or not in words that are ours. */
export function toldLog(value: string | undefined): PrimaryLog | null {
  if (value === undefined) return null;
  const understood = told.safeParse(JSON.parse(value));
  return understood.success ? understood.data : null;
}

export interface LogTelling {
  /** A look at the own member. `askedAtMs`: before it was asked, so that all that was acknowledged by then is in what it says. */
  note(seen: Reading<Observation>, askedAtMs: number, state: SiteState): void;
  /**
   * What a renewal writes beside the lease, when this site serves the epoch. `opens`: its success keeps the fence open; else the
   * fence closes as without it, and what is told is what the last one that opens told: each look since would make the older ones
   * coarser, and the bound of the loss longer than the one by which that renewal was let through.
   */
  writes(epoch: number, nowMs: number, opens?: boolean): Swap["write"];
  /** How long ago the nearest standby had everything, as far as was told of; null: this site serves nothing. */
  behindMs(nowMs: number): number | null;
}

/** The epoch that this site serves; null: it serves none. */
function served({ view, member, site }: SiteState): number | null {
  const record = view?.epoch?.value;
  if (record?.phase !== "opened" || record.primary !== site) return null;
  return member.promotedEpoch === record.epoch ? record.epoch : null;
}

export function startLogTelling(
  site: string,
  timings: LeaseTimings,
  samplesMax?: number,
  allowedMs?: number,
): LogTelling {
  let samples: readonly LogSample[] = [];
  /** What the last renewal that opens told; null: none was sent. */
  let opening: readonly LogSample[] | null = null;
  let of: number | null = null;
  /** Where the nearest standby was last seen, and until when the last renewal that could open keeps the fence open. */
  let nearest = 0;
  let closesAtMs = Number.NEGATIVE_INFINITY;
  return {
    note(seen, askedAtMs, state) {
      const epoch = served(state);
      if (epoch !== of) {
        samples = [];
        opening = null;
        nearest = 0;
        closesAtMs = Number.NEGATIVE_INFINITY;
      }
      of = epoch;
      const view = seen.kind === "known" ? seen.value.replication : undefined;
      if (epoch === null || view === undefined || view.inRecovery) return;
      const promotable = promotableSites(state.settings.sites, state.view);
      const standbys = view.standbys.filter(({ name }) => promotable.includes(name));
      nearest = Math.max(nearest, ...standbys.map(({ flushed }) => flushed));
      const look = { atMs: Math.floor(askedAtMs), position: view.flushed };
      samples = noteSample(samples, look, samplesMax, allowedMs);
    },
    writes(epoch, nowMs, opens = true) {
      if (of !== epoch || samples.length === 0) return [];
      const sentAtMs = Math.ceil(nowMs);
      if (opens) opening = samples;
      if (opens || !Number.isFinite(closesAtMs)) closesAtMs = sentAtMs + waitMs(timings);
      const log: PrimaryLog = { epoch, site, sentAtMs, closesAtMs, samples: opening ?? samples };
      return [{ key: TOLD, value: JSON.stringify(log) }];
    },
    behindMs(nowMs) {
      const first = samples[0];
      if (of === null || first === undefined) return null;
      // Who has not even the beginning of this primaryship: counted from there.
      const covered = coveredUntilMs({ samples }, nearest) ?? first.atMs;
      return Math.max(0, nowMs - covered);
    },
  };
}
