// Decides whether WAL and MariaDB's physical backups are compressed before they are stored. Pure.
import type { BackupRecord } from "../../../core/backup.ts";

/**
 * Release 0.1.0 cannot read such data, and its cold site would fail over to an older point. A site may still run that release as long as
 * one of the base backups in `records` is from it. For WAL, they are those of its cluster.
 */
export const mayPrecompress = (records: readonly BackupRecord[]): boolean =>
  records.every(({ kind, writtenBy }) => kind !== "whole" || writtenBy !== undefined);

/** The `file` of such records: a WAL batch's, and a physical backup's. */
export const PRECOMPRESSED_FILES = { wal: "log/*.zst", mariadb: "copy.xbstream.zst" } as const;
