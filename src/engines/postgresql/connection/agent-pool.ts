// Manages the agent's connections to a member. They use Outlast's own database, so that they never block dropping or
// copying another one. If that database was dropped, or the data comes from the first release, they fall back to
// another: the agent's queries work in any database.
import { hostPort } from "../../../core/text/host-port.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { type PostgresqlPool, startPostgresqlPool } from "./pool.ts";
import { serverErrorOf } from "./errors.ts";
import { AGENT_ROLE, LEDGER_DATABASE, OUTLAST_DATABASE } from "../layout.ts";
import { POSTGRESQL_PORTS } from "../ports.ts";

/** template1 comes last, because a connection to it blocks CREATE DATABASE. */
const DATABASES = [OUTLAST_DATABASE, LEDGER_DATABASE, "postgres", "template1"] as const;

/** The SQLSTATEs for a database that does not exist, and for one that does not accept connections. */
const DATABASE_UNAVAILABLE = new Set(["3D000", "55000"]);

export interface PostgresqlAgentPool extends PostgresqlPool {
  /** Switches back to Outlast's own database, once it exists. */
  useOwnDatabase(): void;
}

type MemberEndpoint = Pick<
  MemberSpec,
  "name" | "address" | "listenAddress" | "replicationPort" | "passwordFile"
>;

/** Returns the parameters with which this member connects to another. */
export const postgresqlPeerOptions = (
  source: Pick<MemberSpec, "name" | "address">,
  {
    members,
    replicationPort,
    passwordFile,
    excessRoundTripMs,
  }: Pick<MemberSpec, "members" | "replicationPort" | "passwordFile" | "excessRoundTripMs">,
) => ({
  excessRoundTripMs,
  ...source,
  members,
  ...(replicationPort === undefined ? {} : { replicationPort }),
  ...(passwordFile === undefined ? {} : { passwordFile }),
});

/**
 * Connects as the agent's role: to a local member at its listen address, or to a remote one at its replication port.
 */
export function startAgentRolePool(member: MemberEndpoint, connectionsMax = 2): PostgresqlAgentPool {
  let databaseIndex = 0;
  let current = open(member, OUTLAST_DATABASE, connectionsMax);
  const inFlight = new Set<Promise<unknown>>();
  const closingPools = new Set<Promise<unknown>>();
  /** Switches databases. Queries in progress on the old connections finish first. */
  const switchTo = (to: number) => {
    const old = current;
    const closed = Promise.allSettled(inFlight)
      .then(() => old[Symbol.asyncDispose]())
      .finally(() => closingPools.delete(closed));
    closingPools.add(closed);
    databaseIndex = to;
    current = open(member, DATABASES[databaseIndex] ?? OUTLAST_DATABASE, connectionsMax);
  };
  return {
    async query(query, signal) {
      for (let attempts = 1; ; attempts += 1) {
        const indexAtStart = databaseIndex;
        const pending = current.query(query, signal);
        inFlight.add(pending);
        const reply = await pending;
        inFlight.delete(pending);
        if (!isDatabaseUnavailable(reply) || attempts >= DATABASES.length) return reply;
        if (indexAtStart === databaseIndex) switchTo((databaseIndex + 1) % DATABASES.length); // otherwise another query has already switched
      }
    },
    useOwnDatabase() {
      if (databaseIndex !== 0) switchTo(0);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([current[Symbol.asyncDispose](), ...closingPools]);
    },
  };
}

/** Connects to one specific database, without a fallback. */
export function startDatabasePool(
  member: MemberEndpoint,
  database: string,
  settings: readonly string[] = [],
): PostgresqlPool {
  return open(member, database, 1, settings);
}

function open(
  member: MemberEndpoint,
  database: string,
  connectionsMax: number,
  settings: readonly string[] = [],
): PostgresqlPool {
  const isLocal = member.listenAddress !== undefined;
  const host = member.listenAddress ?? member.address;
  const port = isLocal ? POSTGRESQL_PORTS.readWrite : (member.replicationPort ?? POSTGRESQL_PORTS.readWrite);
  return startPostgresqlPool({
    host,
    port,
    user: AGENT_ROLE,
    database,
    where: `site ${member.name} (${hostPort(host, port)})`,
    connectionsMax,
    settings,
    passwordFile: isLocal ? undefined : member.passwordFile,
  });
}

/** Whether the connection failed because the database is unavailable. No query was sent in that case. */
export function isDatabaseUnavailable(reply: Outcome<unknown>): boolean {
  if (reply.kind !== "failed") return false;
  const { code = "" } = serverErrorOf(reply);
  return reply.failure.code === "NO_CONNECTION" && DATABASE_UNAVAILABLE.has(code);
}
