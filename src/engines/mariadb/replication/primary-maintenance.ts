// Implements a running primary's maintenance actions: recording the epoch in the binlog, liveness commits, flushing
// before a shutdown, and finding the position that all standbys have reached.
import { done, type Outcome, mapOutcome } from "../../../core/outcome.ts";
import {
  type MemberSpec,
  NO_OBJECTS_MISSING,
  type ActionProof,
  type ReplicationView,
} from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { actionProofOf, commitStillWaitsFailure, pollUntilObserved } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { semiSyncStatement } from "./semi-sync.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { readClusterIdentity } from "../data/identity.ts";
import { LEDGER_USER } from "../layout.ts";
import {
  type MariadbStatus,
  semiSyncStandbysOf,
  receivedPositionOf,
  queryMariadbStatus,
  binlogStreamsOf,
  hasWaitingCommits,
  WAITING_FOR_ACK,
} from "../status/member.ts";
import {
  STATUS_QUERY_TIMEOUT_MS,
  type ActionContext,
  currentProof,
  primaryStatus,
} from "./action-context.ts";
import {
  CONFIRM_SQL,
  LEDGER_ACCOUNT_STATEMENTS,
  MARIADB_LEDGER_STATEMENTS,
  outlastDatabaseStatements,
  recordEpochStatement,
} from "../schema.ts";
import { mariadbLiteral } from "../config/settings.ts";
import {
  enableEventScheduler,
  repairAccounts,
  type UserDatabaseMaintenance,
} from "./user-database-maintenance.ts";
import { startMariadbAgentPool, mariadbPeerOptions } from "../connection/agent-pool.ts";
import type { LivenessCheck } from "./liveness.ts";
import { gtidSequenceOf } from "./gtid.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** A shutdown flushes this many dirty pages almost instantly. */
const DIRTY_MAX = 64;
const FLUSH_MAX_MS = 8_000;

/** Longer than any expected round trip. */
const LONG_WAIT_MS = 500;

/** A signal for restoring settings, which must happen even if the caller has aborted. */
const followUpSignal = (): AbortSignal => AbortSignal.timeout(STATUS_QUERY_TIMEOUT_MS);

/**
 * A signal that ignores the caller's abort. Each statement commits separately, and a retry would not complete a partial
 * run.
 */
const completionSignal = (): AbortSignal => AbortSignal.timeout(60_000);

/** Records the epoch in the binlog itself, so that exactly the members that receive that part of the binlog have it. */
export async function recordMariadbEpoch(
  context: ActionContext,
  epoch: number,
): Promise<Outcome<ActionProof>> {
  const { member, connections } = context;
  const before = await primaryStatus(context);
  if (before.kind !== "done") return before;
  const { timelines, epochs, semiSync } = before.value;
  const lastTimeline = timelines.at(-1);
  const startPosition = (lastTimeline?.began ?? 1) - 1;
  const newestEpoch = epochs?.at(-1)?.epoch ?? 0;
  if (epoch < newestEpoch)
    return definiteFailure(
      "EPOCH_IS_OVER",
      `the binlog already contains epoch ${newestEpoch}, which is newer than epoch ${epoch}`,
      describeMemberData(member),
      "run 'outlast status' to find the current primary",
    );
  if (
    epochs?.some(
      (recordedEpoch) => recordedEpoch.epoch === epoch && recordedEpoch.serves === lastTimeline?.timeline,
    ) !== true
  ) {
    if (member.hasUserDatabases === true) {
      const schedulerEnabled = await enableEventScheduler(context);
      if (schedulerEnabled.kind !== "done") return schedulerEnabled;
    }
    // A session cannot opt out of semi-synchronous waits, so they are disabled globally for this transaction, while the
    // new primary's fence is still closed. A commit that was waiting now would falsely be reported as replicated.
    if (hasWaitingCommits(before.value))
      return definiteFailure(
        "COMMITS_WAIT",
        "commits are waiting for a synchronous standby",
        describeMemberData(member),
        "try again when no commit is waiting",
      );
    const written = await runStatements(
      connections,
      [
        "SET GLOBAL rpl_semi_sync_master_enabled = OFF",
        recordEpochStatement(epoch, lastTimeline?.timeline ?? 0, startPosition),
      ],
      context.signal,
    );
    const reenabled = semiSync
      ? await connections.query({ text: semiSyncStatement({ count: 1, members: [] }) }, followUpSignal())
      : written;
    if (written.kind !== "done") return written;
    if (reenabled.kind !== "done") return reenabled;
  }
  return await currentProof(context, `epoch ${epoch} begins at ${startPosition}`);
}

/** Without `localCheck`, the commit waits for a standby as a client's would. */
export async function livenessCommit(
  context: ActionContext,
  localCheck: LivenessCheck | null,
): Promise<Outcome<ActionProof>> {
  const { member, signal } = context;
  const result = localCheck === null ? await commitAcknowledged(context) : await localCheck.commit(signal);
  if (result.kind !== "done") return result;
  return done({ what: `the test commit on ${member.name} succeeded`, timeline: 0, position: 0 });
}

/** A waiting thread outlives its client. More than one is allowed, because a later commit can release earlier ones. */
const WAITING_TEST_COMMITS_MAX = 3;
const WAITING_TEST_COMMITS_SQL = `SELECT ID FROM information_schema.PROCESSLIST WHERE INFO = ${mariadbLiteral(CONFIRM_SQL)}`;

/** If the commit waits for long, checks whether it and earlier commits can be released. */
async function commitAcknowledged(context: ActionContext): Promise<Outcome<unknown>> {
  const { member, connections, clock, signal } = context;
  const waiting = await connections.query({ text: WAITING_TEST_COMMITS_SQL, readOnly: true }, signal);
  if (waiting.kind !== "done") return waiting;
  if (waiting.value.length >= WAITING_TEST_COMMITS_MAX) {
    const released = await releaseReceivedCommits(context);
    return released.kind === "done" ? commitStillWaitsFailure(member) : released;
  }
  const commit = connections.query({ text: CONFIRM_SQL }, signal);
  const commitEnded = commit.then(() => true);
  while (!(await Promise.race([commitEnded, clock.sleep(LONG_WAIT_MS, signal).then(() => signal.aborted)])))
    await releaseReceivedCommits(context);
  return await commit;
}

const WAITING_COMMITS_SQL = `SELECT QUERY_ID AS query FROM information_schema.PROCESSLIST WHERE STATE LIKE '${WAITING_FOR_ACK}%'`;

/**
 * Releases commits that wait for an acknowledgement that will never come, although a synchronous standby has them on
 * disk. The standby received them before it reconnected (while catching up, or its acknowledgement was lost), and
 * MariaDB acknowledges nothing twice. A later commit would release them, but once two are waiting no third is written
 * to the binlog, so the primary would hang forever.
 *
 * Returns the number of released commits. The order of the queries matters: first the waiting statements, then the
 * binlog position, then the standby's position. The standby then has everything that those statements wait for, and
 * any later commit has a different query ID.
 */
async function releaseReceivedCommits(context: ActionContext): Promise<Outcome<number>> {
  const { member, connections, signal } = context;
  const waiting = await connections.query({ text: WAITING_COMMITS_SQL, readOnly: true }, signal);
  if (waiting.kind !== "done") return waiting;
  if (waiting.value.length === 0) return done(0);
  const status = await context.queryStatus();
  if (status.kind !== "done") return status;
  const writtenPosition = gtidSequenceOf(status.value.written);
  const syncNames = semiSyncStandbysOf(status.value)?.members ?? [];
  const syncStreams = binlogStreamsOf(status.value).filter(
    ({ name, acknowledges }) => acknowledges && syncNames.includes(name),
  );
  for (const { name } of syncStreams) {
    const standby = member.members.find((each) => each.name === name);
    if (standby === undefined) continue;
    await using standbyConnections = startMariadbAgentPool(mariadbPeerOptions(member, standby), 1);
    const standbyStatus = await queryMariadbStatus(standbyConnections, signal);
    if (standbyStatus.kind !== "known") continue;
    const receivedPosition = receivedPositionOf(standbyStatus.value);
    if (receivedPosition < writtenPosition) continue;
    // A standby that is ahead of the primary has its position from before a RESET MASTER.
    const later = await context.queryStatus();
    if (later.kind !== "done") return later;
    if (receivedPosition <= gtidSequenceOf(later.value.written))
      return await killWaiting(context, waiting.value);
  }
  return done(0);
}

async function killWaiting(
  { connections, signal }: ActionContext,
  waiting: readonly Readonly<Record<string, unknown>>[],
): Promise<Outcome<number>> {
  for (const { query } of waiting) {
    const ended = await connections.query({ text: `KILL QUERY ID ${Number(query)}` }, signal);
    // The statement may have finished in the meantime.
    if (ended.kind !== "done" && !/unknown query id/i.test(ended.failure.what)) return ended;
  }
  return done(waiting.length);
}

/** Flushes dirty pages until few are left. A busy primary may never get there, so the wait ends after FLUSH_MAX_MS. */
export async function flushDirtyPages(context: ActionContext): Promise<Outcome<ActionProof>> {
  const { member, connections, clock, signal } = context;
  const countDirtyPages = async (): Promise<Outcome<number>> => {
    const text = "SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_pages_dirty'";
    const result = await connections.query({ text, readOnly: true }, signal);
    return result.kind === "done" ? done(Number(result.value[0]?.["Value"])) : result;
  };
  const limits = "SELECT @@innodb_max_dirty_pages_pct AS high, @@innodb_max_dirty_pages_pct_lwm AS low";
  const before = await connections.query({ text: limits, readOnly: true }, signal);
  if (before.kind !== "done") return before;
  const [high, low] = ["high", "low"].map((name) => Number(before.value[0]?.[name]));
  const deadlineMs = clock.nowMs() + FLUSH_MAX_MS;
  const result = await connections.query({ text: "SET GLOBAL innodb_max_dirty_pages_pct = 0" }, signal);
  if (result.kind !== "done") return result;
  const written = await pollUntilObserved(
    "dirty pages to be flushed",
    countDirtyPages,
    (pages) => pages <= DIRTY_MAX || clock.nowMs() >= deadlineMs,
    member.name,
    clock,
    signal,
  );
  const restored = await connections.query(
    {
      text: `SET GLOBAL innodb_max_dirty_pages_pct = ${high}, GLOBAL innodb_max_dirty_pages_pct_lwm = ${low}`,
    },
    followUpSignal(),
  );
  if (written.kind !== "done") return written;
  if (restored.kind !== "done") return restored;
  return await currentProof(context, "flushed dirty pages");
}

/** Retains nothing extra: the binlog has every write, so divergent writes can be reported until it expires. */
export async function markReplicatedPosition(context: ActionContext): Promise<Outcome<ActionProof>> {
  const { member, clock, signal } = context;
  const before = await primaryStatus(context);
  if (before.kind !== "done") return before;
  const target = receivedPositionOf(before.value);
  const members = semiSyncStandbysOf(before.value)?.members ?? [];
  const streamingStandbys = (replication: ReplicationView) =>
    replication.standbys.filter(({ state }) => state === "streaming");
  const observed = await pollUntilObserved(
    "the standbys to report their positions",
    context.queryReplication,
    (view) => streamingStandbys(view).every(({ flushed }) => flushed > 0),
    member.name,
    clock,
    AbortSignal.any([signal, AbortSignal.timeout(linkTimeoutMs(STATUS_QUERY_TIMEOUT_MS, "session", member))]),
  );
  if (observed.kind !== "done") return observed;
  const missing = members.filter(
    (name) => !streamingStandbys(observed.value).some((standby) => standby.name === name),
  );
  if (missing.length > 0 || streamingStandbys(observed.value).length === 0)
    return done(
      actionProofOf(
        `the replicated position is unknown: not streaming: ${missing.join(", ") || "all standbys"}`,
        observed.value,
      ),
    );
  const position = Math.min(target, ...streamingStandbys(observed.value).map(({ flushed }) => flushed));
  return done({
    what: `all standbys have flushed the binlog up to ${position}`,
    timeline: observed.value.timeline,
    position,
  });
}

const OUTLAST_OBJECTS_SQL = `SELECT @@global.read_only = 0
  AND NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'outlast') AS missing`;

/**
 * Recreates Outlast's database if it was dropped, and returns whether it did. Without the database, a member cannot
 * report its identity, and a primary whose liveness commits fail stops within seconds. Standbys receive it through the
 * binlog.
 */
export async function recreateOutlastDatabase(
  member: MemberSpec,
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<boolean> {
  const objects = await connections.query({ text: OUTLAST_OBJECTS_SQL, readOnly: true }, signal);
  if (objects.kind !== "done" || Number(objects.value[0]?.["missing"]) !== 1) return false;
  const identity = await readClusterIdentity(member.memberDirectory);
  if (identity === null) return false;
  const accounts = member.hasUserDatabases === true ? [] : LEDGER_ACCOUNT_STATEMENTS;
  const result = await runStatements(
    connections,
    [...outlastDatabaseStatements(identity), ...accounts],
    completionSignal(),
  );
  return result.kind === "done";
}

const LEDGER_OBJECTS_SQL = `SELECT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'ledger')
  AND NOT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ledger')
  AND NOT EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = 'ledger') AS empty,
  EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = 'ledger' AND USER <> ${mariadbLiteral(LEDGER_USER)}) AS visited`;

/** Restores the accounts' passwords, and recreates the ledger's tables if its database stays empty. */
async function reinstallLedger(
  context: ActionContext,
  staysEmpty: (isEmpty: boolean) => boolean,
): Promise<Outcome<string | null>> {
  const { member, connections, signal } = context;
  const accounts = member.passwordFile === undefined ? done(null) : await repairAccounts(context);
  if (accounts.kind !== "done" || accounts.value !== null) return accounts;
  const objects = await connections.query({ text: LEDGER_OBJECTS_SQL, readOnly: true }, signal);
  if (objects.kind !== "done") return objects;
  const [row] = objects.value;
  const empty = Number(row?.["empty"]) === 1 && Number(row?.["visited"]) === 0;
  if (!staysEmpty(empty)) return done(null);
  const result = await runStatements(connections, MARIADB_LEDGER_STATEMENTS, completionSignal());
  return result.kind === "done" ? done("recreated the ledger tables") : result;
}

/** Runs on a primary, whose status is `status`. */
export async function repairMariadbObjects(
  context: ActionContext,
  status: MariadbStatus,
  staysEmpty: (isEmpty: boolean) => boolean,
  userDatabases: UserDatabaseMaintenance,
): Promise<Outcome<ActionProof>> {
  const result =
    context.member.hasUserDatabases === true
      ? await userDatabases.maintain(context, status)
      : await reinstallLedger(context, staysEmpty);
  if (result.kind !== "done") return result;
  const proof = await currentProof(context, result.value ?? NO_OBJECTS_MISSING);
  return mapOutcome(proof, (value) => ({ ...value, changed: result.value !== null }));
}
