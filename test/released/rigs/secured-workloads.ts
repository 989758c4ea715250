// What secure-rig.ts needs to know of each kind of workload: how to write to it, and how to inspect it.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createConnection, type RowDataPacket } from "mysql2/promise";
import { rootSessions } from "../../engines/mariadb/rigs/rig-sites.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { type ClientProcess, startClientProcess } from "../../support/rig/client-process.ts";
import type { RigSiteName } from "../../support/rig/sites.ts";
import type { WriteAttempt } from "../../support/rig/two-clients.ts";
import {
  administer,
  type ApplicationWrite,
  createUserDatabases,
  startApplication,
  USER_DATABASES,
  USER_PASSWORD,
} from "../../support/rig/user-databases.ts";

export type Write = Pick<ApplicationWrite, "id" | "site" | "atMs">;

export interface SecuredWorkload {
  startWriting(primary: RigSiteName, onWritten: (write: Write) => void): Promise<ClientProcess>;
  missingAt(site: RigSiteName, ids: readonly string[]): Promise<number>;
  /** One entry for each standby. */
  replicationIsEncrypted(primary: RigSiteName, standbys: readonly RigSiteName[]): Promise<boolean[]>;
  /** `passwordFile` is the content of a site's file from before the change. */
  hasPassword(site: RigSiteName, passwordFile: string): Promise<boolean>;
}

export const passwordFileAt = (directory: string, site: RigSiteName) =>
  readFile(join(directory, site, "engine.password"), "utf8");

const countMissing = (ids: readonly string[], rows: readonly Record<string, unknown>[]): number => {
  const present = new Set(rows.map(({ id }) => String(id)));
  return ids.filter((id) => !present.has(id)).length;
};

export const postgresqlWorkload = ({ directory }: RigAgents): SecuredWorkload => ({
  async startWriting(primary, onWritten) {
    await createUserDatabases(directory, primary);
    return await startApplication(onWritten);
  },
  async missingAt(site, ids) {
    const results = await Promise.all(
      USER_DATABASES.map((name) => administer(directory, site, name, "TABLE notes")),
    );
    return countMissing(
      ids,
      results.flatMap(({ rows }) => rows),
    );
  },
  async replicationIsEncrypted(primary) {
    const senders = "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)";
    return (await administer(directory, primary, "postgres", senders)).rows.map(({ ssl }) => ssl === true);
  },
  hasPassword: async (site, passwordFile) => (await passwordFileAt(directory, site)) === passwordFile,
});

/** A volume runs the sample ledger. `writer` is the command line of its client. */
export const volumeWorkload = (agents: RigAgents, writer: readonly string[]): SecuredWorkload => ({
  ...postgresqlWorkload(agents),
  startWriting: (_primary, onWritten) =>
    startClientProcess<WriteAttempt>(writer, ({ outcome, key, site, doneMs }) => {
      if (outcome === "ok") onWritten({ id: key, site, atMs: doneMs });
    }),
  missingAt: async (site, ids) => (await agents.missing(site, ids)).length,
  replicationIsEncrypted: async () => [],
});

export function mariadbWorkload({ directory }: RigAgents): SecuredWorkload {
  const root = rootSessions(directory);
  async function rowsAt(site: RigSiteName, text: string): Promise<RowDataPacket[]> {
    const connection = await root.connect(site);
    try {
      return (await connection.query<RowDataPacket[]>(text))[0];
    } finally {
      await connection.end();
    }
  }
  return {
    async startWriting(primary, onWritten) {
      await root.administer(
        primary,
        `CREATE USER app IDENTIFIED BY '${USER_PASSWORD.replaceAll("'", "''")}'`,
        ...USER_DATABASES.flatMap((name) => [
          `CREATE DATABASE ${name}`,
          `CREATE TABLE ${name}.notes (id VARCHAR(40) PRIMARY KEY)`,
          `GRANT ALL ON ${name}.* TO app`,
        ]),
      );
      const rig = fileURLToPath(new URL("../../engines/mariadb/rigs/user-databases-rig.ts", import.meta.url));
      return await startClientProcess<Write>([process.execPath, rig, "write"], onWritten);
    },
    missingAt: async (site, ids) =>
      countMissing(
        ids,
        await rowsAt(site, USER_DATABASES.map((name) => `SELECT id FROM ${name}.notes`).join(" UNION ")),
      ),
    async replicationIsEncrypted(primary, standbys) {
      const open =
        "SELECT 1 FROM mysql.user WHERE User REGEXP '^(outlast$|replica-|joining-)' AND BINARY ssl_type <> 'X509'";
      // The agent has two accounts for its own server.
      const isRequired = (await rowsAt(primary, open)).length === 2;
      const statuses = await Promise.all(standbys.map((site) => rowsAt(site, "SHOW SLAVE STATUS")));
      return statuses.map(([status]) => isRequired && status?.["Master_SSL_Allowed"] === "Yes");
    },
    hasPassword: (site, passwordFile) =>
      createConnection({
        socketPath: join(directory, site, "member", "socket", "mariadb.sock"),
        user: "outlast",
        password: /^password=(.+)$/m.exec(passwordFile)?.[1] ?? "",
      }).then(
        (connection) => connection.end().then(() => true),
        (cause: { code?: string }) =>
          cause.code === "ER_ACCESS_DENIED_ERROR" ? false : Promise.reject(cause),
      ),
  };
}
