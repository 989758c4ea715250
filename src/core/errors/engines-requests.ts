// Error catalogue: individual requests to an engine.
import type { ErrorEntries } from "./entry.ts";

export const ENGINES_REQUESTS_ERRORS = {
  ACCESS_DENIED: {
    exitCodes: [],
    meaning:
      "MariaDB rejected a login or statement, because the password is wrong, the account is locked, or it lacks a privilege.",
    remedy: "Check the account and its privileges with SHOW GRANTS.",
  },
  CLIENT_CLOSED: {
    exitCodes: [],
    meaning:
      "A request was made on a database client that had been closed, usually during shutdown. It was not sent.",
    remedy: "No action is needed.",
  },
  CONNECTION_LOST: {
    exitCodes: [3],
    meaning: "The connection closed before the response arrived. A write may or may not have taken effect.",
    remedy:
      "Read the value back before you retry. Check the server log and the network if no failover or restart explains it.",
  },
  DEADLINE: {
    exitCodes: [3],
    meaning:
      "No connection or response arrived before the request's deadline. A write that was sent may still take effect, for example if it is waiting for a synchronous standby.",
    remedy:
      "This is expected during an outage. Otherwise, check the server's load, the network and any firewall; every node of a Redis Cluster must be reachable at the address that CLUSTER SLOTS reports. Read a value back before you retry its write.",
  },
  DEADLOCK: {
    exitCodes: [],
    meaning: "MariaDB rolled the transaction back to resolve a deadlock.",
    remedy: "Retry the transaction.",
  },
  DRAINING: {
    exitCodes: [],
    meaning:
      "The primary rejected a new operation because a switchover is in progress. The operation had no effect.",
    remedy: "Retry in a second, when the new primary is serving.",
  },
  ENGINE_AUTHENTICATION_FAILED_INVALID_USER_ID_OR_PASSWORD: {
    exitCodes: [3],
    meaning: "The etcd server rejected the user name or password.",
    remedy: "Correct ETCDCTL_USER=NAME:PASSWORD.",
  },
  ENGINE_BAD_ANSWER: {
    exitCodes: [3],
    meaning: "The response to an etcd request could not be decoded.",
    remedy: "Check that the address is an etcd client port. Read the value back before you retry a write.",
  },
  ENGINE_CLIENT_CLOSED: {
    exitCodes: [],
    meaning:
      "A request was made on an etcd client that had been closed, usually during shutdown. It was not sent.",
    remedy: "No action is needed.",
  },
  ENGINE_CONNECTION_LOST: {
    exitCodes: [3],
    meaning:
      "The connection to etcd closed before the response arrived. A write may or may not have taken effect.",
    remedy: "Check the etcd member, and read the value back before you retry.",
  },
  ENGINE_INVALID_AUTH_TOKEN: {
    exitCodes: [3],
    meaning:
      "The etcd server rejected the authentication token, because it has expired or the member has restarted.",
    remedy: "Outlast logs in again automatically. If the error persists, check etcd's --auth-token settings.",
  },
  ENGINE_NOT_CONNECTED: {
    exitCodes: [3],
    meaning: "No connection to the etcd member was established in time. The request was not sent.",
    remedy: "Check that the member is running and reachable.",
  },
  ENGINE_NO_LEADER: {
    exitCodes: [3],
    meaning:
      "The etcd member has no leader, because an election is in progress or the member has lost quorum.",
    remedy: "Check that a majority of the members is running and that they can reach each other.",
  },
  ENGINE_PERMISSION_DENIED: {
    exitCodes: [3],
    meaning: "The etcd user lacks permission for the request.",
    remedy: "Grant the user a role that covers the keys, or use a user with the root role.",
  },
  ENGINE_REFUSED_CONNECTION: {
    exitCodes: [3],
    meaning: "The connection to the etcd member failed. The request was not sent.",
    remedy: "Check that the member is running and listening at the address in the message.",
  },
  ENGINE_REVISION_OF_AUTH_STORE_IS_OLD: {
    exitCodes: [3],
    meaning:
      "The etcd server rejected the authentication token, because users or roles changed after it was issued.",
    remedy: "Outlast logs in again automatically. If a command failed, run it again.",
  },
  ENGINE_RPC_NOT_SUPPORTED_FOR_LEARNER: {
    exitCodes: [3],
    meaning: "The request went to an etcd learner, which does not serve it.",
    remedy: "Connect to a voting member.",
  },
  ENGINE_SERVER_STOPPED: {
    exitCodes: [3],
    meaning: "The etcd member is shutting down.",
    remedy: "Connect to another member, or retry when this one has restarted.",
  },
  ENGINE_TIMED_OUT: {
    exitCodes: [3],
    meaning:
      "The etcd member did not accept a connection or respond before the deadline. A write that was sent may still take effect.",
    remedy: "Check the member and the network, and read the value back before you retry.",
  },
  EPOCH_NOT_RECORDED: {
    exitCodes: [],
    meaning:
      "A newly promoted primary rejected an operation, because its agent has not recorded the new epoch yet. This also happens on a standby that was promoted manually.",
    remedy:
      "Retry the operation. If the error persists, check with `outlast status` which site is the primary.",
  },
  LOCK_WAIT_TIMEOUT: {
    exitCodes: [],
    meaning: "A MariaDB statement timed out waiting for a lock, and had no effect.",
    remedy: "Retry the statement. If this recurs, look for long-running transactions.",
  },
  MEMBER_NOT_READY: {
    exitCodes: [3],
    meaning: "PostgreSQL refused the connection because it is starting up, recovering or shutting down.",
    remedy: "Retry when the server accepts connections.",
  },
  NODE_BUSY: {
    exitCodes: [3],
    meaning: "The Cassandra node is overloaded or still bootstrapping. The request had no effect.",
    remedy: "Retry the request.",
  },
  NOT_ANSWERED_BY_COPIES: {
    exitCodes: [3],
    meaning:
      "Too few Cassandra replicas responded in time, or the request failed on them. A write may still take effect.",
    remedy: "Check the other sites, and read the value back before you retry.",
  },
  NOT_ASKED: {
    exitCodes: [],
    meaning: "A database request was cancelled before it was sent, and had no effect.",
    remedy: "Retry the request if it is still needed.",
  },
  NOT_KNOWN_TO_BE_REFUSED: {
    exitCodes: [],
    meaning:
      "MariaDB returned an error that does not prove that the statement was rolled back, for example after the session was killed.",
    remedy: "Read the value back, and check the member's log.",
  },
  NOT_PRIMARY: {
    exitCodes: [3],
    meaning:
      "An operation that needs the primary was sent to a standby, or to the secondary side of a replicated volume. It had no effect.",
    remedy: "Connect to the primary, which `outlast status` shows.",
  },
  NOT_SENT: {
    exitCodes: [3],
    meaning:
      "The request was not sent, because it was cancelled or its connection had already closed. It had no effect.",
    remedy: "Retry the request.",
  },
  NO_CONNECTION: {
    exitCodes: [3],
    meaning: "No connection to the server could be established. The request was not sent.",
    remedy: "Check that the server is running and reachable at the address in the message.",
  },
  ONE_KEY_AT_A_TIME: {
    exitCodes: [],
    meaning:
      "A compare-and-set on Cassandra covered several keys. Lightweight transactions work within one partition only.",
    remedy: "Update the keys one at a time.",
  },
  REFUSED: {
    exitCodes: [3],
    meaning:
      "The database rejected a statement with an error that has no more specific code. The message quotes that error.",
    remedy: "Check the statement and the server log.",
  },
  SESSION_ENDED: {
    exitCodes: [],
    meaning:
      "PostgreSQL terminated the session, because the server is shutting down or a switchover is in progress.",
    remedy: "Reconnect. If a write was in progress, read it back before you retry.",
  },
  SYNCHRONOUS_WAIT_ENDED: {
    exitCodes: [],
    meaning:
      "PostgreSQL committed a transaction locally, but its wait for synchronous replication was cancelled. A failover could lose the transaction.",
    remedy:
      "Treat the outcome as unknown. Find out what cancels statements or terminates connections while they wait for a standby.",
  },
  TOO_BUSY: {
    exitCodes: [],
    meaning:
      "Too many requests are already waiting for a connection to the member. The request was not sent.",
    remedy: "Reduce the load, or find out why the member responds slowly.",
  },
  TOO_FEW_COPIES: {
    exitCodes: [3],
    meaning:
      "Too few Cassandra replicas are available for the consistency level. `outlast repair` needs all of them.",
    remedy:
      "Bring the other sites back online. For ordinary requests, you can also lower spec.strategy.level.",
  },
  TOO_LARGE: {
    exitCodes: [],
    meaning:
      "MariaDB rejected a statement that exceeds max_allowed_packet, or a value that is too long for its column.",
    remedy: "Send less data, or raise max_allowed_packet.",
  },
  TOO_MANY_CONNECTIONS: {
    exitCodes: [3],
    meaning: "The connection limit of the server, the user or the load generator has been reached.",
    remedy: "Close idle connections, raise the server's or user's limit, or lower --rate.",
  },
} as const satisfies ErrorEntries;
