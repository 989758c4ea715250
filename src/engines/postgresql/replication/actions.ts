// Implements the replication actions for PostgreSQL. Each refuses if it cannot be performed, and returns proof of what
// it did. The caller (recovery/) decides which action to run, and in which order the synchronous standbys and the store
// are updated.
import { ownTlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import {
  type SyncStandbyConfig,
  type MemberSpec,
  type MemberObservation,
  type ActionProof,
  type ReplicatedMember,
  type ReplicatedMemberSpec,
  type ReplicationAction,
  type ReplicationView,
} from "../../contracts/engine.ts";
import { notPrimaryFailure, notObservedFailure, actionProofOf } from "../../shared/running-member.ts";
import { guardCloneStalls } from "../../shared/clone-stall.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { startFormerSlotCleanup } from "../adoption/former-slot.ts";
import { createFormerUpstream } from "../adoption/former-upstream.ts";
import { watchUnprotectedWrites } from "../checks/unprotected-writes.ts";
import { AGENT_ROLE } from "../layout.ts";
import { watchCancelledCommits } from "../status/cancelled-commits.ts";
import { bytesToLsn } from "../data/control-data.ts";
import { bootstrapPostgresql, reseedPostgresql, restorePostgresqlMember } from "../data/initialise.ts";
import { startAgentRolePool } from "../connection/agent-pool.ts";
import { createCatchUpSlot } from "./catch-up-slot.ts";
import { postgresqlDrain } from "./drain.ts";
import { discardWalPastBackup } from "../wal/discard-wal.ts";
import { DROP_SLOTS_SQL } from "./divergence.ts";
import { createDelayedFollow } from "./delayed-follow.ts";
import { dropLeftoverSlots } from "./leftover-slots.ts";
import { createLivenessCommit } from "./liveness-commit.ts";
import { watchReplayBlockers } from "../../shared/replay-blockers.ts";
import { rewindPostgresql } from "./rewind.ts";
import { type StandbyLimitsControl, startStandbyLimits } from "../config/standby-limits.ts";
import { refreshAccessRules, writeManagedSettings } from "../config/managed-files.ts";
import { type RunningPostgresql, attachRunningPostgresql } from "./running-member.ts";
import { formatStandbyNames } from "../config/managed-settings.ts";
import { createStandbySlotsSql } from "./standby-slots.ts";
import { stopPostgresql } from "./stop.ts";
import { advanceDivergenceSlots } from "./advance-divergence-slots.ts";
import { recordPostgresqlEpoch, startPrimaryMaintenance } from "./primary-maintenance.ts";

/** PostgreSQL names the holder of a lock, but not that of a snapshot or a buffer pin. pg_blocking_pids ignores the startup process. */
const END_REPLAY_BLOCKERS_SQL = `SELECT pg_terminate_backend(client.pid) FROM pg_stat_activity AS startup, pg_stat_activity AS client
WHERE startup.backend_type = 'startup' AND client.backend_type = 'client backend' AND client.usename <> '${AGENT_ROLE}'
  AND CASE WHEN startup.wait_event_type = 'Lock' THEN client.pid IN (SELECT held.pid FROM pg_locks AS held
      JOIN pg_locks AS wanted USING (database, relation) WHERE wanted.pid = startup.pid AND NOT wanted.granted)
    ELSE client.xact_start IS NOT NULL AND startup.wait_event ~ '^(RecoveryConflict|BufferPin)' END`;

export function attachReplicatedPostgresql(
  { installed, member }: ReplicatedMemberSpec,
  clock: Clock,
): ReplicatedMember {
  const running = attachRunningPostgresql(member, clock, startAgentRolePool(member, CONNECTIONS_MAX));
  const maintenance = startPrimaryMaintenance(running, member, clock);
  const standbyLimits =
    member.hasUserDatabases === true ? startStandbyLimits(installed, member, clock) : null;
  const commit = createLivenessCommit(running, member);
  const follow = createDelayedFollow(installed, running, member, clock);
  const formerUpstream = createFormerUpstream(installed, member, running, clock);
  const formerSlot = startFormerSlotCleanup(installed, member, running, clock);
  const unlessStalled = guardCloneStalls(member, clock);
  const catchUpSlot = createCatchUpSlot(member, clock);
  const unprotectedWrites = watchUnprotectedWrites(running, member, clock);
  const perform = async (action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>> => {
    switch (action.kind) {
      case "found":
        return await bootstrapPostgresql(installed, member, clock, signal);
      case "restore":
        return await restorePostgresqlMember(installed, member, action.restoreInto, signal);
      case "reseed": {
        const cloned = await catchUpSlot.retainFor(action.source, signal, () =>
          unlessStalled(action.onProgress, signal, (onProgress, bounded) =>
            reseedPostgresql(installed, member, { ...action, onProgress }, bounded),
          ),
        );
        if (cloned.kind === "done" && member.applyDelayMs !== undefined) await discardWalPastBackup(member);
        if (cloned.kind === "done") await formerUpstream.leave();
        return cloned;
      }
      case "rewind":
        await formerUpstream.leave();
        return await catchUpSlot.retainFor(action.source, signal, () =>
          rewindPostgresql(installed, member, action, clock, signal),
        );
      case "follow":
        if (action.withoutLogin === true && action.source !== null)
          return await formerUpstream.followWithoutLogin(action.source, signal);
        await formerUpstream.leave(action.source);
        return await follow(action, signal);
      case "stop":
        return await stopPostgresql(installed, member, clock, signal);
      case "promote":
        return await promote(running, member, action, standbyLimits, signal);
      case "acknowledge":
        return await setSynchronousStandbys(running, member, action.acknowledgement, signal);
      case "record-epoch":
        return await recordPostgresqlEpoch(running, member, action.epoch, signal);
      case "keep":
        return await maintenance.perform(signal);
      case "mark":
        return await advanceDivergenceSlots(running, member, signal);
      case "checkpoint": {
        const checked =
          action.switchover === "optional"
            ? await unprotectedWrites.checkSwitchover(signal)
            : done(undefined);
        return checked.kind === "done" ? await checkpoint(running, signal) : checked;
      }
      case "commit":
        return await commit(action.acknowledged, signal);
      default:
        return action satisfies never;
    }
  };
  let accessDueMs = Number.NEGATIVE_INFINITY;
  /** The engine has yet to reload its access rules. An earlier agent may have written them and then died. */
  let needsReload = member.hasUserDatabases === true;
  /** A renewed certificate takes effect at a reload. */
  let writtenCertificate = ownTlsIdentity()?.certificate;
  let writeFailure: Pick<MemberObservation, "unwritten"> = {};
  const cancelled = watchCancelledCommits(running, member, clock);
  const unblockReplay = watchReplayBlockers(clock, (signal) => running.sql(END_REPLAY_BLOCKERS_SQL, signal));
  return {
    observe: async (signal) => {
      if (clock.nowMs() >= accessDueMs) {
        // Without user rules, the file changes only with the plan, which requires a new agent.
        accessDueMs =
          member.hasUserDatabases === true ? clock.nowMs() + ACCESS_REFRESH_MS : Number.POSITIVE_INFINITY;
        const certificate = ownTlsIdentity()?.certificate;
        const refreshed = await orDiskFailure(refreshAccessRules(member));
        if (refreshed.kind === "done") {
          needsReload ||= refreshed.value || certificate !== writtenCertificate;
          writtenCertificate = certificate;
          writeFailure = {};
        } else {
          writeFailure = {
            unwritten: `the changes to pg_hba.conf are not in effect: ${refreshed.failure.what}`,
          };
          accessDueMs = clock.nowMs() + ACCESS_REFRESH_MS;
        }
      }
      if (needsReload) needsReload = (await running.sql("SELECT pg_reload_conf()", signal)).kind !== "done";
      const seen = await running.observe(signal);
      // Do this at every poll, because the server may have restarted since the last one.
      if (seen.kind === "known") await standbyLimits?.recordResponse();
      const replayProblems = await unblockReplay(seen, signal);
      if (seen.kind !== "known") return seen;
      const primaryFields = seen.value.role === "leader" ? { cancelledCommits: cancelled.current() } : {};
      const findings = unprotectedWrites.findings(seen.value.role);
      const problems = [...replayProblems, ...findings.problems];
      return { ...seen, value: { ...seen.value, ...primaryFields, ...writeFailure, ...findings, problems } };
    },
    perform,
    async prepareStart() {
      const acknowledgement = { count: 0, members: [] };
      return done(await writeManagedSettings(member, { primaryAddress: null, acknowledgement }));
    },
    removeLeftovers: (servedEpoch, signal) => dropLeftoverSlots(running, member, servedEpoch, signal),
    drain: postgresqlDrain(running, member, unprotectedWrites, clock),
    ...(standbyLimits === null
      ? {}
      : { limitRestartReason: standbyLimits.limitRestartReason, raiseLimits: standbyLimits.request }),
    [Symbol.asyncDispose]: async () => {
      await formerSlot[Symbol.asyncDispose]();
      await catchUpSlot[Symbol.asyncDispose]();
      await cancelled[Symbol.asyncDispose]();
      await unprotectedWrites[Symbol.asyncDispose]();
      await running[Symbol.asyncDispose]();
    },
  };
}

/** How soon a change to the user's access rules takes effect. */
const ACCESS_REFRESH_MS = 1_000;
/** Observations, actions and liveness commits run concurrently, and one of them may be waiting for a standby. */
const CONNECTIONS_MAX = 5;

const describeStandbys = (acknowledgement: SyncStandbyConfig): string =>
  formatStandbyNames(acknowledgement) || "no standby (asynchronous replication)";

const sameNames = (a: SyncStandbyConfig | null, b: SyncStandbyConfig): boolean =>
  a !== null && formatStandbyNames(a) === formatStandbyNames(b);

async function promote(
  running: RunningPostgresql,
  member: MemberSpec,
  { acknowledgement, planned = false }: Extract<ReplicationAction, { kind: "promote" }>,
  standbyLimits: StandbyLimitsControl | null,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const before = await running.quickStatus(signal);
  if (before.kind !== "done") return before;
  if (!before.value.inRecovery)
    return await setSynchronousStandbys(
      running,
      member,
      acknowledgement,
      signal,
      "this site is already the primary",
    );
  // Set the synchronous standbys first, so that the very first commit waits for them. This also clears the source.
  const changed = await writeManagedSettings(member, { primaryAddress: null, acknowledgement });
  const status = before.value;
  if (changed || status.source !== null || !sameNames(status.acknowledgement, acknowledgement)) {
    const applied = await applyStandbyNames(running, acknowledgement, signal); // otherwise they were set when it was sealed
    if (applied.kind !== "done") return applied;
  }
  if (member.hasUserDatabases === true) await running.sql(createStandbySlotsSql(member), signal); // a failure here does not prevent the promotion
  const isPromotedByRestart =
    planned &&
    standbyLimits !== null &&
    (await running.sql(DROP_SLOTS_SQL, signal)).kind === "done" &&
    (await standbyLimits.promoteWithRequestedLimits(running, signal));
  if (!isPromotedByRestart) {
    const promoted = await running.sql(`${DROP_SLOTS_SQL}; SELECT pg_promote(wait => false)`, signal);
    if (promoted.kind !== "done")
      return { kind: "unknown", failure: { ...promoted.failure, definite: false } };
  }
  await running.waitForSql("NOT pg_is_in_recovery()", signal);
  const primary = await running.quickStatus(signal);
  if (primary.kind !== "done")
    return notObservedFailure(
      `could not confirm the promotion: ${primary.failure.what}`,
      describeMemberData(member),
    );
  if (primary.value.inRecovery)
    return notObservedFailure("timed out waiting for the promotion to complete", describeMemberData(member));
  const { timeline, ancestors, flushed } = primary.value;
  const what = `promoted to primary on timeline ${timeline} at ${bytesToLsn(ancestors.at(-1)?.until ?? 0)}; commits wait for ${describeStandbys(acknowledgement)}`;
  return done({ what, timeline, position: flushed });
}

async function setSynchronousStandbys(
  running: RunningPostgresql,
  member: MemberSpec,
  acknowledgement: SyncStandbyConfig,
  signal: AbortSignal,
  what = "this site is the primary",
): Promise<Outcome<ActionProof>> {
  const before = await running.view(signal);
  if (before.kind !== "done") return before;
  if (before.value.replication.inRecovery) return notPrimaryFailure(member);
  await writeManagedSettings(member, { primaryAddress: null, acknowledgement }, "drained as it is");
  const applied = await applyStandbyNames(running, acknowledgement, signal);
  if (applied.kind !== "done") return applied;
  return done(
    actionProofOf(`${what}; new statements wait for ${describeStandbys(acknowledgement)}`, applied.value),
  );
}

/** Reloads the settings and waits until synchronous_standby_names is in effect for new statements. */
async function applyStandbyNames(
  running: RunningPostgresql,
  acknowledgement: SyncStandbyConfig,
  signal: AbortSignal,
): Promise<Outcome<ReplicationView>> {
  const reloaded = await running.sql("SELECT pg_reload_conf()", signal);
  if (reloaded.kind !== "done") return reloaded;
  return await running.waitUntil(
    "synchronous_standby_names to take effect",
    (seen) => sameNames(seen.acknowledgement, acknowledgement),
    signal,
    `current_setting('synchronous_standby_names') = '${formatStandbyNames(acknowledgement)}'`,
  );
}

async function checkpoint(running: RunningPostgresql, signal: AbortSignal): Promise<Outcome<ActionProof>> {
  const written = await running.sql("CHECKPOINT", signal);
  if (written.kind !== "done") return written;
  const seen = await running.view(signal);
  return seen.kind === "done" ? done(actionProofOf("checkpoint complete", seen.value.replication)) : seen;
}
