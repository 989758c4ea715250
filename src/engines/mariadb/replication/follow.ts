// Points a running standby at a replication source, or at none (sealed). The relay log is always applied before the
// replication threads are restarted.
import { done, type Outcome, mapOutcome } from "../../../core/outcome.ts";
import type { MemberSpec, ActionProof, MemberAddress } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { hasMariadbData, mariadbPid } from "../data/initialise.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { catchUpAccount, replicaAccount } from "../layout.ts";
import {
  type MariadbStatus,
  hasAppliedAll,
  isReplicaLoginDenied,
  isMariadbStandby,
} from "../status/member.ts";
import { isApplierStopped } from "../status/problems.ts";
import { requireCredentials, writeReplicationSource } from "../config/managed-files.ts";
import { type ActionContext, currentProof, waitForStatus } from "./action-context.ts";
import { followStatements } from "../config/settings.ts";
import { lacksOwnTransactions, readSourceGtids } from "./own-transactions.ts";

/**
 * Applies the whole relay log. Restarting the replication threads would discard it and fetch it again from the source,
 * which may be gone (MDEV-4698).
 */
export async function applyRelayLog(
  context: ActionContext,
  before: MariadbStatus,
): Promise<Outcome<MariadbStatus>> {
  const { member, connections, signal } = context;
  if (before.slave === null) return done(before);
  if (before.slave.Slave_IO_Running === "No" && isApplierStopped(before))
    return replicationStopped(
      member,
      "both replication threads are stopped, and starting one would discard the unapplied relay log",
    );
  // The applier starts first, because a thread that starts while both are stopped discards the relay log.
  const result = await runStatements(connections, ["START SLAVE SQL_THREAD", "STOP SLAVE IO_THREAD"], signal);
  if (result.kind !== "done") return result;
  return await waitForStatus(context, "the relay log to be fully applied", (status) => {
    if (status.slave === null) return true;
    const { Last_SQL_Errno: errorNumber, Last_SQL_Error: error } = status.slave;
    if (errorNumber !== 0) return replicationStopped(member, `${errorNumber} ${error}`);
    return status.slave.Slave_IO_Running === "No" && hasAppliedAll(status);
  });
}

export async function followMariadbSource(
  context: ActionContext,
  source: MemberAddress | null,
): Promise<Outcome<ActionProof>> {
  const { member } = context;
  if (!(await hasMariadbData(member.memberDirectory)))
    return definiteFailure(
      "NO_DATA",
      "this member has no data",
      describeMemberData(member),
      "clone this member from another one",
    );
  const what = source === null ? "has no replication source" : `replicates from ${source.name}`;
  if ((await mariadbPid(member)) === null) {
    const written = await writeReplicationSource(member, source);
    if (written.kind !== "done") return written;
    return done({ what: `configured for the next start: ${what}`, timeline: 0, position: 0 });
  }
  const before = await context.queryStatus();
  if (before.kind !== "done") return before;
  if (!isMariadbStandby(before.value))
    return definiteFailure(
      "IS_PRIMARY",
      `${member.name} is a primary`,
      describeMemberData(member),
      "stop the member first; it restarts as a standby",
    );
  if (source !== null && streamingAddress(before.value) === source.address)
    return await currentProof(context, what);
  const result =
    source === null ? await seal(context, before.value) : await switchSource(context, source, before.value);
  if (result.kind !== "done") return result;
  return await currentProof(context, `${what}${result.value}`);
}

const streamingAddress = ({ slave }: MariadbStatus): string | null =>
  slave?.Slave_IO_Running === "Yes" ? slave.Master_Host : null;

/** Connects to the same source again, with the current credentials. A standby that does not stream, such as a sealed one, is left alone. */
export async function reconnectMariadbStandby(context: ActionContext): Promise<Outcome<unknown>> {
  const before = await context.queryStatus();
  if (before.kind !== "done") return before;
  const source = context.member.members.find(({ address }) => address === streamingAddress(before.value));
  return source === undefined ? done(undefined) : await switchSource(context, source, before.value);
}

/** Stops receiving. The standby still applies what it has received. */
async function seal(context: ActionContext, before: MariadbStatus): Promise<Outcome<string>> {
  const { member, connections, signal } = context;
  const written = await writeReplicationSource(member, null);
  if (written.kind !== "done") return written;
  // A stopped applier can be started without discarding the relay log only while the I/O thread runs.
  const resume =
    isApplierStopped(before) && before.slave?.Slave_IO_Running !== "No" ? ["START SLAVE SQL_THREAD"] : [];
  const result = await runStatements(connections, [...resume, "STOP SLAVE IO_THREAD"], signal);
  if (result.kind !== "done") return result;
  const status = await waitForStatus(
    context,
    "replication to stop",
    ({ slave }) => slave === null || slave.Slave_IO_Running === "No",
  );
  return status.kind === "done" ? done("") : status;
}

/** Connects with the acknowledging account or, if the source rejects that, with the catch-up account. */
async function switchSource(
  context: ActionContext,
  source: MemberAddress,
  before: MariadbStatus,
): Promise<Outcome<string>> {
  const { member } = context;
  const applied = await applyRelayLog(context, before);
  if (applied.kind !== "done") return applied;
  const sourceGtids =
    applied.value.wasLastPrimary === true ? await readSourceGtids(context, source) : done([]);
  if (sourceGtids.kind !== "done") return sourceGtids;
  if (lacksOwnTransactions(member, sourceGtids.value, applied.value.written))
    return definiteFailure(
      "HAS_MORE", // A rewind reseeds it even while the failover waits for this standby.
      `${member.name} has lost transactions that it wrote as the primary, and MariaDB would skip them when ${source.name} sends them`,
      describeMemberData(member),
      "reseed this member",
    );
  const asAcknowledging = await streamFrom(context, source, true);
  if (asAcknowledging.kind !== "done" || asAcknowledging.value === "streams")
    return mapOutcome(asAcknowledging, () => "");
  const asCatchingUp = await streamFrom(context, source, false);
  if (asCatchingUp.kind !== "done" || asCatchingUp.value === "streams")
    return mapOutcome(asCatchingUp, () => "; it is catching up and is not a synchronous standby yet");
  return definiteFailure(
    "NOT_LET_IN",
    `${source.name} rejects both replication accounts of ${member.name}`,
    describeMemberData(member),
    "try again: the source may be changing its synchronous standbys",
  );
}

async function streamFrom(
  context: ActionContext,
  source: MemberAddress,
  acknowledges: boolean,
): Promise<Outcome<"streams" | "denied">> {
  const { member, connections, signal } = context;
  const { replicationPort: port } = member;
  const account = acknowledges ? replicaAccount(member.name) : catchUpAccount(member.name);
  const credentials = await requireCredentials(member);
  if (credentials.kind !== "done") return credentials;
  const written = await writeReplicationSource(member, source, acknowledges);
  if (written.kind !== "done") return written;
  const followOptions = {
    acknowledges,
    credentials: credentials.value,
    ...(port === undefined ? {} : { port }),
  };
  const switched = await runStatements(
    connections,
    ["STOP SLAVE", ...followStatements(member.name, source, followOptions)],
    signal,
  );
  if (switched.kind !== "done") return switched;
  const status = await waitForStatus(context, `replication from ${source.name} to start`, (current) => {
    const { slave } = current;
    // The source lacks transactions that this member has, or has purged those that it needs.
    if (slave?.Last_IO_Errno === 1236 || slave?.Last_SQL_Errno)
      return replicationStopped(member, slave.Last_IO_Error || slave.Last_SQL_Error);
    // Slave_IO_Running is also briefly "Yes" just before the source rejects the GTID position.
    const isStreaming =
      slave?.Slave_IO_Running === "Yes" &&
      slave.Master_Host === source.address &&
      slave.Master_Log_File !== "";
    return isStreaming || isReplicaLoginDenied(current, account, source.address);
  });
  if (status.kind !== "done") return status;
  return done(isReplicaLoginDenied(status.value, account, source.address) ? "denied" : "streams");
}

const replicationStopped = (member: MemberSpec, error: string): Outcome<never> =>
  definiteFailure("REPLICATION_STOPPED", error, describeMemberData(member), "rewind or reseed this member");
