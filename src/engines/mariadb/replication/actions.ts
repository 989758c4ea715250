// Implements the replication actions for MariaDB. Each refuses if it cannot be performed, and returns proof of what it
// did. The caller (recovery/) decides which action to run, and which standbys to seal.
import { done, type Outcome, mapOutcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import type {
  SyncStandbyConfig,
  ActionProof,
  ReplicatedMember,
  ReplicatedMemberSpec,
  ReplicationAction,
} from "../../contracts/engine.ts";
import { guardCloneStalls } from "../../shared/clone-stall.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { LEDGER_EMPTY_GRACE_MS, trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { notObservedFailure, observeReplication, notRespondingFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { startMariadbAgentPool } from "../connection/agent-pool.ts";
import { attachMariadb } from "../status/attach.ts";
import { startBinlogResetRepair } from "./binlog-reset-repair.ts";
import {
  setSemiSyncStandbys,
  admitStandbys,
  readmitLockedOutStandbys,
  refuseUnsupportedSemiSync,
  sameStandbys,
  semiSyncStatement,
  describeSemiSync,
} from "./semi-sync.ts";
import { changedColumnProblems } from "../data/changed-columns.ts";
import { bootstrapMariadb, reseedMariadb, mariadbPid } from "../data/initialise.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { mariadbDrain } from "./drain.ts";
import { applyRelayLog, followMariadbSource } from "./follow.ts";
import { gtidSequenceOf } from "./gtid.ts";
import { readCleanShutdownState, readClusterIdentity, writeClusterIdentity } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import {
  semiSyncStandbysOf,
  type MariadbStatus,
  queryMariadbStatus,
  hasWaitingCommits,
  isMariadbStandby,
  receivedPositionOf,
  isMissingObjectError,
} from "../status/member.ts";
import { writeReplicationSource } from "../config/managed-files.ts";
import {
  STATUS_QUERY_TIMEOUT_MS,
  type ActionContext,
  primaryStatus,
  waitForStatus,
} from "./action-context.ts";
import { restoreMariadbMember } from "../data/restore.ts";
import { rewindMariadb } from "./rewind.ts";
import { certificateRenewal } from "./certificate-renewal.ts";
import { newPreemption } from "./preemption.ts";
import { mariadbSecuring } from "./securing.ts";
import { serverIdOf } from "../config/server-id.ts";
import { startStandbyProgress } from "../status/standby-progress.ts";
import { watchDefinitionFiles } from "../status/definition-files.ts";
import { startRowComparison } from "../status/row-comparison.ts";
import { watchSkippedEvents } from "../status/skipped-events.ts";
import { rememberAlteration } from "../status/replication-overrides.ts";
import { watchReplayBlockers } from "../../shared/replay-blockers.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { endReplayBlockers } from "./replay-blockers.ts";
import { watchOrphanedAlters } from "./orphaned-alter.ts";
import { startLivenessCheck } from "./liveness.ts";
import { startUserDatabaseMaintenance, type UserDatabaseMaintenance } from "./user-database-maintenance.ts";
import {
  flushDirtyPages,
  livenessCommit,
  repairMariadbObjects,
  markReplicatedPosition,
  recordMariadbEpoch,
  recreateOutlastDatabase,
} from "./primary-maintenance.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** Observations, actions and liveness commits run concurrently, and one of them may be waiting for a standby. */
const CONNECTIONS_MAX = 5;

export function attachReplicatedMariadb(
  { installed, member }: ReplicatedMemberSpec,
  clock: Clock,
): ReplicatedMember {
  const connections = startMariadbAgentPool(member, CONNECTIONS_MAX);
  const unloggedConnections = startMariadbAgentPool(member, 1, "sql_log_bin=0");
  const progress = startStandbyProgress(member, clock);
  const staysEmpty = trackSustainedCondition(clock, LEDGER_EMPTY_GRACE_MS);
  const userDatabases = startUserDatabaseMaintenance(member.expendable ?? [], clock);
  const liveness = startLivenessCheck(member, clock);
  const definitionWatcher = member.hasUserDatabases === true ? watchDefinitionFiles(member, clock) : null;
  const rowComparison = member.hasUserDatabases === true ? startRowComparison(member, clock) : null;
  const unlessStalled = guardCloneStalls(member, clock);
  const hasSkippedEvents = watchSkippedEvents(member.memberDirectory);
  const orphanedAlters = watchOrphanedAlters(member, clock);
  const preemption = newPreemption(describeMemberData(member));
  const changeReplication = <T>(signal: AbortSignal, action: () => Promise<Outcome<T>>) =>
    preemption.action(() => orphanedAlters.exclusively(signal, action));
  const renewCertificate = certificateRenewal(member, unloggedConnections, clock);
  const changeAccounts = serialQueue();
  const unblockReplay = watchReplayBlockers(clock, (signal) => endReplayBlockers(connections, signal));
  /** Until then, this member's first transaction as the primary may be in its binlog but not yet in its tables. */
  let promotingUntilMs = Number.NEGATIVE_INFINITY;
  async function amend(status: MariadbStatus): Promise<MariadbStatus> {
    orphanedAlters.note(status);
    if (!isMariadbStandby(status)) return status;
    if (status.slave === null && clock.nowMs() < promotingUntilMs) return { ...status, wasLastPrimary: true };
    const hasSkipped = await hasSkippedEvents(status.logError ?? "");
    const namedConnections = status.overrides?.namedConnections ?? [];
    const alteredBy = status.overrides?.alteredBy ?? (hasSkipped ? "sql_slave_skip_counter" : null);
    return {
      ...status,
      overrides: { namedConnections, alteredBy: await rememberAlteration(member.memberDirectory, alteredBy) },
    };
  }
  function maintenanceFindings() {
    const findings = userDatabases.findings();
    return { ...findings, problems: [...(findings.problems ?? []), ...liveness.problems()] };
  }
  const resetRepair = startBinlogResetRepair(startMariadbAgentPool(member, 1));
  const attached = attachMariadb(
    member,
    clock,
    progress,
    connections,
    maintenanceFindings,
    amend,
    resetRepair,
  );
  const contextFor = (signal: AbortSignal): ActionContext => ({
    installed,
    member,
    connections,
    unloggedConnections,
    clock,
    unlessStalled,
    signal,
    queryStatus: async () => {
      const status = await queryMariadbStatus(
        connections,
        AbortSignal.any([signal, AbortSignal.timeout(STATUS_QUERY_TIMEOUT_MS)]),
      );
      return status.kind === "known" ? done(status.value) : notRespondingFailure(member.name, status.reason);
    },
    queryReplication: async () =>
      mapOutcome(await observeReplication(attached, member.name, signal), (seen) => seen.replication),
  });
  const perform = async (action: ReplicationAction, signal: AbortSignal): Promise<Outcome<ActionProof>> => {
    const context = contextFor(signal);
    switch (action.kind) {
      case "found":
        return await bootstrapMariadb(context);
      case "restore":
        return await restoreMariadbMember(context, action.restoreInto);
      case "reseed":
        return await reseedMariadb(context, action);
      case "rewind":
        return await rewindMariadb(context, action);
      case "follow":
        return await changeReplication(signal, () => followMariadbSource(context, action.source));
      case "stop":
        return await preemption.action(() => stop(context));
      case "promote":
        promotingUntilMs = Number.POSITIVE_INFINITY;
        return await changeReplication(signal, () =>
          promote(context, action.acknowledgement, userDatabases),
        ).finally(() => {
          promotingUntilMs = clock.nowMs() + STATUS_QUERY_TIMEOUT_MS; // for observations that have already begun
        });
      case "acknowledge":
        return await changeAccounts(() => setSemiSyncStandbys(context, action.acknowledgement));
      case "keep": {
        attached.rememberPosition(action.publishedPosition ?? 0);
        const readmitted = await changeAccounts(() => readmitLockedOutStandbys(context));
        return readmitted.kind === "done"
          ? await repairMariadbObjects(context, readmitted.value, staysEmpty, userDatabases)
          : readmitted;
      }
      case "mark":
        return await markReplicatedPosition(context);
      case "record-epoch":
        return await recordMariadbEpoch(context, action.epoch);
      case "commit":
        return await livenessCommit(context, action.acknowledged === "here" ? liveness : null);
      case "checkpoint": {
        const flushed = await flushDirtyPages(context);
        // A failure must not prevent a switchover. The periodic `keep` runs the same steps, and reports it.
        const status = member.hasUserDatabases === true ? await primaryStatus(context) : null;
        if (status?.kind === "done")
          await withTimeout(STATUS_QUERY_TIMEOUT_MS, signal, (deadline) =>
            userDatabases.prepareHandover({ ...context, signal: deadline }, status.value),
          );
        return flushed;
      }
      default:
        return action satisfies never;
    }
  };
  return {
    async observe(signal) {
      const observation = await attached.observe(signal);
      const blockers = await unblockReplay(observation, signal);
      if (observation.kind === "known") {
        await renewCertificate(signal);
        const { problems = [], role, leader } = observation.value;
        const definitionProblems = definitionWatcher?.problems(role === "leader") ?? [];
        const rowProblems = (await rowComparison?.problems(leader)) ?? [];
        const changedTables = rowComparison?.tablesWithChangedGeneratedValues() ?? [];
        return {
          ...observation,
          value: {
            ...observation.value,
            problems: [
              ...problems,
              ...definitionProblems,
              ...rowProblems,
              ...(await changedColumnProblems(member, changedTables)),
              ...blockers,
              ...orphanedAlters.problems(),
            ],
          },
        };
      }
      if (!isMissingObjectError(observation.reason)) return observation;
      return (await recreateOutlastDatabase(member, connections, signal))
        ? await attached.observe(signal)
        : observation;
    },
    perform,
    prepareStart: () => writeReplicationSource(member, null),
    ...(member.hasUserDatabases === true
      ? {
          drain: mariadbDrain(member, attached, connections, clock),
          securing: mariadbSecuring(contextFor, (context, step) =>
            preemption.step((preempted) => {
              const signal = AbortSignal.any([context.signal, preempted]);
              // Only the waits are aborted, because an abandoned statement could take effect after the action.
              const query: typeof connections.query = (statement) =>
                connections.query(statement, context.signal);
              return orphanedAlters.exclusively(signal, () =>
                step({ ...contextFor(signal), connections: { ...connections, query } }),
              );
            }),
          ),
        }
      : {}),
    [Symbol.asyncDispose]: async () => {
      await definitionWatcher?.[Symbol.asyncDispose]();
      await rowComparison?.[Symbol.asyncDispose]();
      await orphanedAlters[Symbol.asyncDispose]();
      await unloggedConnections[Symbol.asyncDispose]();
      await liveness[Symbol.asyncDispose]();
      await attached[Symbol.asyncDispose]();
    },
  };
}

/** A standby that has not acknowledged within this time is considered gone. */
const ACKNOWLEDGED_WITHIN_MS = 500;

const AFTER_PROMOTION_MAX_MS = 10_000;

/** Returns a remark for the promotion's proof. A failure must not prevent a failover, and the periodic `keep` tries again. */
async function restoreEventsAndGrants(
  context: ActionContext,
  userDatabases: UserDatabaseMaintenance,
): Promise<string> {
  const status = await context.queryStatus();
  const result =
    status.kind === "done"
      ? await withTimeout(AFTER_PROMOTION_MAX_MS, context.signal, (signal) =>
          userDatabases.afterPromotion({ ...context, signal }, status.value),
        )
      : status;
  if (result.kind !== "done")
    return `; events and routine grants are not restored yet: ${result.failure.what}`;
  return result.value === null ? "" : `; ${result.value}`;
}

async function promote(
  context: ActionContext,
  acknowledgement: SyncStandbyConfig,
  userDatabases: UserDatabaseMaintenance,
): Promise<Outcome<ActionProof>> {
  const { member, connections, signal } = context;
  const before = await context.queryStatus();
  if (before.kind !== "done") return before;
  if (!isMariadbStandby(before.value))
    return await setSemiSyncStandbys(context, acknowledgement, "this site is already the primary");
  const refusal = refuseUnsupportedSemiSync(member, acknowledgement);
  if (refusal !== null) return refusal;
  // From now on, the member starts without a replication source.
  const written = await writeReplicationSource(member, null);
  if (written.kind !== "done") return written;
  const applied = await applyRelayLog(context, before.value);
  if (applied.kind !== "done") return applied;
  const admitted = await admitStandbys(context, acknowledgement, applied.value);
  if (admitted.kind !== "done") return admitted;
  const { timelines } = applied.value;
  const firstSequence =
    Math.max(receivedPositionOf(applied.value), gtidSequenceOf(applied.value.written)) + 1;
  const timeline = (timelines.at(-1)?.timeline ?? 0) + 1;
  // The timeline's first transaction waits for no standby, and no client can write yet. Any standby that has a later
  // transaction therefore has this one too.
  const timelineStarted = await runStatements(
    connections,
    [
      "STOP SLAVE",
      "SET GLOBAL rpl_semi_sync_slave_enabled = ON", // OFF would look like a drained primary
      "RESET SLAVE ALL",
      "SET GLOBAL rpl_semi_sync_master_enabled = OFF",
      `INSERT INTO outlast.timelines VALUES (${timeline}, ${firstSequence}, ${serverIdOf(member.address)})`,
    ],
    signal,
  );
  const remark =
    timelineStarted.kind === "done" && member.hasUserDatabases === true
      ? await restoreEventsAndGrants(context, userDatabases)
      : "";
  const writesEnabled =
    timelineStarted.kind === "done"
      ? await runStatements(
          connections,
          [semiSyncStatement(acknowledgement), "SET GLOBAL read_only = OFF"],
          signal,
        )
      : timelineStarted;
  if (writesEnabled.kind !== "done")
    return { kind: "unknown", failure: { ...writesEnabled.failure, definite: false } };
  const primary = await waitForStatus(
    context,
    "the promotion to complete",
    (status) => !isMariadbStandby(status) && sameStandbys(semiSyncStandbysOf(status), acknowledgement),
  );
  if (primary.kind !== "done") return primary;
  await writeClusterIdentity(mariadbLayout(member.memberDirectory).datadir, primary.value);
  return done({
    what: `promoted to primary on timeline ${timeline} at ${firstSequence}; commits wait for ${describeSemiSync(acknowledgement)}${remark}`,
    timeline,
    position: receivedPositionOf(primary.value),
  });
}

async function stop(context: ActionContext): Promise<Outcome<ActionProof>> {
  const { member, clock, signal } = context;
  const { datadir } = mariadbLayout(member.memberDirectory);
  const pid = await mariadbPid(member);
  if (pid !== null) {
    const status = await context.queryStatus();
    if (status.kind === "done") await writeClusterIdentity(datadir, status.value);
    const primary = status.kind === "done" && !isMariadbStandby(status.value) ? status.value : null;
    if (primary !== null && (await hasStuckCommits(context, primary))) signalProcess(pid, "SIGKILL");
    else if (primary === null || !(await shutDownCleanly(context))) signalProcess(pid, "SIGTERM");
    while ((await mariadbPid(member)) !== null) {
      if (signal.aborted)
        return notObservedFailure(`timed out waiting for process ${pid} to exit`, describeMemberData(member));
      await clock.sleep(10, signal);
    }
  }
  const shutdownState = await readCleanShutdownState(datadir);
  const identity = await readClusterIdentity(member.memberDirectory);
  if (shutdownState === null || identity === null)
    return definiteFailure(
      "NOT_ENDED_IN_ORDER",
      "MariaDB did not shut down cleanly: it recorded no final GTID position",
      describeMemberData(member),
      "start the member to run crash recovery, or rewind it",
    );
  const position = shutdownState.trim().split(/\s+/).join(",");
  return done({
    what: `shut down cleanly at ${position}`,
    timeline: identity.timelines.at(-1)?.timeline ?? 0,
    position: gtidSequenceOf(position),
  });
}

/**
 * Whether commits are waiting and no standby acknowledges any. A clean shutdown would commit them although no standby
 * has them, and `rewindMariadb` could then not roll them back.
 */
async function hasStuckCommits(context: ActionContext, before: MariadbStatus): Promise<boolean> {
  const { clock, signal } = context;
  const deadlineMs = clock.nowMs() + linkTimeoutMs(ACKNOWLEDGED_WITHIN_MS, "message", context.member);
  let latest = before;
  while (!signal.aborted) {
    const hasNewAcknowledgements =
      latest.status.Rpl_semi_sync_master_yes_tx !== before.status.Rpl_semi_sync_master_yes_tx;
    if (!hasWaitingCommits(latest) || hasNewAcknowledgements) return false;
    if (clock.nowMs() > deadlineMs) return true;
    await clock.sleep(10, signal);
    const status = await context.queryStatus();
    if (status.kind !== "done") return false;
    latest = status.value;
  }
  return true;
}

/**
 * Shuts a primary down after it has sent its whole binlog to the standbys, which SIGTERM would not wait for. Returns
 * false if the command was not accepted.
 */
async function shutDownCleanly({ connections, signal }: ActionContext): Promise<boolean> {
  const result = await connections.query({ text: "SHUTDOWN WAIT FOR ALL SLAVES" }, signal);
  return result.kind === "done";
}
