// Defines the databases of the benchmark. A scale of 10 is the larger size, and 1 the smaller.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { debianPackages } from "../../test/support/provisioning.ts";
import type { Source } from "./server.ts";

export interface DataSet {
  fill(source: Source, scale: number): Promise<unknown>;
  /** Changes 1 % of the rows, chosen at random. */
  readonly change: string;
  /** Writes some WAL as the application would. The default is `change` after a checkpoint. */
  readonly work?: (source: Source) => Promise<unknown>;
}

/** Runs the statement for each of the small tables, whose name replaces %I. */
const forSmallTables = (statement: string): string =>
  `select format('${statement}', relname) from pg_class where relname like 'tenant%' and relkind = 'r' \\gexec`;

/** Zabbix's own schema and templates, from Debian's package, with generated measurements for its items. */
async function fillZabbix({ sql }: Source, scale: number): Promise<void> {
  const { root } = await debianPackages(["zabbix-server-pgsql"], "tools/zabbix");
  for (const name of ["schema", "images", "data"]) {
    const script = await readFile(join(root, "usr/share/zabbix-server-pgsql", `${name}.sql.gz`));
    await sql(gunzipSync(script).toString());
  }
  const items = "(select itemid from items order by 1 limit 1000) item";
  const measured = `from generate_series(1, ${500 * scale}) minute, ${items} order by minute`;
  await sql(`
    insert into history select itemid, 1.7e9 + 60 * minute, itemid % 97 + random() * 10, random() * 999999999 ${measured};
    insert into history_uint select itemid, 1.7e9 + 60 * minute, itemid * minute + (random() * 99)::int, random() * 999999999 ${measured};`);
}

export const DATA_SETS = {
  pgbench: {
    fill: ({ pgbench }, scale) => pgbench("--initialize", "--init-steps=dtGp", `--scale=${10 * scale}`),
    change: "update pgbench_accounts set abalance = abalance + 1 where random() < 0.01",
    async work({ sql, pgbench }) {
      await sql("checkpoint");
      await pgbench("--no-vacuum", "--client=4", "--jobs=2", "--protocol=prepared", "--transactions=3000");
    },
  },
  random: {
    fill: ({ sql }, scale) =>
      sql(`create table ballast as select id, md5(random()::text) a, md5(random()::text) b
        from generate_series(1, ${1_500_000 * scale}) id`),
    change: "update ballast set a = md5(random()::text) where random() < 0.01",
  },
  "small-tables": {
    fill: ({ sql }, scale) =>
      sql(`set synchronous_commit = off;
        select format('create table %1$I (id int primary key, name varchar(99));
          insert into %1$I select id, md5(random()::text) from generate_series(1, 50) id', 'tenant' || n)
        from generate_series(1, ${2_000 * scale}) n \\gexec`),
    change: `set synchronous_commit = off;
      ${forSmallTables("update %I set name = md5(name) where random() < 0.01")}`,
  },
  zabbix: {
    fill: fillZabbix,
    change: `update history set value = value + 1 where random() < 0.01;
      update history_uint set value = value + 1 where random() < 0.01`,
  },
} as const satisfies Record<string, DataSet>;
export type DataSetName = keyof typeof DATA_SETS;
