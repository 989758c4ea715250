// Dispatches the replication actions for MariaDB. Each refuses if it cannot be performed, and returns proof of what it
// did. The caller (recovery/) decides which action to run, and which standbys to seal.
import type { Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import type { ActionProof, ReplicationAction } from "../../contracts/engine.ts";
import { LEDGER_EMPTY_GRACE_MS, trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { setSemiSyncStandbys, readmitLockedOutStandbys } from "./semi-sync.ts";
import { bootstrapMariadb, reseedMariadb } from "../data/initialise.ts";
import { followMariadbSource } from "./follow.ts";
import { STATUS_QUERY_TIMEOUT_MS, type ActionContext, primaryStatus } from "./action-context.ts";
import { restoreMariadbMember } from "../data/restore.ts";
import { rewindMariadb } from "./rewind.ts";
import type { newPreemption } from "./preemption.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { watchOrphanedAlters } from "./orphaned-alter.ts";
import type { startLivenessCheck } from "./liveness.ts";
import type { UserDatabaseMaintenance } from "./user-database-maintenance.ts";
import {
  flushDirtyPages,
  livenessCommit,
  repairMariadbObjects,
  markReplicatedPosition,
  recordMariadbEpoch,
} from "./primary-maintenance.ts";

import { promoteMariadb } from "./promote.ts";
import { stopMariadb } from "./stop.ts";

/** What the actions share with the member's observation (../replicated-member.ts). */
interface SharedState {
  readonly userDatabases: UserDatabaseMaintenance;
  readonly liveness: ReturnType<typeof startLivenessCheck>;
  readonly orphanedAlters: ReturnType<typeof watchOrphanedAlters>;
  readonly preemption: ReturnType<typeof newPreemption>;
  readonly rememberPosition: (position: number) => void;
}

export interface MariadbActions {
  perform(action: ReplicationAction, context: ActionContext): Promise<Outcome<ActionProof>>;
  /** Whether the member's first transaction as the primary may be in its binlog but not yet in its tables. */
  isPromoting(): boolean;
}

export function mariadbActions(
  { userDatabases, liveness, orphanedAlters, preemption, rememberPosition }: SharedState,
  clock: Clock,
): MariadbActions {
  const staysEmpty = trackSustainedCondition(clock, LEDGER_EMPTY_GRACE_MS);
  const changeReplication = <T>(signal: AbortSignal, action: () => Promise<Outcome<T>>) =>
    preemption.action(() => orphanedAlters.exclusively(signal, action));
  const changeAccounts = serialQueue();
  let promotingUntilMs = Number.NEGATIVE_INFINITY;
  const perform = async (
    action: ReplicationAction,
    context: ActionContext,
  ): Promise<Outcome<ActionProof>> => {
    const { member, signal } = context;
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
        return await preemption.action(() => stopMariadb(context));
      case "promote":
        promotingUntilMs = Number.POSITIVE_INFINITY;
        return await changeReplication(signal, () =>
          promoteMariadb(context, action.acknowledgement, userDatabases),
        ).finally(() => {
          promotingUntilMs = clock.nowMs() + STATUS_QUERY_TIMEOUT_MS; // for observations that have already begun
        });
      case "acknowledge":
        return await changeAccounts(() => setSemiSyncStandbys(context, action.acknowledgement));
      case "keep": {
        rememberPosition(action.publishedPosition ?? 0);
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
  return { perform, isPromoting: () => clock.nowMs() < promotingUntilMs };
}
