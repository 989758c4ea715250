// The replication slots of backups. The archiver streams without a slot and advances its slot with SQL, because a slot follows only a
// client that reports flush positions, and such a client can become a synchronous standby (archiver/replication-protocol.ts).
import { OutlastError } from "../../../core/outcome.ts";
import { lsnToBytes } from "../data/control-data.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { formatLsn } from "../../backup/timeline-branch.ts";
import { explainToolError } from "../../backup/tool-errors.ts";
import { REPLICATION_ERRORS } from "./archiver/replication-protocol.ts";
import { ARCHIVER_LOCK_SLOT, ARCHIVER_SLOT, BASE_BACKUP_SLOT_PREFIX } from "./slot-names.ts";
import { querySourceRow, hasSqlState, type PostgresqlBackupSource } from "./source.ts";

/** The server ends the session of an archiver that has been silent for this long, so that another one can take over. */
export const ARCHIVER_LOCK_WAIT_MS = 60_000;

const DUPLICATE = "42710";
const NO_FREE_SLOT = "53400";
const SLOTS_DISABLED = "55000";

const SLOT_ERRORS = [
  ...REPLICATION_ERRORS,
  {
    pattern: /all replication slots are in use|max_replication_slots/,
    code: "BACKUP_LOG_REFUSED" as const,
    next: "raise max_replication_slots: archiving needs two slots, and a base backup a third",
  },
];

function explainSlotError(cause: unknown, source: PostgresqlBackupSource): unknown {
  return cause instanceof OutlastError ? explainToolError(cause, source.displayUrl, SLOT_ERRORS) : cause;
}

/** A temporary slot ends with its session, but only some time after the connection is closed. */
function slotReleaser(source: PostgresqlBackupSource, slot: string): AsyncDisposable {
  return {
    async [Symbol.asyncDispose]() {
      await source
        .query(`select pg_drop_replication_slot(slot_name) from pg_replication_slots
          where slot_name = '${slot}' and active_pid = pg_backend_pid()`)
        .catch((cause: unknown) => {
          if (!(cause instanceof OutlastError)) throw cause; // otherwise the connection is gone, and so is the slot
        });
    },
  };
}

/** Returns null if another archiver is active. Any error in the session of `source` releases the lock. */
export async function lockArchiving(source: PostgresqlBackupSource): Promise<AsyncDisposable | null> {
  try {
    await source.query(`select pg_create_physical_replication_slot('${ARCHIVER_LOCK_SLOT}', false, true)`);
  } catch (cause) {
    if (hasSqlState(cause, DUPLICATE)) return null;
    throw explainSlotError(cause, source);
  }
  await source.query(
    `select set_config(name, '${ARCHIVER_LOCK_WAIT_MS}', false) from pg_settings where name = 'idle_session_timeout'`,
  );
  return slotReleaser(source, ARCHIVER_LOCK_SLOT);
}

const USABLE = `slot_name = '${ARCHIVER_SLOT}' and restart_lsn is not null and wal_status is distinct from 'lost'`;

/** Creates the slot, or replaces one that was invalidated or released (slot-limit.ts). Returns the LSN from which it retains WAL. */
export async function ensureArchiverSlot(
  source: PostgresqlBackupSource,
  progress: (line: string) => void,
): Promise<number> {
  const retained = `select restart_lsn::text as lsn from pg_replication_slots where ${USABLE}`;
  const [usable] = await source.query<{ lsn: string }>(retained);
  if (usable !== undefined) return lsnToBytes(usable.lsn);
  const dropped = await source.query(
    `select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = '${ARCHIVER_SLOT}'`,
  );
  if (dropped.length > 0)
    progress(`the replication slot ${ARCHIVER_SLOT} was invalidated or released, and is created again`);
  const create = `select lsn::text from pg_create_physical_replication_slot('${ARCHIVER_SLOT}', true)`;
  const { lsn } = await querySourceRow<{ lsn: string }>(source, create).catch((cause: unknown) => {
    throw explainSlotError(cause, source);
  });
  return lsnToBytes(lsn);
}

/** Lets the server remove the WAL before `position`. A standby's slot cannot pass what the standby has replayed. */
export async function advanceArchiverSlot(source: PostgresqlBackupSource, position: number): Promise<void> {
  await source.query(`select pg_replication_slot_advance(slot_name, target)
    from pg_replication_slots,
      least('${formatLsn(position)}'::pg_lsn,
        case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end) as target
    where ${USABLE} and restart_lsn < target`);
}

/** Retains the WAL that a base backup needs, from the last checkpoint on. Without a free slot the backup may still succeed. */
export async function retainWalForBackup(
  source: PostgresqlBackupSource,
  progress: (line: string) => void,
): Promise<AsyncDisposable> {
  const slot = `${BASE_BACKUP_SLOT_PREFIX}${newId().slice(0, 8)}`;
  try {
    await source.query(`select pg_create_physical_replication_slot('${slot}', true, true)`);
  } catch (cause) {
    if (!hasSqlState(cause, NO_FREE_SLOT) && !hasSqlState(cause, SLOTS_DISABLED))
      throw explainSlotError(cause, source);
    progress(
      "warning: no replication slot is free, so this base backup fails if the server removes its WAL meanwhile. Raise max_replication_slots",
    );
  }
  return slotReleaser(source, slot);
}
