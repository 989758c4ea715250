// Seals a delayed standby, or points it at a new primary, without giving up its delay (docs/how-to/operate.md).
//
// While PostgreSQL waits for a commit's delay to pass it neither stops nor starts a WAL receiver. So the old receiver is ended here, and
// the new one starts by itself once the WAL on disk has been replayed. WAL past the new primary's switch point would be replayed too, so
// it is discarded first, while the server is stopped.
//
//   old timeline   ── replayed ──┤── received ──┬── discarded ──┤
//   new timeline                                └───────────►
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import type {
  RecoverableReplicationError,
  EngineInstallation,
  MemberSpec,
  ActionProof,
  ReplicationView,
} from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { notObservedFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { postgresqlPeerOptions } from "../connection/agent-pool.ts";
import { postmasterPid, readControlData } from "../data/control-data.ts";
import { discardWalPastForks, hasWalPastForks } from "../wal/discard-wal.ts";
import { type FollowAction, followPostgresqlSource } from "./follow.ts";
import { type TimelineBranch, timelineBranchAt, isPrefixOfBranch } from "../wal/timeline-history.ts";
import { REPLAY_PAUSED } from "../status/member.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { type RunningPostgresql, attachRunningPostgresql } from "./running-member.ts";
import { readStandbyTimelines, cannotFollowReason } from "../wal/abandoned-timeline.ts";

const RECEIVER_POLL_MS = 10;

/** Returns whether a receiver was running. */
async function terminateWalReceiver(
  running: RunningPostgresql,
  signal: AbortSignal,
): Promise<Outcome<boolean>> {
  const reply = await running.sql("SELECT pid FROM pg_stat_wal_receiver", signal);
  if (reply.kind !== "done") return reply;
  const pid = Number(reply.value[0]?.["pid"] ?? 0);
  if (pid > 0) signalProcess(pid, "SIGTERM");
  return done(pid > 0);
}

/** Implements the action "follow" for any standby. One without a delay is handled by follow.ts. */
export function createDelayedFollow(
  installed: EngineInstallation,
  running: RunningPostgresql,
  member: MemberSpec,
  clock: Clock,
): (action: FollowAction, signal: AbortSignal) => Promise<Outcome<ActionProof>> {
  /** The primary's branch, if the last call asked for the member to be stopped. */
  let pendingBranch: TimelineBranch | null = null;

  /**
   * On return, no receiver with the old `primary_conninfo` is left, so nothing more is acknowledged to the old primary.
   */
  async function setSource(
    { source, nextSyncStandbys = { count: 0, members: [] } }: FollowAction,
    signal: AbortSignal,
  ) {
    await writeManagedSettings(member, {
      primaryAddress: source?.address ?? null,
      acknowledgement: nextSyncStandbys,
    });
    const reloaded = await running.sql("SELECT clock_timestamp()::text AS at, pg_reload_conf()", signal);
    if (reloaded.kind !== "done") return reloaded;
    await running.waitForSql(`pg_conf_load_time() > '${reloaded.value[0]?.["at"] as string}'`, signal);
    while (!signal.aborted) {
      const ended = await terminateWalReceiver(running, signal);
      // A receiver that starts from here on connects to the new source.
      if (ended.kind !== "done" || !ended.value || source !== null) return ended;
      await clock.sleep(RECEIVER_POLL_MS, signal);
    }
    return notObservedFailure("timed out waiting for the WAL receiver to stop", describeMemberData(member));
  }

  async function followLater(
    localView: ReplicationView,
    action: FollowAction & { readonly source: NonNullable<FollowAction["source"]> },
    signal: AbortSignal,
  ): Promise<Outcome<ActionProof>> {
    const { source } = action;
    const where = describeMemberData(member);
    await using peer = attachRunningPostgresql(postgresqlPeerOptions(source, member), clock);
    const peerStatus = await peer.quickStatus(signal);
    if (peerStatus.kind !== "done") return peerStatus;
    if (peerStatus.value.inRecovery)
      return definiteFailure(
        "NOT_YET",
        `${source.name} has not been promoted yet`,
        where,
        "no action is needed: the agent retries",
      );
    const branch = peerStatus.value;
    const proof = { timeline: localView.timeline, position: localView.flushed };
    if (localView.source === source.address && localView.timeline === branch.timeline)
      return done({ ...proof, what: `replicates from ${source.name}` });
    // Stop the receiver first, so that the end of the WAL does not move after it is read.
    const detached = await setSource({ ...action, source: null }, signal);
    if (detached.kind !== "done") return detached;
    const [timelines, localStatus] = await Promise.all([
      readStandbyTimelines(member),
      running.quickStatus(signal),
    ]);
    if (localStatus.kind !== "done") return localStatus;
    const { flushed } = localStatus.value;
    const refusal = cannotFollowReason(timelines, localStatus.value, {
      currentBranch: branch,
      nextBranch: branch,
    });
    if (refusal?.code === "HAS_MORE")
      return definiteFailure(refusal.code, refusal.what, where, `rewind this standby to ${source.name}`);
    const receivedMore =
      localView.delay?.endKnown === true
        ? !isPrefixOfBranch(timelineBranchAt(timelines.segmentBranch, flushed), flushed, branch)
        : await hasWalPastForks(member, branch);
    if (refusal !== null || receivedMore) {
      pendingBranch = branch;
      const what = refusal?.what ?? `this standby has received WAL that ${source.name} does not have`;
      return definiteFailure(
        "TURNED_AWAY" satisfies RecoverableReplicationError,
        what,
        where,
        "stop the standby, then try again",
      );
    }
    const attached = await setSource(action, signal);
    if (attached.kind !== "done") return attached;
    return done({ ...proof, what: `replicates from ${source.name} after it has replayed its local WAL` });
  }

  /**
   * If replay passed the switch point before the server stopped, the WAL is kept and the next attempt rewinds the
   * standby.
   */
  async function discardIfUnreplayed(branch: TimelineBranch, signal: AbortSignal): Promise<Outcome<unknown>> {
    const control = await readControlData(installed, member, signal);
    if (control.kind !== "done") return control;
    const { checkpoint, minRecoveryPoint = 0 } = control.value;
    const applied = Math.max(minRecoveryPoint, checkpoint + 1);
    const { segmentBranch } = await readStandbyTimelines(member);
    if (isPrefixOfBranch(timelineBranchAt(segmentBranch, applied), applied, branch))
      await discardWalPastForks(member, branch);
    return control;
  }

  return async (action, signal) => {
    const followNow = () => followPostgresqlSource(installed, running, member, action, clock, signal);
    const branch = pendingBranch;
    pendingBranch = null;
    if ((await postmasterPid(member)) === null) {
      const discarded = branch === null ? done(null) : await discardIfUnreplayed(branch, signal);
      return discarded.kind === "done" ? await followNow() : discarded;
    }
    const delayed = await running.sql(IS_DELAYED, signal);
    if (delayed.kind !== "done" || delayed.value[0]?.["so"] !== true) return await followNow();
    const { source } = action;
    if (source === null) {
      const detached = await setSource(action, signal);
      return detached.kind === "done" ? await followNow() : detached;
    }
    const seen = await running.view(signal);
    if (seen.kind !== "done") return seen;
    // A restart would end the pause, and with it an operator's recovery of old data.
    if (seen.value.alarms.includes(REPLAY_PAUSED))
      return definiteFailure(
        REPLAY_PAUSED,
        "WAL replay is paused on this standby",
        describeMemberData(member),
        "SELECT pg_wal_replay_resume()",
      );
    const localView = seen.value.replication;
    return localView.replaying
      ? await followLater(localView, { ...action, source }, signal)
      : await followNow();
  };
}

const IS_DELAYED = "SELECT pg_is_in_recovery() AND current_setting('recovery_min_apply_delay') <> '0' AS so";
