// What the rigs in this directory need of their sites: root sessions on the servers, and the agents' problems.
import { join } from "node:path";
import { createConnection, type RowDataPacket } from "mysql2/promise";
import type { RigAgents } from "../../../support/rig/agents.ts";
import { type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";

export const standbysOf = (primary: RigSiteName) =>
  RIG_SITES.filter((site) => site !== primary) as [RigSiteName, RigSiteName];

export function rootSessions(directory: string) {
  const connect = (site: RigSiteName) =>
    createConnection({ socketPath: join(directory, site, "member", "socket", "mariadb.sock"), user: "root" });
  /** Runs the statements, and returns the first value of the last result. */
  async function administer(site: RigSiteName, ...statements: string[]): Promise<unknown> {
    const connection = await connect(site);
    try {
      let rows: RowDataPacket[] = [];
      for (const text of statements) [rows] = await connection.query<RowDataPacket[]>(text);
      return Object.values(rows[0] ?? {})[0];
    } finally {
      await connection.end();
    }
  }
  return { connect, administer };
}

export const problemAt = (agents: RigAgents, site: RigSiteName, wanted: string) =>
  until(`${site} reports ${wanted}`, 30_000, async () =>
    ((await agents.status(site))?.recovery?.readiness?.problems ?? []).some(({ code }) => code === wanted),
  );
