// Maintains the objects of Outlast and its ledger on a primary: it records epochs, recreates dropped objects, and
// migrates those that the first release kept elsewhere.
import { done, orThrow, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type MemberSpec, NO_OBJECTS_MISSING, type ActionProof } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { LEDGER_EMPTY_GRACE_MS, trackSustainedCondition } from "../../shared/sustained-condition.ts";
import { notPrimaryFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { isDatabaseUnavailable, startDatabasePool, startAgentRolePool } from "../connection/agent-pool.ts";
import { repairAgentRole } from "../connection/agent-role.ts";
import { bytesToLsn } from "../data/control-data.ts";
import { repairSequences } from "../backup/restore/unlogged-sequences.ts";
import { type WalEpochs, formatEpochs, withWalEpoch } from "../wal/epochs.ts";
import type { QuickStatus } from "../status/quick-status.ts";
import { LEDGER_DATABASE, LEDGER_ROLE, OUTLAST_DATABASE, postgresqlLayout } from "../layout.ts";
import { saveConfigCopy } from "../config/config-copy.ts";
import { postgresqlLiteral } from "../literal.ts";
import { dropLargeCatchUpSlots, walFreeBytes } from "./catch-up-slot.ts";
import type { RunningPostgresql } from "./running-member.ts";
import { LEDGER_DDL, CREATE_LEDGER_ROLE, CREATE_OUTLAST_DATABASE, TERM_FUNCTION } from "../schema.ts";
import { createStandbySlotsSql } from "./standby-slots.ts";

/**
 * Records the epoch in the WAL itself, so that exactly the members that receive that WAL have it. The write waits for
 * no standby: every acknowledged write of the epoch comes later in the WAL, so any member that has one also has the
 * epoch.
 */
export async function recordPostgresqlEpoch(
  running: RunningPostgresql,
  member: MemberSpec,
  epoch: number,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const before = await running.quickStatus(signal);
  if (before.kind !== "done") return before;
  const { inRecovery, timeline, ancestors, epochs } = before.value;
  const newest = epochs.at(-1);
  const begins = ancestors.at(-1)?.until ?? 0;
  if (inRecovery) return notPrimaryFailure(member);
  if (newest !== undefined && epoch < newest.epoch)
    return definiteFailure(
      "EPOCH_IS_OVER",
      `the WAL already contains epoch ${newest.epoch}, which is newer than epoch ${epoch}`,
      describeMemberData(member),
      "run 'outlast status' to find the current primary",
    );
  // No client is served on a timeline before its epoch is recorded, and a failed repair is repeated with this action.
  if (member.hasUserDatabases === true && newest !== undefined && newest.serves !== timeline) {
    const repaired = await repairUnloggedSequences(running, member, signal);
    if (repaired.kind !== "done") return repaired;
  }
  if (newest?.epoch !== epoch || newest.serves !== timeline) {
    const updatedEpochs = withWalEpoch(epochs, epoch, timeline, begins);
    const written =
      before.value.epochsLocation === "table"
        ? await running.sql(tableStatement(epoch, timeline, begins), signal)
        : await writeEpochs(running, member, updatedEpochs, before.value, signal);
    if (written.kind !== "done") return written;
  }
  // Repair the role before any standby has to log in.
  const roleRepaired = await repairAgentRole(running, member, signal);
  if (roleRepaired.kind !== "done") return roleRepaired;
  const recorded = await running.quickStatus(signal);
  if (recorded.kind !== "done") return recorded;
  return done({
    what: `epoch ${epoch} begins at ${bytesToLsn(begins)}`,
    timeline,
    position: recorded.value.flushed,
  });
}

async function repairUnloggedSequences(
  running: RunningPostgresql,
  { memberDirectory }: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome> {
  const checkpoint = async () => orThrow(await running.sql("CHECKPOINT", signal));
  try {
    return done(await repairSequences(postgresqlLayout(memberDirectory).data, checkpoint));
  } catch (cause) {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    throw cause;
  }
}

/** Records the epoch in the first release's table, which the ledger reads until it has been migrated. */
const tableStatement = (epoch: number, timeline: number, begins: number): string =>
  `SET LOCAL synchronous_commit = local;
INSERT INTO outlast.epochs (epoch, timeline, begins, serves) VALUES (${epoch}, ${timeline}, ${begins}, ${timeline})
ON CONFLICT (epoch) DO UPDATE SET serves = excluded.serves`;

/** Records the epochs on Outlast's own database, and creates that database if it is missing. */
async function writeEpochs(
  running: RunningPostgresql,
  member: MemberSpec,
  epochs: WalEpochs,
  { system }: Pick<QuickStatus, "system">,
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  const comment = `SET LOCAL synchronous_commit = local;
COMMENT ON DATABASE ${OUTLAST_DATABASE} IS ${postgresqlLiteral(formatEpochs(epochs, system))}`;
  const existing = await running.sql(`SELECT FROM pg_database WHERE datname = '${OUTLAST_DATABASE}'`, signal);
  if (existing.kind !== "done") return existing;
  if (existing.value.length === 0) {
    // CREATE DATABASE needs its own transaction, so the synchronous wait is disabled for the whole session.
    await using session = startAgentRolePool(member, 1);
    const created = await runStatements(
      session,
      ["SET synchronous_commit = local", CREATE_OUTLAST_DATABASE],
      signal,
    );
    if (created.kind !== "done") return created;
  }
  return await running.sql(comment, signal);
}

const IS_EMPTY = `SELECT NOT EXISTS (SELECT FROM pg_class WHERE relnamespace NOT IN
    (SELECT oid FROM pg_namespace WHERE nspname ~ '^(pg_|information_schema$)')) AS empty,
  EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
    AND usename <> '${LEDGER_ROLE}') AS visited, to_regrole('${LEDGER_ROLE}') IS NULL AS nobody`;

/**
 * How often the user's settings are copied into the data directory. A base backup has them as of at most this long ago.
 */
const SETTINGS_EVERY_MS = 10_000;

export interface PrimaryMaintenance {
  perform(signal: AbortSignal): Promise<Outcome<ActionProof>>;
}

export function startPrimaryMaintenance(
  running: RunningPostgresql,
  member: MemberSpec,
  clock: Clock,
): PrimaryMaintenance {
  const staysEmpty = trackSustainedCondition(clock, LEDGER_EMPTY_GRACE_MS);
  let settingsDueMs = Number.NEGATIVE_INFINITY;

  async function recreateObjects(signal: AbortSignal): Promise<Outcome<string | null>> {
    if (member.hasUserDatabases === true) {
      const created = await running.sql(createStandbySlotsSql(member), signal);
      if (created.kind !== "done") return created;
      if (clock.nowMs() < settingsDueMs) return done(null);
      const saved = await saveConfigCopy(member, signal);
      if (saved.kind !== "done") return saved;
      settingsDueMs = clock.nowMs() + SETTINGS_EVERY_MS;
      return done(null);
    }
    await using ledger = startDatabasePool(member, LEDGER_DATABASE);
    const reply = await ledger.query({ name: null, text: IS_EMPTY, readOnly: true }, signal);
    const row = reply.kind === "done" ? reply.value[0] : undefined;
    const empty = row?.["empty"] === true && row["visited"] !== true;
    if (!staysEmpty(empty)) return reply.kind === "done" || isDatabaseUnavailable(reply) ? done(null) : reply;
    const role = row?.["nobody"] === true ? [CREATE_LEDGER_ROLE] : [];
    const text = [...role, ...LEDGER_DDL].join(";\n"); // one transaction
    const created = await ledger.query({ name: null, text }, signal);
    return created.kind === "done" ? done("recreated the ledger tables") : created;
  }

  async function migrateEpochs(seen: QuickStatus, signal: AbortSignal): Promise<Outcome<string>> {
    const written = await writeEpochs(running, member, seen.epochs, seen, signal);
    if (written.kind !== "done") return written;
    await using ledger = startDatabasePool(member, LEDGER_DATABASE);
    const text = `${TERM_FUNCTION};\nDROP SCHEMA outlast CASCADE`;
    const migrated = await ledger.query({ name: null, text }, signal);
    return migrated.kind === "done" ? done("moved the epoch history to Outlast's own database") : migrated;
  }

  return {
    async perform(signal) {
      const seen = await running.quickStatus(signal);
      if (seen.kind !== "done") return seen;
      const { inRecovery, epochsLocation, timeline, flushed } = seen.value;
      if (inRecovery) return notPrimaryFailure(member);
      const dropped =
        member.hasUserDatabases === true
          ? await dropLargeCatchUpSlots(running, await walFreeBytes(member), signal)
          : done(null);
      if (dropped.kind !== "done") return dropped;
      const role = await repairAgentRole(running, member, signal);
      if (role.kind !== "done") return role;
      const migrated =
        epochsLocation === "table" && seen.value.epochs.length > 0
          ? await migrateEpochs(seen.value, signal)
          : done(null);
      if (migrated.kind !== "done") return migrated;
      const recreated = await recreateObjects(signal);
      if (recreated.kind !== "done") return recreated;
      const what = [dropped.value, role.value, migrated.value, recreated.value]
        .filter((each) => each !== null)
        .join("; ");
      return done({ what: what || NO_OBJECTS_MISSING, timeline, position: flushed, changed: what !== "" });
    },
  };
}
