// Pools connections to one Cassandra node (../shared/connection-pool.ts), and classifies its errors by whether the request
// certainly had no effect.
import { hostPort } from "../../core/text/host-port.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { done, type Failure, type Outcome } from "../../core/outcome.ts";
import { connectCql, type CqlConnection, CqlError } from "../../platform/protocols/cql/connection.ts";
import type { CqlQuery, CqlRow } from "../../platform/protocols/cql/frames.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { startConnectionPool } from "../shared/connection-pool.ts";
import type { MemberLocation } from "../contracts/engine.ts";
import { failureOutcome } from "../shared/failures.ts";
import { CASSANDRA_PORTS } from "./ports.ts";

export interface CassandraQuery extends CqlQuery {
  /** The query changes nothing, so its failures are always definite. */
  readonly readOnly?: boolean;
}

export interface CassandraPool extends AsyncDisposable {
  query(query: CassandraQuery, signal: AbortSignal): Promise<Outcome<readonly CqlRow[]>>;
}

const UNAVAILABLE = 0x1000;
const OVERLOADED = 0x1001;
const IS_STARTING = 0x1002;
/** Error codes from this value up mean that the request was invalid or unauthorised. */
const REFUSED_FROM = 0x2000;

/** Classifies a query error. Pure. */
export function classifyCassandraError(
  cause: unknown,
  readOnly: boolean,
  aborted: boolean,
  where: string,
): Failure {
  const failure = (code: ErrorCode, definite: boolean, what: string, next: string): Failure => ({
    code,
    definite: definite || readOnly,
    what,
    where,
    next,
    cause,
  });
  const unknownOutcomeAdvice =
    "the outcome is unknown and the operation may still take effect: read the value back before you retry";
  if (aborted) return failure("DEADLINE", false, "timed out waiting for a response", unknownOutcomeAdvice);
  if (!(cause instanceof CqlError))
    return failure("CONNECTION_LOST", false, errorMessage(cause), unknownOutcomeAdvice);
  const { code, message, consistency } = cause;
  if (code === UNAVAILABLE)
    // Unavailable is raised before anything is sent to replicas. The exception is a conditional write, which Paxos
    // accepts first and which then waits for its replicas.
    return failure(
      "TOO_FEW_COPIES",
      consistency === "SERIAL" || consistency === "LOCAL_SERIAL",
      message,
      "bring the other sites back online, or use a lower consistency level (spec.strategy.level)",
    );
  if (code === OVERLOADED || code === IS_STARTING) return failure("NODE_BUSY", true, message, "try again");
  if (code >= REFUSED_FROM)
    return failure("REFUSED", true, message, "check the statement and the node's log");
  return failure("NOT_ANSWERED_BY_COPIES", false, message, unknownOutcomeAdvice);
}

export function startCassandraPool(
  { name, address }: Pick<MemberLocation, "name" | "address">,
  connectionsMax: number,
): CassandraPool {
  const where = `site ${name} (${hostPort(address, CASSANDRA_PORTS.client)})`;
  const pool = startConnectionPool<CqlConnection>({
    where,
    connectionsMax,
    lingerMs: 5_000, // longer than Cassandra's own request timeouts
    dial: (socket) => connectCql(socket, { host: address, port: CASSANDRA_PORTS.client }),
  });
  return {
    query: ({ readOnly = false, ...query }, signal) => {
      const failed = (cause: unknown): Outcome<never> =>
        failureOutcome(classifyCassandraError(cause, readOnly, signal.aborted, where));
      return pool.use(
        async (connection) => {
          try {
            return done(await connection.query(query));
          } catch (cause) {
            return failed(cause);
          }
        },
        signal,
        () => failed(new Error("the request was cancelled")),
      );
    },
    [Symbol.asyncDispose]: () => pool[Symbol.asyncDispose](),
  };
}
