// Assembles the driver for Apache Cassandra, with one node per site.
import { join } from "node:path";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import type { Engine, ActiveActiveReplication } from "../contracts/engine.ts";
import { cassandraEngineClient } from "./client.ts";
import { cassandraLaunch } from "./launch.ts";
import { attachCassandra } from "./member.ts";
import { provisionCassandra, type CassandraProvisionOptions } from "./provision.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { type CassandraPool, startCassandraPool } from "./connections.ts";
import { repairCassandra } from "./repair.ts";
import { cassandraSchema } from "./schema.ts";

const QUERY_TIMEOUT_MS = 1_500;
/** The first node is still in JIT warm-up while it creates the tables. */
const SCHEMA_TIMEOUT_MS = 30_000;
const RETRY_MS = 500;

const isResponding = async (connections: CassandraPool, signal: AbortSignal): Promise<boolean> => {
  const query = { text: "SELECT key FROM system.local", consistency: "LOCAL_ONE", readOnly: true } as const;
  const asked = await withTimeout(QUERY_TIMEOUT_MS, signal, (limit) => connections.query(query, limit));
  return asked.kind === "done";
};

/** Prepares the nodes to serve as one cluster. Whichever site starts first creates the ledger's tables. */
const cassandraActiveActive = (clock: Clock): ActiveActiveReplication => ({
  tellsLater: true,
  repair: repairCassandra,
  async standing(member, signal) {
    const sinceMs = clock.nowMs();
    for (const other of member.members) {
      if (other.name === member.name) continue;
      await using there = startCassandraPool(other, 1);
      if (await isResponding(there, signal)) return { kind: "known", value: "added", atMs: clock.nowMs() };
    }
    return { kind: "unknown", reason: "no Cassandra node at another site responds", sinceMs };
  },
  async keep(member, _plan, log, signal) {
    await using own = startCassandraPool(member, 1);
    const statements = cassandraSchema(member);
    let told = "";
    for (let made = 0; made < statements.length && !signal.aborted; ) {
      const text = statements[made] ?? "";
      const asked = await withTimeout(SCHEMA_TIMEOUT_MS, signal, (limit) =>
        own.query({ text, consistency: "LOCAL_ONE" }, limit),
      );
      if (asked.kind === "done") made += 1;
      else {
        // Each statement is idempotent, so it can be retried whatever its outcome was.
        const { code, what } = asked.failure;
        if (code !== "NO_CONNECTION" && what !== told)
          log.warning(`could not create the ledger tables: ${what}`);
        told = what;
        await clock.sleep(RETRY_MS, signal);
      }
    }
    if (!signal.aborted) log.info("the ledger tables are ready");
  },
});

export function cassandraEngine(options: CassandraProvisionOptions & { readonly clock?: Clock }): Engine {
  const clock = options.clock ?? systemClock;
  return {
    kind: "cassandra",
    provision: (version, signal) => provisionCassandra(version, signal, options),
    launch: cassandraLaunch,
    hasData: async (dataFolder) => (await listDirectory(join(dataFolder, "data", "system"))).length > 0,
    attach: (member) => attachCassandra(member, clock),
    client: cassandraEngineClient,
    exchange: cassandraActiveActive(clock),
  };
}
