// Runs statements through one instance of cassandra-driver, each at most once, and classifies their errors.
//
// Sources: the native protocol specification, "Error codes"; lib/request-execution.js of the driver, which moves a statement that
// is not idempotent to another connection only if it has not been written to a socket.
import type { EventEmitter } from "node:events";
import cassandra from "cassandra-driver";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { connectFailure } from "../../shared/connect-failure.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import type {
  CassandraConnectionConfig,
  CassandraSerialLevel,
  CassandraWriteLevel,
} from "./connection-config.ts";

const { Client, errors, policies, types } = cassandra;
const { consistencies, responseErrorCodes } = types;

/** The driver's default grows to ten minutes, and a pending attempt keeps the process alive after a shutdown. */
const RECONNECT_MS = { first: 1_000, last: 4_000 };

/**
 * The driver tries the contact points in sequence, and then waits for a pool to every node. At its default of 5 s each, one
 * silent site would use up the 10 s that a caller allows.
 */
const CONNECT_TIMEOUT_MS = 2_000;

/** The coordinator rejected the request without running it. Higher codes, such as a vendor's, prove nothing. */
const INVALID_REQUEST: ReadonlySet<number> = new Set([
  responseErrorCodes.syntaxError,
  responseErrorCodes.invalid,
  responseErrorCodes.configError,
  responseErrorCodes.unprepared,
]);

const LEVELS: Readonly<Record<CassandraWriteLevel | CassandraSerialLevel, number>> = {
  QUORUM: consistencies.quorum,
  LOCAL_QUORUM: consistencies.localQuorum,
  EACH_QUORUM: consistencies.eachQuorum,
  ALL: consistencies.all,
  ONE: consistencies.one,
  LOCAL_ONE: consistencies.localOne,
  TWO: consistencies.two,
  THREE: consistencies.three,
  SERIAL: consistencies.serial,
  LOCAL_SERIAL: consistencies.localSerial,
};

export interface CassandraStatement {
  readonly text: string;
  readonly values?: readonly string[];
  /** The default is ONE, which suits system tables and schema changes. */
  readonly level?: keyof typeof LEVELS;
  /** A lightweight transaction. */
  readonly conditional?: true;
  readonly pageState?: string;
}

export interface CassandraDriver extends AsyncDisposable {
  /** Starts the driver if necessary, and returns the datacenter of each node. A failure is always definite. */
  ready(signal: AbortSignal): Promise<Outcome<readonly string[]>>;
  execute(statement: CassandraStatement, signal: AbortSignal): Promise<Outcome<cassandra.types.ResultSet>>;
}

function noCoordinator(
  cause: unknown,
  { displayUrl: where, tls, port }: CassandraConnectionConfig,
): Outcome<never> {
  const hostErrors =
    cause instanceof errors.NoHostAvailableError ? Object.entries<unknown>(cause.innerErrors ?? {}) : [];
  const refusal = [cause, ...hostErrors.map(([, error]) => error)].find(
    (error) => error instanceof errors.AuthenticationError,
  );
  if (refusal !== undefined)
    return definiteFailure(
      "NOT_LET_IN",
      refusal.message,
      where,
      "check the user, and the password in the URL or in CQLSH_PASSWORD",
    );
  if (cause instanceof errors.ArgumentError)
    return definiteFailure("TARGET_OPTION", cause.message, where, "correct localDataCenter");
  const [endpoint, error] = hostErrors.find(([, each]) => each instanceof Error) ?? [];
  if (endpoint === undefined)
    return definiteFailure(
      "NO_CONNECTION",
      errorMessage(cause),
      where,
      "check the hosts, and 'nodetool status'",
    );
  const [, host = endpoint, endpointPort = port] = /^(.*):(\d+)$/.exec(endpoint) ?? [];
  return connectFailure(error, {
    address: { host, port: Number(endpointPort) },
    where,
    timedOut: false,
    caOption: tls === null ? null : "certfile",
  });
}

function classifyDriverError(cause: unknown, { conditional }: CassandraStatement, where: string): Failure {
  const failure = {
    what: errorMessage(cause),
    where,
    next: "check 'nodetool status' and the nodes' logs",
  };
  if (!(cause instanceof errors.ResponseError))
    return {
      ...failure,
      code: cause instanceof errors.OperationTimedOutError ? "DEADLINE" : "CONNECTION_LOST",
      definite: false,
    };
  const { code, consistencies: level } = cause as typeof cause & { readonly consistencies?: number };
  if (code === responseErrorCodes.unavailableException)
    // A lightweight transaction can also find too few replicas for its commit, after Paxos has accepted it.
    return {
      ...failure,
      code: "TOO_FEW_COPIES",
      definite: !conditional || level === LEVELS.SERIAL || level === LEVELS.LOCAL_SERIAL,
    };
  if (code === responseErrorCodes.isBootstrapping) return { ...failure, code: "NODE_BUSY", definite: true };
  if (code === responseErrorCodes.unauthorized)
    return { ...failure, code: "TARGET_RIGHT_MISSING", definite: true };
  if (code === responseErrorCodes.alreadyExists)
    return {
      ...failure,
      code: "RUN_EXISTS",
      definite: true,
      next: "remove the earlier run with `outlast measure clean`",
    };
  if (INVALID_REQUEST.has(code)) return { ...failure, code: "REFUSED", definite: true };
  return { ...failure, code: "NOT_ANSWERED_BY_COPIES", definite: false };
}

/** The driver cannot cancel a request. `outcome` must not reject. */
function unlessAborted<T>(
  outcome: Promise<Outcome<T>>,
  signal: AbortSignal,
  where: string,
): Promise<Outcome<T>> {
  return new Promise((resolve) => {
    const abort = () =>
      resolve(
        failureOutcome({
          code: "DEADLINE",
          definite: false,
          what: "timed out waiting for a response",
          where,
          next: "check 'nodetool status'",
        }),
      );
    signal.addEventListener("abort", abort, { once: true });
    void outcome.then(resolve).finally(() => signal.removeEventListener("abort", abort));
  });
}

function newClient(config: CassandraConnectionConfig): cassandra.Client {
  const { credentials, tls, localDataCenter } = config;
  const { loadBalancing, reconnection, retry, speculativeExecution } = policies;
  return new Client({
    contactPoints: [...config.contactPoints],
    protocolOptions: { port: config.port },
    socketOptions: { connectTimeout: CONNECT_TIMEOUT_MS },
    ...(credentials === null ? {} : { credentials }),
    ...(tls === null ? {} : { sslOptions: tls }),
    policies: {
      loadBalancing:
        localDataCenter === null
          ? new loadBalancing.RoundRobinPolicy()
          : new loadBalancing.DCAwareRoundRobinPolicy(localDataCenter),
      reconnection: new reconnection.ExponentialReconnectionPolicy(RECONNECT_MS.first, RECONNECT_MS.last),
      retry: new retry.FallthroughRetryPolicy(),
      speculativeExecution: new speculativeExecution.NoSpeculativeExecutionPolicy(),
    },
    isMetadataSyncEnabled: false,
    monitorReporting: { enabled: false },
    applicationName: "outlast measure",
  });
}

/** The parts of the driver that its own shutdown misses, and that would keep the process alive. */
interface ClientInternals {
  readonly controlConnection: EventEmitter & { shutdown(): void };
}
interface HostInternals {
  shutdown(waitForPending: boolean): Promise<void>;
}

const controlConnectionOf = (client: cassandra.Client) =>
  (client as unknown as ClientInternals).controlConnection;
const closeHost = (host: cassandra.Host): void => void (host as unknown as HostInternals).shutdown(false);

async function shutDown(client: cassandra.Client): Promise<void> {
  await client.shutdown();
  // A reconnection that is in progress still adds a host.
  controlConnectionOf(client).on("newConnection", () => client.hosts.values().forEach(closeHost));
}

/** Makes no connection before the first use. */
export function createCassandraDriver(config: CassandraConnectionConfig): CassandraDriver {
  const { displayUrl } = config;
  let client = newClient(config);
  let connecting: Promise<Outcome> | null = null;
  let connected = false;
  const cancelled = () =>
    definiteFailure("NOT_SENT", "the request was cancelled before it was sent", displayUrl, "try again");

  async function start(): Promise<Outcome> {
    try {
      await client.connect();
      // After losing every connection, the driver replaces a host without stopping the old one's timers.
      client.on("hostRemove", closeHost);
      connected = true;
      return done(undefined);
    } catch (cause) {
      // After a failed start, `client.shutdown` does nothing, and the control connection may reconnect forever.
      controlConnectionOf(client).shutdown();
      client = newClient(config);
      connecting = null;
      return noCoordinator(cause, config);
    }
  }

  async function connect(signal: AbortSignal): Promise<Outcome> {
    if (signal.aborted) return cancelled();
    if (connected) return done(undefined);
    connecting ??= start();
    const started = await unlessAborted(connecting, signal, displayUrl);
    return started.kind === "done" ? started : failureOutcome(started.failure, true);
  }

  async function send(statement: CassandraStatement): Promise<Outcome<cassandra.types.ResultSet>> {
    const { text, values = [], level = "ONE", pageState } = statement;
    const options = {
      consistency: LEVELS[level],
      serialConsistency: LEVELS[config.serialConsistency],
      hints: values.map(() => "text"),
      isIdempotent: false,
      ...(pageState === undefined ? {} : { pageState }),
    };
    try {
      return done(await client.execute(text, [...values], options));
    } catch (cause) {
      return cause instanceof errors.NoHostAvailableError
        ? noCoordinator(cause, config)
        : failureOutcome(classifyDriverError(cause, statement, displayUrl));
    }
  }

  return {
    async ready(signal) {
      const started = await connect(signal);
      return started.kind === "done"
        ? done(client.hosts.values().map(({ datacenter }) => datacenter))
        : started;
    },
    async execute(statement, signal) {
      const started = await connect(signal);
      if (started.kind !== "done") return started;
      if (signal.aborted) return cancelled();
      return await unlessAborted(send(statement), signal, displayUrl);
    },
    async [Symbol.asyncDispose]() {
      // The driver ignores a shutdown while it is connecting, which its own timeouts bound.
      if (connected) await shutDown(client);
      else void connecting?.then(() => (connected ? shutDown(client) : undefined));
    },
  };
}
