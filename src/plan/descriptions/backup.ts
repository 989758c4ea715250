// Descriptions of the plan keys for backups.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const BACKUP_KEYS: KeyDescriptions = {
  "spec.backup": keyDescription(
    "Scheduled backups, continuous WAL or binlog archiving, and restore tests. Required for `backup-restore`, and for a new workload with your own data. Durations in this section must be at least `5s`.",
    "no backups",
  ),
  "spec.backup.external": keyDescription(
    "`true` states that another tool takes the backups, or that the data needs none. It excludes the other keys of this section.",
    "`false`",
  ),
  "spec.backup.source": keyDescription(
    "The URL of the database to back up, without a password. The scheme is `postgres`, `postgresql`, `mysql`, `mariadb`, `etcd`, `etcds` or `file`.",
    "for PostgreSQL, the plan's own primary, and the scheduler then initialises the repository; required otherwise",
  ),
  "spec.backup.repository": keyDescription(
    "Where backups are stored: `/DIRECTORY`, `sftp:USER@HOST:/DIRECTORY` or `s3:https://HOST/BUCKET/PREFIX`. Keep it outside the sites that it protects.",
  ),
  "spec.backup.passwordFile": keyDescription(
    "The absolute path of the file with the repository's encryption password. Backups cannot be restored without this password.",
    "a password that is derived from the join token",
  ),
  "spec.backup.credentialsFile": keyDescription("The absolute path of the file with the S3 access keys."),
  "spec.backup.location": keyDescription(
    "The failure domain that holds the repository, so that `outlast check` can tell which failures the backups survive. Set exactly one of `site` and `region`.",
    "unknown",
  ),
  "spec.backup.location.site": keyDescription("The site of the plan that holds the repository."),
  "spec.backup.location.region": keyDescription(
    "The region that holds the repository. It may be a region without a site.",
  ),
  "spec.backup.bandwidth": keyDescription(
    "The bandwidth between the sites and the repository, such as `1Gbit/s`. Used only for estimates; it does not throttle backups.",
    "unknown",
  ),
  "spec.backup.every": keyDescription(
    "The interval between base backups. Ignored if `schedule` is set.",
    "`1d`",
  ),
  "spec.backup.schedule": keyDescription("A cron schedule for base backups, instead of `every`."),
  "spec.backup.schedule.cron": keyDescription(
    'A cron expression (minute, hour, day, month, weekday), such as `"0 3 * * *"`.',
  ),
  "spec.backup.schedule.timeZone": keyDescription(
    "The IANA time zone of the cron expression, such as `Europe/Paris`.",
  ),
  "spec.backup.rpo": keyDescription(
    "The RPO of the backups: the maximum age of the newest data in the repository. etcd and files have no log to archive, so their RPO cannot be shorter than the time between two backups.",
    "`1m`, or for etcd and files the time between two backups if that is longer",
  ),
  "spec.backup.keep": keyDescription(
    "The retention policy. A backup is deleted only when neither rule keeps it.",
  ),
  "spec.backup.keep.last": keyDescription("Keep this many of the most recent backups."),
  "spec.backup.keep.days": keyDescription("Keep the backups of this many days."),
  "spec.backup.restoreTest": keyDescription(
    "Periodically restores a backup to a temporary location and validates it.",
    "every `7d`; none for a workload that release 0.1.0 has backed up",
  ),
  "spec.backup.restoreTest.every": keyDescription("The interval between restore tests, or `never`."),
  "spec.backup.restoreTest.queries": keyDescription(
    'Validation queries to run on the restored database, each as `"DATABASE: QUERY"`. The test fails if a query fails or returns nothing, false or 0.',
    "none",
  ),
  "spec.backup.verifyData": keyDescription(
    "Reads a thirtieth of the repository's data every day, so that corruption is found within 30 days.",
    "`true`; `false` for a workload that release 0.1.0 has backed up",
  ),
  "spec.backup.with": keyDescription(
    "Up to 20 related databases or directories, which are backed up to the same repository and restored to the same point in time.",
    "none",
  ),
  "spec.backup.with[].name": keyDescription(
    "The name of this source in the repository. It must differ from the other names and from the plan's name.",
  ),
  "spec.backup.with[].source": keyDescription(
    "The URL of the database or directory, as for `spec.backup.source`.",
  ),
  "spec.backup.with[].every": keyDescription(
    "The interval between backups of this source. Ignored if its `schedule` is set.",
    "the interval or schedule of `spec.backup`",
  ),
  "spec.backup.with[].schedule": keyDescription(
    "A cron schedule for backups of this source, instead of `every`.",
  ),
  "spec.backup.with[].schedule.cron": keyDescription(
    "A cron expression, as for `spec.backup.schedule.cron`.",
  ),
  "spec.backup.with[].schedule.timeZone": keyDescription("The IANA time zone of the cron expression."),
  "spec.backup.with[].rpo": keyDescription(
    "The RPO of this source's backups.",
    "`1m`, or for etcd and files the time between two backups if that is longer",
  ),
  "spec.backup.with[].queries": keyDescription(
    "Validation queries for this source. They run only if `spec.backup.restoreTest` is set.",
    "none",
  ),
  "spec.backup.with[].after": keyDescription(
    "The sources that must be restored before this one; the plan's name stands for the main database. Dependencies must not form a cycle.",
    "none",
  ),
};
