// Problems that the balancer's commit check finds in a database that Outlast does not run.
import type { ErrorEntries } from "./entry.ts";

export const COMMIT_CHECK_ERRORS = {
  COMMIT_CHECK_LOGIN_REFUSED: {
    exitCodes: [],
    meaning:
      "A site's database refuses the commit check's login: the password is wrong, missing or expired, or the account has reached a limit or may not connect from the balancer's address.",
    remedy:
      "Correct the password in spec.balancer.health.commit.passwordFile, which needs no restart, or the account in the database.",
  },
  COMMIT_CHECK_NOT_ACKNOWLEDGED: {
    exitCodes: [],
    meaning:
      "A site's database accepts connections, but did not acknowledge the commit check's write in time. It may have lost its quorum or its synchronous replicas, or be out of space.",
    remedy:
      "Check the database's quorum and replication, and the network between the sites. If it is only slow, raise spec.balancer.health.timeout.",
  },
  COMMIT_CHECK_PASSWORD_FILE: {
    exitCodes: [],
    meaning: "A balancer cannot read the commit check's password file, or the file is empty.",
    remedy:
      "Put the password in spec.balancer.health.commit.passwordFile on that machine, readable by the balancer's user. No restart is needed.",
  },
  COMMIT_CHECK_READ_ONLY: {
    exitCodes: [],
    meaning:
      "A site's database is a standby or is configured read-only. This is reported as a problem only while no site can serve clients.",
    remedy:
      "If no site has a running primary, promote a standby with the tool that manages the database. Otherwise repair the primary's site, or make the primary writable.",
  },
  COMMIT_CHECK_SETTINGS: {
    exitCodes: [],
    meaning:
      "The commit check cannot use a site's URL: an option is invalid, a TLS file is unreadable, the server's certificate is not trusted, or the database does not exist.",
    remedy:
      "Correct the files that the URL names, or correct spec.balancer.health.commit.urls and install the plan again.",
  },
  COMMIT_CHECK_SPLIT_BRAIN: {
    exitCodes: [],
    meaning:
      "The databases of several sites accept writes, although the commit check has singlePrimary: true. If it lacks that key, the health is unknown.",
    remedy:
      "If every site should accept writes, set singlePrimary to false. Otherwise stop all but the true primary, or make them read-only. Save the writes that only they have before they replicate again.",
  },
  COMMIT_CHECK_TABLE_UNUSABLE: {
    exitCodes: [],
    meaning:
      "The commit check's table has other columns than the check writes, lacks its primary key, is unlogged, or uses a storage engine without transactions.",
    remedy: "Drop the table outlast_health, and run the statements that the message shows.",
  },
  COMMIT_CHECK_UNREACHABLE: {
    exitCodes: [],
    meaning: "A balancer cannot connect to a site's database for the commit check, or lost its connection.",
    remedy:
      "Check that the database is running, that every DNS server and gateway may connect to it, and that the URL's TLS settings match the server's.",
  },
  COMMIT_CHECK_WRITE_DENIED: {
    exitCodes: [],
    meaning:
      "The commit check's account lacks a privilege for its write, or the check's table does not exist.",
    remedy: "Run the statements that the message shows, as an administrator of the database.",
  },
} as const satisfies ErrorEntries;
