// MariaDB with user databases, on the schema and the changes of the backup histories.
import { join } from "node:path";
import { type Connection, createConnection, type RowDataPacket } from "mysql2/promise";
import { orThrow } from "../../../../src/core/outcome.ts";
import { MARIADB_PORTS } from "../../../../src/engines/mariadb/ports.ts";
import { provisionMariadb } from "../../../../src/engines/mariadb/provision.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import type { Random } from "../../../../src/platform/runtime/random.ts";
import { CHANGES as BACKUP_CHANGES, SCHEMA } from "../../../engines/mariadb/backup/model/changes.ts";
import { LENIENT } from "../../../engines/mariadb/backup/model/column-types.ts";
import { contentsOf } from "../../../engines/mariadb/backup/model/contents.ts";
import { queryAsRoot } from "../../../engines/targets/servers/mysql-server.ts";
import { progress } from "../../../support/provisioning.ts";
import { rigAddressOf, type RigSiteName } from "../../../support/rig/sites.ts";
import { rigMemberDirectory } from "../../../support/rig/user-databases.ts";
import { type Workload, WRITE_MAX_MS } from "../workload.ts";
import { MARIADB_HAZARDS, type MariadbSession } from "./mariadb-hazards.ts";

const PASSWORD = "secret";
const STATEMENT_MAX_MS = 90_000;
const PROVISION_MAX_MS = 600_000;
/** A value that nearly fills the default max_allowed_packet of 16 MiB. */
const LARGE_VALUE_BYTES = 16_000_000;
/** The lines of Outlast's heartbeat and epoch tables, and of the numbered writes and the hazards, which are checked separately. */
const UNMODELLED = /^(outlast\.(life|confirm|epochs|timelines)|clients\.writes|(shop\.)?hazard_\w+) \| /;
/** The agent stores the names of disabled events here. */
const RECORDS = /^outlast\.kept \| /;

const ACCOUNTS = [
  ...["dba", "app", "writer"].map((user) => `CREATE USER ${user}@'%' IDENTIFIED BY '${PASSWORD}'`),
  "GRANT ALL ON *.* TO dba@'%' WITH GRANT OPTION",
  "GRANT PROXY ON app@'%' TO dba@'%' WITH GRANT OPTION",
  "CREATE DATABASE shop",
  "GRANT SELECT, EXECUTE, ALTER ROUTINE ON shop.* TO app@'%'",
  "CREATE DATABASE clients",
  "GRANT INSERT ON clients.* TO writer@'%'",
];

/** Engines other than InnoDB promise nothing in a crash, so their tables are filled once and closed. Clones must still copy them. */
const TABLES = [
  "CREATE TABLE clients.writes (id int PRIMARY KEY, payload mediumtext)",
  "CREATE TABLE shop.large (id int PRIMARY KEY, value longblob)",
  ...["MyISAM", "Aria", "CSV"].flatMap((engine) => [
    `CREATE TABLE shop.in_${engine} (n int NOT NULL, d double NOT NULL, t text NOT NULL) ENGINE = ${engine}`,
    `INSERT INTO shop.in_${engine} VALUES (1, 0.30000000000000004e0, 'a "b", c')`,
  ]),
];

/** No dump tool can copy a view whose table is gone. Only half of the histories have one, because a clone that fails on it hides other faults. */
const INVALID_VIEW = [
  "CREATE TABLE shop.dropped (n int)",
  "CREATE VIEW shop.invalid AS SELECT n FROM shop.dropped",
  "DROP TABLE shop.dropped",
];

const CHANGES: Readonly<Record<string, (serial: number, random: Random) => readonly string[]>> = {
  ...BACKUP_CHANGES,
  largeValue: (serial) => [
    "DELETE FROM shop.large",
    `INSERT INTO shop.large VALUES (${serial}, REPEAT(x'00ff', ${LARGE_VALUE_BYTES / 2}))`,
  ],
  // With automatic_sp_privileges, a replica grants the routine to its definer, although the primary does not.
  otherDefiner: (serial) => [`CREATE DEFINER = writer@'%' PROCEDURE shop.defined${serial}() SELECT 1`],
  // The GTID domain is a session variable, and MariaDB recommends another one for a long ALTER TABLE.
  otherDomain: (serial) => ["SET SESSION gtid_domain_id = 1", `ALTER TABLE shop.xa COMMENT '${serial}'`],
};

/** Connects to the client port, so that the fence applies. */
async function runAs(user: string, site: RigSiteName, statements: readonly string[], limitMs: number) {
  const connection = await createConnection({
    host: rigAddressOf(site),
    port: MARIADB_PORTS.readWrite,
    user,
    password: PASSWORD,
    charset: "utf8mb4",
    connectTimeout: limitMs,
  });
  try {
    let rows: RowDataPacket[] = [];
    for (const sql of statements) [rows] = await connection.query<RowDataPacket[]>({ sql, timeout: limitMs });
    return rows;
  } finally {
    connection.destroy();
  }
}

/** A replica disables its events, so their state is compared on the primary only. */
const withoutEventState = (contents: readonly string[]) =>
  contents.map((line) => line.replace(/ \| (ENABLED|DISABLED|SLAVESIDE_DISABLED) \| /, " | "));

const asDba: MariadbSession = (site, ...statements) => runAs("dba", site, statements, STATEMENT_MAX_MS);

export const MARIADB_WORKLOAD: Workload = {
  profile: {
    standbys: ["standby", "third"],
    changes: Object.keys(CHANGES),
    hazards: Object.keys(MARIADB_HAZARDS),
    lags: ["applier", "applier", "network"],
  },
  example: "mariadb-synchronous",
  rpoMs: 0,
  async provision(version) {
    const options = { cacheDirectory: defaultCacheDirectory(), progress };
    orThrow(await provisionMariadb(version, AbortSignal.timeout(PROVISION_MAX_MS), options));
  },
  changePlan: (plan) => ({
    ...plan,
    workload: { ...plan.workload, databases: "yours", expendable: ["table shop.*"] },
    balancer: { ...plan.balancer, port: MARIADB_PORTS.readWrite },
  }),
  async open(cluster, primary, random) {
    const { directory } = cluster;
    const socketOf = (site: RigSiteName) =>
      join(rigMemberDirectory(directory, site), "socket", "mariadb.sock");
    await queryAsRoot(socketOf(primary), ACCOUNTS);
    await asDba(primary, LENIENT, ...SCHEMA, ...TABLES, ...random.pick([[], INVALID_VIEW]), "FLUSH TABLES");
    return {
      async write(site, id, payload) {
        await runAs(
          "writer",
          site,
          [`INSERT INTO clients.writes VALUES (${id}, '${payload}')`],
          WRITE_MAX_MS,
        );
      },
      async change(site, kind, serial) {
        const statements = CHANGES[kind]?.(serial, random);
        if (statements === undefined) throw new RangeError(kind);
        await asDba(site, LENIENT, ...statements);
      },
      async read(site, isPrimary) {
        const rows = await queryAsRoot(socketOf(site), [
          "SELECT id, MD5(payload) AS sum FROM clients.writes",
        ]);
        const lines = (await contentsOf(socketOf(site))).filter((line) => !UNMODELLED.test(line));
        const contents = lines.filter((line) => !RECORDS.test(line));
        return {
          writes: new Map(rows.map((row) => [Number(row["id"]), String(row["sum"])])),
          contents: isPrimary ? contents : withoutEventState(contents),
          records: lines.filter((line) => RECORDS.test(line)),
        };
      },
      onStandby: withoutEventState,
      // As a long report would.
      async holdApplier(site) {
        const reader: Connection = await createConnection({ socketPath: socketOf(site), user: "root" });
        reader.on("error", () => reader.destroy()); // The server may be killed, which also releases the lock.
        await reader.query({ sql: "LOCK TABLES clients.writes READ", timeout: STATEMENT_MAX_MS });
        return async () => reader.destroy();
      },
      addHazard(site, kind) {
        const add = MARIADB_HAZARDS[kind];
        if (add === undefined) throw new RangeError(kind);
        return add(asDba, site, PASSWORD, cluster);
      },
    };
  },
};
