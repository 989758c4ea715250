// Reclaims space in etcd databases before they fill up. Only the leader's agent does this, for all members. It compacts
// old revisions when an eighth of the quota is in use, earlier than etcd would, and defragments mostly empty files one
// member at a time. Defragmentation blocks the member, so it runs only if it will be quick and nothing else is in
// progress. Larger or full databases are left to an operator ('outlast store free-space').
import type { Reading } from "../../../core/outcome.ts";
import type {
  EngineSpace,
  MemberLocation,
  MemberSpace,
  MemberObservation,
} from "../../../engines/contracts/engine.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";

export interface SpaceUsage {
  /** This agent's site. */
  readonly site: string;
  /** All expected members, in order. */
  readonly sites: readonly string[];
  readonly members: readonly MemberSpace[];
  /** The lowest local usage since the last compaction, as an estimate of the live data. */
  readonly liveDataBytes: number;
  /** An operation is in progress that must not be delayed. */
  readonly isBusy: boolean;
  /** The primary's site, if there is one. It is defragmented after the other followers. */
  readonly primary: string | null;
  /** The most live data that this machine can defragment quickly enough. */
  readonly defragmentMaxBytes: number;
}

export type ReclaimStep =
  | { readonly kind: "nothing" }
  | { readonly kind: "compact" }
  | { readonly kind: "defragment"; readonly member: MemberSpace };

/** A fraction of the quota, for usage or file size. It equals 1 GiB, which also fits a lab with in-memory disks. */
const RECLAIM_THRESHOLD = 1 / 8;
/** The growth beyond the live data, as a fraction of the quota, that justifies another compaction. */
const RECOMPACT_GROWTH = 1 / 20;
/** Shorter than a lease and than clients' timeouts. */
const PAUSE_MAX_MS = 500;
/** Quick enough even on two cores with tenfold overload (ADR 36). */
export const QUICK_DEFRAGMENT_BYTES = 2_000_000;

export function nextReclaimStep(usage: SpaceUsage): ReclaimStep {
  const { site, sites, members, liveDataBytes, isBusy, primary, defragmentMaxBytes } = usage;
  const nothing: ReclaimStep = { kind: "nothing" };
  const localMember = members.find((member) => member.site === site);
  if (
    localMember === undefined ||
    !localMember.isLeader ||
    members.some(({ isQuotaExceeded }) => isQuotaExceeded)
  )
    return nothing;
  const { inUseBytes, quotaBytes } = localMember;
  const compactAtBytes = Math.max(
    RECLAIM_THRESHOLD * quotaBytes,
    liveDataBytes + RECOMPACT_GROWTH * quotaBytes,
  );
  if (inUseBytes >= compactAtBytes) return { kind: "compact" };
  // An unresponsive member is down or already blocked, so blocking another could lose the quorum.
  if (isBusy || members.length < sites.length) return nothing;
  const rank = (member: MemberSpace) => (member.isLeader ? 2 : member.site === primary ? 1 : 0);
  const membersToDefragment = members
    .filter(
      (member) =>
        member.bytes >= RECLAIM_THRESHOLD * member.quotaBytes &&
        member.inUseBytes <= member.bytes / 2 &&
        member.inUseBytes <= defragmentMaxBytes,
    )
    .toSorted((a, b) => rank(a) - rank(b) || sites.indexOf(a.site) - sites.indexOf(b.site));
  return membersToDefragment[0] === undefined
    ? nothing
    : { kind: "defragment", member: membersToDefragment[0] };
}

export interface SpaceReclaimOptions {
  readonly location: MemberLocation;
  /** Undefined if this engine's databases have no quota. */
  readonly space: EngineSpace | undefined;
  /** The latest observation of the local member. */
  readonly observed: () => Reading<MemberObservation>;
  /** This and `primary` are given only for single-primary strategies. */
  readonly isBusy?: () => boolean;
  readonly primary?: () => string | null;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly pollMs?: number;
}

/** Even at etcd's maximum write rate, an 8 GiB database takes minutes to fill. */
const POLL_MS = 30_000;
const STEP_MAX_MS = 60_000;

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

export async function reclaimSpace(options: SpaceReclaimOptions): Promise<void> {
  const { location, space, observed, clock, log, signal, pollMs = POLL_MS } = options;
  const { isBusy = () => false, primary = () => null } = options;
  if (space === undefined) return;
  const sites = location.members.map(({ name }) => name);
  let liveDataBytes = 0;
  let defragmentMaxBytes = QUICK_DEFRAGMENT_BYTES;
  while (!signal.aborted) {
    await coalescedSleep(clock, pollMs, signal);
    const reading = observed();
    if (signal.aborted || reading.kind !== "known" || reading.value.role !== "leader") continue;
    const members = await space.poll(location, signal);
    const inUseBytes = members.find(({ site }) => site === location.name)?.inUseBytes ?? 0;
    liveDataBytes = Math.min(liveDataBytes, inUseBytes);
    const step = nextReclaimStep({
      site: location.name,
      sites,
      members,
      liveDataBytes,
      isBusy: isBusy(),
      primary: primary(),
      defragmentMaxBytes,
    });
    if (step.kind === "nothing" || signal.aborted) continue;
    const startedAtMs = clock.nowMs();
    const timeoutSignal = AbortSignal.any([signal, abortAfter(STEP_MAX_MS)]);
    const target = location.members.find(
      ({ name }) => step.kind === "defragment" && name === step.member.site,
    );
    const outcome =
      step.kind === "compact" || target === undefined
        ? await space.compact(location, timeoutSignal)
        : await space.defragment(target, timeoutSignal);
    const tookMs = Math.round(clock.nowMs() - startedAtMs);
    if (outcome.kind !== "done") {
      if (!signal.aborted) log.warning(`cannot reclaim space in the etcd database: ${outcome.failure.what}`);
      continue;
    }
    if (step.kind === "compact") {
      liveDataBytes = inUseBytes;
      log.info(`compacted old revisions in ${tookMs} ms: ${megabytes(inUseBytes)} were in use`);
    } else {
      const { site: member, bytes, inUseBytes: liveBytes } = step.member;
      if (tookMs > PAUSE_MAX_MS) defragmentMaxBytes = liveBytes / 2;
      log.info(
        `defragmented the etcd database of ${member} (${megabytes(bytes)}, of which ${megabytes(liveBytes)} in use) in ${tookMs} ms`,
      );
    }
  }
}
