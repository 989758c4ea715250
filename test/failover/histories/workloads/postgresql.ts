// PostgreSQL with user databases, on the statements and the digest of the backup histories.
import { join } from "node:path";
import pg from "pg";
import { orThrow } from "../../../../src/core/outcome.ts";
import { POSTGRESQL_PORTS } from "../../../../src/engines/postgresql/ports.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { DIGEST_FUNCTION, DIGEST_QUERY } from "../../../engines/postgresql/backup/model/server.ts";
import {
  changeRows,
  changeSchema,
  insertRows,
  type StatementSource,
  TABLES,
} from "../../../engines/postgresql/backup/model/statements.ts";
import { fetchSeries } from "../../../engines/postgresql/newer-versions.ts";
import { progress } from "../../../support/provisioning.ts";
import { rigAddressOf, type RigSiteName } from "../../../support/rig/sites.ts";
import { administer, rigMemberDirectory, withUserDatabases } from "../../../support/rig/user-databases.ts";
import { type Workload, WRITE_MAX_MS } from "../workload.ts";
import { cancelledCommitHazard } from "./cancelled-commit.ts";
import { subscriptionHazard } from "./subscription.ts";

const PASSWORD = "secret";
const STATEMENT_MAX_MS = 90_000;
const PROVISION_MAX_MS = 600_000;
const SLOT = "hazard_slot";

const SCHEMA = [
  DIGEST_FUNCTION,
  "create table t0 (id serial, payload text)",
  "create table large (value bytea)",
  "create type mood as enum ('a', 'b')",
  `create table typed as select 1234567.9::real r, 5e-324::float8 d, 'NaN'::numeric n, (-9223372036854775807)::int8 i, '😀 ä'::text t,
    '\\x00ff'::bytea b, 'infinity'::timestamptz z, '1 mon -1 day'::interval v, '{"a": 1.0}'::jsonb j, '<a/>'::text x, '{{1,NULL}}'::int[] a,
    '[1,2)'::int4range g, '2001:db8::1/64'::inet ip, gen_random_uuid() u, point(0.1, 1e-300) p, B'101' bits, 'a:1'::tsvector s, 'b'::mood m`,
  "create schema clients",
  "create table clients.writes (id int primary key, payload text)",
];

/** What the digest of the backup histories leaves out. */
const METADATA = `select format('%s %s %s', relname, relowner::regrole, relacl) from pg_class where relnamespace = 'public'::regnamespace
  union all select format('%s %s %s %s', proname, proowner::regrole, proacl, md5(prosrc)) from pg_proc where pronamespace = 'public'::regnamespace
  union all select format('%s %s', pg_get_triggerdef(oid), tgenabled) from pg_trigger
  union all select format('%s %s %s', rolname, rolconnlimit, rolpassword) from pg_authid where rolname !~ '^(pg_|outlast)'
  union all select format('%s %s', setrole::regrole, setconfig) from pg_db_role_setting`;

/** Explains a statement that does not end. */
const ACTIVITY = `select format('%s waits for %s: %s', backend_type, wait_event, left(query, 80)) from pg_stat_activity where state = 'active'
  union all select format('%s is %s, %s, flushed %s of %s', application_name, state, sync_state, flush_lsn, sent_lsn) from pg_stat_replication`;

const CHANGES: Readonly<Record<string, (source: StatementSource, table: string) => string>> = {
  dml: (source, table) => `begin; ${changeRows(source.random, table)} ${insertRows(source, table)}; commit`,
  ddl: changeSchema,
  createDatabase: ({ newName, random }) =>
    `create database ${newName("d")} strategy ${random.pick(["wal_log", "file_copy"])}`,
  largeValue: () =>
    "truncate large; insert into large select string_agg(sha512(n::text::bytea), '') from generate_series(1, 100000) n",
  routines({ newName }, table) {
    const name = newName("f");
    return `create function ${name}() returns trigger language plpgsql as 'begin return new; end';
      create trigger ${name} before insert on ${table} for each row execute function ${name}(); create sequence ${newName("s")}`;
  },
  roles({ newName }, table) {
    const name = newName("r");
    return `create role ${name} password 'p' connection limit 3; alter role ${name} set work_mem = '5MB';
      grant select on ${table} to ${name}; alter table typed owner to ${name}`;
  },
};

const CANCEL_WAITING_WRITES = `select pg_cancel_backend(pid) from pg_stat_activity
  where wait_event = 'SyncRep' and query like 'insert into clients.writes%'`;

/** A commit whose own wait for a standby was cancelled is the stated exception to the RPO, so its outcome counts as unknown. */
async function query(config: pg.ClientConfig, text: string, limitMs: number): Promise<string[]> {
  const client = new pg.Client({
    database: "shop",
    ...config,
    connectionTimeoutMillis: limitMs,
    query_timeout: limitMs,
  });
  client.on("error", () => undefined); // The query reports the error.
  const notices: string[] = [];
  client.on("notice", ({ message = "" }) => notices.push(message));
  await client.connect();
  try {
    const results = [await client.query<unknown[]>({ text, rowMode: "array" })].flat();
    const cancelled = notices.find((notice) =>
      notice.startsWith("canceling wait for synchronous replication"),
    );
    if (cancelled !== undefined) throw new Error(cancelled);
    return (results.at(-1)?.rows ?? []).map(([value]) => String(value));
  } finally {
    await client.end();
  }
}

/** Connects to the client port, so that the fence applies. */
const asDba = (site: RigSiteName, text: string, limitMs = STATEMENT_MAX_MS) =>
  query(
    { host: rigAddressOf(site), port: POSTGRESQL_PORTS.readWrite, user: "dba", password: PASSWORD },
    text,
    limitMs,
  );

export const POSTGRESQL_WORKLOAD: Workload = {
  profile: {
    standbys: ["standby", "third"],
    changes: ["dml", "ddl", ...Object.keys(CHANGES)],
    hazards: ["logical slot", "cancelled commit", "subscription"],
    lags: ["applier", "network"],
  },
  example: "postgresql-synchronous",
  rpoMs: 0,
  heldApplierBlocksCommits: true,
  async provision(version) {
    if (version === "17" || version === "18") {
      const bin = join(await fetchSeries(version), "bin");
      process.env["PATH"] = [...new Set([bin, ...(process.env["PATH"] ?? "").split(":")])].join(":");
    }
    const options = { cacheDirectory: defaultCacheDirectory(), progress };
    orThrow(await provisionPostgresql(version, AbortSignal.timeout(PROVISION_MAX_MS), options));
  },
  changePlan(plan) {
    const changed = withUserDatabases(plan);
    return { ...changed, workload: { ...changed.workload, expendable: ["table shop.*"] } }; // some changes create unlogged tables
  },
  async open(cluster, primary, random) {
    const { directory, agents } = cluster;
    const locally = (site: RigSiteName, text: string, database = "shop") =>
      query(
        { host: join(rigMemberDirectory(directory, site), "socket"), user: "postgres", database },
        text,
        STATEMENT_MAX_MS,
      );
    let names = 0;
    const source: StatementSource = { random, newName: (prefix) => `${prefix}${(names += 1)}` };
    await administer(
      directory,
      primary,
      "postgres",
      `create role dba superuser login password '${PASSWORD}'`,
      "create database shop",
    );
    await asDba(primary, SCHEMA.join(";"));
    const sitesWithSlot = async () => {
      const sites = [...agents.rigSites.keys()];
      const slots = await Promise.all(
        sites.map((site) => locally(site, `select 1 from pg_replication_slots where slot_name = '${SLOT}'`)),
      );
      return sites.filter((_, at) => slots[at]?.length === 1);
    };
    return {
      async write(site, id, payload) {
        await asDba(site, `insert into clients.writes values (${id}, '${payload}')`, WRITE_MAX_MS);
      },
      async change(site, kind) {
        const text = CHANGES[kind]?.(source, random.pick(await asDba(site, TABLES)));
        if (text === undefined) throw new RangeError(kind);
        await asDba(site, text).catch(async (cause: unknown) => {
          const activity = await locally(site, ACTIVITY).catch((reason: unknown) => [String(reason)]);
          throw new Error([`${kind} failed: ${String(cause)}`, ...activity].join("\n"), { cause });
        });
      },
      async read(site) {
        const rows = await locally(site, "select id || ' ' || md5(payload) from clients.writes");
        const [digest = ""] = await locally(site, DIGEST_QUERY);
        return {
          writes: new Map(rows.map((row) => [Number.parseInt(row, 10), row.slice(row.indexOf(" ") + 1)])),
          contents: [...digest.split(" "), ...(await locally(site, METADATA))],
        };
      },
      async holdApplier(site) {
        await locally(site, "select pg_wal_replay_pause()");
        const [started] = await locally(site, "select pg_postmaster_start_time()::text");
        // A restart or a promotion also ends the pause.
        const resume = `select pg_wal_replay_resume() where pg_is_in_recovery() and pg_postmaster_start_time() = '${started}'`;
        return async () => {
          await locally(site, resume).catch((cause: unknown) => {
            if (!isServerDown(cause)) throw cause;
          });
        };
      },
      async addHazard(site, kind) {
        if (kind === "subscription")
          return await subscriptionHazard(cluster, site, (each, sql) => locally(each, sql, "postgres"));
        if (kind === "cancelled commit")
          return cancelledCommitHazard(
            cluster,
            false,
            async () => (await locally(site, CANCEL_WAITING_WRITES)).length,
          );
        await asDba(site, `select pg_create_logical_replication_slot('${SLOT}', 'pgoutput')`);
        return {
          named: new RegExp(`${SLOT}.*(retain|drop)|(retain|drop).*${SLOT}`),
          weakensCommits: false,
          harm: async (now) =>
            (await sitesWithSlot())
              .filter((each) => each !== now)
              .map((each) => `it retains WAL on the standby ${each}`),
          async remove() {
            for (const each of await sitesWithSlot())
              await locally(each, `select pg_drop_replication_slot('${SLOT}')`);
          },
        };
      },
    };
  },
};

/** No socket, no listener, or a server that is starting or shutting down. */
const isServerDown = (cause: unknown): boolean =>
  ["ENOENT", "ECONNREFUSED", "EIO", "57P03"].includes((cause as NodeJS.ErrnoException).code ?? "");
