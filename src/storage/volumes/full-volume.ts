// The free space below which a volume counts as full.

/** A file system rejects writes before its free space is 0, because it needs some for its own metadata. */
export const FULL_BYTES = 8 * 2 ** 20;
