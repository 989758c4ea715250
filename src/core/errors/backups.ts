// Error catalogue entries for taking backups and for backup repositories.
import type { ErrorEntries } from "./entry.ts";

export const BACKUP_ERRORS = {
  BACKUP_BROKEN_OFF: {
    exitCodes: [3],
    meaning: "The connection to MariaDB was lost or killed while a dump was being taken.",
    remedy: "Check that the server is running and reachable, then take the backup again.",
  },
  BACKUP_DAMAGED: {
    exitCodes: [3],
    meaning:
      "An etcd snapshot could not be restored, or it ends at an earlier revision than its catalogue record states.",
    remedy:
      "Restore another backup from `outlast backup list`, and check the repository with `outlast backup verify`.",
  },
  BACKUP_DAMAGED_ON_ITS_WAY: {
    exitCodes: [3],
    meaning: "The snapshot that etcd sent did not match the checksum at its end, so it was discarded.",
    remedy:
      "Take the backup again. If the error recurs, check the disk of that etcd member and the memory of the backup host.",
  },
  BACKUP_DATA_MISSING: {
    exitCodes: [1, 3],
    meaning:
      "Data that a backup needs was deleted from the repository, such as pack files or the full backup that an incremental backup depends on.",
    remedy:
      "Take a new backup with `outlast backup now`, then find out what deleted the files. On a versioned S3 bucket, `outlast restore --with-deleted` can still read them.",
  },
  BACKUP_DUMP_FAILED: {
    exitCodes: [3],
    meaning: "A MariaDB dump failed for a reason that has no more specific code.",
    remedy: "Read the message and the server's error log, then take the backup again.",
  },
  BACKUP_EMPTY: {
    exitCodes: [1],
    meaning:
      "The latest base backup is empty or much smaller than the previous one, or the last restore test found far fewer rows than the one before it.",
    remedy:
      "Check that the right source is backed up and that its data is intact. If data was lost, restore it before the earlier backups expire.",
  },
  BACKUP_ENGINE: {
    exitCodes: [1, 2, 3],
    meaning:
      "The database engine is not supported for backups, or the backup was taken from another engine than the site runs. MySQL is not supported.",
    remedy: "Check the connection string and the repository. Use another tool for an unsupported engine.",
  },
  BACKUP_FILES_UNREADABLE: {
    exitCodes: [3],
    meaning:
      "The source directory or some of its files could not be read, so the file backup was not recorded.",
    remedy:
      "Run the backup as a user who can read every file, such as root. If it still fails, check the disk.",
  },
  BACKUP_INTO_ITSELF: {
    exitCodes: [2],
    meaning:
      "The repository is inside the directory being backed up, so each backup would contain all earlier ones.",
    remedy: "Move the repository outside that directory, preferably to another host.",
  },
  BACKUP_LOG_GONE: {
    exitCodes: [3],
    meaning: "PostgreSQL removed WAL that a running base backup still needed.",
    remedy:
      "Raise `max_slot_wal_keep_size` above the amount of WAL written during a base backup, and leave one replication slot free for the backup.",
  },
  BACKUP_LOG_LATE: {
    exitCodes: [3],
    meaning: "The archiver expected WAL or binlog data from the server but received none for 30 seconds.",
    remedy: "Check the connection between the database and the backup host, and the backup host's disk.",
  },
  BACKUP_LOG_MISSING: {
    exitCodes: [1],
    meaning:
      "The WAL or binlog archive has a gap or a damaged segment. Point-in-time recovery cannot cross the gap.",
    remedy:
      "Take a new base backup. Restore to a point before the gap or from a later base backup, and run `outlast backup verify`.",
  },
  BACKUP_LOG_REFUSED: {
    exitCodes: [3],
    meaning:
      "WAL or binlog streaming failed. The server may have stopped, have no free replication slot, or have sent data that is not valid.",
    remedy:
      "Follow the hint in the message and check the server's log. `outlast backup run` resumes archiving automatically.",
  },
  BACKUP_NEW_TABLESPACE: {
    exitCodes: [3],
    meaning:
      "A tablespace was created just as `pg_basebackup` started, so the backup could not be written as a single stream.",
    remedy: "Take the backup again.",
  },
  BACKUP_NOT_LET_IN: {
    exitCodes: [3],
    meaning:
      "`pg_hba.conf` has no entry that allows a replication connection for the backup role from this host.",
    remedy:
      "Add `host replication NAME ADDRESS scram-sha-256` to `pg_hba.conf` and run `SELECT pg_reload_conf()`.",
  },
  BACKUP_NOT_LOADED: {
    exitCodes: [3],
    meaning:
      "The server rejected a statement of a dump, or `mariadb-backup --prepare` failed on a physical backup.",
    remedy: "Read the server's message for the cause. Install what is missing, or restore another backup.",
  },
  BACKUP_NOT_PROVEN: {
    exitCodes: [1],
    meaning:
      "A restore test failed, or a validation query returned NULL, false, 0, an empty string or no rows on the restored database.",
    remedy:
      "Check the query and the log of `outlast backup run`. If the query is correct, try an earlier point with `outlast restore --target-time`.",
  },
  BACKUP_NO_LOG: {
    exitCodes: [3],
    meaning:
      "The MariaDB binlog cannot be used for point-in-time recovery. It is disabled, filtered, not in ROW format, or omits the changes that a replica receives.",
    remedy:
      "Set `log_bin`, a unique `server_id` and `binlog_format = ROW`, and remove `binlog_do_db` and `binlog_ignore_db`. On a replica, also set `log_slave_updates`.",
  },
  BACKUP_NO_SENDER: {
    exitCodes: [3],
    meaning: "PostgreSQL has no free WAL sender for the backup's replication connection.",
    remedy: "Raise `max_wal_senders` by two and restart the server.",
  },
  BACKUP_PAGE_DAMAGED: {
    exitCodes: [3],
    meaning:
      "`pg_basebackup` found a page whose checksum is wrong or could not be verified, so the backup was not recorded. In a rehearsal, `pg_checksums` found such a page in the restored copy.",
    remedy:
      "Take the backup again. If the same file is reported, it is corrupt on disk: recover from an earlier backup or fail over to a standby.",
  },
  BACKUP_NOT_VERIFIED: {
    exitCodes: [],
    meaning:
      "A warning: nothing schedules restore tests, or reads the repository's data back. Both are off by default for a workload that release 0.1.0, pgBackRest or Barman has backed up.",
    remedy:
      "Set spec.backup.restoreTest and spec.backup.verifyData, or give --restore-test-every and --verify-data to `outlast backup run`.",
  },
  BACKUP_PASSWORD_MISSING: {
    exitCodes: [2],
    meaning:
      "The repository's password file does not exist, is empty or cannot be read. Without a password file, the join token is missing.",
    remedy:
      "Provide the join token, or the password that the repository was initialised with, in a file that the command's user can read. For a new repository, generate one with `openssl rand -base64 30` and keep a copy off site.",
  },
  BACKUP_POINT_TOO_SHORT: {
    exitCodes: [2],
    meaning:
      "The RPO is shorter than the interval between backups, and this kind of source has no continuous archiving.",
    remedy: "Take backups more often with `--every`, or raise the RPO with `--rpo`.",
  },
  BACKUP_RECORD_UNREADABLE: {
    exitCodes: [1, 3],
    meaning:
      "Part of the backup catalogue cannot be read or was written by a newer release. Retention is suspended while the catalogue is incomplete.",
    remedy:
      "Run `outlast backup verify`, which names the file. Repair its permissions or storage, or upgrade Outlast if a newer release wrote it.",
  },
  BACKUP_ROLE: {
    exitCodes: [3],
    meaning: "The database account lacks a privilege that backups need.",
    remedy:
      "On PostgreSQL, give the role the REPLICATION attribute, and on etcd, the root role. On MariaDB, grant SELECT, SHOW VIEW, TRIGGER, EVENT, BINLOG MONITOR and REPLICATION SLAVE on `*.*`.",
  },
  BACKUP_SOURCE_EMPTY: {
    exitCodes: [3],
    meaning:
      "The source directory contains no files, so no backup was taken. Its file system may not be mounted.",
    remedy: "Check the path and the mount. Earlier backups are not affected.",
  },
  BACKUP_SOURCE_MISSING: {
    exitCodes: [2],
    meaning: "The `file://` URL does not name an accessible local directory.",
    remedy:
      "Write the URL with three slashes, as in `file:///srv/uploads`, and check that the directory exists and is mounted.",
  },
  BACKUP_SPOOL_FAILED: {
    exitCodes: [3],
    meaning:
      "The archiver could not write received WAL or binlog to its local spool directory, the spool has reached its share of the free space, or a scheduler that was stopped could not archive it.",
    remedy:
      "Check that the repository accepts writes. Check that the scheduler's user owns the work directory and everything in it. Free space on that file system, or stop the scheduler, move the whole directory and give its new path with `--work-dir`. Keep the spool, which may hold commits that the repository lacks.",
  },
  BACKUP_TABLES_CHANGED: {
    exitCodes: [3],
    meaning: "A table, the schema or the accounts changed while a MariaDB dump was being taken.",
    remedy: "Take the backup again when the schema change has finished.",
  },
  BACKUP_TABLES_UNSUPPORTED: {
    exitCodes: [3],
    meaning:
      "A restore could not reproduce some MariaDB tables, such as encrypted tables, tables of plugin storage engines, or generated columns that depend on the time zone.",
    remedy: "Change the tables as the message suggests, or back this server up with another tool.",
  },
  BACKUP_TABLES_WITHOUT_TRANSACTIONS: {
    exitCodes: [3],
    meaning:
      "Some MariaDB tables use a non-transactional storage engine, so a dump of them would not be consistent.",
    remedy: "Convert each listed table with `ALTER TABLE … ENGINE=InnoDB`.",
  },
  BACKUP_TURN_LOST: {
    exitCodes: [],
    meaning:
      "The backup scheduler lost the etcd lease that makes it the only active scheduler for the workload.",
    remedy:
      "Check that etcd is reachable from the backup host. The scheduler tries to acquire the lease again automatically.",
  },
  BACKUP_VIEW_INVALID: {
    exitCodes: [3],
    meaning: "A MariaDB view references a missing table or definer, so it cannot be dumped.",
    remedy: "Repair or drop the view, or allow physical backups with `mariadb-backup`.",
  },
  BACKUP_WAL_DIVERGED: {
    exitCodes: [1],
    meaning:
      "Two parts of the archive hold different WAL for the same position, because they come from servers that diverged.",
    remedy: "Restore to a point before the divergence, or start from another base backup with `--backup`.",
  },
  BACKUP_XA_PREPARED: {
    exitCodes: [3],
    meaning:
      "Prepared XA transactions were open during every attempt to start a MariaDB dump. A dump cannot contain them.",
    remedy:
      "List them with `XA RECOVER`, finish them with `XA COMMIT` or `XA ROLLBACK`, and take the backup again.",
  },
  BUCKET_REFUSES: {
    exitCodes: [3],
    meaning: "The S3 service rejected a request for object versions, object lock or retention.",
    remedy:
      "Grant the S3 credentials permission to list object versions, to read the object lock configuration, and to read and set object retention.",
  },
  NO_BACKUP_IN_PLAN: {
    exitCodes: [2],
    meaning:
      "The plan has no backups. A new workload with your own data is refused, status warns about an existing one, and a backup command has no repository.",
    remedy:
      "Add spec.backup.repository to the plan, or set spec.backup.external if another tool takes the backups. A backup command also accepts --repository and --password-file.",
  },
  RESTORE_TEST_NO_SPACE: {
    exitCodes: [4],
    meaning:
      "A restore test was not started, because it would leave less than a tenth of its file system, or 10 GB if that is less, for the database and the spool.",
    remedy: "Free disk space, or put the scheduler's work directory (--work-dir) on another file system.",
  },
  NO_VERSIONS: {
    exitCodes: [2],
    meaning:
      "--with-deleted needs a versioned S3 bucket and credentials for it. It does not work with other repositories.",
    remedy: "Give the credentials with --credentials-file, or omit --with-deleted.",
  },
  BARMAN_FAILED: {
    exitCodes: [1],
    meaning:
      "One of Barman Cloud's commands failed, its output could not be parsed, or a file that a restore needs is unusable or no longer in the repository.",
    remedy: "Check that `barman-cloud-backup-list` succeeds for the same user, credentials and location.",
  },
  PGBACKREST_FAILED: {
    exitCodes: [3],
    meaning:
      "A `pgbackrest` command failed, its output could not be parsed, or a file that a restore needs is no longer in the repository.",
    remedy:
      "Check that `pgbackrest --stanza=NAME info` succeeds for the same user and `PGBACKREST_*` variables. Outlast needs pgBackRest 2.45 or later.",
  },
  PGBACKREST_STANZA_MISSING: {
    exitCodes: [3],
    meaning: "The stanza does not exist in any repository of pgBackRest's configuration.",
    remedy:
      "List the stanzas with `pgbackrest info`. Set `PGBACKREST_CONFIG` if the configuration is not in `/etc/pgbackrest`.",
  },
  PGBACKREST_WAL_CONFLICT: {
    exitCodes: [3],
    meaning:
      "A WAL segment was archived twice with different contents, usually because two servers archived to the same stanza.",
    remedy:
      "Find out which servers archived to the stanza. Set `PGBACKREST_REPO` to read a single repository.",
  },
  PGBACKREST_WAL_DAMAGED: {
    exitCodes: [1],
    meaning: "A WAL segment in the pgBackRest repository could not be decompressed or failed its checksum.",
    remedy:
      "Restore to an earlier point, or select another repository with `PGBACKREST_REPO`. Then run `outlast backup verify`.",
  },
  REPOSITORY_BUSY: {
    exitCodes: [3],
    meaning: "The repository could not be verified, because retention deleted files during every attempt.",
    remedy: "Run `outlast backup verify` again when retention has finished.",
  },
  REPOSITORY_DAMAGED: {
    exitCodes: [1, 3],
    meaning: "Data in the repository is corrupt or missing.",
    remedy:
      "Take a new backup into another repository, then check the storage. Undamaged backups can still be restored.",
  },
  REPOSITORY_EXISTS: {
    exitCodes: [4],
    meaning: "`outlast backup init` found a repository at that location.",
    remedy: "Use the existing repository, or choose another location.",
  },
  REPOSITORY_FAILED: {
    exitCodes: [3],
    meaning: "restic failed for a reason that has no more specific code.",
    remedy: "Read restic's message, which the error quotes. Existing backups are not affected.",
  },
  REPOSITORY_FORBIDDEN: {
    exitCodes: [3],
    meaning: "The repository's storage denied access, or rejected the SSH or S3 credentials.",
    remedy: "Give the user that Outlast runs as read and write access to the repository.",
  },
  REPOSITORY_FULL: {
    exitCodes: [3],
    meaning: "The repository's storage is full or over its quota.",
    remedy: "Free some space first, because pruning needs a little too, then reduce retention.",
  },
  REPOSITORY_LOCKED: {
    exitCodes: [3],
    meaning: "Another process holds an exclusive lock on the repository, or crashed while holding one.",
    remedy:
      "Try again in half an hour. If no other process is using the repository, remove the stale lock with `restic unlock`.",
  },
  REPOSITORY_MISSING: {
    exitCodes: [3],
    meaning: "There is no repository at that location, or the S3 bucket does not exist.",
    remedy:
      "Check the location and its mount, or create a repository with `outlast backup init`. If it was deleted from a versioned bucket, use `outlast restore --with-deleted`.",
  },
  REPOSITORY_NOT_UNDERSTOOD: {
    exitCodes: [2],
    meaning: "The value of --repository or OUTLAST_REPOSITORY is not a valid repository location.",
    remedy:
      "Use /DIRECTORY, sftp:USER@HOST:/DIRECTORY, s3:https://HOST/BUCKET/PREFIX, pgbackrest:STANZA or barman:https://HOST/BUCKET/PREFIX/SERVER.",
  },
  REPOSITORY_PASSWORD_WRONG: {
    exitCodes: [3],
    meaning: "The password does not decrypt the repository.",
    remedy:
      "Use the password file that the repository was initialised with. Backups cannot be read without it.",
  },
  REPOSITORY_READ_ONLY: {
    exitCodes: [2],
    meaning: "The command would write to a pgBackRest or Barman repository, which Outlast only reads.",
    remedy: "Take and expire backups with that tool. Use Outlast for restores, restore tests and status.",
  },
  REPOSITORY_UNREACHABLE: {
    exitCodes: [3],
    meaning: "The repository's server did not respond, or its SSH host key could not be verified.",
    remedy:
      "Check the network and the server. For SFTP, connect once with `ssh` as the user that Outlast runs as. An interrupted restore resumes when the same command is run again.",
  },
  VERIFY_FAILED: {
    exitCodes: [1],
    meaning:
      "A verification found the repository damaged. The finding is recorded, and `outlast backup status` reports a problem until a complete verification passes.",
    remedy: "Repair the repository, then run `outlast backup verify --read 100%`.",
  },
} as const satisfies ErrorEntries;
