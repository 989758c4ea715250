// Error catalogue entries for restores, point-in-time recovery and `outlast restore-rows`.
import type { ErrorEntries } from "./entry.ts";

export const RESTORE_ERRORS = {
  BACKUP_UNKNOWN: {
    exitCodes: [1],
    meaning: "No base backup has the id or name given with --backup.",
    remedy: "Use an id or name from 'outlast backup list'.",
  },
  BINLOG_HAS_STATEMENTS: {
    exitCodes: [1, 5],
    meaning:
      "MariaDB logged changes as SQL statements instead of rows: a session's binlog_format was not ROW, a table is versioned by transaction ID, or ALTER TABLE did something that is not known to be repeatable, such as filling a new column with RAND() or AUTO_INCREMENT. Replaying a statement that is not deterministic, such as one with UUID(), gives different rows. A restore also reports statements that used the source's system time zone, unless this host's zone is known to have the same rules. The status reports these too, unless only the restoring host's zone differs. It also reports DDL that may hide such a statement or a stored generated column from the archiver, such as MODIFY while no archiver ran.",
    remedy:
      "After a restore, check the tables that those statements changed, or, if the time zones differ, restore again with `TZ` set to the source's zone. Otherwise run `outlast backup now`, and remove the cause if it recurs.",
  },
  BINLOG_TIME_AMBIGUOUS: {
    exitCodes: [3],
    meaning:
      "It is unknown which MariaDB transactions had committed at the target time. No archiver was running then, and the binlog timestamps are out of order.",
    remedy: "Restore to one of the two times that the message offers.",
  },
  DATABASE_ENCODING: {
    exitCodes: [3],
    meaning:
      "The live database uses the SQL_ASCII encoding, so `outlast restore-rows` cannot compare its text values reliably.",
    remedy: "Copy the rows manually with psql's `\\copy`.",
  },
  GENERATED_VALUES_DIFFER: {
    exitCodes: [1, 5],
    meaning:
      "MariaDB computes stored generated columns again on a replica and in a restore, without the settings of the session that wrote the row, such as time_zone or div_precision_increment. Once Outlast has seen a column whose expression is not known to be independent of them, such as one with a division, a date or a time, the status commands and a restore that replays the binlog exit with 5. A difference that a clone or a replica's comparison has found is reported in the same way, and the site can still be promoted. A restore exits with 1 if the column's checksum in a dump differs. It has delivered the data in either case.",
    remedy:
      "Make the column a virtual or an ordinary one, or list it in spec.workload.expendable as `column DATABASE.TABLE.NAME`; then run `outlast backup now`. If values differ after a replay, restore again with TZ set to the source's zone, or from a physical base backup that was taken after those writes. If they differ on a replica, follow the steps in docs/reference/engine-limits.md#stored-generated-columns.",
  },
  LOG_NOT_REPLAYED: {
    exitCodes: [3],
    meaning:
      "MariaDB stopped with an error while replaying the binlog, or stopped before the recovery target.",
    remedy: "Restore to an earlier point in time, or from another backup in `outlast backup list`.",
  },
  MOMENT_IN_GAP: {
    exitCodes: [1],
    meaning:
      "The recovery target falls into a gap in the archive, so it is not known what the primary had committed at that time.",
    remedy:
      "Restore to one of the nearest restorable points in the message. 'outlast backup list' shows all gaps.",
  },
  MOMENT_TOO_EARLY: {
    exitCodes: [1],
    meaning:
      "The recovery target is earlier than the point at which the oldest or the chosen base backup becomes consistent.",
    remedy:
      "Choose a later point from `outlast backup list`, or restore to the end of a backup with `--backup`.",
  },
  MOMENT_TOO_LATE: {
    exitCodes: [1],
    meaning: "The recovery target is later than the end of the archive.",
    remedy:
      "Omit --target-time to restore to the latest point, or wait until more WAL is archived. Check the time zone of the target.",
  },
  NEVER_GOOD: {
    exitCodes: [1],
    meaning:
      "The query given to `--target-query` was not true at any point that was checked, or there is no backup. If only a sample was checked, the message lists what was left out.",
    remedy:
      "Check the query by running it on a database restored with `outlast restore`. To search the points that were left out, add `--exhaustive`.",
  },
  NOTHING_RESTORED: {
    exitCodes: [2],
    meaning:
      "The directory given with `--from` does not contain a restored database of the live server's engine.",
    remedy: "Specify the directory that was given to `outlast restore --to`.",
  },
  NOTHING_TOGETHER: {
    exitCodes: [2],
    meaning: "'outlast restore --together' needs a plan that defines a backup group.",
    remedy: "Give a plan with spec.backup.with, or omit --together.",
  },
  NO_BACKUP: {
    exitCodes: [1],
    meaning: "The repository has no restorable backup of the workload.",
    remedy: "Check the workload name and the repository with `outlast backup list`.",
  },
  NO_MISTAKE_FOUND: {
    exitCodes: [1],
    meaning: "The query given to `--target-query` is still true at the latest restorable point.",
    remedy:
      "Use a query that was true before the mistake and is false now. If the mistake is very recent, wait until it has been archived.",
  },
  NO_RECORD: {
    exitCodes: [2],
    meaning: "The directory given with `--undo` does not contain an undo record.",
    remedy: "Specify the directory that `outlast restore-rows` printed when it finished.",
  },
  NO_SUCH_DATABASE: {
    exitCodes: [2, 3],
    meaning: "The connection string names no database, or one that does not exist on the server.",
    remedy:
      "Add the database after the host, as in `postgres://HOST/DATABASE`. If it was dropped, recreate it from a restored backup with a dump.",
  },
  OVER_ENGINE: {
    exitCodes: [4],
    meaning: "`--over` is not supported for this kind of backup.",
    remedy: "Restore into a new directory, and swap the directories manually.",
  },
  PUT_BACK_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "The connection was lost while `outlast restore-rows` was committing. Either all of its changes were committed or none were.",
    remedy:
      "Run the command again with `--dry-run` to see which. If you were using `--undo`, run the same command again.",
  },
  QUERY_NOT_UNDERSTOOD: {
    exitCodes: [2],
    meaning: "The validation query does not have the form that an etcd or file backup needs.",
    remedy: "Write `etcd: PREFIX` to count keys, or `files: PATTERN` to count files.",
  },
  QUERY_REFUSED: {
    exitCodes: [1],
    meaning: "The restored database returned an error for a validation query.",
    remedy: "Test the query on the live database, and check the database name before the colon.",
  },
  RECORD_DAMAGED: {
    exitCodes: [3],
    meaning:
      "The undo record of `outlast restore-rows`, the record of a restore's problems, or the record of what `outlast install` installed, is corrupt.",
    remedy:
      "Restore the file from a backup of the host. An installation record can also be moved away before running `outlast install` again. For the record of a restore's problems, restore again into an empty directory.",
  },
  RECORD_EXISTS: {
    exitCodes: [2],
    meaning: "The path for the undo record already exists.",
    remedy: "Choose another directory with `--record`.",
  },
  RECORD_NOT_WRITTEN: {
    exitCodes: [3],
    meaning: "The undo record could not be written, so no rows were restored.",
    remedy: "Choose a writable directory with free space with `--record`.",
  },
  RECOVERY_OPTION_INVALID: {
    exitCodes: [2],
    meaning:
      "A `--recovery-option` is malformed, is rejected by PostgreSQL, or names a setting that cannot be set this way.",
    remedy:
      "Give `NAME=VALUE` as in `postgresql.conf`, without quotes around the value. Choose the recovery target with the options of `outlast restore`.",
  },
  RECOVERY_STALLED: {
    exitCodes: [3],
    meaning:
      "PostgreSQL stopped making progress or stopped responding during recovery. The WAL may end before the server can accept connections.",
    remedy:
      "Check the disk and the load of the host, then run the same restore again. If the WAL ends too early, choose an earlier point.",
  },
  RESTORED_DOES_NOT_START: {
    exitCodes: [3],
    meaning: "The database server failed to start on the restored data. The message quotes its log.",
    remedy:
      "Correct the cause in the message, or restore to an earlier point in time or from another backup.",
  },
  RESTORED_IS_STANDBY: {
    exitCodes: [4],
    meaning: "The directory given with `--from` was restored as a standby.",
    remedy: "Restore into another directory without `--standby`, and pass that directory to `--from`.",
  },
  RESTORED_NO_LOGIN: {
    exitCodes: [3],
    meaning: "No role can log in to any database of the restored PostgreSQL cluster.",
    remedy:
      "Restore to a point before the roles or databases were changed, or repair the directory with `postgres --single`.",
  },
  RESTORED_RUNS: {
    exitCodes: [4],
    meaning:
      "A server is running on the directory given with `--from`. `outlast restore-rows` needs to start its own isolated server there.",
    remedy: "If this is the restored database, stop its server with `pg_ctl stop`.",
  },
  RESTORED_SERVER_FAILED: {
    exitCodes: [3],
    meaning: "The temporary MariaDB server that performs the restore failed.",
    remedy: "Check free disk space and memory, then run the restore again.",
  },
  RESTORED_CANNOT_START: {
    exitCodes: [1],
    meaning:
      "The data was restored, but the server would not start or accept connections on this host, because of a setting, a preloaded library or its TLS files.",
    remedy:
      "Install what is missing, or correct the setting in postgresql.auto.conf. The restore need not be repeated.",
  },
  RESTORED_WRONG_POINT: {
    exitCodes: [3],
    meaning: "WAL replay ended at another position or on another timeline than the recovery target.",
    remedy:
      "Do not use the restored directory. Run `outlast backup verify`, and restore from another base backup with `--backup`.",
  },
  RESTORE_OPTION_UNSUPPORTED: {
    exitCodes: [2],
    meaning: "`--standby` and `--recovery-option` are not supported for MariaDB backups.",
    remedy: "Restore without the option, then edit the restored option file or run `CHANGE MASTER TO`.",
  },
  RIGHT_MISSING: {
    exitCodes: [1, 3],
    meaning: "The account lacks a privilege that `outlast restore-rows` needs on a live table.",
    remedy: "Grant the privileges in the message, or connect as the owner of the table.",
  },
  ROWS_CLASH: {
    exitCodes: [3],
    meaning:
      "A restored row has the same unique value as another row in the live table. No rows were restored.",
    remedy: "Change the conflicting row, or exclude the table or row with `--table`.",
  },
  ROWS_ENGINE: {
    exitCodes: [2],
    meaning: "`outlast restore-rows` does not support the engine in the connection string.",
    remedy:
      "Use it with PostgreSQL or MariaDB. For other engines, copy the data manually from the restored database.",
  },
  ROWS_NEED_OTHERS: {
    exitCodes: [3],
    meaning:
      "The restored rows would violate a foreign key, because the rows they reference are missing too.",
    remedy: "Add the referenced table with `--table`, or omit `--table` to compare all tables.",
  },
  ROWS_NOT_TAKEN: {
    exitCodes: [3],
    meaning:
      "The live table rejects the restored rows because of a newer constraint, a NOT NULL column without a default, or a missing partition, or it would store them with other keys or values.",
    remedy:
      "Change the constraint, give the column a default or create the partition, then run the command again.",
  },
  ROWS_STILL_MISSING: {
    exitCodes: [1],
    meaning:
      "`outlast restore-rows` left out some of the requested rows, found other values under their keys, or could not check a table. Its output lists them with the reason. Any other rows were restored and committed.",
    remedy:
      "If the changed rows were only updated, add `--assume-updated TABLE`. Otherwise resolve the conflicts, copy the rows manually, or exclude them with `--table`.",
  },
  ROW_TOO_LARGE: {
    exitCodes: [3],
    meaning: "A restored row is larger than the live MariaDB server's `max_allowed_packet`.",
    remedy: "Raise `max_allowed_packet` to 1G, then run the command again.",
  },
  TABLE_BUSY: {
    exitCodes: [3],
    meaning: "Restoring rows waited more than 10 seconds for a lock, or ran into a deadlock.",
    remedy:
      "Find the blocking session in `pg_stat_activity` or `SHOW PROCESSLIST`, then run the command again.",
  },
  TABLE_CHANGED: {
    exitCodes: [1, 3],
    meaning:
      "A column's type has changed since the backup, or the table's columns have changed since the rows to undo were restored.",
    remedy: "Copy or revert the rows manually. The undo record contains their keys.",
  },
  TABLE_GONE: {
    exitCodes: [1, 3],
    meaning: "A table does not exist in the live database, or the account cannot see it.",
    remedy:
      "Check the account's privileges. To recreate a dropped table with its rows, name it with `--table`.",
  },
  TABLE_UNFIT: {
    exitCodes: [1],
    meaning:
      "Rows cannot be restored into this table safely, for example because its storage engine is not transactional.",
    remedy: "Follow the hint in the message, or copy the whole table from the restored database with a dump.",
  },
  TABLE_UNKNOWN: {
    exitCodes: [2],
    meaning:
      "The name given with `--table` or `--assume-updated` matches no table in the restored database, or more than one.",
    remedy:
      "Use one of the schema-qualified names in the message, and check that the connection string names the right database.",
  },
  TABLE_WITHOUT_KEY: {
    exitCodes: [1],
    meaning: "The live table has no key that identifies its rows in both the live and the restored database.",
    remedy: "Add a primary key on columns that the restored rows also have.",
  },
  TARGET_AMBIGUOUS: {
    exitCodes: [1],
    meaning:
      "The recovery target matches several clusters, timelines or WAL positions, or the current timeline has no base backup that leads to it.",
    remedy:
      "Choose one of the candidates in the message, for example with `--cluster`, `--timeline` or `--lsn`.",
  },
  TARGET_BUSY: {
    exitCodes: [4],
    meaning:
      "Another restore is writing to the target directory, or a process left by an interrupted restore is still using it.",
    remedy: "Wait for that restore, stop the leftover process, or choose another directory.",
  },
  TARGET_FIXED: {
    exitCodes: [4],
    meaning: "The data directory given with `--over` is a mount point, so it cannot be renamed and replaced.",
    remedy: "Restore into a new directory on that file system, and start the server there.",
  },
  TARGET_KEPT: {
    exitCodes: [4],
    meaning:
      "An Outlast agent manages the data directory given with `--over`. Replication from the other sites would overwrite the restored data.",
    remedy: "Restore into a new directory and bootstrap the cluster from it.",
  },
  TARGET_NOT_EMPTY: {
    exitCodes: [4],
    meaning:
      "The restore target is a file, or a directory with files that an interrupted restore did not create.",
    remedy:
      "Choose a directory that is empty or does not exist yet. To replace an existing data directory, use `--over`.",
  },
  SETTINGS_NOT_BACKED_UP: {
    exitCodes: [],
    meaning:
      "A rehearsal restored a PostgreSQL backup that lacks postgresql.conf or one of its includes. The copy ran with default settings, as a real recovery would.",
    remedy: "Let the backup's role read the configuration files, or keep them by other means.",
  },
  TARGET_NOT_FOUND: {
    exitCodes: [1],
    meaning:
      "The repository has no base backup and archived WAL that lead to the requested LSN, transaction, restore point, timeline or cluster.",
    remedy:
      "Check the value against 'outlast backup list'. If the target is recent, wait until its WAL is archived.",
  },
  TARGET_NO_DATABASE: {
    exitCodes: [4],
    meaning: "The directory given with `--over` is not a data directory of the backup's engine.",
    remedy: "Specify the server's data directory, or omit `--over` to restore into an empty directory.",
  },
  TARGET_OTHER_DATABASE: {
    exitCodes: [4],
    meaning: "The data directory given with `--over` has another system identifier than the backup.",
    remedy:
      "Specify the correct data directory. To replace the cluster anyway, move it away and omit `--over`.",
  },
  TARGET_RUNS: {
    exitCodes: [4],
    meaning:
      "A process is using the data directory given with `--over`, or a PID file indicates that a server is running there.",
    remedy:
      "Shut the server down cleanly. Remove a PID file only after making sure that no server is running, including in other containers.",
  },
  TARGET_STANDBY: {
    exitCodes: [4],
    meaning:
      "The data directory given with `--over` belongs to a standby. Restoring over it would create a second primary.",
    remedy: "Restore on the primary, then reseed the standby from it.",
  },
  TARGET_UNVERIFIED: {
    exitCodes: [5],
    meaning:
      "The query given to `--target-query` ran on trial restores whose data may differ from the original, so the point that the search found may not be the last good one. The message gives the reason.",
    remedy:
      "Check whether that reason affects the query's tables. If it does, choose the point with `--target-time`.",
  },
  TRIGGERS: {
    exitCodes: [2],
    meaning:
      "A table has triggers or rules that would fire for each restored row, and `--triggers` was not given.",
    remedy:
      "Use `--triggers run` to fire them. On PostgreSQL, `--triggers off` disables them for the transaction, which blocks other writers to the table.",
  },
  TRIGGERS_STAY: {
    exitCodes: [2],
    meaning:
      "`--triggers off` was given, but a trigger would still fire: MariaDB cannot disable triggers, and PostgreSQL's event triggers can be suppressed only by a role that may set `session_replication_role`.",
    remedy: "Use `--triggers run`, or drop the triggers temporarily.",
  },
  WRITER_UNKNOWN: {
    exitCodes: [2],
    meaning:
      "`--changed-by` names a transaction, but this engine does not record which transaction last wrote a row.",
    remedy: "Use `--changed-by all`, and `--table` with a condition that matches only the affected rows.",
  },
} as const satisfies ErrorEntries;
