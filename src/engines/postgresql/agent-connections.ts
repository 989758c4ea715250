// The agent's connections to a member: to Outlast's own database, so that they stand in the way of nobody who drops or copies another
// one. Where it is missing, which a person can bring about, or in data of the first release, another one has to do: what the agent asks
// can be asked in each.
import type { Outcome } from "../../domain/outcome.ts";
import type { MemberSpec } from "../contract.ts";
import { type Connections, startConnections } from "./connections.ts";
import { errorOf } from "./failures.ts";
import { AGENT_ROLE, APPLICATION_DATABASE, OWN_DATABASE } from "./layout.ts";
import { POSTGRESQL_PORTS } from "./ports.ts";

/** template1 last: nobody can make a database while somebody is connected to it. */
const DATABASES = [OWN_DATABASE, APPLICATION_DATABASE, "postgres", "template1"] as const;

/** SQLSTATE of a connection to a database that is not there, and of one that lets nobody in. */
const NOT_THERE = new Set(["3D000", "55000"]);

export interface AgentConnections extends Connections {
  /** There is a database of Outlast's own: from now on that one is asked. */
  goHome(): void;
}

type To = Pick<MemberSpec, "name" | "address" | "listenAddress" | "replicationPort" | "passwordFile">;

/** Another member, as this one reaches it. */
export const peerOf = (
  source: Pick<MemberSpec, "name" | "address">,
  {
    members,
    replicationPort,
    passwordFile,
  }: Pick<MemberSpec, "members" | "replicationPort" | "passwordFile">,
) => ({
  ...source,
  members,
  ...(replicationPort === undefined ? {} : { replicationPort }),
  ...(passwordFile === undefined ? {} : { passwordFile }),
});

/** As the agent's role: to a member of this machine where it listens itself, to another one by the door for members. */
export function startAgentConnections(member: To, connectionsMax = 2): AgentConnections {
  let at = 0;
  let current = open(member, OWN_DATABASE, connectionsMax);
  const underWay = new Set<Promise<unknown>>();
  const leaving = new Set<Promise<unknown>>();
  /** What is under way over the old ones comes to its end first. */
  const move = (to: number) => {
    const old = current;
    const left = Promise.allSettled(underWay)
      .then(() => old[Symbol.asyncDispose]())
      .finally(() => leaving.delete(left));
    leaving.add(left);
    at = to;
    current = open(member, DATABASES[at] ?? OWN_DATABASE, connectionsMax);
  };
  return {
    async query(query, signal) {
      for (let tried = 1; ; tried += 1) {
        const from = at;
        const asked = current.query(query, signal);
        underWay.add(asked);
        const answer = await asked;
        underWay.delete(asked);
        if (!isNotThere(answer) || tried >= DATABASES.length) return answer;
        if (from === at) move((at + 1) % DATABASES.length); // else another query has moved on already
      }
    },
    goHome() {
      if (at !== 0) move(0);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([current[Symbol.asyncDispose](), ...leaving]);
    },
  };
}

/** To one database, whether it is there or not. */
export function openDatabase(member: To, database: string): Connections {
  return open(member, database, 1);
}

function open(member: To, database: string, connectionsMax: number): Connections {
  const here = member.listenAddress !== undefined;
  const host = member.listenAddress ?? member.address;
  const port = here ? POSTGRESQL_PORTS.readWrite : (member.replicationPort ?? POSTGRESQL_PORTS.readWrite);
  return startConnections({
    host,
    port,
    user: AGENT_ROLE,
    database,
    where: `site ${member.name} (${host}:${port})`,
    connectionsMax,
    passwordFile: here ? undefined : member.passwordFile,
  });
}

/** Nothing was asked then. */
export function isNotThere(asked: Outcome<unknown>): boolean {
  if (asked.kind !== "failed") return false;
  const { code = "" } = errorOf(asked);
  return asked.failure.code === "NO_CONNECTION" && NOT_THERE.has(code);
}
