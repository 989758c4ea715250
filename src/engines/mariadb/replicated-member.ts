// Attaches to a replicated MariaDB member: starts its connections and background checks, and combines their observations.
import { done, mapOutcome } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { ReplicatedMember, ReplicatedMemberSpec } from "../contracts/engine.ts";
import { guardCloneStalls } from "../shared/clone-stall.ts";
import { observeReplication, notRespondingFailure } from "../shared/running-member.ts";
import { describeMemberData } from "../shared/stopped-member.ts";
import { startMariadbAgentPool } from "./connection/agent-pool.ts";
import { attachMariadb } from "./status/attach.ts";
import { startBinlogResetRepair } from "./replication/binlog-reset-repair.ts";
import { changedColumnProblems } from "./data/changed-columns.ts";
import { mariadbDrain } from "./replication/drain.ts";
import {
  type MariadbStatus,
  queryMariadbStatus,
  isMariadbStandby,
  isMissingObjectError,
} from "./status/member.ts";
import { writeReplicationSource } from "./config/managed-files.ts";
import { STATUS_QUERY_TIMEOUT_MS, type ActionContext } from "./replication/action-context.ts";
import { certificateRenewal } from "./replication/certificate-renewal.ts";
import { newPreemption } from "./replication/preemption.ts";
import { mariadbSecuring } from "./replication/securing.ts";
import { startStandbyProgress } from "./status/standby-progress.ts";
import { watchDefinitionFiles } from "./status/definition-files.ts";
import { startRowComparison } from "./status/row-comparison.ts";
import { watchSkippedEvents } from "./status/skipped-events.ts";
import { rememberAlteration } from "./status/replication-overrides.ts";
import { watchReplayBlockers } from "../shared/replay-blockers.ts";
import { endReplayBlockers } from "./replication/replay-blockers.ts";
import { watchOrphanedAlters } from "./replication/orphaned-alter.ts";
import { startLivenessCheck } from "./replication/liveness.ts";
import { startUserDatabaseMaintenance } from "./replication/user-database-maintenance.ts";
import { recreateOutlastDatabase } from "./replication/primary-maintenance.ts";

import { mariadbActions } from "./replication/actions.ts";

/** Observations, actions and liveness commits run concurrently, and one of them may be waiting for a standby. */
const CONNECTIONS_MAX = 5;

export function attachReplicatedMariadb(
  { installed, member }: ReplicatedMemberSpec,
  clock: Clock,
): ReplicatedMember {
  const connections = startMariadbAgentPool(member, CONNECTIONS_MAX);
  const unloggedConnections = startMariadbAgentPool(member, 1, "sql_log_bin=0");
  const progress = startStandbyProgress(member, clock);
  const userDatabases = startUserDatabaseMaintenance(member.expendable ?? [], clock);
  const liveness = startLivenessCheck(member, clock);
  const definitionWatcher = member.hasUserDatabases === true ? watchDefinitionFiles(member, clock) : null;
  const rowComparison = member.hasUserDatabases === true ? startRowComparison(member, clock) : null;
  const unlessStalled = guardCloneStalls(member, clock);
  const hasSkippedEvents = watchSkippedEvents(member.memberDirectory);
  const orphanedAlters = watchOrphanedAlters(member, clock);
  const preemption = newPreemption(describeMemberData(member));
  const renewCertificate = certificateRenewal(member, unloggedConnections, clock);
  const unblockReplay = watchReplayBlockers(clock, (signal) => endReplayBlockers(connections, signal));
  async function amend(status: MariadbStatus): Promise<MariadbStatus> {
    orphanedAlters.note(status);
    if (!isMariadbStandby(status)) return status;
    if (status.slave === null && actions.isPromoting()) return { ...status, wasLastPrimary: true };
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
  const actions = mariadbActions(
    { userDatabases, liveness, orphanedAlters, preemption, rememberPosition: attached.rememberPosition },
    clock,
  );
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
    perform: (action, signal) => actions.perform(action, contextFor(signal)),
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
