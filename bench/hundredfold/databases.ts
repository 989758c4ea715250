// Times the jobs that copy a database or its rows.
import { join } from "node:path";
import { postgresqlBinary } from "../../src/engines/postgresql/launch.ts";
import { cloneConninfo } from "../../src/engines/postgresql/config/managed-settings.ts";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { expectDone, startTestCluster, type TestMember } from "../../test/engines/cluster.ts";
import { loadLocalEngine } from "../../test/engines/local-engine.ts";
import { allowPhysical, BACKUP_ACCOUNT, BINLOG } from "../../test/engines/mariadb/backup/model/rig.ts";
import { LOCAL_SERIES } from "../../test/engines/postgresql/local-series.ts";
import { sql } from "../../test/engines/postgresql/member-steps.ts";
import { startMysqlServer } from "../../test/engines/targets/servers/mysql-server.ts";
import { NET } from "../../test/support/loopback.ts";
import { COMMAND_MAX_MS, startSource } from "../backup-pgbackrest/server.ts";
import type { Timing, Trial } from "./trial.ts";

/** A tenth of a table of 10 000 or a million rows was deleted. */
export async function* timeRestoreRows({
  root,
  scale,
  turns,
  signal,
  outlast,
  time,
}: Trial): AsyncGenerator<Timing> {
  await using source = await startSource(LOCAL_SERIES, root, signal);
  await source.sql(`create table orders (id int primary key, note text);
    insert into orders select id, md5(id::text) from generate_series(1, ${10_000 * scale}) id`);
  const restored = join(root, "restored");
  await outlast("backup", "now", source.url);
  await outlast("restore", "--to", restored);
  for (const turn of turns) {
    await source.sql("delete from orders where id % 10 = 0");
    yield await time("restore-rows", turn, () =>
      outlast("restore-rows", "--from", restored, "--into", source.url, "--yes"),
    );
    if (Number(await source.sql("select count(*) from orders")) !== 10_000 * scale)
      throw new Error("rows are missing");
  }
}

/** The agent's action on 10 MB or 1 GB of rows, beside pg_basebackup. */
export async function* timeClone({ root, scale, turns, signal, run, time }: Trial): AsyncGenerator<Timing> {
  const engine = await loadLocalEngine("postgresql");
  const installed = expectDone(await engine.provision(LOCAL_SERIES, signal));
  const addresses = [1, 2].map((last) => `127.${NET}.96.${last}`);
  await using cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
  const [primary, standby] = cluster.members as [TestMember, TestMember];
  await sql(primary, "create table ballast (id int, a text, b text)");
  for (let part = 0; part < scale; part += 1)
    await sql(
      primary,
      "insert into ballast select id, md5(id::text), repeat('x', 40) from generate_series(1, 100000) id",
    );
  await sql(primary, "vacuum freeze");
  await standby.stop();
  const copy = join(root, "copy");
  const program = postgresqlBinary(installed, "pg_basebackup");
  const byHand = [program, "-D", copy, "-c", "fast", "-d", cloneConninfo(primary.spec.address, standby.spec)];
  const clone = async () =>
    expectDone(await standby.perform({ kind: "reseed", source: primary.spec }, COMMAND_MAX_MS));
  for (const turn of turns) {
    await Promise.all([standby.empty(), removeTree(copy), sql(primary, "checkpoint")]);
    yield await time("cloning a standby", turn, clone, () => run(byHand));
  }
}

/** On 10 MB or 1 GB of rows. mariadb-backup compresses with zstd into a file, without encryption. Only Outlast starts the restored server. */
export async function* timeMariadb(trial: Trial): AsyncGenerator<Timing> {
  const { root, scale, turns, run, outlast, time } = trial;
  await using server = await startMysqlServer(`127.${NET}.96.3`, [
    ...BINLOG,
    "innodb-buffer-pool-size=512M",
    "innodb-log-file-size=96M",
  ]);
  await server.sql(
    ...BACKUP_ACCOUNT,
    "CREATE TABLE shop.ballast (id int PRIMARY KEY, a char(32), b varchar(99))",
  );
  await allowPhysical(server);
  const rows = `SELECT seq, MD5(seq), REPEAT('x', 40) FROM shop.seq_1_to_${100_000 * scale}`;
  await server.sql(
    "SET sql_log_bin = 0, unique_checks = 0, foreign_key_checks = 0",
    `INSERT INTO shop.ballast ${rows}`,
  );
  const [archive, ours, theirs] = [join(root, "archive"), join(root, "ours"), join(root, "theirs")];
  const shell = (script: string, ...args: string[]) =>
    run(["bash", "-o", "pipefail", "-ec", script, "bash", ...args]);
  const backUp = `mariadb-backup --no-defaults --backup --stream=xbstream --user=root --socket="$1" --target-dir="$3" | zstd -1 >"$2"; sync "$2"`;
  const restore = `zstd -d <"$1" | mbstream -x -C "$2"; mariadb-backup --no-defaults --prepare --target-dir="$2"; sync -f "$2"`;
  for (const turn of turns) {
    for (const directory of [ours, theirs, trial.repositoryDirectory]) await removeTree(directory);
    await Promise.all([outlast("backup", "init"), makeDirectory(theirs)]);
    yield await time(
      "MariaDB's backup",
      turn,
      () => outlast("backup", "now", `mysql://backup:pw@${server.host}/?ssl-mode=DISABLED`),
      () => shell(backUp, server.socketFile, archive, root),
    );
    yield await time(
      "MariaDB's restore",
      turn,
      () => outlast("restore", "--to", ours),
      () => shell(restore, archive, theirs),
    );
  }
}
