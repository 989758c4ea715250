// Keeps the backup scheduler's replication slots from filling the disk of a server that an agent manages. max_slot_wal_keep_size cannot
// do that, because it would also invalidate the user's slots.
//
// The archiver's slot is replaced by one that reserves no WAL. That slot records the release for `status`, until the archiver creates
// its own again (slots.ts).
import { type Problem, warning } from "../../../core/problem.ts";
import { ARCHIVER_SLOT, BASE_BACKUP_SLOT_PREFIX } from "./slot-names.ts";

/** Also true after PostgreSQL has invalidated the slot. */
export const IS_ARCHIVER_SLOT_RELEASED_SQL = `EXISTS (SELECT FROM pg_replication_slots
  WHERE slot_name = '${ARCHIVER_SLOT}' AND (restart_lsn IS NULL OR wal_status = 'lost'))`;

export const ARCHIVER_SLOT_RELEASED: Problem = warning(
  "BACKUP_SLOT_RELEASED",
  `WAL archiving fell behind, and the replication slot ${ARCHIVER_SLOT} was released to protect the disk. The server removes WAL that is not archived, which leaves a gap in point-in-time recovery`,
  `start the backup scheduler or read its log; after a gap, it takes a new base backup by itself. If you no longer take backups, run SELECT pg_drop_replication_slot('${ARCHIVER_SLOT}')`,
);

interface RetainingSlot {
  readonly name: string;
  readonly bytes: number | null;
}

/** The scheduler's slots that retain more than `limitBytes` of WAL. */
export const backupSlotsAbove = (slots: readonly RetainingSlot[], limitBytes: number): RetainingSlot[] =>
  slots.filter(
    ({ name, bytes }) =>
      (name === ARCHIVER_SLOT || name.startsWith(BASE_BACKUP_SLOT_PREFIX)) && (bytes ?? 0) > limitBytes,
  );

/** A base backup's slot is temporary, and ends with its session. Slot names consist of letters, digits and underscores. */
export const releaseBackupSlotSql = (name: string): string =>
  name === ARCHIVER_SLOT
    ? `SELECT pg_drop_replication_slot('${name}'); SELECT pg_create_physical_replication_slot('${name}', false)`
    : `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = '${name}' AND temporary`;
