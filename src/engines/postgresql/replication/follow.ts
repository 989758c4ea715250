// Points a standby at another replication source, or at none.
import { join } from "node:path";
import { readFile, stat } from "node:fs/promises";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { removeTree, listDirectory, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type {
  SyncStandbyConfig,
  RecoverableReplicationError,
  EngineInstallation,
  MemberSpec,
  ActionProof,
  ReplicationAction,
} from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { notObservedFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { walSegmentName } from "../backup/wal/segments.ts";
import { postmasterPid, readControlData } from "../data/control-data.ts";
import { hasPostgresqlData } from "../data/initialise.ts";
import { DROP_SLOTS_SQL } from "./divergence.ts";
import { removeDivergenceSlots } from "../config/site-local-files.ts";
import type { QuickStatus } from "../status/quick-status.ts";
import { postgresqlLayout } from "../layout.ts";
import { ARCHIVE_STAGING } from "../wal/wal-directory.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import type { RunningPostgresql } from "./running-member.ts";
import { formatStandbyNames } from "../config/managed-settings.ts";
import { ensureStreamPrerequisites, readStreamPrerequisites } from "./stream-prerequisites.ts";
import {
  removeForeignTimelines,
  readPeerBranches,
  type PeerBranches,
  readStandbyTimelines,
  writeTimelineHistory,
  cannotFollowReason,
} from "../wal/abandoned-timeline.ts";
import { type TimelineBranch, WAL_SEGMENT_NAME } from "../wal/timeline-history.ts";
import { lsnBytesSql } from "../status/member.ts";

export type FollowAction = Extract<ReplicationAction, { kind: "follow" }>;
type Source = NonNullable<FollowAction["source"]>;

export async function followPostgresqlSource(
  installed: EngineInstallation,
  running: RunningPostgresql,
  member: MemberSpec,
  { source, nextSyncStandbys = { count: 0, members: [] } }: FollowAction,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  if (!(await hasPostgresqlData(member.memberDirectory)))
    return definiteFailure(
      "NO_DATA",
      "this member has no data",
      describeMemberData(member),
      "clone this member from another one",
    );
  if ((await postmasterPid(member)) === null)
    return await followWhenStarted(installed, member, { source, next: nextSyncStandbys }, clock, signal);
  const before = await running.quickStatus(signal);
  if (before.kind !== "done") return before;
  if (!before.value.inRecovery)
    return definiteFailure(
      "IS_PRIMARY",
      `${member.name} is a primary`,
      describeMemberData(member),
      "stop the member first; it restarts as a standby",
    );
  return source === null
    ? await switchSource(running, member, null, nextSyncStandbys, signal)
    : await followIfCompatible(running, member, before.value, source, nextSyncStandbys, clock, signal);
}

async function followWhenStarted(
  installed: EngineInstallation,
  member: MemberSpec,
  { source, next: nextSyncStandbys }: { readonly source: Source | null; readonly next: SyncStandbyConfig },
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  if (source !== null) {
    const control = await readControlData(installed, member, signal);
    if (control.kind !== "done") return control;
    const { historyBranch } = await readStandbyTimelines(member);
    if (historyBranch.timeline > control.value.timeline) {
      const peerBranches = await readPeerBranches(source, member, clock, signal);
      if (peerBranches.kind !== "done") return peerBranches;
      await removeForeignTimelines(member, peerBranches.value);
      await createFirstTimelineSegment(member, peerBranches.value.currentBranch);
    }
    await removeDivergenceSlots(postgresqlLayout(member.memberDirectory).data);
  }
  await writeManagedSettings(member, {
    primaryAddress: source?.address ?? null,
    acknowledgement: nextSyncStandbys,
  });
  return done({ what: `configured for the next start: ${describeSource(source)}`, timeline: 0, position: 0 });
}

const describeSource = (source: Source | null) =>
  source === null ? "has no replication source" : `replicates from ${source.name}`;

/** How long to wait if the new source is about to be promoted. */
const PROMOTED_WITHIN_MS = 300;

async function followIfCompatible(
  running: RunningPostgresql,
  member: MemberSpec,
  localStatus: Pick<QuickStatus, "replayed">,
  source: Source,
  nextSyncStandbys: SyncStandbyConfig,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const readPeer = (withinMs: number) => readPeerBranches(source, member, clock, signal, withinMs);
  const [peerBranches, timelines, prerequisites] = await Promise.all([
    readPeer(PROMOTED_WITHIN_MS),
    readStandbyTimelines(member),
    readStreamPrerequisites(running, signal),
    removeTree(join(postgresqlLayout(member.memberDirectory).data, "pg_wal", ARCHIVE_STAGING)), // left by an agent that was killed
  ]);
  if (peerBranches.kind !== "done") return peerBranches;
  if (prerequisites.kind !== "done") return prerequisites;
  const refusal = cannotFollowReason(timelines, localStatus, peerBranches.value);
  if (refusal !== null) {
    const remedy =
      refusal.code === "HAS_MORE"
        ? `rewind this standby to ${source.name}`
        : "stop the standby, then try again";
    return definiteFailure(refusal.code, refusal.what, describeMemberData(member), remedy);
  }
  const upstream = { ...source, flushed: peerBranches.value.flushed };
  const ensured = await ensureStreamPrerequisites(prerequisites.value, upstream, member, clock, signal);
  if (ensured.kind !== "done") {
    if (
      ensured.failure.code !== ("WAL_REMOVED" satisfies RecoverableReplicationError) ||
      !prerequisites.value.hasSource
    )
      return ensured;
    const detached = await switchSource(running, member, null, nextSyncStandbys, signal); // or its WAL receiver keeps retrying
    return detached.kind === "done" ? ensured : detached;
  }
  const historyWritten = await writeTimelineHistory(running, member, timelines, peerBranches.value, signal);
  if (historyWritten.kind !== "done") return historyWritten;
  const switched = await switchSource(running, member, upstream, nextSyncStandbys, signal);
  const isAheadOf = async (other: Outcome<PeerBranches>) => {
    if (other.kind !== "done") return false;
    const reply = await running.sql(`SELECT ${requestsPastEndSql(other.value.flushed)} AS so`, signal);
    return reply.kind === "done" && reply.value[0]?.["so"] === true;
  };
  // The first check uses the source's earlier position, which may have advanced since, so confirm it with a fresh one.
  if (!(await isAheadOf(peerBranches)) || !(await isAheadOf(await readPeer(0)))) return switched;
  return definiteFailure(
    "TURNED_AWAY" satisfies RecoverableReplicationError,
    `this standby's WAL ends in an incomplete record, beyond the end of the WAL on ${source.name}`,
    describeMemberData(member),
    "stop the standby, then try again",
  );
}

/** `source.flushed` is the last known end of the source's WAL. */
async function switchSource(
  running: RunningPostgresql,
  member: MemberSpec,
  source: (Source & { readonly flushed: number }) | null,
  nextSyncStandbys: SyncStandbyConfig,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const address = source?.address ?? null;
  await writeManagedSettings(member, { primaryAddress: address, acknowledgement: nextSyncStandbys });
  // Reload even if nothing has changed. On a busy host, the postmaster of PostgreSQL 15 can miss the request to restart a
  // WAL receiver that has just exited. It then waits for 15 s, unless a signal or a connection wakes it.
  const reloaded = await running.sql("SELECT pg_reload_conf()", signal);
  if (reloaded.kind !== "done") return reloaded;
  // Without a source, keep the slots: there may still be divergent writes to report.
  const slotsDropped = source === null ? reloaded : await running.sql(DROP_SLOTS_SQL, signal);
  if (slotsDropped.kind !== "done") return slotsDropped;
  const receives = `EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'`;
  const conditionSql =
    source === null
      ? `NOT ${receives}) AND current_setting('synchronous_standby_names') = '${formatStandbyNames(nextSyncStandbys)}'`
      : `${receives} AND sender_host = '${source.address}') OR ${requestsPastEndSql(source.flushed)}`;
  await running.waitForSql(conditionSql, signal);
  const seen = await running.quickStatus(signal);
  if (seen.kind !== "done") return seen;
  const { timeline, flushed } = seen.value;
  const what = describeSource(source);
  if (seen.value.source !== address)
    return notObservedFailure(`timed out waiting until this standby ${what}`, describeMemberData(member));
  return done({ what, timeline, position: flushed });
}

// Repairs a standby whose WAL ends at a segment boundary in the middle of a record. No server has the rest of that
// record, and the next primary's timeline begins before it. PostgreSQL keeps requesting the following segment, which
// the new primary has not reached, and is refused indefinitely ("requested starting point … is ahead of the WAL flush
// position": seen with 15, and reported in Patroni's issue 2717). It rereads the record only at startup, and then uses
// the newest timeline's segment if that exists.
//
//   old timeline   ──────────┤ record, first half │ (requested)
//   new timeline   ──────────┴─►                  │

/** SQL that tests whether a standby requests a segment that begins beyond the end of its source's WAL. */
const requestsPastEndSql = (sourceEndLsn: number): string =>
  `(SELECT at - at % pg_size_bytes(current_setting('wal_segment_size')) > ${sourceEndLsn}
    FROM (SELECT ${lsnBytesSql("pg_last_wal_receive_lsn()")} AS at) AS received)`;

/**
 * Creates the first segment of the timeline on a stopped standby, unless it exists. As in a promotion, it is a copy of
 * the old timeline's segment up to the switch point.
 */
async function createFirstTimelineSegment(
  { memberDirectory }: Pick<MemberSpec, "memberDirectory">,
  { timeline, ancestors }: TimelineBranch,
): Promise<void> {
  const walDirectory = join(postgresqlLayout(memberDirectory).data, "pg_wal");
  const names = (await listDirectory(walDirectory)).filter((name) => WAL_SEGMENT_NAME.test(name));
  const [fork, anySegment] = [ancestors.at(-1), names[0]];
  if (fork === undefined || anySegment === undefined) return;
  const { size } = await stat(join(walDirectory, anySegment));
  const [oldSegment, newSegment] = [fork.timeline, timeline].map((each) =>
    walSegmentName(each, fork.until, size),
  ) as [string, string];
  if (!names.includes(oldSegment) || names.includes(newSegment)) return;
  const segment = await readFile(join(walDirectory, oldSegment));
  await writeFileAtomic(join(walDirectory, newSegment), segment.fill(0, fork.until % size));
}
