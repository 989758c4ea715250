// Helpers for plans with user databases: an administrator who connects over the member's local socket, and an
// application with two databases that reconnects.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import pg from "pg";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { startClientProcess } from "./client-process.ts";
import type { RigAgentsOptions } from "./agents.ts";
import type { RigSiteName } from "./sites.ts";

export const USER_PASSWORD = "it's 100% $ecret";
export const USER_DATABASES = ["shop", "books"] as const;

export interface ApplicationWrite {
  readonly id: string;
  readonly database: string;
  readonly site: string;
  readonly atMs: number;
}

export const withUserDatabases = (plan: Plan): Plan => ({
  ...plan,
  workload: { ...plan.workload, databases: "yours" },
  balancer: { ...plan.balancer, port: 5432 },
});

/** Options for `startRigAgents`: the example plan with user databases. */
export const USER_DATABASE_AGENTS: RigAgentsOptions = {
  frontend: false,
  listRole: [],
  change: withUserDatabases,
};

export const rigMemberDirectory = (directory: string, site: RigSiteName) => join(directory, site, "member");

export async function administer(
  directory: string,
  site: RigSiteName,
  database: string,
  ...statements: string[]
): Promise<pg.QueryResult> {
  const host = join(rigMemberDirectory(directory, site), "socket");
  const client = new pg.Client({ host, user: "postgres", database });
  client.on("error", () => undefined); // the next query reports the error
  await client.connect();
  try {
    let last: pg.QueryResult | null = null;
    for (const text of statements) last = await client.query(text);
    return last as pg.QueryResult;
  } finally {
    await client.end();
  }
}

/** Returns the site's max_connections, or 0 if the server does not respond. */
export async function maxConnectionsOf(directory: string, site: RigSiteName): Promise<number> {
  const queryResult = await administer(directory, site, "postgres", "SHOW max_connections").catch(() => null);
  return Number(queryResult?.rows[0]?.["max_connections"] ?? 0);
}

export async function createUserDatabases(directory: string, at: RigSiteName): Promise<void> {
  await administer(
    directory,
    at,
    "postgres",
    `CREATE ROLE app LOGIN PASSWORD '${USER_PASSWORD.replaceAll("'", "''")}'`,
    ...USER_DATABASES.map((name) => `CREATE DATABASE ${name} OWNER app`),
  );
  for (const database of USER_DATABASES)
    await administer(
      directory,
      at,
      database,
      "CREATE TABLE notes (id text PRIMARY KEY)",
      "ALTER TABLE notes OWNER TO app",
    );
}

/**
 * Starts an application that writes continuously to both databases, at whichever site accepts writes (test/engines/postgresql/rigs/user-databases-rig.ts).
 */
export const startApplication = (
  onWritten: (one: ApplicationWrite) => void,
  role: "write" | "writeAtEachSite" = "write",
) => {
  const rig = fileURLToPath(new URL("../../engines/postgresql/rigs/user-databases-rig.ts", import.meta.url));
  return startClientProcess<ApplicationWrite>([process.execPath, rig, role], onWritten);
};

export function longestGapMs(ones: readonly Pick<ApplicationWrite, "atMs">[]): number {
  const times = ones.map(({ atMs }) => atMs).sort((a, b) => a - b);
  return Math.round(Math.max(...times.slice(1).map((atMs, index) => atMs - (times[index] ?? atMs))));
}
