// Error catalogue: connecting to and measuring a user-managed database or application.
import type { ErrorEntries } from "./entry.ts";

export const ENGINES_TARGETS_ERRORS = {
  ACCOUNT_LOCKED: {
    exitCodes: [3],
    meaning: "The MySQL or MariaDB account is locked.",
    remedy: "Unlock it with ALTER USER … ACCOUNT UNLOCK, or use another account.",
  },
  ACCOUNT_MISSING: {
    exitCodes: [],
    meaning: "A transfer of the bank workload did not find one of its accounts, and was aborted.",
    remedy: "Check the server logs for a rollback, or for a shard that returned without its data.",
  },
  ANSWER_WITHOUT_PROOF: {
    exitCodes: [3],
    meaning:
      "An HTTP write returned a success status, but the response lacks the text that `write.answer` requires. The write's outcome is unknown.",
    remedy: "Check the response, and `write.answer` in the application file.",
  },
  APPLICATION_MISSING: {
    exitCodes: [2],
    meaning:
      "An HTTP target was given without an application file, which describes how to write and list ids.",
    remedy: "Pass --application FILE.",
  },
  AUTHENTICATION_REFUSED: {
    exitCodes: [3],
    meaning:
      "The PostgreSQL server offered an authentication method that require_auth or channel_binding does not allow.",
    remedy: "Check the server's pg_hba.conf and TLS settings, or change these connection parameters.",
  },
  AWS_CREDENTIALS_MISSING: {
    exitCodes: [3],
    meaning: "The AWS SDK found no credentials, or could not refresh them.",
    remedy:
      "Set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Check them with `aws sts get-caller-identity`.",
  },
  CERTIFICATE_NOT_TRUSTED: {
    exitCodes: [3],
    meaning:
      "The server's TLS certificate could not be verified. Its CA is unknown, it has expired, or it does not match the host name.",
    remedy:
      "Specify the CA certificate with the option or variable that the message names. Use the host name that is in the certificate.",
  },
  CONNECTION_REFUSED: {
    exitCodes: [3],
    meaning: "Nothing is listening at the host and port in the connection string.",
    remedy: "Check the host and port, and that the server is running.",
  },
  FILE_SYSTEM_ERROR: {
    exitCodes: [3],
    meaning:
      "A system call of a file:// measurement failed. After a failed write or fsync, the data may or may not be stored.",
    remedy: "Check the mount, its server and the kernel log.",
  },
  HOST_BLOCKED: {
    exitCodes: [3],
    meaning: "MySQL or MariaDB has blocked this machine after too many failed connection attempts.",
    remedy: "As an administrator, run FLUSH HOSTS.",
  },
  LIST_ENDLESS: {
    exitCodes: [3],
    meaning: "The application's list did not reach a last page.",
    remedy: "Correct `list.next` in the application file.",
  },
  LIST_INCOMPLETE: {
    exitCodes: [3],
    meaning:
      "Outlast cannot be sure that the application's list returns all rows, so it cannot tell whether unlisted writes were lost.",
    remedy:
      "Describe the list's paging in the application file, sort the list by a unique key, or filter it by {run}. The message says which applies.",
  },
  LIST_LACKS_WRITE: {
    exitCodes: [3],
    meaning: "Before the run, the application acknowledged a test write that does not appear in its list.",
    remedy: "Check `list.ids`, the list's filters and its paging in the application file.",
  },
  LIST_NOT_UNDERSTOOD: {
    exitCodes: [3],
    meaning:
      "The response to the list request does not have the structure that the application file describes.",
    remedy: "Compare `list` in the application file with the response that the message quotes.",
  },
  LIST_TOO_SLOW: {
    exitCodes: [3],
    meaning: "The application's list could not be read to its end within the time allowed before a run.",
    remedy: "Filter the list by {run}, or request larger pages.",
  },
  LOGIN_NOT_SPOKEN: {
    exitCodes: [3],
    meaning:
      "The MySQL or MariaDB account uses an authentication plugin that Outlast does not support, or one that sends the password in clear text.",
    remedy: "Use an account with mysql_native_password, caching_sha2_password or sha256_password.",
  },
  MESSAGE_NACKED: {
    exitCodes: [3],
    meaning:
      "The AMQP broker answered a message with basic.nack. Some replicas may have the message, so the outcome is unknown.",
    remedy:
      "This is expected while a queue has no leader. Otherwise, check the broker's log and the queue's length limit.",
  },
  NOT_A_STANDBY: {
    exitCodes: [3],
    meaning:
      "The parameter target_session_attrs asks for a standby or read-only server, and the host is not one.",
    remedy: "Specify a standby, or change target_session_attrs.",
  },
  NOT_COMMITTED: {
    exitCodes: [3],
    meaning:
      "A MySQL statement succeeded but left its transaction open, because the session has lost autocommit=1. The write's outcome is unknown.",
    remedy: "Check whether a connection pool or proxy shares sessions without preserving their settings.",
  },
  NOT_LET_IN: {
    exitCodes: [3],
    meaning:
      "The server rejected the login because of pg_hba.conf, the account's allowed hosts, its password or its TLS requirements. In an agent's log, a MariaDB source rejected a standby's replication accounts.",
    remedy:
      "Check the credentials and the server's access rules for this machine. An agent retries automatically.",
  },
  NOT_MOUNTED: {
    exitCodes: [3],
    meaning:
      "The directory of a file:// measurement is not on the intended file system, and may be an empty mount point.",
    remedy: "Mount the file system, or name the intended mount point with ?mount=PATH.",
  },
  NOT_ON_REPLICAS: {
    exitCodes: [3],
    meaning:
      "The Redis primary accepted a write, but fewer replicas acknowledged it than the option wait requires. The write's outcome is unknown.",
    remedy: "Check that the replicas are connected and have caught up.",
  },
  NO_CLUSTER: {
    exitCodes: [3],
    meaning: "The URL uses redis+cluster://, but the server is not a Redis Cluster node.",
    remedy: "Use redis://HOST.",
  },
  NO_RIGHT_TO_DATABASE: {
    exitCodes: [3],
    meaning: "The MySQL or MariaDB user may not access the database in the URL.",
    remedy: "Specify a database that the user may access, or omit the database.",
  },
  NO_SERVER_SELECTED: {
    exitCodes: [3],
    meaning:
      "The MongoDB driver found no server for a request, which was therefore not sent. The replica set has no primary, or its members are unreachable.",
    remedy:
      "Check the options replicaSet and tls, and that the members' names in the replica set's configuration are reachable from this machine.",
  },
  NO_SOCKET_FILE: {
    exitCodes: [3],
    meaning: "The Unix socket file of the MySQL or MariaDB server does not exist.",
    remedy: "Check that the server is running on this machine, and the path of its socket file.",
  },
  NO_SUCH_HOST: {
    exitCodes: [3],
    meaning: "The host name in the connection string does not resolve.",
    remedy: "Check that the name is correct and resolves on this machine.",
  },
  NO_SUCH_RUN: {
    exitCodes: [3],
    meaning:
      "The name of the run to remove is not valid, or its directory contains files that Outlast did not write. Run names consist of lower-case letters and digits.",
    remedy: "Use `outlast measure clean`, which finds the leftover runs itself.",
  },
  NO_SUCH_SERVICE: {
    exitCodes: [3],
    meaning: "Redis Sentinel does not monitor a master with the name in the URL.",
    remedy: "Put one of the names that the message lists after the hosts in the URL.",
  },
  NO_TLS: {
    exitCodes: [3],
    meaning:
      "The connection requires TLS, but the MySQL, MariaDB, Redis or Valkey server does not offer it on this port.",
    remedy:
      "Enable TLS on the server or use its TLS port. Otherwise, use ssl-mode=DISABLED, or redis:// instead of rediss://.",
  },
  ONLY_APPENDS: {
    exitCodes: [3],
    meaning:
      "A queue, log or HTTP application was asked for an operation other than writing and listing ids.",
    remedy: "Measure data loss only; consistency checks need a database target.",
  },
  PASSWORD_MISSING: {
    exitCodes: [3],
    meaning: "The PostgreSQL server requires a password, but none was given.",
    remedy: "Set the password in PGPASSWORD, or in ~/.pgpass with mode 0600.",
  },
  QUEUE_IN_USE: {
    exitCodes: [3],
    meaning: "The run's queue may have another consumer, which would hide messages from the read-back.",
    remedy: "Close the other consumer, then run `outlast measure finish`.",
  },
  READ_BACK_PARTIAL: {
    exitCodes: [3],
    meaning:
      "The target returned a listing that may be incomplete or stale, so it cannot show which writes were lost.",
    remedy: "Restore the target's health and the user's privileges, then run `outlast measure finish`.",
  },
  READ_BACK_UNSUPPORTED: {
    exitCodes: [3],
    meaning:
      "Reads on this file system may come from the page cache, so they cannot show which writes were lost.",
    remedy:
      "Remount the file system, then run `outlast measure finish ID --target 'file://PATH?trust-direct-io=true'`.",
  },
  READ_ONLY: {
    exitCodes: [3],
    meaning:
      "A writable server was needed, but the host is a standby or replica, or is configured read-only.",
    remedy: "Specify the primary or all hosts of the cluster. During a failover, wait for the new primary.",
  },
  REDIRECTED: {
    exitCodes: [3],
    meaning: "The application redirected the list request. Outlast does not follow redirects.",
    remedy: "Use the final address in the URL, or the final path in the application file.",
  },
  REDIS_CLUSTERDOWN: {
    exitCodes: [3],
    meaning:
      "The Redis Cluster is down, because slots have no master or the masters have lost their majority.",
    remedy: "Check CLUSTER INFO and CLUSTER NODES, and bring the failed nodes back.",
  },
  REMOVE_NOT_DESCRIBED: {
    exitCodes: [3],
    meaning: "The run's ids remain in the application, because the application file has no `remove` request.",
    remedy: "Delete the ids yourself, or add a `remove` request and run `outlast measure clean`.",
  },
  RUN_EXISTS: {
    exitCodes: [3],
    meaning: "The target already holds data from an earlier run with the same name.",
    remedy: "Remove the earlier run with `outlast measure clean`.",
  },
  SENT_TWICE: {
    exitCodes: [3],
    meaning:
      "A write found that its unique id already exists, although Outlast sends each write only once. A proxy is probably retrying writes.",
    remedy:
      "Disable automatic retries, such as mysql-query_retries_on_failure in ProxySQL or transaction_replay in MaxScale.",
  },
  STILL_LISTED: {
    exitCodes: [3],
    meaning: "The application accepted the request to remove an id, but still lists that id.",
    remedy: "Correct `remove` in the application file.",
  },
  SWAP_CONFLICT: {
    exitCodes: [],
    meaning:
      "A compare-and-set conflicted repeatedly with concurrent writes and had no effect. On Redis, without permission for EVAL, Outlast has to use WATCH and MULTI.",
    remedy: "Lower --rate, or grant the Redis user EVAL.",
  },
  TARGET_ALMOST_FULL: {
    exitCodes: [3],
    meaning:
      "The etcd database is too close to its quota, or the file system has too little free space, for a measurement.",
    remedy:
      "Free space or shorten the run. For etcd, use `etcdctl compact` and `etcdctl defrag`, or raise --quota-backend-bytes.",
  },
  TARGET_FILE: {
    exitCodes: [2],
    meaning: "A file that the connection needs, such as a certificate, key or service file, cannot be read.",
    remedy: "Check that the file exists and is readable.",
  },
  TARGET_NOT_UNDERSTOOD: {
    exitCodes: [2],
    meaning:
      "The connection string is malformed. The message does not quote it, because it may contain a password.",
    remedy:
      "Use a URL such as postgres://app@db.example.com/shop, libpq keywords or a JDBC URL. Percent-encode special characters in the password.",
  },
  TARGET_OPTION: {
    exitCodes: [2],
    meaning:
      "A connection option is unknown, has an invalid value, contradicts another option, or asks for a protection that Outlast does not implement.",
    remedy:
      "Correct or remove the option named in the message. It may come from the connection string, the environment, or a service or option file.",
  },
  TARGET_RIGHT_MISSING: {
    exitCodes: [3],
    meaning:
      "The user lacks the privileges to create and use the schema, tables or keys that a measurement writes to.",
    remedy: "As an administrator, run the commands that the message prints.",
  },
  TARGET_TABLE_UNSUITABLE: {
    exitCodes: [3],
    meaning:
      "The DynamoDB table in the URL lacks a string partition key or a string sort key, so the read-back would have to scan all of it.",
    remedy: "Create a table with such keys and the same replicas, and name that table in the URL.",
  },
  TARGET_TOO_OLD: {
    exitCodes: [3],
    meaning: "The server's version lacks a feature that a measurement needs.",
    remedy: "Use the version that the message names, or a later one.",
  },
  TLS_REQUIRED: {
    exitCodes: [3],
    meaning: "The MySQL or MariaDB server accepts only TLS connections, but TLS is disabled.",
    remedy: "Remove ssl-mode=DISABLED from the connection string or option file.",
  },
  UNEXPECTED_RESPONSE: {
    exitCodes: [3],
    meaning:
      "The server's response is not one that the product sends. A write may or may not have taken effect.",
    remedy: "Check that the URL's scheme matches the product at that address, and any proxy in between.",
  },
  WRONG_PASSWORD: {
    exitCodes: [3],
    meaning: "PostgreSQL rejected the password.",
    remedy: "Set the correct password in PGPASSWORD, or in ~/.pgpass with mode 0600.",
  },
} as const satisfies ErrorEntries;
