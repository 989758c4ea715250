// The names under which base backups and archive batches are stored in the repository's snapshots.

export const COMPRESSED_BACKUP_FILE = "copy.tar.zst";

/** The directory of a batch's snapshot. */
export const WAL_BATCH_DIR = "log";

/** A batch's complete segments are zstd files. Release 0.1.0 stored them plain. */
export const COMPRESSED_SEGMENT_SUFFIX = ".zst";
