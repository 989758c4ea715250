// Sets the synchronous standbys. A commit waits for any one of the standbys whose acknowledging account is unlocked.
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import type { SyncStandbyConfig, MemberSpec, ActionProof } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { catchUpAccount, replicaAccount, standbyOfAccount } from "../layout.ts";
import { killSessions } from "./kill-sessions.ts";
import { semiSyncStandbysOf, type MariadbStatus, binlogStreamsOf } from "../status/member.ts";
import { requireCredentials } from "../config/managed-files.ts";
import { type ActionContext, currentProof, primaryStatus, waitForStatus } from "./action-context.ts";
import { standbyAccountOf, accountStatements, managedAccounts } from "../config/settings.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export const describeSemiSync = ({ count, members }: SyncStandbyConfig): string =>
  count === 0 ? "no standby (asynchronous replication)" : `any one of ${members.join(", ")}`;

export const sameStandbys = (a: SyncStandbyConfig | null, b: SyncStandbyConfig): boolean =>
  a !== null &&
  a.count === b.count &&
  (b.count === 0 || (a.members.length === b.members.length && b.members.every((n) => a.members.includes(n))));

export function refuseUnsupportedSemiSync(
  member: MemberSpec,
  { count, members }: SyncStandbyConfig,
): Outcome<never> | null {
  const memberNames = member.members.map(({ name }) => name);
  const unknown = members.filter((name) => !memberNames.includes(name));
  const reason =
    count > 1
      ? `MariaDB semi-synchronous replication waits for one standby and cannot wait for ${count}`
      : count > members.length
        ? `${count} synchronous standbys are required, but only ${members.length} are listed`
        : unknown.length > 0
          ? `not a member of the cluster: ${unknown.join(", ")}`
          : null;
  return reason === null
    ? null
    : definiteFailure(
        "ACKNOWLEDGEMENT_NOT_POSSIBLE",
        reason,
        describeMemberData(member),
        "list only members of the cluster, and require one synchronous standby",
      );
}

/**
 * Allows the listed standbys to acknowledge, or all of them if replication is asynchronous. The others can only catch
 * up. Locking an account does not close its connections, so those streams are killed and confirmed gone before any
 * account is unlocked. Returns the standbys that are newly allowed to acknowledge.
 */
export async function admitStandbys(
  context: ActionContext,
  acknowledgement: SyncStandbyConfig,
  status: MariadbStatus,
): Promise<Outcome<readonly string[]>> {
  const { member, connections, signal } = context;
  const mayAcknowledge = (name: string) =>
    acknowledgement.count === 0 || acknowledgement.members.includes(name);
  const lockedByAccount = new Map((status.accounts ?? []).map((each) => [each.account, each.locked]));
  const newMembers = member.members.filter(
    ({ name }) => !lockedByAccount.has(replicaAccount(name)) || !lockedByAccount.has(catchUpAccount(name)),
  );
  const accounts = member.members.flatMap((each) => [
    {
      account: standbyAccountOf(each, "counts"),
      locked: lockedByAccount.get(replicaAccount(each.name)) ?? false,
      shouldBeLocked: !mayAcknowledge(each.name),
    },
    {
      account: standbyAccountOf(each, "joins"),
      locked: lockedByAccount.get(catchUpAccount(each.name)) ?? true, // new accounts are created locked
      shouldBeLocked: mayAcknowledge(each.name),
    },
  ]);
  const alter = (lock: boolean) =>
    accounts
      .filter(({ locked, shouldBeLocked }) => shouldBeLocked === lock && locked !== lock)
      .map(({ account }) => `ALTER USER ${account} ACCOUNT ${lock ? "LOCK" : "UNLOCK"}`);
  // Account changes are not binlogged, because another primary has other standbys.
  const credentials = await requireCredentials(member);
  if (credentials.kind !== "done") return credentials;
  const created =
    newMembers.length === 0
      ? []
      : accountStatements(managedAccounts(newMembers, member.listenAddress, credentials.value));
  const lockResult = await runStatements(context.unloggedConnections, [...created, ...alter(true)], signal);
  if (lockResult.kind !== "done") return lockResult;
  const mayStream = (account: string): boolean => {
    const standby = standbyOfAccount(account);
    return standby === null ? acknowledgement.count === 0 : standby.counts === mayAcknowledge(standby.name);
  };
  const forbiddenStreams = (current: MariadbStatus) =>
    (current.threads ?? []).filter(
      ({ command, account }) => command === "Binlog Dump" && !mayStream(account),
    );
  const before = await context.queryStatus();
  if (before.kind !== "done") return before;
  const streamIds = forbiddenStreams(before.value).map(({ id }) => id);
  const killed = await killSessions(connections, streamIds, signal);
  if (killed.kind !== "done") return killed;
  const ended = await waitForStatus(
    context,
    "the other standbys' replication connections to close",
    (current) => forbiddenStreams(current).length === 0,
  );
  if (ended.kind !== "done") return ended;
  const unlockResult = await runStatements(context.unloggedConnections, alter(false), signal);
  if (unlockResult.kind !== "done") return unlockResult;
  const isNewlyAdmitted = (name: string) =>
    mayAcknowledge(name) && lockedByAccount.get(replicaAccount(name)) === true;
  return done(member.members.flatMap(({ name }) => (isNewlyAdmitted(name) ? [name] : [])));
}

/**
 * An interrupted `admitStandbys` can leave both accounts of a standby locked. The standby could then never catch up, and
 * so would never be admitted again. This must not run at the same time as `admitStandbys`.
 * Returns the primary's status from before the change.
 */
export async function readmitLockedOutStandbys(context: ActionContext): Promise<Outcome<MariadbStatus>> {
  const status = await primaryStatus(context);
  if (status.kind !== "done") return status;
  const locked = new Set(status.value.accounts?.filter((each) => each.locked).map(({ account }) => account));
  const statements = context.member.members
    .filter(({ name }) => locked.has(replicaAccount(name)) && locked.has(catchUpAccount(name)))
    .map((standby) => `ALTER USER ${standbyAccountOf(standby, "joins")} ACCOUNT UNLOCK`);
  return mapOutcome(
    await runStatements(context.unloggedConnections, statements, context.signal),
    () => status.value,
  );
}

/** Waits a limited time for standbys that were only catching up to reconnect with their acknowledging account. */
async function waitUntilSynchronous(context: ActionContext, members: readonly string[]): Promise<void> {
  const { clock, signal } = context;
  const areSynchronous = async () => {
    const status = await context.queryStatus();
    const streams = status.kind === "done" ? binlogStreamsOf(status.value) : [];
    return members.every((name) => streams.some((stream) => stream.name === name && stream.acknowledges));
  };
  await waitUntil(areSynchronous, {
    clock,
    intervalMs: POLL_MS,
    timeoutMs: linkTimeoutMs(RECONNECT_WITHIN_MS, "session", context.member),
    signal,
  });
}

const RECONNECT_WITHIN_MS = 2_000;
const POLL_MS = 20;

export const semiSyncStatement = ({ count }: SyncStandbyConfig): string =>
  `SET GLOBAL rpl_semi_sync_master_enabled = ${count > 0 ? "ON" : "OFF"}`;

export async function setSemiSyncStandbys(
  context: ActionContext,
  acknowledgement: SyncStandbyConfig,
  what = "this site is the primary",
): Promise<Outcome<ActionProof>> {
  const { member, connections, signal } = context;
  const before = await primaryStatus(context);
  if (before.kind !== "done") return before;
  const refusal = refuseUnsupportedSemiSync(member, acknowledgement);
  if (refusal !== null) return refusal;
  // Restrict the accounts first, so that no unlisted standby can acknowledge once this action completes.
  const admitted = await admitStandbys(context, acknowledgement, before.value);
  if (admitted.kind !== "done") return admitted;
  const result = await connections.query({ text: semiSyncStatement(acknowledgement) }, signal);
  if (result.kind !== "done") return result;
  const applied = await waitForStatus(
    context,
    "the semi-synchronous replication settings to take effect",
    (status) => sameStandbys(semiSyncStandbysOf(status), acknowledgement),
  );
  if (applied.kind !== "done") return applied;
  await waitUntilSynchronous(context, admitted.value);
  return await currentProof(context, `${what}; commits wait for ${describeSemiSync(acknowledgement)}`);
}
