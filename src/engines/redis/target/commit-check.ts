// Checks that one Redis or Valkey server accepts a write, and that as many replicas as the URL's `wait` receive it.
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { CommitAcknowledgement, CommitCheckDriver } from "../../contracts/commit-check.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import { type RedisReply, redisErrorOutcome } from "./connection.ts";
import { resolveRedisConnection } from "./connection-config.ts";
import { redisHandshake } from "./handshake.ts";

const PREFIX = "outlast:health:";
/** A replica with replica-read-only=no accepts the write, but never WAIT. */
const WAIT_ON_REPLICA = /WAIT cannot be used with (?:replica|slave)/;
/** Managed services and rename-command can remove WAIT. */
const UNKNOWN_COMMAND = /^ERR unknown command/;

export const redisCommitCheck: CommitCheckDriver = {
  async connect({ target, record, serverWaitMs }, signal) {
    const config = await resolveRedisConnection(target);
    const { hosts, login, database, replicas, displayUrl } = config;
    const opened = await redisHandshake(hosts[0], config, login, database, signal);
    if (opened.kind === "done" && opened.value.isClusterNode) {
      opened.value.connection.end();
      return definiteFailure(
        "COMMIT_CHECK_SETTINGS",
        "the server is a Redis Cluster node, which owns only some of the keys; the commit check does not support that",
        displayUrl,
        "use an HTTP check that writes through the application",
      );
    }
    return mapOutcome(opened, ({ connection }) => ({
      async commit(value, commitSignal) {
        const replies = await connection.send(
          [
            ["SET", PREFIX + record, value],
            ["WAIT", String(replicas), String(serverWaitMs)],
          ],
          commitSignal,
        );
        return replies.kind === "done" ? outcomeOf(replies.value, replicas, displayUrl) : replies;
      },
      isClosed: connection.ended,
      end: connection.end,
    }));
  },
  failureCodes: {
    REDIS_NOAUTH: "COMMIT_CHECK_LOGIN_REFUSED",
    REDIS_WRONGPASS: "COMMIT_CHECK_LOGIN_REFUSED",
    REDIS_DENIED: "COMMIT_CHECK_LOGIN_REFUSED",
    REDIS_NOPERM: "COMMIT_CHECK_WRITE_DENIED",
    REDIS_READONLY: "COMMIT_CHECK_READ_ONLY",
    REDIS_MASTERDOWN: "COMMIT_CHECK_READ_ONLY",
  },
  setUp: (user) => `ACL SETUSER ${user} ~${PREFIX}* +set +wait +select`,
};

/** `replies` are those of SET and WAIT. */
function outcomeOf(
  replies: readonly RedisReply[],
  replicas: number,
  where: string,
): Outcome<CommitAcknowledgement> {
  const error = replies.find((reply) => reply instanceof Error);
  if (error !== undefined && UNKNOWN_COMMAND.test(error.message))
    return definiteFailure("COMMIT_CHECK_SETTINGS", error.message, where, "enable SET and WAIT");
  if (error !== undefined)
    return WAIT_ON_REPLICA.test(error.message)
      ? definiteFailure("READ_ONLY", "the server is a replica", where, "wait for a primary")
      : redisErrorOutcome(error, where);
  const acknowledgements = Number(replies[1]);
  if (acknowledgements >= replicas) return done({ isLocalOnly: replicas === 0 });
  return failureOutcome({
    code: "COMMIT_CHECK_NOT_ACKNOWLEDGED",
    definite: false,
    what: `${acknowledgements} of ${replicas} required replicas acknowledged the write`,
    where,
    next: "check INFO replication",
  });
}
