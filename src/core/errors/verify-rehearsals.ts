// Error catalogue entries for `outlast rehearse`.
import type { ErrorEntries } from "./entry.ts";

export const VERIFY_REHEARSALS_ERRORS = {
  REHEARSAL_CHECK_FAILED: {
    exitCodes: [1],
    meaning: "A check of a rehearsal failed on the restored data or on the application that ran against it.",
    remedy: "Read the check's output in the terminal. Repeat the rehearsal with --keep to look at the copy.",
  },
  APPLICATION_UNCHECKED: {
    exitCodes: [],
    meaning:
      "A rehearsal has services, but only SQL checks or none. A service that is ready may still be unable to use its data.",
    remedy: "Add an HTTP or command check that makes the application read restored data.",
  },
  BACKUP_UNFINISHED: {
    exitCodes: [1],
    meaning:
      "The newest backup has a temporary name, changed while it was read, or is a dated directory without a dump. An older backup is never used instead.",
    remedy:
      "Repeat the command when the backup job has finished. If it is not running, find out why it stopped.",
  },
  DUMP_OMITTED: {
    exitCodes: [5],
    meaning:
      "A dump at the location is not part of the newest backup, and was not loaded. This is a warning, unless the dump is so recent that it may belong to that backup.",
    remedy:
      "Check the job that takes the backups, unless that database was dropped on purpose. Give databases with different schedules a pattern each.",
  },
  DATA_AGE_UNKNOWN: {
    exitCodes: [1, 5],
    meaning:
      "A rehearsal has an RPO objective or a schedule, but a dump does not record the time of its data; or `dump.timeQuery` did not return a time.",
    remedy:
      "Set `dump.timeQuery` to a query that returns the time of the newest write, in seconds since 1970.",
  },
  LIVE_DATA_EXPOSED: {
    exitCodes: [5],
    meaning:
      "The paths that a rehearsal takes from the host contain files that are not declared replaceable, or that look like production's data. The checks may have passed only because of them.",
    remedy:
      "Restore such a directory from a backup with spec.directories, hide it with spec.emptyDirectories, or list it in spec.replaceablePaths if you can recreate it.",
  },
  DEPENDENCY_MISSING: {
    exitCodes: [1],
    meaning: "A restored object, such as a function or a view, depends on something that the backup lacks.",
    remedy: "Include that in the backup. If production lacks it too, correct or drop the object there.",
  },
  DUMP_END_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "The backup loads, but lacks the closing lines or the manifest that would show that it is complete.",
    remedy: "Keep the comments of a dump, and the manifest of a base backup.",
  },
  DUMP_VERSION_DIFFERS: {
    exitCodes: [],
    meaning:
      "A dump was loaded into another major version than production's, or a newer `pg_dump` wrote a setting that production's version rejects.",
    remedy:
      "Take dumps with the client of the server's version, and install that server on the host that rehearses them.",
  },
  INDEX_CORRUPT: {
    exitCodes: [1],
    meaning:
      "An index of a physical backup is corrupt, or lacks rows of its table. As a warning: the index could not be verified.",
    remedy: "Verify the index in production, rebuild it, and take a new full backup.",
  },
  DUMP_FILTERED: {
    exitCodes: [1, 5],
    meaning: "The dump shows that it was taken without some of the data, such as the rows of certain tables.",
    remedy:
      "Take the dump with all data. If a recovery does not need a table's rows, exempt it with `--exempt-table`.",
  },
  DUMP_UNREADABLE: {
    exitCodes: [1],
    meaning:
      "The file is empty, truncated, damaged or converted to UTF-16, or is not a dump of a supported engine. An archive may also contain a path outside its directory.",
    remedy: "Check the exit code and the disk space of the job that writes the dump, and take a new one.",
  },
  ENVIRONMENT_FAILED: {
    exitCodes: [1, 3],
    meaning: "Outlast's process in the isolated environment of a rehearsal failed or was killed.",
    remedy: "Check free memory and disk space, and that no command of the rehearsal kills other processes.",
  },
  HOST_CANNOT_TEST: {
    exitCodes: [3],
    meaning:
      "This host lacks something that the backup needs, such as a program, a server version, an extension or a key. The backup itself may be sound.",
    remedy: "Install or provide what the message names, and repeat the command.",
  },
  INVENTORY_NOT_COMPARED: {
    exitCodes: [5],
    meaning:
      "The tables of the last passing rehearsal could not be read, so a vanished table would go unnoticed. As a warning: those of this rehearsal could not be stored for the next.",
    remedy:
      "Check the access to the proof records or, if there are none, to `OUTLAST_STATE`. `--accept-inventory` replaces a damaged file.",
  },
  INVENTORY_SHRANK: {
    exitCodes: [1],
    meaning:
      "Since the last passing rehearsal, a database or table has vanished from the backup, or a table with at least 1 000 rows has fallen below a tenth. On a first run, the newest backup lacks a dump that earlier backups have.",
    remedy:
      "Check the job that takes the backup. If the change is intended, repeat the rehearsal once with `--accept-inventory`, or with `--exempt-table` for a table such as a queue.",
  },
  ISOLATION_FAILED: {
    exitCodes: [4],
    meaning:
      "The isolated environment of a rehearsal could not be created, so nothing was restored or started. The kernel may not allow overlays in a user namespace, or an allowed path cannot be read or mounted.",
    remedy:
      "Use Linux 5.11 or later. Run the rehearsal as a user that can read the allowed paths without root's privileges.",
  },
  OBJECTIVE_MISSED: {
    exitCodes: [1],
    meaning:
      "A rehearsal took longer than its RTO objective, or restored data that is older than its RPO objective.",
    remedy:
      "For the RTO, shorten the longest phase in the report. For the RPO, check that backups and log archiving are running.",
  },
  REHEARSAL_INVALID: {
    exitCodes: [2],
    meaning: "The rehearsal file cannot be read, or has errors. Each is listed with its line and column.",
    remedy: "Correct the file; docs/reference/rehearsal.md describes every key.",
  },
  SERVICE_NOT_READY: {
    exitCodes: [1],
    meaning:
      "A service or database of a rehearsal exited, or a service did not become ready within its timeout.",
    remedy:
      "Read its log in the terminal, and the unresolved names in the report. Repeat the rehearsal with --keep to enter the environment.",
  },
} as const satisfies ErrorEntries;
