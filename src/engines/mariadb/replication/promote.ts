// Promotes a standby: applies its relay log, starts a new timeline, and enables writes.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { SyncStandbyConfig, ActionProof } from "../../contracts/engine.ts";
import {
  setSemiSyncStandbys,
  admitStandbys,
  refuseUnsupportedSemiSync,
  sameStandbys,
  semiSyncStatement,
  describeSemiSync,
} from "./semi-sync.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { applyRelayLog } from "./follow.ts";
import { gtidSequenceOf } from "./gtid.ts";
import { writeClusterIdentity } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import { semiSyncStandbysOf, isMariadbStandby, receivedPositionOf } from "../status/member.ts";
import { writeReplicationSource } from "../config/managed-files.ts";
import { type ActionContext, waitForStatus } from "./action-context.ts";
import { serverIdOf } from "../config/server-id.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { UserDatabaseMaintenance } from "./user-database-maintenance.ts";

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

export async function promoteMariadb(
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
