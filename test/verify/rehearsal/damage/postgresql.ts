// The PostgreSQL source of the generator of damaged backups.
import {
  POSTGRESQL_PASSWORD,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { type BackupFormat, type SourceDatabase, TABLES } from "./source.ts";

const LOGIN = '--host="$HOST" --port="$PORT" --username=admin';
const BASE_BACKUP = `pg_basebackup ${LOGIN} --pgdata=backup --checkpoint=fast --no-sync --no-clean`;
const FORMATS: readonly BackupFormat[] = [
  {
    name: "custom",
    script: `pg_dump ${LOGIN} -Fc shop >backup`,
    // The table of contents has no checksum, and takes less than a tenth of the file.
    isChecksummed: (_file, at, bytes) => at > bytes.length / 10,
  },
  { name: "directory", script: `pg_dump ${LOGIN} -Fd -f backup shop` },
  { name: "plain", script: `pg_dump ${LOGIN} shop >backup` },
  { name: "plain, gzip", script: `pg_dump ${LOGIN} shop | gzip >backup` },
  { name: "directory, uncompressed", script: `pg_dump ${LOGIN} -Fd -Z0 -f backup shop` },
  { name: "tar", script: `pg_dump ${LOGIN} -Ft shop >backup` },
  { name: "pg_dumpall, gzip", script: `pg_dumpall ${LOGIN} | gzip >backup` },
  { name: "pg_basebackup", script: BASE_BACKUP, isChecksummed: () => true },
  { name: "pg_basebackup, tar", script: `${BASE_BACKUP} -Ft --compress=1` },
];

export async function startPostgresqlSource(host: string): Promise<SourceDatabase> {
  const server = await startPostgresqlServer(host);
  await server.sql("DROP TABLE orders", "shop");
  for (const [table, rows] of Object.entries(TABLES))
    await server.sql(
      `CREATE TABLE ${table} (id int PRIMARY KEY, body text); CREATE INDEX ON ${table} (body);
       INSERT INTO ${table} SELECT n, md5(n::text) FROM generate_series(1, ${rows}) n`,
      "shop",
    );
  const parts = Object.keys(TABLES).map(
    (table) => `(SELECT string_agg(t::text, '' ORDER BY id) FROM ${table} t)`,
  );
  const digestQuery = `SELECT md5(concat(${parts.join()}, (SELECT count(*) FROM pg_indexes WHERE schemaname = 'public'))) AS digest`;
  return {
    address: { host, port: server.port },
    env: { PATH: `${server.programs}:${process.env["PATH"]}`, PGPASSWORD: POSTGRESQL_PASSWORD },
    formats: FORMATS,
    digestQuery,
    digest: String((await server.sql(digestQuery, "shop"))[0]?.["digest"]),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
