// The names under which base backups and archive batches are stored in the repository's snapshots.

export const COMPRESSED_BACKUP_FILE = "copy.tar.zst";

/** The directory of a batch's snapshot. */
export const WAL_BATCH_DIR = "log";
