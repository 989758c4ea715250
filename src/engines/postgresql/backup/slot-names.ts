// Names the replication slots of the backup scheduler (slots.ts).

/** Retains the WAL that is not archived yet. */
export const ARCHIVER_SLOT = "outlast_backup";
/**
 * A temporary slot that retains no WAL. Its holder is the server's only archiver, whichever database it connects to.
 */
export const ARCHIVER_LOCK_SLOT = "outlast_backup_lock";
/** Temporary slots, each of which retains the WAL of a running base backup. */
export const BASE_BACKUP_SLOT_PREFIX = "outlast_base_backup_";
