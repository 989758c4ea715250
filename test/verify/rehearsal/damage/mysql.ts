// The MariaDB and MySQL sources of the generator of damaged backups.
import { dirname, join } from "node:path";
import {
  provisionTestMariadb,
  queryAsRoot,
  startMysqlServer,
} from "../../../engines/targets/servers/mysql-server.ts";
import { startSourceMysql } from "../source-mysql.ts";
import { type SourceDatabase, TABLES } from "./source.ts";

/** Nothing but settings stands between the end of the last table and the closing comment. */
const endsAfterWholeTable = (script: Buffer): boolean =>
  /\nUNLOCK TABLES;\n(?:(?:\/\*M?!\d+ )?SET .*\n|\n)+-- Dump completed .*\n$/.test(script.toString());

async function fill(
  server: AsyncDisposable & { readonly socketFile: string },
  program: string,
): Promise<SourceDatabase> {
  const sql = (...statements: string[]) => queryAsRoot(server.socketFile, statements);
  await sql(
    "DROP DATABASE IF EXISTS shop",
    "CREATE DATABASE shop",
    ...Object.entries(TABLES).flatMap(([table, rows]) => [
      `CREATE TABLE shop.${table} (id int PRIMARY KEY, body varchar(32), KEY (body))`,
      `INSERT INTO shop.${table} VALUES ${Array.from({ length: rows }, (_, id) => `(${id}, hex(${id} * 2654435761))`).join()}`,
    ]),
  );
  const parts = Object.keys(TABLES).map(
    (table) => `(SELECT sum(crc32(concat(id, body))) FROM shop.${table})`,
  );
  const indexes = "(SELECT count(*) FROM information_schema.statistics WHERE table_schema = 'shop')";
  const digestQuery = `SELECT concat_ws('/', ${parts.join()}, ${indexes}) AS digest`;
  const dump = `"$DUMP" --no-defaults --host="$HOST" --port="$PORT" --user=root --single-transaction`;
  return {
    address: { path: server.socketFile },
    env: { DUMP: program },
    formats: [
      {
        name: "script with --force",
        script: `${dump} --force shop >backup`,
        concealsKill: endsAfterWholeTable,
      },
      { name: "script, gzip", script: `${dump} shop | gzip >backup` },
      { name: "script without comments", script: `${dump} --skip-comments --databases shop >backup` },
    ],
    digestQuery,
    digest: String((await sql(digestQuery))[0]?.["digest"]),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

export async function startMariadbSource(host: string): Promise<SourceDatabase> {
  const { programs } = await provisionTestMariadb();
  return await fill(await startMysqlServer(host), programs["mariadb-dump"] ?? "mariadb-dump");
}

export async function startMysqlSource(_host: string, directory: string): Promise<SourceDatabase> {
  const server = await startSourceMysql("8.4", directory);
  return await fill(server, join(dirname(server.client), "mysqldump"));
}
