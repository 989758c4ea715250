// Admits read-only clients to a standby while it follows the primary with an acceptable lag. They are cut off before a
// promotion, or they would become writers that no lease controls. With `readOnlyWithoutQuorum` they may stay while
// there is no primary (docs/adr/0073). Each admission is a short timeout in the kernel, so it ends even if this process is frozen.
import { leaseDurationMs } from "../../../core/failover/lease-timings.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { Fence } from "../../fence/contract.ts";
import { lastSignOfLifeMs } from "../../state-machine/grants.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";

const POLL_MS = 500;
/** How long an admission lasts without a refresh. This tolerates two late polls. */
const ADMISSION_TTL_MS = 1_600;

export interface ReadGateOptions {
  readonly fence: Pick<Fence, "allowReads" | "endReads">;
  readonly state: () => FailoverState;
  readonly observed: () => Reading<MemberObservation>;
  /** The maximum staleness of reads, which holds even if this process stalls. */
  readonly maximumLagMs: number;
  /** The same while there is no primary. If absent, readers are then cut off. */
  readonly stalenessWithoutPrimaryMs?: number | undefined;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface ReadGate {
  run(): Promise<void>;
  /** Whether readers are admitted now. */
  acceptsReaders(): boolean;
  /** Null unless readers are admitted although there is no primary. */
  readsWithoutPrimary(): { readonly stalenessMs: number; readonly remainingMs: number } | null;
  /** Cuts off readers immediately, and admits none again in this epoch. */
  end: Fence["endReads"];
}

/**
 * Returns the epoch whose primary this standby follows, or null if it must not admit readers. `previousEpoch` is the previous
 * result.
 */
export function readableEpoch(
  { site, view, member, distrustReason }: Pick<FailoverState, "site" | "view" | "member" | "distrustReason">,
  observed: Reading<MemberObservation>,
  previousEpoch: number | null = null,
): number | null {
  const epochRecord = view?.epoch?.value;
  if (
    distrustReason !== null ||
    epochRecord === undefined ||
    epochRecord.phase !== "opened" ||
    epochRecord.primary === site
  )
    return null;
  const replication = observed.kind === "known" ? observed.value.replication : undefined;
  const isStreaming = replication?.inRecovery === true && replication.source !== null;
  // A standby that is busy replaying WAL is reported as down, but still follows the same primary.
  const followedEpoch =
    member.role === "standby" ? member.followedEpoch : replication?.replaying === true ? previousEpoch : null;
  return isStreaming && followedEpoch === epochRecord.epoch ? epochRecord.epoch : null;
}

/**
 * The primary's reported log ends, with the time each was received, oldest first. Once the standby has replayed up to a
 * reported end, it has every write made before that report.
 */
export type ReportedLogEnds = readonly { readonly atMs: number; readonly position: number }[];

/** `atMs` is the time of the observation. Ends older than `boundMs` are dropped. */
export function addLogEnd(
  logEnds: ReportedLogEnds,
  { heard, flushed }: Pick<ReplicationView, "heard" | "flushed">,
  atMs: number,
  boundMs: number,
): ReportedLogEnds {
  // If the engine does not report the primary's position, use the received position.
  const { position, ageMs } = heard ?? { position: flushed, ageMs: 0 };
  // A lagging sender reports its own progress rather than the log's end, so never let the position decrease.
  const end = { atMs: atMs - ageMs, position: Math.max(position, logEnds.at(-1)?.position ?? 0) };
  return [...logEnds, end].filter((each) => atMs - each.atMs < boundMs);
}

/** When the standby was last known to be current, and what it had replayed by then. */
export interface LastContact {
  readonly epoch: number;
  readonly atMs: number;
  readonly position: number;
}

/**
 * Returns the newest time before which the standby has replayed every write, or null if there is none. `renewedAtMs` is when it
 * last saw the primary renew its lease: a deposed primary still streams to the standbys on its side of a partition.
 */
export function currentUntilMs(
  logEnds: ReportedLogEnds,
  replayed: number,
  renewedAtMs: number,
): number | null {
  const times = logEnds.filter(({ position }) => position <= replayed).map(({ atMs }) => atMs);
  return times.length === 0 ? null : Math.min(Math.max(...times), renewedAtMs);
}

/** Whether a standby that no longer follows a serving primary may keep its readers, staleness aside. */
export function mayReadWithoutPrimary(
  { site, view, distrustReason }: Pick<FailoverState, "site" | "view" | "distrustReason">,
  replication: Pick<ReplicationView, "inRecovery" | "replayed">,
  lastContact: LastContact,
): boolean {
  const epochRecord = view?.epoch?.value;
  if (distrustReason !== null || epochRecord === undefined || epochRecord.primary === site) return false;
  // Once another epoch has opened, this standby is about to follow it, and may be rewound.
  const isSuperseded = view?.opened?.value.epoch !== lastContact.epoch;
  return !isSuperseded && replication.inRecovery && replication.replayed >= lastContact.position;
}

export function startReadGate(options: ReadGateOptions): ReadGate {
  const { fence, state, observed, stalenessWithoutPrimaryMs, clock, log, signal } = options;
  const boundMs = options.maximumLagMs - ADMISSION_TTL_MS;
  let blockedEpoch = 0;
  /** When readers were last admitted for ADMISSION_TTL_MS, or null if they are not admitted. */
  let admittedAtMs: number | null = null;
  let logEnds: ReportedLogEnds = [];
  let logEndsEpoch: number | null = null;
  /** Not persisted, so a former primary has none, and neither has a restarted agent. */
  let lastContact: LastContact | null = null;

  function renewedAtMs(): number {
    const { leaseSighting } = state();
    return leaseSighting === null ? Number.NEGATIVE_INFINITY : lastSignOfLifeMs(leaseSighting);
  }

  function hasPrimary(): boolean {
    const { view, settings } = state();
    const silentForMs = clock.nowMs() - renewedAtMs();
    return view?.epoch?.value.phase === "opened" && silentForMs < leaseDurationMs(settings.timings);
  }

  function trackContact(epoch: number | null, replication: ReplicationView, atMs: number): void {
    if (epoch !== logEndsEpoch) logEnds = []; // another primary's log may be shorter
    logEndsEpoch = epoch;
    if (!replication.inRecovery) lastContact = null;
    if (epoch === null) return;
    logEnds = addLogEnd(logEnds, replication, atMs, boundMs);
    const untilMs = currentUntilMs(logEnds, replication.replayed, renewedAtMs());
    if (untilMs !== null) lastContact = { epoch, atMs: untilMs, position: replication.replayed };
  }

  /** Returns the epoch whose readers may be admitted now, or null if there is none. */
  function admissibleEpoch(followedEpoch: number | null, replication: ReplicationView): number | null {
    if (lastContact === null) return null;
    const stalenessMs = clock.nowMs() - lastContact.atMs;
    if (followedEpoch === lastContact.epoch && stalenessMs < boundMs) return followedEpoch;
    if (stalenessWithoutPrimaryMs === undefined || !mayReadWithoutPrimary(state(), replication, lastContact))
      return null;
    const limitMs = hasPrimary() ? boundMs : stalenessWithoutPrimaryMs - ADMISSION_TTL_MS;
    return stalenessMs < limitMs ? lastContact.epoch : null;
  }

  async function poll(): Promise<void> {
    const reading = observed();
    // Do not evict readers because the engine was briefly busy. Without a refresh, their admission expires by itself.
    if (reading.kind === "unknown") return;
    const followedEpoch = readableEpoch(state(), reading, logEndsEpoch);
    const { replication } = reading.value;
    if (replication !== undefined) trackContact(followedEpoch, replication, reading.atMs);
    const epoch = replication === undefined ? null : admissibleEpoch(followedEpoch, replication);
    if (epoch !== null && epoch > blockedEpoch) {
      const atMs = clock.nowMs();
      const admission = await fence.allowReads(epoch, ADMISSION_TTL_MS, signal);
      if (admission.kind !== "done") log.warning(`cannot admit read-only clients: ${admission.failure.what}`);
      else if (epoch > blockedEpoch) admittedAtMs = atMs;
      return;
    }
    if (admittedAtMs !== null) await fence.endReads(signal);
    admittedAtMs = null;
  }

  const acceptsReaders = () => admittedAtMs !== null && clock.nowMs() - admittedAtMs < ADMISSION_TTL_MS;
  return {
    run: async () => {
      while (!signal.aborted) {
        await poll();
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
    acceptsReaders,
    readsWithoutPrimary() {
      if (
        stalenessWithoutPrimaryMs === undefined ||
        lastContact === null ||
        !acceptsReaders() ||
        hasPrimary()
      )
        return null;
      const stalenessMs = Math.round(clock.nowMs() - lastContact.atMs);
      return { stalenessMs, remainingMs: Math.max(0, stalenessWithoutPrimaryMs - stalenessMs) };
    },
    end: async (timeoutSignal) => {
      blockedEpoch = state().view?.epoch?.value.epoch ?? blockedEpoch;
      admittedAtMs = null;
      return await fence.endReads(timeoutSignal); // queued behind any change in progress
    },
  };
}
