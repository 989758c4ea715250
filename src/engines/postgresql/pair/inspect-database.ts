// Collects the facts about a database that matter for an active/active pair (findings.ts), whoever manages it. It only
// reads.
import * as z from "zod";
import { OutlastError, orThrow } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { TargetOptions } from "../../contracts/engine.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { destroyPostgresqlClient, postgresqlDialer } from "../target/connect.ts";
import { resolveLibpqConfig } from "../target/connection-config.ts";
import { postgresqlConnectFailure } from "../target/errors.ts";
import type { PairDatabase } from "./findings.ts";

const USERS = "n.nspname NOT LIKE 'pg\\_%' AND n.nspname NOT IN ('information_schema', 'outlast')";

/** Available since PostgreSQL 15. */
const ERRORS =
  "(SELECT coalesce(sum(apply_error_count), 0) FROM pg_stat_subscription_stats WHERE subid = own.oid)";

const factsSql = (major: number) => `SELECT json_build_object(
  'versionNumber', current_setting('server_version_num')::int,
  'walLevel', current_setting('wal_level'),
  'tables', (SELECT coalesce(json_agg(json_build_object('name', n.nspname || '.' || c.relname,
      'hasKey', EXISTS (SELECT FROM pg_index AS i WHERE i.indrelid = c.oid AND i.indisprimary)) ORDER BY 1), '[]')
      FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
      WHERE c.relkind = 'r' AND c.relpersistence = 'p' AND ${USERS}),
  'sequences', (SELECT coalesce(json_agg(json_build_object('column', n.nspname || '.' || c.relname || '.' || a.attname,
      'increment', s.seqincrement, 'next', coalesce(pg_sequence_last_value(s.seqrelid) + s.seqincrement, s.seqstart)::text)), '[]')
      FROM pg_sequence AS s
      JOIN pg_depend AS d ON d.objid = s.seqrelid AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
      JOIN pg_class AS c ON c.oid = d.refobjid JOIN pg_namespace AS n ON n.oid = c.relnamespace
      JOIN pg_attribute AS a ON a.attrelid = c.oid AND a.attnum = d.refobjsubid
      WHERE ${USERS} AND EXISTS (SELECT FROM pg_index AS i WHERE i.indrelid = c.oid AND i.indisunique AND a.attnum = ANY (i.indkey))),
  'subscriptions', (SELECT coalesce(json_agg(json_build_object('name', own.subname, 'enabled', own.subenabled,
      'errors', ${major >= 15 ? ERRORS : "0"})), '[]') FROM pg_subscription AS own
      WHERE own.subdbid = (SELECT oid FROM pg_database WHERE datname = current_database()))
)::text AS seen`;

const factsRow = z.object({
  versionNumber: z.number(),
  walLevel: z.string(),
  tables: z.array(z.object({ name: z.string(), hasKey: z.boolean() })),
  sequences: z.array(z.object({ column: z.string(), increment: z.number(), next: z.string() })),
  subscriptions: z.array(z.object({ name: z.string(), enabled: z.boolean(), errors: z.number() })),
});

const WITHIN_MS = 10_000;
/** The number of clock samples. The fastest round trip is the most accurate. */
const CLOCK_SAMPLES = 5;

/** Throws OutlastError if the database cannot be reached or queried. */
export async function inspectPairDatabase(options: TargetOptions, clock: Clock): Promise<PairDatabase> {
  const where = redactedUrl(options.url);
  const config = await resolveLibpqConfig(options);
  const signal = AbortSignal.timeout(WITHIN_MS);
  const { client } = orThrow(await postgresqlDialer(config, where, postgresqlConnectFailure)(signal));
  const abort = () => destroyPostgresqlClient(client);
  signal.addEventListener("abort", abort, { once: true });
  try {
    const version = await client.query<{ major: number }>(
      "SELECT current_setting('server_version_num')::int / 10000 AS major",
    );
    const { rows } = await client.query<{ seen: string }>(factsSql(version.rows[0]?.major ?? 0));
    const facts = factsRow.parse(JSON.parse(rows[0]?.seen ?? "null"));
    const clocks = [];
    for (let sample = 0; sample < CLOCK_SAMPLES; sample += 1) {
      const fromMs = clock.nowMs();
      const localWallMs = Date.parse(clock.wall());
      const result = await client.query<{ ms: string }>(
        "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::text AS ms",
      );
      const tookMs = clock.nowMs() - fromMs;
      clocks.push({
        clockMs: Number(result.rows[0]?.ms) - localWallMs - tookMs / 2,
        clockUncertaintyMs: tookMs / 2,
      });
    }
    const best = clocks.toSorted((a, b) => a.clockUncertaintyMs - b.clockUncertaintyMs)[0];
    if (best === undefined) throw new RangeError("the server's clock was not sampled");
    return { where, ...facts, ...best };
  } catch (cause) {
    if (cause instanceof OutlastError || cause instanceof RangeError) throw cause;
    throw new OutlastError(
      {
        code: "DATABASE_NOT_READ",
        definite: true,
        what: `could not query the database: ${errorMessage(cause)}`,
        where,
        next: "check that the role can read pg_subscription, or connect as a superuser",
        cause,
      },
      3,
    );
  } finally {
    signal.removeEventListener("abort", abort);
    destroyPostgresqlClient(client);
  }
}
