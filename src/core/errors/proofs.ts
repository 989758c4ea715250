// Error catalogue entries for proof records and their schedules.
import type { ErrorEntries } from "./entry.ts";

export const PROOF_ERRORS = {
  RECORDS_UNREADABLE: {
    exitCodes: [3, 5],
    meaning:
      "The location of the proof records does not exist or cannot be read, so it is unknown whether the tests have passed.",
    remedy: "Check that the directory is mounted, or that the bucket and its credentials are correct.",
  },
  RECORD_NOT_STORED: {
    exitCodes: [3, 5],
    meaning:
      "A proof record or a schedule could not be written. A test's record is kept on the host that ran it, and other hosts do not know its result.",
    remedy:
      "Make the location writable for the user who runs the test, or allow its S3 credentials s3:PutObject. The next run on that host delivers the record.",
  },
  PROOF_FAILED: {
    exitCodes: [1],
    meaning:
      "A restore test, rehearsal or drill failed, and no comparable retest has passed since; or a real failover lost transactions despite an RPO objective of 0s.",
    remedy:
      "Read the test's report or log, remove the cause, and run the test again. For a drill, 'outlast status' prints the retest that is needed. After a failover, complete a switchover.",
  },
  PROOF_OVERDUE: {
    exitCodes: [1],
    meaning:
      "A scheduled test has not run, or has left no record, within the grace period after its due time.",
    remedy:
      "Run the test now. Check its timer with 'systemctl list-timers', or the log of 'outlast backup run'.",
  },
  NOTIFY_FAILED: {
    exitCodes: [1],
    meaning:
      "A notification or a heartbeat could not be delivered. A notification is tried again for a day, and no heartbeat is sent meanwhile.",
    remedy:
      "Correct the notify setting or its receiver, and try it with 'outlast notify', as the user that runs the service.",
  },
  TARGET_UNAVAILABLE: {
    exitCodes: [1],
    meaning:
      "A watcher's writes fail, or take longer than its deadline. An incident is recorded once they have succeeded for 15 s.",
    remedy: "Check the database, and the network between it and the watcher.",
  },
  WATCH_SILENT: {
    exitCodes: [5],
    meaning:
      "A watcher has stored no record for 15 minutes. It has stopped, its host is down, or it cannot write to the records' location.",
    remedy: "Check its host and its service. If it is no longer wanted, run 'outlast watch clean' there.",
  },
  WATCH_RUNNING: {
    exitCodes: [4],
    meaning: "Another process of this user watches under the same name.",
    remedy: "Stop it first, or choose another name.",
  },
  WATCH_STATE_FAILED: {
    exitCodes: [3],
    meaning:
      "The file in which a watcher keeps its acknowledged writes and its current outage cannot be read or written.",
    remedy:
      "Check the file and its disk, or set OUTLAST_STATE. Moving the file away forgets an outage that has not been recorded.",
  },
  PROOF_OUTDATED: {
    exitCodes: [5],
    meaning:
      "A test passed, but the plan, the rehearsal file or the engine's major version has changed since.",
    remedy: "Run the test again.",
  },
  PROOF_INCONCLUSIVE: {
    exitCodes: [5],
    meaning:
      "The latest attempt of a test could not begin, or showed neither success nor failure. For a real failover: its data loss is unknown, although the plan has an RPO objective of 0s.",
    remedy:
      "Look up the code in the message with 'outlast explain', remove the cause, and run the test again.",
  },
  PROOF_MISSING: {
    exitCodes: [5],
    meaning:
      "The records have no attempt of a scheduled test, or none since it was last due, or no test at all; or a test began and has not stored its result.",
    remedy:
      "Run the test once. If it has run, read its log, and check that spec.proof.records is the location that it wrote to.",
  },
  PROOF_RECORD_DAMAGED: {
    exitCodes: [5],
    meaning:
      "A file in the records location is unreadable, has been edited, or is dated in the future. It may have been a failed test.",
    remedy: "Check its permissions and the clocks, restore it from a copy, or move it out of the location.",
  },
  REHEARSAL_BACKUP_STALE: {
    exitCodes: [1, 5],
    meaning:
      "The name or the time of the newest dump shows that it is older than --max-age, the RPO objective or the intervals of the earlier dumps allow; without earlier dumps, the limit is 26 hours for a directory or pattern of dated dumps, and if the rehearsal has --name or keeps records. Or a scheduled test restored data that is older than the rehearsal's RPO objective or, without one, the schedule's interval and grace period. The backups may have stopped.",
    remedy:
      "Check the job that takes the backups. If data of this age is acceptable, raise --max-age, or set spec.objectives.rpo in the rehearsal file.",
  },
  SCHEDULE_NOT_INSTALLED: {
    exitCodes: [5],
    meaning: "The schedule in the plan or rehearsal file is not the one that is stored with the records.",
    remedy:
      "Run 'outlast install --schedule -f FILE'. For restore tests, restart 'outlast backup run' with the plan or, on Kubernetes, run 'kubectl outlast restart'.",
  },
} as const satisfies ErrorEntries;
