// The primary subscribes to an outside publisher, which never sends a confirmed change again.
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { startPostgresqlServer } from "../../../engines/targets/servers/postgresql-server.ts";
import { RIG_ADDRESS, type RigSiteName } from "../../../support/rig/sites.ts";
import { until } from "../../../support/until.ts";
import { STATUS_INTERVAL_MS } from "../checks.ts";
import type { Cluster } from "../cluster.ts";
import { findingsOf } from "../remedies.ts";
import type { Hazard } from "../workload.ts";
import { Violation } from "../world.ts";

const NAME = "hazard_subscription";
const TABLE = "create table subscribed (id int primary key)";
const ROWS = 100;
const WITHIN_MS = 90_000;
const PUBLISHER_PORT = 5_499;

/**
 * By default a subscription does not wait for standbys, which status must report. After the printed remedy, every published row must
 * survive the step. `run` executes SQL in a database that the model does not cover.
 */
export async function subscriptionHazard(
  cluster: Cluster,
  primary: RigSiteName,
  run: (site: RigSiteName, sql: string) => Promise<string[]>,
): Promise<Hazard> {
  // The timeout frees the slot of a subscriber that has lost power.
  const settings = ["wal_level=logical", "wal_sender_timeout=10s", "listen_addresses=*"];
  const publisher = await startPostgresqlServer("127.0.0.1", PUBLISHER_PORT, settings);
  await appendFile(join(publisher.data, "pg_hba.conf"), "host all admin samenet trust\n");
  await publisher.sql(`select pg_reload_conf(); ${TABLE}; create publication rows for table subscribed`);
  const source = `host=${RIG_ADDRESS} port=${PUBLISHER_PORT} user=admin dbname=postgres`;
  await run(primary, TABLE);
  await run(
    primary,
    `create subscription ${NAME} connection '${source}' publication rows with (copy_data = false)`,
  );

  const isReported = async () =>
    findingsOf(await cluster.status()).some((line) => line.includes(`subscription ${NAME} do not wait`));
  await until("status reports the subscription", WITHIN_MS, isReported, STATUS_INTERVAL_MS);
  await run(primary, `alter subscription ${NAME} set (synchronous_commit = on)`);
  await until("the remedy ends the report", WITHIN_MS, async () => !(await isReported()), STATUS_INTERVAL_MS);
  return {
    named: new RegExp(NAME),
    weakensCommits: false,
    provoke: async () =>
      void (await publisher.sql(`insert into subscribed select generate_series(1, ${ROWS})`)),
    async remove(site) {
      // Changes arrive in order, so a row that is missing after the last one is lost.
      await publisher.sql("insert into subscribed values (0)");
      const ids = await until(`${site} receives the publisher's changes`, WITHIN_MS, async () => {
        const found = await run(site, "select id from subscribed");
        return found.includes("0") && found;
      });
      if (ids.length !== ROWS + 1)
        throw new Violation(`${site} lacks ${ROWS + 1 - ids.length} published rows`);
      await run(site, `drop subscription ${NAME}`);
      await run(site, "drop table subscribed");
      await publisher[Symbol.asyncDispose]();
    },
  };
}
