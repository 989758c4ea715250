// Ordinary uses of MariaDB that can weaken or break replication.
import type { RowDataPacket } from "mysql2/promise";
import { SMALL_SERVER_OPTIONS, startMysqlServer } from "../../../engines/targets/servers/mysql-server.ts";
import { RIG_ADDRESS, rigAddressOf, type RigSiteName } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";
import type { Cluster } from "../cluster.ts";
import type { Hazard } from "../workload.ts";
import { Violation } from "../world.ts";
import { cancelledCommitHazard } from "./cancelled-commit.ts";

/** Runs statements as the account "dba", and returns the rows of the last. */
export type MariadbSession = (site: RigSiteName, ...statements: string[]) => Promise<RowDataPacket[]>;
type AddHazard = (
  asDba: MariadbSession,
  primary: RigSiteName,
  password: string,
  cluster: Cluster,
) => Promise<Hazard>;

const CONNECTS_WITHIN_MS = 30_000;
const NO_SUCH_QUERY = 1957;

/** A user's own semi-synchronous replica, which acknowledges commits and stores none of them. */
const foreignReplica: AddHazard = async (asDba, primary, password) => {
  const replica = await startMysqlServer(RIG_ADDRESS, [
    ...SMALL_SERVER_OPTIONS,
    "server-id=999",
    "rpl-semi-sync-slave-enabled=ON",
    "replicate-wild-do-table=nothing.%",
  ]);
  const [row] = await asDba(primary, "SELECT @@gtid_binlog_pos AS position");
  await replica.sql(
    `SET GLOBAL gtid_slave_pos = '${String(row?.["position"])}'`,
    `CHANGE MASTER TO MASTER_HOST = '${rigAddressOf(primary)}', MASTER_USER = 'dba', MASTER_PASSWORD = '${password}',
      MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_SSL = 0`,
    "START SLAVE IO_THREAD",
  );
  // Outlast may turn it away, which ends in an error.
  await until("the foreign replica has tried to connect", CONNECTS_WITHIN_MS, async () => {
    const [state] = await replica.sql("SHOW SLAVE STATUS");
    return state?.["Slave_IO_Running"] === "Yes" || Number(state?.["Last_IO_Errno"]) !== 0;
  });
  return { named: /foreign|\bdba\b/i, weakensCommits: true, remove: () => replica.stop() };
};

/** A restart empties the table, on that server only. Its rows are a documented loss, but replication must go on. */
const memoryTable: AddHazard = async (asDba, primary) => {
  await asDba(
    primary,
    "CREATE TABLE shop.hazard_memory (id int PRIMARY KEY, n int) ENGINE = MEMORY",
    "INSERT INTO shop.hazard_memory VALUES (1, 0)",
  );
  return {
    named: /hazard_memory/,
    weakensCommits: false,
    async harm(site) {
      await asDba(site, "UPDATE shop.hazard_memory SET n = n + 1");
      return []; // The next check finds an applier that has stopped.
    },
    remove: async (site) => void (await asDba(site, "DROP TABLE IF EXISTS shop.hazard_memory")),
  };
};

/** Runs on the server, because most waits end before a second round trip could cancel them. */
const CANCEL_WAITING_WRITES = `BEGIN NOT ATOMIC
  DECLARE CONTINUE HANDLER FOR ${NO_SUCH_QUERY} SET @cancelled = @cancelled - 1;
  SET @cancelled = 0;
  FOR waiting IN (SELECT QUERY_ID AS id FROM information_schema.PROCESSLIST WHERE USER = 'writer' AND STATE LIKE 'Waiting for semi-sync ACK%') DO
    KILL QUERY ID waiting.id;
    SET @cancelled = @cancelled + 1;
  END FOR;
END`;

const cancelledCommit: AddHazard = async (asDba, primary, _password, cluster) =>
  cancelledCommitHazard(cluster, true, async () => {
    const [row] = await asDba(primary, CANCEL_WAITING_WRITES, "SELECT @cancelled AS cancelled");
    return Number(row?.["cancelled"]);
  });

/** A transaction manager has prepared a transaction, and commits it on whichever site is the primary afterwards. */
const preparedXa: AddHazard = async (asDba, primary) => {
  await asDba(primary, "CREATE TABLE shop.hazard_xa (id int PRIMARY KEY)");
  await asDba(
    primary,
    "XA START 'hazard'",
    "INSERT INTO shop.hazard_xa VALUES (1)",
    "XA END 'hazard'",
    "XA PREPARE 'hazard'",
  );
  return {
    named: /BACKUP_XA_PREPARED/,
    weakensCommits: false,
    async remove(site) {
      const rows = await asDba(site, "XA COMMIT 'hazard'", "SELECT id FROM shop.hazard_xa");
      if (rows.length !== 1) throw new Violation(`the prepared transaction's row is missing on ${site}`);
      await asDba(site, "DROP TABLE shop.hazard_xa");
    },
  };
};

export const MARIADB_HAZARDS: Readonly<Record<string, AddHazard>> = {
  "foreign replica": foreignReplica,
  "MEMORY table": memoryTable,
  "cancelled commit": cancelledCommit,
  "prepared XA transaction": preparedXa,
};
