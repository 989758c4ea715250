// Error catalogue: `outlast adopt` and `outlast release`.
import type { ErrorEntries } from "./entry.ts";

export const ENGINES_ADOPTION_ERRORS = {
  AGENT_HAS_DATA: {
    exitCodes: [4],
    meaning: "The agent's data directory already holds data, or records the adoption of a different server.",
    remedy:
      "Specify another directory with --agent-data, or run `outlast release` for the existing server first.",
  },
  AGENT_INSTALLED: {
    exitCodes: [4],
    meaning:
      "'outlast release' found the site's systemd services still installed. They would start the agent again at the next boot.",
    remedy: "Run 'outlast uninstall', which keeps the data, then release the server.",
  },
  AGENT_RUNS: {
    exitCodes: [4],
    meaning:
      "'outlast adopt' or 'outlast release' cannot lock the agent's data directory, because the agent or a process that it started is running.",
    remedy:
      "Stop the agent's service, or send SIGTERM to the process. 'fuser' on the file 'lock' in that directory shows which process it is.",
  },
  BACKUP_LABEL_PRESENT: {
    exitCodes: [4],
    meaning:
      "The data directory contains backup_label. It is a base backup that has never been started, or a backup is in progress.",
    remedy:
      "Wait for the backup to finish, or start the server once and shut it down cleanly. Do not delete backup_label.",
  },
  BACKUP_RUNS: {
    exitCodes: [4],
    meaning:
      "A base backup of the server is in progress. Adoption stops the server, which would abort the backup.",
    remedy: "Wait for the backup to finish, then run `outlast adopt` again.",
  },
  CLUSTER_NOT_MADE: {
    exitCodes: [3],
    meaning:
      "During a release, the data directory could not be registered as a cluster with Debian's postgresql-common.",
    remedy:
      "Fix the error in the message, check the output of `pg_lsclusters`, then run `outlast release` again.",
  },
  DATABASES_NOT_YOURS: {
    exitCodes: [2],
    meaning:
      "The plan initialises a database for Outlast's sample application, or uses another engine, so it cannot adopt a PostgreSQL server.",
    remedy: "Set `engine: postgresql` and `databases: yours` in spec.workload.",
  },
  DATA_NOT_WHOLE: {
    exitCodes: [4],
    meaning: "The site cannot be released because a clone or rewind of its data did not complete.",
    remedy:
      "Start the site's agent, wait until `outlast status` shows a streaming standby, then run `outlast release` again.",
  },
  DISK_TOO_FULL: {
    exitCodes: [4],
    meaning:
      "The file system of the data directory has less than 1 GB free, which Outlast needs to retain WAL for the other sites.",
    remedy: "Free disk space, then run `outlast adopt` again.",
  },
  FOLDER_CLOSED: {
    exitCodes: [4],
    meaning:
      "The user that PostgreSQL or the agent runs as has no permission to enter the agent's data directory or one of its parents.",
    remedy:
      "Allow the user to enter it, or choose another directory, for example under /var/lib: with --agent-data for adopt, and with --data for install.",
  },
  FOLDER_OF_ROOT: {
    exitCodes: [4],
    meaning: "The data directory is owned by root, and PostgreSQL refuses to run as root.",
    remedy:
      "Change its owner to the server's user, for example with `chown -R postgres: DIRECTORY`, and check that the server starts.",
  },
  FOLDER_TAKEN: {
    exitCodes: [4],
    meaning: "The directory to which `outlast release` would move the data is not empty.",
    remedy: "Specify another directory with --to.",
  },
  FOLLOWS_NOBODY: {
    exitCodes: [4],
    meaning:
      "The site was not replicating from the last primary when its agent stopped. It may have divergent writes, so it cannot be released as a standby.",
    remedy:
      "Start the site's agent, wait until `outlast status` shows a streaming standby, then run `outlast release` again.",
  },
  IS_STANDBY: {
    exitCodes: [4],
    meaning: "The site would be the plan's initial primary, but the server to adopt is a standby.",
    remedy: "Adopt the primary at this site, or list the primary's site first in spec.strategy.candidates.",
  },
  NAME_TAKEN: {
    exitCodes: [4],
    meaning:
      "The server already has a role or database named outlast, which Outlast needs to create for itself.",
    remedy:
      "Rename the role or database, then adopt the server again. If `outlast adopt` has already stopped the server, first run `outlast release` to undo the partial adoption, and start the server.",
  },
  NOBODY_TO_FOLLOW: {
    exitCodes: [4],
    meaning:
      "A standby is being released, but the connection parameters of its future primary are not known.",
    remedy: "Pass them with --follow 'host=ADDRESS port=5432 user=ROLE password=…'.",
  },
  NOT_ADOPTED: {
    exitCodes: [4],
    meaning: "The site has no server to release, because its data belongs to Outlast's sample application.",
    remedy: "To discard the data, remove the directory named in the message.",
  },
  NOT_FIRST_CANDIDATE: {
    exitCodes: [4],
    meaning: "The server to adopt is a primary, but another site would be the plan's initial primary.",
    remedy: "List this site first in spec.strategy.candidates, or adopt a standby at this site.",
  },
  NO_DATA_FOLDER: {
    exitCodes: [4],
    meaning: "The given path is not a PostgreSQL data directory.",
    remedy: "Specify the directory that contains PG_VERSION and base. `SHOW data_directory` prints it.",
  },
  NO_PRIMARY: {
    exitCodes: [4],
    meaning:
      "The server to adopt is in recovery but has neither primary_conninfo nor restore_command, so its upstream server is unknown.",
    remedy:
      "Set primary_conninfo and check that the server streams. Alternatively, leave the site empty so that its agent clones the primary.",
  },
  ONLY_PRIMARY: {
    exitCodes: [4],
    meaning:
      "Other running agents still regard the site to be released as the primary, and no other site has taken over.",
    remedy:
      "Start the site's agent and run `outlast switchover` first, or stop the other agents too. To release it anyway, pass --reason TEXT.",
  },
  OTHER_DISK: {
    exitCodes: [4],
    meaning:
      "The target directory of a release is on a different file system from the data, which is moved rather than copied.",
    remedy: "Use --to with a directory on the same file system as the agent's data.",
  },
  OWNER_NOT_CHANGED: {
    exitCodes: [3],
    meaning: "During a release, chown failed to transfer the data directory to the server's user.",
    remedy: "Fix the error in the message, then run `outlast release` again.",
  },
  POSTGRESQL_NOT_INSTALLED: {
    exitCodes: [4],
    meaning:
      "A released server needs a system installation of PostgreSQL and the user postgres, and this machine lacks one of them.",
    remedy: "Install the PostgreSQL version that the message names, then run 'outlast release' again.",
  },
  RECORD_FOREIGN: {
    exitCodes: [4],
    meaning:
      "The adoption record (adopted.json) is owned by an unprivileged user but lists files that this user does not own. Outlast does not act on it, because it would change those files as root.",
    remedy: "Find out who modified the record, and restore its contents.",
  },
  RECOVERY_UNDER_WAY: {
    exitCodes: [4],
    meaning:
      "The data directory contains recovery.signal, so archive recovery or point-in-time recovery has not finished.",
    remedy:
      "Let recovery finish, with `SELECT pg_wal_replay_resume()` if it is paused, then run `outlast adopt` again.",
  },
  RELEASE_BEGUN: {
    exitCodes: [4],
    meaning: "The server cannot be adopted, because an earlier 'outlast release' was interrupted.",
    remedy: "Run 'outlast release' again to finish it, then adopt the server.",
  },
  SERVER_ADOPTED: {
    exitCodes: [4],
    meaning: "'outlast uninstall --with-data' does not delete the data of an adopted server.",
    remedy: "Run 'outlast uninstall' without --with-data, then 'outlast release' to get the server back.",
  },
  SERVER_DOES_NOT_START: {
    exitCodes: [3],
    meaning:
      "The released server failed a test start with its own user and configuration. The message has the last lines of its log.",
    remedy:
      "Correct the configuration file named in the message, then run the same `outlast release` command again.",
  },
  SERVER_NOT_HERE: {
    exitCodes: [4],
    meaning:
      "The process in postmaster.pid does not use this data directory on this machine. The server has crashed, or it runs in a container or on another machine.",
    remedy: "Stop the server where it runs. After a crash, start it once and shut it down cleanly.",
  },
  SERVER_NOT_READABLE: {
    exitCodes: [3, 4],
    meaning:
      "The data directory or configuration of the PostgreSQL server that is being adopted could not be read.",
    remedy:
      "Fix the error that the message quotes, check that the server starts, and run 'outlast adopt' again.",
  },
  SERVER_NOT_STOPPED: {
    exitCodes: [3],
    meaning: "PostgreSQL did not shut down in time, or pg_ctlcluster failed to stop it.",
    remedy: "Check the server log, stop the server, then run the command again.",
  },
  SERVER_STARTED_AGAIN: {
    exitCodes: [3],
    meaning: "Something restarted the server while it was being adopted.",
    remedy:
      "Disable whatever restarts the server, then run `outlast adopt` again. `outlast release` undoes the partial adoption.",
  },
  SERVICE_RUNS_IT: {
    exitCodes: [4],
    meaning: "A systemd service or a supervisor such as Patroni manages the server and would restart it.",
    remedy:
      "Disable the service or stop the supervisor; with Patroni, run `patronictl pause --wait` first. Then run `outlast adopt` again.",
  },
  SITE_WITHOUT_DATA: {
    exitCodes: [2],
    meaning: "The specified site is a witness, which holds no data.",
    remedy: "Specify a site that holds data.",
  },
} as const satisfies ErrorEntries;
