// Descriptions of the keys of `spec.proof`.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const PROOF_KEYS: KeyDescriptions = {
  "spec.proof": keyDescription(
    "Keeps a record of every restore test, drill and failover, which `check` and `status` read. In Kubernetes, it needs `eastWest`, `backup` and S3.",
    "no records",
  ),
  "spec.proof.records": keyDescription(
    "An existing directory, or `s3:https://HOST/BUCKET/PREFIX`. It should be outside the plan's sites and outside the backup repository.",
  ),
  "spec.proof.credentialsFile": keyDescription(
    "An AWS credentials file for the records' bucket.",
    "the environment, or the host's role",
  ),
  "spec.proof.schedule": keyDescription(
    "The schedule of a lab drill. `outlast install --schedule` sets up its timer.",
    "no scheduled drill",
  ),
  "spec.proof.schedule.cron": keyDescription("When the drill is due, in the five fields of crontab(5)."),
  "spec.proof.schedule.timeZone": keyDescription("The time zone of `cron`."),
  "spec.proof.schedule.grace": keyDescription(
    "How long after its due time a drill without a record is overdue.",
    "`1d`",
  ),
  "spec.proof.schedule.scenario": keyDescription("The scenario, as for `outlast drill run`."),
  "spec.proof.schedule.fromBackup": keyDescription(
    "Starts the lab from your data, as `--from-backup` does: `plan` for the plan's repository, or the absolute path of a rehearsal file or a repository.",
    "the sample application",
  ),
};
